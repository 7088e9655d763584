"""What releases stored about addresses, leases, damage, crashes and messages still takes effect."""

import json
import os
import re
import shutil
import threading
import tomllib
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

from raftpi.client import Client
from raftpi.errors import LeaseLost
from tests.integration.compatibility.stored import (
    add_settings,
    check_keys,
    client_of_nodes,
    config_of,
    own,
    problems_in,
    run_check,
    start,
    verdict,
)
from tests.integration.compatibility.user import (
    FAR,
    PATIENCE_S,
    command,
    opened,
    same,
    soon,
    text_of,
)
from tests.support.programs import need

pytestmark = pytest.mark.slow


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        request = (self.command, self.path, self.headers["Authorization"], bool(body))
        self.server.received.append(request)
        self.send_response_only(500 if self.path == "/broken" else 200)
        self.end_headers()

    do_GET = do_POST  # noqa: N815


def check_notifications(client: Client) -> None:
    """One message was sent, about the damage on pi2. It may be repeated after a day."""
    server = HTTPServer(("127.0.0.1", 0), Receiver)
    server.received = []
    threading.Thread(target=server.serve_forever, daemon=True).start()
    at, settings = f"127.0.0.1:{server.server_port}", config_of(1).with_name("notify.toml")
    command("notify", "--test", *own(1), code=10)
    settings.touch(0o600)
    settings.write_text("url = 5")
    command("notify", "--validate", settings, code=10)
    for line in (f'url = "http://{at}/broken"', 'command = "exit 3"'):
        settings.write_text(line)
        command("notify", "--test", *own(1), code=1)
    settings.write_text(
        f'url = "http://a:b@{at}/topic"\nheartbeat_url = "http://{at}/beat"', "utf-8-sig"
    )
    command("notify", "--validate", settings)
    message, beat = ("POST", "/topic", "Basic YTpi", True), ("GET", "/beat", None, False)

    def sent(*words: str) -> list[tuple]:
        server.received.clear()
        command("notify", *own(1), *words)
        return sorted(server.received)

    same(sent("--test"), [beat, message])
    first = sent()
    assert first in ([], [message])
    soon(lambda: client.status()[0].report.message_number, 1 + len(first))
    report = client.status()[0].report
    same((report.can_send, report.differing, report.delivery_failure), (True, (), ""))
    command("doctor", "--acknowledge", *own(2))
    soon(lambda: problems_in(verdict(*own(1))), set())
    same(beat in sent(), not client.status()[0].data_in_memory)


def use_keys_and_host_names(node_id: int) -> None:
    """The names do not resolve. Their addresses are in the node's known-addresses."""
    top, config = Path.cwd(), config_of(node_id)
    keys = top / f"keys/pi{node_id}"
    trusted = keys / "trusted.toml"
    trusted.write_text(re.sub(r"pi\d\.invalid", "127.0.0.1", trusted.read_text()))
    for file in (keys / "client.key", trusted):
        shutil.copy(file, config.parent)
    text = re.sub(r'(name = "(pi.)"\npeer = "tcp://)127.0.0.1', r"\1\2.invalid", config.read_text())
    config.write_text(text.replace(f"pi{node_id}.invalid", "127.0.0.1"), "utf-8-sig")
    add_settings(node_id, f'[security]\nkeys = "{keys}/keys"\ntrusted = "{trusted}"\n')
    add_settings(node_id, f'{Path("web.toml").read_text()}[backup]\ndirectory = "{top}/copies"\n')


def addresses_ages_and_damage() -> None:
    gateway = "http://" + tomllib.loads(Path("web.toml").read_text())["web"]["listen"]
    Path("copies").mkdir()
    for node_id in (1, 2, 3):
        use_keys_and_host_names(node_id)
    daemons = [start("node", *own(node_id)) for node_id in (1, 2, 3)]
    # That release ran the gateway of a cluster with keys without tokens. This is the upgrade step.
    tokens = Path("tokens.toml").absolute()
    bearer = {"Authorization": f"Bearer {command('web-token', 'monitor', '--file', tokens)}"}
    start("web", *own(2), env=os.environ | {"RAFTPI_WEB_TOKENS": str(tokens)})

    def monitor() -> dict:
        with opened("GET", "/healthz/cluster", at=gateway, **bearer) as response:
            return json.load(response)

    def is_damage_in_metrics() -> bool:
        metrics = text_of("GET", "/metrics", at=gateway, **bearer)
        return any(map(float, re.findall(r"(?m)^raftpi_scrub_unacknowledged (\S+)$", metrics)))

    soon(lambda: problems_in(verdict(*own(1))), {"disk_damage:pi2"})  # from disk-damage
    soon(lambda: problems_in(monitor()), {"disk_damage:pi2"})
    soon(is_damage_in_metrics, True)
    # This key's trusted.toml also has names whose addresses are only in known-addresses.
    with Client(key="~/keys/clients/laptop.key", timeout_s=PATIENCE_S) as client:
        # From lease-ages: both were written together, and one was renewed six minutes later.
        aged, renewed = client.ttl("snapshot/aged"), client.ttl("snapshot/renewed")
        assert 300 < renewed.left_s - aged.left_s < 500
        same(len(freed := client.locks()), 2)
        for lock in freed:
            with pytest.raises(LeaseLost):
                client.renew(lock.lease)
        check_notifications(client)
    soon(is_damage_in_metrics, False)
    daemons[2].terminate()
    soon(lambda: "silent:pi3" in problems_in(verdict(*own(1))), True)
    command("status", "--check", *own(1), code=1)
    daemons[0].terminate()
    soon(lambda: (verdict(*own(1))["state"], monitor()["state"]), ("down", "down"))
    command("status", "--check", *own(1), code=4)


@pytest.mark.soak
def test_addresses_lease_ages_damage_and_sent_messages_take_effect(tmp_path: Path) -> None:
    run_check(addresses_ages_and_damage, "e4dc36eb/monitored", tmp_path)


def check_owed_reload(client: Client) -> None:
    """The file has the value of its key, but its reload had failed."""
    file, seen, reloaded = (Path("followed", name) for name in ("lan.conf", "seen", "reloaded"))
    hooks = ("--check", 'cp "$1" seen; grep -q good "$1"', "--reload", "cat lan.conf >> reloaded")
    start("watch", *own(1), "log/settings", "--file", file.absolute(), *hooks, cwd=file.parent)
    soon(reloaded.read_text, "good 1")
    client.put("log/settings", "bad")
    soon(seen.read_text, "bad")
    client.delete("log/settings")
    client.put("log/settings", "good 2")
    soon(reloaded.read_text, "good 1good 2")
    same(file.stat().st_mode & 0o777, 0o640)


def crashes_outage_and_jobs() -> None:
    gateway = "127.0.0.1:8001"
    add_settings(1, f'[web]\nlisten = "{gateway}"\n')
    daemons = [start("node", *own(node_id)) for node_id in (1, 2, 3)]
    start("web", *own(1))

    def problems() -> list[set[str]]:
        metrics = text_of("GET", "/metrics", at=f"http://{gateway}")
        ids = re.findall(r'(?m)^raftpi_problem\{id="(.*)"\} 1', metrics)
        from_metrics = {"problems": [{"id": one} for one in ids]}
        return [problems_in(verdict(*own(1))), problems_in(from_metrics)]

    def notify(minute: int) -> None:
        clocks = (f"--boottime={minute * 60}", f"--monotonic={minute * 60}")
        command("notify", *own(1), before=["unshare", "-rT", *clocks])

    def runs(name: str, calendar: str, code: int = 0) -> bool:
        words = ("once", *own(1), "--calendar", calendar, name, "echo", "ran")
        return command(*words, code=code) == "ran"

    with client_of_nodes() as client:
        check_keys(client)
        soon(problems, [{"crashes:pi3"}] * 2)  # from start-count
        same([one.crash_count for one in client.status()], [0, 0, 4])
        daemons[2].terminate()
        daemons[2].wait()
        start("node", *own(3))
        soon(problems, [set()] * 2)

        # From last.json: an outage that could not be reported is reported once.
        settings, told = config_of(1).with_name("notify.toml"), Path("told").absolute()
        settings.touch(0o600)
        settings.write_text(f"command = \"cat >> '{told}'\"")
        for minute in range(0, 16, 2):
            notify(minute)
        same(told.read_text().count("no leader (1 of 3 nodes answer)"), 1)

        same([runs("done", FAR), runs("failed", FAR, code=1)], [False, False])
        same([runs("retry", FAR), runs("due", "03:00")], [True, True])
        shutil.copy("board/etc/raftpi/one-board.toml", config_of(1).parent)
        notify(16)
        wanted = {
            "no_holder:heater",
            "no_holder:name-server",
            "no_standby:mosquitto",
            "job_failed:failed",
        }
        soon(problems, [wanted] * 2)
        check_owed_reload(client)


def test_jobs_crashes_an_unreported_outage_and_an_owed_reload_take_effect(tmp_path: Path) -> None:
    need("systemd-analyze", package="systemd")
    run_check(crashes_outage_and_jobs, "2e15bc38/services", tmp_path)
