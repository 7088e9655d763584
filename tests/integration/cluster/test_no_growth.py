"""No process grows with the number of events: daemons, gateway, a program, the MQTT bridge."""

import ctypes
import os
import shutil
import socket
import ssl
import sys
from contextlib import ExitStack, suppress
from itertools import count
from pathlib import Path
from urllib.request import Request, urlopen

import pytest

from raftpi.client import Client
from raftpi.web.tokens import ADMIN, add_token
from tests.integration.cluster.guarded import GuardedCluster
from tests.integration.mqtt.programs import BRIDGE, PASSWORD, USER, Mosquitto, Program, run
from tests.support.memory import Usage, usage_of
from tests.support.ports import free_port
from tests.support.soak import soak_size
from tests.support.waiting import WaitTimeout, wait_until

pytestmark = pytest.mark.soak

WARM_UP_COUNT = 30
# Several rounds, because a collection of garbage may just have freed what has piled up.
ROUND_COUNT = soak_size(4, full=40)
EVENTS_PER_ROUND = 50
# The history of changes fills up, and libzmq touches the pages of its queues one after the other.
ALLOWED = Usage(private_kb=soak_size(2000, full=8000), file_count=2, thread_count=2)
# As in the units.
MALLOC = {"MALLOC_ARENA_MAX": "1", "MALLOC_TRIM_THRESHOLD_": "131072"}
# The log is in memory, and would otherwise grow during the whole test.
SETTINGS = '[cluster]\ntiming = "wifi"\n[storage]\nsnapshot_entries = 100\n'
PIDFD_GETFD = 438  # the number of the system call, on all processors
PROGRAM = """
from raftpi.client import Client
with Client(timeout_s=60) as client, client.lock("program", 60):
    for event in client.watch("home/", after=0):
        print("has an event", flush=True)
"""


class Home:
    """Three daemons with keys, and all that uses them for years."""

    def __init__(self, directory, stack):
        self._directory = directory
        self._stack = stack
        self._numbers = count()
        self.programs = {}
        self.cluster = GuardedCluster(directory)
        self._key = self.cluster.key_file("anna")
        self._start_boards()
        self.client = stack.enter_context(Client(key=self._key, timeout_s=60))
        self.client.put("home/light", "on")
        self._start("program", sys.executable, "-c", PROGRAM).wait_for("has an event")
        self._start_bridge()
        wait_until(self._has_gateway, "the gateway answers", 60)
        for _ in range(6):  # from now on, no change of the leader needs a further connection
            self.transfer()

    def usage(self):
        return {name: usage_of(one.process.pid) for name, one in self.programs.items()}

    # --- the events ---

    def short_connection(self):
        with Client(key=self._key, timeout_s=60) as client:
            assert client.get("home/light").value == b"on"

    def lost_link(self):
        """End all TCP connections of a follower, and wait until it has those to its peers again."""
        leader = self._leader()
        follower = max(self.cluster.nodes.keys() - {leader})
        pid = self.programs[f"pi{follower}"].process.pid
        ports = [self._peer_port(node) for node in self.cluster.nodes]

        def is_connected():
            with ExitStack() as stack:
                ends = [ends for _, ends in tcp_connections(pid, stack)]
            return sum(own in ports or other in ports for own, other in ends) == 8

        wait_until(is_connected, "the follower has four connections with each peer", 60)
        with ExitStack() as stack:
            for connection, _ in tcp_connections(pid, stack):
                with suppress(OSError):
                    connection.shutdown(socket.SHUT_RDWR)
        wait_until(is_connected, "the follower is connected again", 60)
        self.client.put("elsewhere", "1")

    def transfer(self):
        successor = self._leader() % 3 + 1

        def leads():
            if self._leader() == successor:
                return True
            self.client.transfer(successor)
            return False

        wait_until(leads, f"pi{successor} leads", 60, poll_s=0.1)
        self.client.put("home/light", "on")

    def lock(self):
        with self.client.lock(f"lock{next(self._numbers)}", 60):
            pass

    def scrape(self):
        headers = {"Authorization": f"Bearer {self._token}"}
        request = Request(f"http://127.0.0.1:{self._web_port}/metrics", headers=headers)
        with urlopen(request, timeout=60) as response:
            assert b"raftpi_" in response.read()

    def broker_restart(self):
        bridge = self.programs["bridge"]
        said = bridge.output()
        self._broker.program.kill()
        bridge.wait_for("when the broker starts", said.count("when the broker starts") + 1)
        self._broker.start(*self._listener)
        bridge.wait_for("active: read all", said.count("active: read all") + 1)

    # --- the processes ---

    def _start(self, name, *words):
        log = self._directory / f"{name}.log"
        program = self.programs[name] = Program(words, log, RAFTPI_KEY=str(self._key), **MALLOC)
        self._stack.callback(program.kill)
        return program

    def _start_boards(self):
        self._web_port = free_port()
        tokens = self._directory / "web-tokens.toml"
        self._token = add_token(tokens, "test", ADMIN)
        for node in self.cluster.nodes:
            config = self.cluster.home(node) / "raftpi.toml"
            web = f'[web]\nlisten = "127.0.0.1:{self._web_port}"\ntokens = "{tokens}"\n'
            config.write_text(f"{config.read_text()}{SETTINGS}{web}")
            shutil.copy(self._key, config.with_name("client.key"))
            self._start(f"pi{node}", *self.cluster.command(node))
        self._start("gateway", sys.executable, "-m", "raftpi", "web", "--config", config)

    def _start_bridge(self):
        """The bridge uses TLS, and trusts the system's authorities too."""
        certificate, key, authorities = (self._directory / f"{one}.pem" for one in "abc")
        run(
            *("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"),
            *("-nodes", "-subj", "/CN=broker", "-addext", "subjectAltName=IP:127.0.0.1"),
            *("-keyout", key, "-out", certificate),
        )
        system = Path(ssl.get_default_verify_paths().cafile)
        authorities.write_bytes(system.read_bytes() + certificate.read_bytes())
        port = free_port()
        self._listener = (f"listener {port} 127.0.0.1", f"certfile {certificate}", f"keyfile {key}")
        self._broker = Mosquitto(self._directory)
        self._broker.start(*self._listener)
        self._stack.callback(lambda: self._broker.program.kill())
        settings = self._directory / "bridge.toml"
        settings.write_text(
            f'host = "127.0.0.1"\nport = {port}\nca_file = "{authorities}"\nprefix = "home/"\n'
            f'user = "{USER}"\npassword = "{PASSWORD}"\nttl_s = 60\n'
        )
        self._start("bridge", sys.executable, BRIDGE, settings).wait_for("active: read all")

    def _has_gateway(self):
        with suppress(OSError):
            self.scrape()
            return True
        return False

    def _leader(self):
        self.client.get("home/light")  # waits for the end of an election
        return max(self.client.status(), key=lambda one: (one.term, one.leader)).leader

    def _peer_port(self, node):
        return int(self.cluster.endpoint(node, "peer").rpartition(":")[2])


def tcp_connections(pid, stack):
    """Return copies of the connections of a child, with their two ports: pidfd_getfd(2)."""
    process = os.pidfd_open(pid)
    stack.callback(os.close, process)
    found = []
    for path in Path(f"/proc/{pid}/fd").iterdir():
        descriptor = ctypes.CDLL(None).syscall(PIDFD_GETFD, process, int(path.name), 0)
        if descriptor < 0:  # it was just closed
            continue
        stack.callback(os.close, descriptor)
        with suppress(OSError):  # no socket, or not connected
            copy = socket.socket(fileno=descriptor)
            stack.callback(copy.detach)
            if copy.family == socket.AF_INET:
                found.append((copy, (copy.getsockname()[1], copy.getpeername()[1])))
    return found


def growth(before, after):
    """Return by how much each process has grown, if that is more than allowed."""
    return {
        f"{name}: {field}": new - old
        for name in before
        for field, old, new, allowed in zip(
            Usage._fields, before[name], after[name], ALLOWED, strict=True
        )
        if new - old > allowed
    }


@pytest.mark.parametrize(
    "event",
    [
        Home.short_connection,
        Home.lost_link,
        Home.transfer,
        Home.lock,
        Home.scrape,
        Home.broker_restart,
    ],
)
def test_no_process_grows_with_the_number_of_events(event, tmp_path):
    with ExitStack() as stack:
        home = Home(tmp_path, stack)
        before = home.usage()
        for _ in range(WARM_UP_COUNT):
            event(home)
            # A client opens a lost connection again only when it needs it.
            before = {
                name: Usage(*map(max, before[name], now)) for name, now in home.usage().items()
            }
        for _ in range(ROUND_COUNT):
            for _ in range(EVENTS_PER_ROUND):
                event(home)
            with suppress(WaitTimeout):  # the last connections may still be closing
                wait_until(lambda: not growth(before, home.usage()))
            assert growth(before, home.usage()) == {}
