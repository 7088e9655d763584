"""A program against the public Python, the command and the HTTP interface of the release e4dc36eb.

It uses what is new since 9fcdb11e: the verdict on health, freeing a lock, and copies of a client.

`python program.py DIR` runs against the cluster in DIR, which was made by
`raftpi cluster start --dir DIR`. It fails at the first thing that no longer works. At the end it
prints, as JSON, the documents that commands and HTTP gave it. It must work with every later
version, so it never changes, except for additions.

`python program.py --stored DIR` starts the cluster of monitored.zip, which is unpacked in DIR, with
its keys. It checks the notifications, and that the files which this release added take effect.
"""

# ruff: noqa: E501, N815, TID251

import asyncio
import contextlib
import copy
import json
import os
import pickle
import re
import subprocess
import sys
import threading
import time
import tomllib
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

from raftpi.client import AsyncClient, Client
from raftpi.errors import LeaseLost
from raftpi.status import ReportStatus

PATIENCE_S = 60
RAFTPI = (sys.executable, "-m", "raftpi")
CODES = {"healthy": 0, "needs_attention": 1, "down": 4}
documents, received = {}, []


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        received.append((self.command, self.path, self.headers["Authorization"], bool(body)))
        self.send_response_only(500 if self.path == "/broken" else 200)
        self.end_headers()

    do_GET = do_POST


def same(found, wanted):
    assert found == wanted, f"{found!r}, not {wanted!r}"


def raises(wanted, function, *arguments):
    try:
        function(*arguments)
    except wanted:
        return
    raise AssertionError(f"no {wanted.__name__}")


def soon(function, wanted):
    found, until = None, time.monotonic() + PATIENCE_S
    while found != wanted and time.monotonic() < until:
        time.sleep(0.3)
        with contextlib.suppress(ConnectionError):
            found = function()
    same(found, wanted)


def noted(name, document):
    """Return a JSON document, and keep it for the output."""
    documents.setdefault(name, []).append(document)
    return document


def command(*words, code=0, program=RAFTPI, given=b""):
    done = subprocess.run(
        [*program, *map(str, words)], input=given, capture_output=True, timeout=3 * PATIENCE_S
    )
    same(done.returncode == code or done, True)
    return done.stdout.decode().strip()


def http(method, path, body=None, *, at="", parse=json.loads):
    at = at or nodes[0]["http"].split("//")[-1].strip("/")
    with contextlib.closing(HTTPConnection(at, timeout=PATIENCE_S)) as connection:
        connection.request(method, path, body and json.dumps(body))
        reply = connection.getresponse()
        return reply.status, parse(reply.read().decode())


def verdict(*words):
    done = subprocess.run(
        [*RAFTPI, "status", "--json", *map(str, words)], capture_output=True, timeout=3 * PATIENCE_S
    )
    document = json.loads(done.stdout)
    assert done.returncode == CODES[document["state"]], done
    return document


def ids(document):
    """The problems, but for the one that each node has if the temporary folder is in memory."""
    problems = document["problems"]
    assert document["summary"] and (document["state"] == "healthy") == (not problems), document
    assert all(one["reason"] and one["remedy"] for one in problems), document
    return {one["id"] for one in problems if not one["id"].startswith("data_in_memory")}


def monitor(**options):
    status, document = http("GET", "/healthz/cluster", **options)
    assert status == (200 if document["state"] == "healthy" else 503), (status, document)
    return document


def health(client):
    client.put("v4/key", "value")
    soon(lambda: ids(verdict("--check")), set())
    soon(lambda: ids(monitor()), set())
    found = noted("comparison", verdict("--compare")["comparison"])
    same(
        (sorted(found["nodes"]), found["key_count"], found.get("first_key")),
        (["pi1", "pi2", "pi3"], len(client.list()), None),
    )
    one = client.status()[0]
    same(
        (
            one.backup_expected_us,
            one.backup_failure,
            one.certificate_left_us,
            one.certificate_failure,
        ),
        (-1, "", -1, ""),
    )
    same(
        (type(one.silent_at_least), type(one.recent_term_count), type(one.report)),
        (bool, int, ReportStatus),
    )


def stuck_locks(client):
    async def from_asyncio(lease):
        async with (
            AsyncClient(timeout_s=PATIENCE_S) as first,
            pickle.loads(pickle.dumps(first)) as second,
        ):
            return await second.expire_lease(lease)

    for free in (
        client.expire_lease,
        lambda lease: asyncio.run(from_asyncio(lease)),
        lambda lease: noted("expire", http("POST", f"/v1/leases/{lease}/expire")[1])["left_s"],
        lambda lease: noted("free", json.loads(command("locks", "--free", "v4/lock", "--json")))[
            "left_s"
        ],
    ):
        lease = http("POST", "/v1/leases", {"ttl_s": 300})[1]["lease"]
        http("POST", "/v1/locks/v4/lock", {"lease": lease})
        same(100 < free(lease) < 330, True)
        raises(LeaseLost, client.renew, lease)
        same(
            [one.lease for one in client.locks("v4/lock")], [lease]
        )  # it passes on only after its time
        http("DELETE", f"/v1/leases/{lease}")
    raises(LeaseLost, client.expire_lease, lease)
    same(http("POST", f"/v1/leases/{lease}/expire")[0], 404)
    command("locks", "--free", "v4/lock", code=1)
    with copy.copy(client) as other:
        (stuck := other.lock("v4/stuck", 4)).acquire()
        client.expire_lease(client.locks("v4/stuck")[0].lease)
        with client.lock("v4/stuck", 60, wait_s=PATIENCE_S) as lock:
            same((stuck.is_held, lock.token > stuck.token), (False, True))
            raises(TypeError, pickle.dumps, lock)
    raises(StopIteration, client.update, "v4/key", lambda entry: next(iter(())))


def notifications(client, config, own):
    """pi1 has sent one message, about the damage on pi2. It may repeat that after a day."""
    threading.Thread(
        target=(server := HTTPServer(("127.0.0.1", 0), Receiver)).serve_forever, daemon=True
    ).start()
    at, settings, text = (
        f"127.0.0.1:{server.server_port}",
        config.with_name("notify.toml"),
        config.with_name("text"),
    )
    command("notify", "--test", "--config", config, code=10)
    settings.touch(0o600)
    settings.write_text("url = 5")
    command("notify", "--validate", settings, code=10)
    for line, code in (
        (f'url = "http://{at}/broken"', 1),
        ('command = "exit 3"', 1),
        (f"command = \"cat > '{text}'\"", 0),
    ):
        settings.write_text(line)
        command("notify", "--test", "--config", config, code=code)
    same(bool(text.read_bytes()), True)
    settings.write_text(
        f'url = "http://a:b@{at}/topic"\nheartbeat_url = "http://{at}/beat"', "utf-8-sig"
    )
    command("notify", "--validate", settings)
    message, beat = ("POST", "/topic", "Basic YTpi", True), ("GET", "/beat", None, False)

    def sent(*words):
        received.clear()
        command("notify", "--config", config, *words)
        return sorted(received)

    same(sent("--test"), [beat, message])
    same((first := sent()) in ([], [message]), True)
    soon(
        lambda: [one.report.message_number for one in client.status() if one.id == 1],
        [1 + len(first)],
    )
    report = client.status()[0].report
    same(
        (report.can_send, report.compared_us_ago >= 0, report.differing, report.delivery_failure),
        (True, True, (), ""),
    )
    command("doctor", "--acknowledge", "--config", config.parent.parent / "pi2/raftpi.toml")
    soon(lambda: ids(verdict("--check", *own)), set())
    same(beat in sent(), not client.status()[0].data_in_memory)


def stored_cluster(top, stack):
    os.environ["HOME"] = str(top)
    web = (top / "web.toml").read_text()
    gateway = tomllib.loads(web)["web"]["listen"]
    configs = [top / f"cluster/pi{n}/raftpi.toml" for n in (1, 2, 3)]
    (top / "copies").mkdir()
    for config in configs:
        keys = top / "keys" / config.parent.name
        trusted = keys / "trusted.toml"
        trusted.write_text(re.sub(r"pi\d\.invalid", "127.0.0.1", trusted.read_text()))
        subprocess.run(
            ["cp", "-p", keys / "client.key", keys / "trusted.toml", config.parent], check=True
        )
        more = f'[security]\nkeys = "{keys}/keys"\ntrusted = "{keys}/trusted.toml"\n{web}'
        # These names do not resolve. Their addresses are in the node's known-addresses.
        text = re.sub(
            r'(name = "(pi.)"\npeer = "tcp://)127.0.0.1', r"\1\2.invalid", config.read_text()
        )
        text = text.replace(f"{config.parent.name}.invalid", "127.0.0.1")
        config.write_text(f'{text}{more}[backup]\ndirectory = "{top}/copies"\n', "utf-8-sig")

    def start(what, config):
        one = stack.enter_context(
            subprocess.Popen(
                [*RAFTPI, what, "--config", config],
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
            )
        )
        stack.callback(one.terminate)
        return one

    def metrics():
        found = dict(
            re.findall(
                r"(?m)^raftpi_(\w+) (\S+)$", http("GET", "/metrics", at=gateway, parse=str)[1]
            )
        )
        return [
            float(found[name]) > 0
            for name in (
                "scrub_unacknowledged",
                "backup_expected_seconds",
                "backup_directory_failed",
            )
            if name in found
        ]

    daemons, own = [start("node", config) for config in configs], ("--config", configs[0])
    start("web", configs[1])
    soon(lambda: ids(verdict("--check", *own)), {"disk_damage:pi2"})  # from disk-damage
    soon(lambda: ids(monitor(at=gateway)), {"disk_damage:pi2"})
    soon(metrics, [True, True, False])
    # This key's trusted.toml has names that do not resolve. Their addresses are in known-addresses.
    with Client(key="~/keys/clients/laptop.key", timeout_s=PATIENCE_S) as client:
        reader = "import pickle, sys\nwith pickle.load(sys.stdin.buffer) as client: print(client.get('log/mode').text)"
        same(command("-c", reader, program=[sys.executable], given=pickle.dumps(client)), "boost")
        # From lease-ages: both were written together, and one was renewed six minutes later.
        aged, renewed = client.ttl("snapshot/aged"), client.ttl("snapshot/renewed")
        same(300 < renewed.left_s - aged.left_s < 500, True)
        same(len(freed := client.locks()), 2)
        for lock in freed:
            raises(LeaseLost, client.renew, lock.lease)
        notifications(client, configs[0], own)
    soon(metrics, [False, True, False])
    daemons[2].terminate()
    soon(
        lambda: ((found := verdict("--check", *own))["state"], "silent:pi3" in ids(found)),
        ("needs_attention", True),
    )
    daemons[0].terminate()
    soon(
        lambda: (verdict("--check", *own)["state"], monitor(at=gateway)["state"]), ("down", "down")
    )


if sys.argv[1] == "--stored":
    with contextlib.ExitStack() as processes:
        stored_cluster(Path(sys.argv[2]), processes)
else:
    os.environ["RAFTPI_DIR"] = sys.argv[1]
    nodes = json.loads(Path(sys.argv[1], "cluster.json").read_text())["nodes"]
    with Client(timeout_s=PATIENCE_S) as shared:
        health(shared)
        stuck_locks(shared)
    documents["openapi"] = http("GET", "/openapi.json")[1]
    documents["metrics"] = http("GET", "/metrics", parse=str)[1]
    print(json.dumps(documents))
