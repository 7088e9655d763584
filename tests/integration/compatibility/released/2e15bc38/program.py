"""A program against the public Python, the command and the HTTP interface of the release 2e15bc38.

It uses what is new since e4dc36eb. It fails at the first thing that no longer works. It must work
with every later version, so it never changes, except for additions.

`python program.py DIR` runs `once`, and `lock` as the command of a unit, against the cluster in
DIR, which was made by `raftpi cluster start --dir DIR`. At the end it prints, as JSON, the
documents that it received.

The other two forms check that the files of services.zip, which is unpacked in DIR, take effect:

- `python program.py --stored DIR PORT` starts its cluster, and a gateway on this port.
- `python program.py --installed DIR COMMAND...` applies and removes its entries of `one-board`.
  COMMAND runs its further arguments as on a board whose /etc is DIR/board/etc.
"""

# ruff: noqa: TID251

import contextlib
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import time
import tomllib
from http.client import HTTPConnection
from pathlib import Path

from raftpi.client import Client
from raftpi.status import ProblemStatus

PATIENCE_S = 60
RAFTPI = (sys.executable, "-m", "raftpi")
FAR = "2199-01-01 03:00"
documents = {}


def same(found, wanted):
    assert found == wanted, f"{found!r}, not {wanted!r}"


def soon(function, wanted):
    found, until = None, time.monotonic() + PATIENCE_S
    while found != wanted and time.monotonic() < until:
        time.sleep(0.3)
        with contextlib.suppress(ConnectionError, FileNotFoundError):
            found = function()
    same(found, wanted)


def command(*words, code=0, before=()):
    done = subprocess.run(
        [*before, *RAFTPI, *words], capture_output=True, text=True, timeout=3 * PATIENCE_S
    )
    assert code in (None, done.returncode), done
    return done.stdout.strip()


def start(*words, **options):
    one = stack.enter_context(
        subprocess.Popen(
            [*RAFTPI, *words], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, **options
        )
    )
    stack.callback(one.terminate)
    return one


def get(gateway, path):
    with contextlib.closing(HTTPConnection(gateway, timeout=PATIENCE_S)) as connection:
        connection.request("GET", path)
        return connection.getresponse().read().decode()


def once(name, calendar, *options, script="echo ran", code=0):
    return (
        command("once", *options, "--calendar", calendar, name, "sh", "-c", script, code=code)
        .splitlines()
        .count("ran")
    )


def jobs(client):
    same(
        [
            once("v5", FAR, script="echo ran; exit 7", code=7),
            once("v5", FAR, "--ttl", "30"),
            once("v5", FAR),
        ],
        [1, 1, 0],
    )
    run = json.loads(client.get("one-board/v5").value)
    documents["job"] = [run]
    same(
        [run[name] for name in ("calendar", "next", "attempt_count", "is_done")],
        [FAR, FAR + ":00", 2, True],
    )
    same([type(run[name]) for name in ("began", "began_s", "board")], [str, int, str])
    same(once("v5-other", "no time", code=2), 0)


def standby(client):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager, client.lock("v5/lock", 60):
        manager.bind(str(top / "notify"))
        manager.settimeout(PATIENCE_S)
        line = 'SYSTEMD_EXEC_PID=$$ exec "$@" lock v5/lock true'
        one = subprocess.Popen(
            ["sh", "-c", line, "sh", *RAFTPI],
            env=os.environ | {"NOTIFY_SOCKET": str(top / "notify")},
            stderr=subprocess.DEVNULL,
        )
        stack.callback(one.kill)
        soon(lambda: b"READY=1" in manager.recv(4096), True)
        soon(lambda: client.locks("v5/lock")[0].waiting_count, 1)
        one.send_signal(1)  # a reload
        time.sleep(1)
    same(one.wait(PATIENCE_S), 0)


def followed_file(client, own):
    """The file has the value of its key, but its reload had failed."""
    file, seen, reloaded = (top / "followed" / name for name in ("lan.conf", "seen", "reloaded"))
    inode, check = file.stat().st_ino, 'cp "$1" seen; grep -q good "$1"'
    start(
        "watch",
        *own,
        "log/settings",
        "--file",
        file,
        "--check",
        check,
        "--reload",
        "cat lan.conf >> reloaded",
        cwd=file.parent,
    )
    soon(reloaded.read_text, "good 1")
    client.put("log/settings", "bad")
    soon(seen.read_text, "bad")
    client.delete("log/settings")
    time.sleep(1)
    same((file.read_text(), file.stat().st_ino), ("good 1", inode))
    client.put("log/settings", "good 2")
    soon(reloaded.read_text, "good 1good 2")
    same(file.stat().st_mode & 0o777, 0o640)


def installed_entries(before):
    """The stand-in for systemctl notes its calls in board/calls."""
    board = top / "board"
    shutil.copy("/etc/ld.so.cache", board / "etc")

    def files():
        return {path for path in (board / "etc/systemd").rglob("*") if path.is_file()}

    def stopped():
        return set(
            re.findall(
                r"(?m)^(?:stop|restart|disable|kill) .*?(\S+)$", (board / "calls").read_text()
            )
        )

    command("one-board", "apply", "--dry-run", before=before)
    command("one-board", "apply", "--until", "standbys", before=before)
    same(
        (
            stopped(),
            {f"{name}.service.d" for name in ("heater", "mosquitto", "failed")}
            - {path.parent.name for path in files()},
        ),
        (set(), set()),
    )
    (top / "none.toml").touch()
    command("one-board", "apply", top / "none.toml", before=before, code=1)  # it needs --drop
    same(stopped(), set())
    command("one-board", "remove", before=before)
    same(
        (
            files(),
            {"mosquitto.service", "raftpi-holder@mosquitto.service", "raftpi-holder@failed.timer"}
            - stopped(),
        ),
        (set(), set()),
    )


def stored_cluster(gateway):
    configs = [top / f"cluster/pi{n}/raftpi.toml" for n in (1, 2, 3)]
    for config in configs:
        config.write_text(config.read_text() + f'[web]\nlisten = "{gateway}"\n')
    daemons, own = (
        [start("node", "--config", config) for config in configs],
        ("--config", configs[0]),
    )
    start("web", *own)
    endpoints = [member["client"] for member in tomllib.loads(configs[0].read_text())["member"]]
    client = stack.enter_context(Client(endpoints, timeout_s=PATIENCE_S))
    stored = [[entry.key.hex(), entry.value.hex(), entry.revision] for entry in client.list()]
    same(stored, json.loads((top / "expected.json").read_text()))

    def problems():
        """The ids in the verdict and in the metric, without those that depend on this computer."""
        metric = re.findall(r'(?m)^raftpi_problem\{id="(.*)"\} 1', get(gateway, "/metrics"))
        verdict = [
            one["id"]
            for one in json.loads(command("status", "--check", "--json", *own, code=None))[
                "problems"
            ]
        ]
        return [
            {one for one in ids if not one.startswith(("data_in_memory", "disk_space"))}
            for ids in (verdict, metric)
        ]

    def check(minute):
        command(
            "notify",
            *own,
            before=["unshare", "-rT", f"--boottime={minute * 60}", f"--monotonic={minute * 60}"],
        )

    soon(problems, [{"crashes:pi3"}] * 2)  # from start-count
    same(
        [
            (one.crash_count, one.unreached, type(one.recent_failover_count))
            for one in client.status()
        ],
        [(n, (), int) for n in (0, 0, 4)],
    )
    daemons[2].terminate()
    daemons[2].wait()
    start("node", "--config", configs[2])
    soon(problems, [set()] * 2)

    # From last.json: an outage that could not be told is told once.
    (settings := configs[0].with_name("notify.toml")).touch(0o600)
    settings.write_text(f"command = \"cat >> '{top}/told'\"")
    for minute in range(0, 16, 2):
        check(minute)
    same((top / "told").read_text().count("no leader (1 of 3 nodes answer)"), 1)

    same(
        [
            once("done", FAR, *own),
            once("failed", FAR, *own, code=1),
            once("retry", FAR, *own),
            once("due", "03:00", *own),
        ],
        [0, 0, 1, 1],
    )
    shutil.copy(top / "board/etc/raftpi/one-board.toml", configs[0].parent)
    check(16)
    wanted = {
        "no_holder:heater",
        "no_holder:name-server",
        "no_standby:mosquitto",
        "job_failed:failed",
    }
    soon(problems, [wanted] * 2)
    same(
        wanted
        - {
            one.id
            for one in client.status()[0].problems
            if isinstance(one, ProblemStatus) and one.reason and one.remedy
        },
        set(),
    )
    followed_file(client, own)


with contextlib.ExitStack() as stack:
    if sys.argv[1] == "--stored":
        top = Path(sys.argv[2])
        os.environ["HOME"] = str(top)
        stored_cluster(f"127.0.0.1:{sys.argv[3]}")
    elif sys.argv[1] == "--installed":
        top = Path(sys.argv[2])
        os.environ["HOME"] = str(top)
        installed_entries(sys.argv[3:])
    else:
        top = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        os.environ["RAFTPI_DIR"] = sys.argv[1]
        nodes = json.loads(Path(sys.argv[1], "cluster.json").read_text())["nodes"]
        first_gateway = nodes[0]["http"].split("//")[-1].strip("/")
        with Client(timeout_s=PATIENCE_S) as shared:
            jobs(shared)
            standby(shared)
        documents["openapi"] = json.loads(get(first_gateway, "/openapi.json"))
        documents["metrics"] = get(first_gateway, "/metrics")
        print(json.dumps(documents))
