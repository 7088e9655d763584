"""Real clients of the manual's broker and DHCP server, which run on the laptop."""

import json
import shutil
from pathlib import Path

from tests.deployment.boards.household import BOARDS, LAPTOP, SUBNET
from tests.deployment.boards.one_board import MOVE_LIMIT_S, PASSWORD, USER
from tests.support.waiting import wait_until

PACKAGES = ("mosquitto-clients", "python3-paho-mqtt", "busybox", "bind9-dnsutils")
ROUTER = f"{SUBNET}.1"
BROKER = f"{SUBNET}.50"
NAME_SERVER = f"{SUBNET}.53"
MESSAGES = "/srv/messages"
PRINT_LEASE = "/srv/print-lease"


class Subscriber:
    """Observes topics whose values only grow."""

    def __init__(self, *topics: str) -> None:
        shutil.copy(Path(__file__).with_name("subscriber_program.py"), LAPTOP.path("/srv"))
        self._path = LAPTOP.path(MESSAGES)
        self._path.write_text("")
        words = ("python3", "/srv/subscriber_program.py", BROKER, USER, PASSWORD, *topics)
        output = (f"-pStandardOutput=append:{MESSAGES}", "-pStandardError=journal")
        LAPTOP.run("systemd-run", "--unit=subscriber", *output, *words)

    def events(self) -> list[tuple[float, str, str]]:
        """Return each time, topic and value. A login has no topic."""
        return [json.loads(line) for line in self._path.read_text().split("\n")[:-1]]

    def values(self, topic: str) -> list[int]:
        return [int(value) for _, name, value in self.events() if name == topic]

    def assert_never_went_back(self, topic: str) -> None:
        values = self.values(topic)
        assert values == sorted(values), f"{topic} went back in time: {values}"

    def send(self, topic: str, value: int, *options: str) -> None:
        """Publish a value until it arrives."""
        words = ("mosquitto_pub", "-h", BROKER, "-u", USER, "-P", PASSWORD, "-q", "1", *options)

        def has_arrived() -> bool:
            LAPTOP.attempt("timeout", "5", *words, "-t", topic, "-m", str(value))
            return value in self.values(topic.removesuffix("/set"))

        wait_until(has_arrived, f"{value} is in {topic}", MOVE_LIMIT_S, poll_s=1)

    def delay_s(self, topic: str, since_s: float) -> float:
        """Wait for a new login, and return the time from it to the topic's next message."""

        def first_s(wanted: str, after_s: float) -> float:
            def times_s() -> list[float]:
                return [at for at, name, _ in self.events() if name == wanted and at > after_s]

            wait_until(times_s, f"{wanted or 'a login'} is seen", MOVE_LIMIT_S, poll_s=1)
            return times_s()[0]

        login_s = first_s("", since_s)
        return first_s(topic, login_s) - login_s


class Devices:
    """Devices that take a lease and sleep, so that they answer no ping.

    They differ in their client id. With their common MAC address, dnsmasq prefers the same address
    for all of them.
    """

    def __init__(self) -> None:
        self.addresses: dict[str, str] = {}
        script = LAPTOP.path(PRINT_LEASE)
        script.write_text('#!/bin/sh\n[ "$1" != bound ] || echo $ip $dns $router\n')
        script.chmod(0o755)

    def add(self) -> str:
        """Let a new device ask for the address of the last one, and return its name."""
        name = f"sensor{len(self.addresses)}"
        taken = list(self.addresses.values())
        address = take_lease(name, *(f"-r{last}" for last in taken[-1:]))
        assert address not in taken
        self.addresses[name] = address
        wait_until(lambda: name in stored_lease(address), "the lease is stored", 60, poll_s=1)
        return name

    def assert_names_resolve(self) -> None:
        wait_until(lambda: dig("example.org"), "the name server answers", MOVE_LIMIT_S, poll_s=1)
        names = [f"{name}.home.arpa" for name in self.addresses]
        assert dig(*names) == list(self.addresses.values())


def udhcpc(name: str) -> list[str]:
    identity = ["-C", "-x", f"0x3d:00{name.encode().hex()}", "-x", f"0x0c:{name.encode().hex()}"]
    return ["busybox", "udhcpc", "-f", "-n", "-t", "10", "-i", "eth0", "-s", PRINT_LEASE, *identity]


def take_lease(name: str, *options: str) -> str:
    address, *servers = LAPTOP.run(*udhcpc(name), "-q", *options).split()
    assert servers == [NAME_SERVER, ROUTER]
    return address


def stored_lease(address: str) -> list[str]:
    """Return the words of a lease, from the first board that answers."""
    for board in reversed(BOARDS):
        if board.is_on():
            done = board.attempt("raftpi", "get", f"dhcp/{address}")
            if done.returncode in (0, 1):
                return done.stdout.split()
    return []


def dig(*names: str) -> list[str]:
    done = LAPTOP.attempt("dig", "+short", "+notcp", "+timeout=2", f"@{NAME_SERVER}", *names)
    return [line for line in done.stdout.splitlines() if line[:1].isdigit()]
