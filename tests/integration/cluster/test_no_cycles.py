"""Steady work leaves no reference cycles in the processes that run on a board for years."""

import os
import shutil
import signal
import subprocess
import sys
import time
from contextlib import ExitStack, closing, suppress
from http.client import HTTPConnection
from itertools import count

import pytest

from raftpi.client import Client
from raftpi.web.tokens import ADMIN, add_token
from tests.integration.cluster.guarded import GuardedCluster
from tests.support.cycle_probe import CycleProbe, idle
from tests.support.ports import free_port
from tests.support.waiting import wait_until
from tests.unit.strip.pipe_strip import PipeStrip

pytestmark = pytest.mark.slow

SNAPSHOT_ENTRY_COUNT = 100
# A lock with this TTL is renewed during each call of `Board.work`.
TTL_S = 10
PAGES = ("/v1/kv/home/light", "/v1/kv/absent", "/v1/kv?prefix=home/", "/v1/locks", "/v1/history")
PAGES += ("/v1/kv/home/light?after=0", "/v1/backup", "/metrics", "/healthz", "/readyz", "/")
# asyncio leaves this cycle for each closed connection. The gateway makes full collections.
OF_ASYNCIO = {"asyncio.selector_events._SelectorSocketTransport", "asyncio.trsock.TransportSocket"}
OF_ASYNCIO |= {"socket.socket", "method", "dict", "tuple"}


class Board:
    """Three daemons with keys, and the other processes of the first board."""

    def __init__(self, directory, stack):
        self.pids = {}
        self.probe = stack.enter_context(CycleProbe())
        self._directory, self._stack = directory, stack
        self._numbers = count()
        self._cluster = GuardedCluster(directory, timing="wifi")
        self._key = self._cluster.key_file("anna")
        self._web_port = free_port()
        self._token = add_token(directory / "web-tokens.toml", "test", ADMIN)
        os.mkfifo(directory / "spi")
        strip = stack.enter_context(closing(PipeStrip(directory / "spi")))
        for node in self._cluster.nodes:
            self._start(f"pi{node}", "raftpi", "node", "--config", self._configure(node))
        config = self._cluster.home(1) / "raftpi.toml"
        self._client = stack.enter_context(Client(key=self._key, timeout_s=60))
        self._client.put("home/light", "on")
        self._start("gateway", "raftpi", "web", "--config", config)
        self._start("LED", "raftpi.led", "--config", config)
        self._start("strip", "raftpi.strip", "--config", config)
        self._start_commands()
        module = "tests.integration.cluster.steady_program"
        self._programs = [self._start(kind, module, kind) for kind in ("sync", "async")]
        strip.wait_for(".*blue.*", from_us=0, timeout_s=60)
        wait_until(self._has_gateway, "the gateway answers")

    def work(self):
        """Write, read and watch, long enough for a snapshot and for the work of each second."""
        end_s = time.monotonic() + TTL_S / 3
        with closing(self._connect()) as dashboard, closing(self._connect()) as watcher:
            self._request(dashboard, "GET", "/v1/events")
            self._request(watcher, "GET", "/v1/watch?prefix=home/")
            for _ in range(SNAPSHOT_ENTRY_COUNT):
                self._client.put("other", "1")
            self._change_followed_files()
        for program in self._programs:
            program.stdin.write(b"\n")
            assert program.stdout.readline() == b"done\n", self._logs()
        with Client(key=self._key, timeout_s=60) as visitor:
            visitor.get("home/light")
        self._use_gateway()
        idle(max(0, end_s - time.monotonic()))

    def _use_gateway(self):
        with closing(self._connect()) as connection:
            for method, path in [("PUT", "/v1/kv/web"), *(("GET", one) for one in PAGES)]:
                self._request(connection, method, path).read()

    def _change_followed_files(self):
        value = f"value {next(self._numbers)}"
        self._client.put("home/light", value)
        for path in (self._directory / name for name in ("file", "tree/light", "executed")):
            wait_until(lambda path=path: path.exists() and path.read_text() == value, path.name)

    def _configure(self, node):
        config = self._cluster.home(node) / "raftpi.toml"
        config.write_text(
            f"{config.read_text()}[storage]\nsnapshot_entries = {SNAPSHOT_ENTRY_COUNT}\n"
            f'[web]\nlisten = "127.0.0.1:{self._web_port}"\n'
            f'tokens = "{self._directory}/web-tokens.toml"\n'
            f'[strip]\ndevice = "{self._directory}/spi"\n'
        )
        for name in ("client.key", "strip.key"):
            shutil.copy(self._key, config.with_name(name))
        return config

    def _start_commands(self):
        (self._directory / "tree").mkdir()
        for name, *words in (
            ("file", "home/light", "--file", "file", "--check", "true"),
            ("directory", "home/", "--file", "tree/"),
            ("exec", "home/", "--after=0", "--exec", 'printf "$RAFTPI_CHANGED_VALUE" >executed'),
        ):
            self._start(f"watch {name}", "raftpi", "watch", *words)
        program = ("sh", "-c", "echo runs; exec cat")
        lock = self._start("lock", "raftpi", "lock", f"--ttl={TTL_S}", "heater", *program)
        assert lock.stdout.readline() == b"runs\n", self._logs()
        self.pids["guard of the lock"] = only_child_of(lock.pid)
        self.pids["starter of the lock"] = only_child_of(self.pids["guard of the lock"])

    def _start(self, name, *words):
        environment = {
            **os.environ,
            **self.probe.environment,
            "RAFTPI_KEY": str(self._key),
            "GPIOZERO_PIN_FACTORY": "mock",
            "RUNTIME_DIRECTORY": str(self._directory),
        }
        with (self._directory / f"{name}.log").open("wb") as log:
            process = subprocess.Popen(
                [sys.executable, "-m", *words],
                bufsize=0,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                cwd=self._directory,
                env=environment,
                process_group=0,
            )
        self._stack.enter_context(process)
        self._stack.callback(os.killpg, process.pid, signal.SIGKILL)
        self.pids[name] = process.pid
        return process

    def _logs(self):
        return "".join(path.read_text() for path in self._directory.glob("*.log"))

    def _has_gateway(self):
        with suppress(OSError), closing(self._connect()) as connection:
            return self._request(connection, "GET", "/healthz").read()
        return False

    def _connect(self):
        return HTTPConnection("127.0.0.1", self._web_port, timeout=60)

    def _request(self, connection, method, path):
        body = "1" if method == "PUT" else None
        connection.request(method, path, body, {"Authorization": f"Bearer {self._token}"})
        response = connection.getresponse()
        assert response.status == (404 if "absent" in path else 200), path
        return response


def only_child_of(pid):
    return int(subprocess.check_output(["ps", "-o", "pid=", "--ppid", str(pid)]))


def test_steady_work_leaves_no_cycles(tmp_path):
    with ExitStack() as stack:
        board = Board(tmp_path, stack)
        found = board.probe.cycles_left_by(board.work, board.pids)
    if found.get("gateway", {}).keys() <= OF_ASYNCIO:
        found.pop("gateway", None)
    assert found == {}
