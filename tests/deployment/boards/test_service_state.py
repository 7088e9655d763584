"""The three recipes of the manual that remember, through each fault and the way back.

All services are on the first board before a fault, so that one fault tests all of them.
"""

import json
import re
import textwrap
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path

import pytest
import yaml

from tests.deployment.boards import durability, house_clients
from tests.deployment.boards.background import running
from tests.deployment.boards.bench import home_network
from tests.deployment.boards.bench.bench import Bench
from tests.deployment.boards.bench.board import Board
from tests.deployment.boards.bench.lan import SWITCH
from tests.deployment.boards.house_clients import ROUTER, Devices, Subscriber, stored_lease
from tests.deployment.boards.household import (
    BOARDS,
    LAPTOP,
    MAKE_BOARDS,
    Household,
    addresses_of,
    cable_pulled,
    new_household,
)
from tests.deployment.boards.laptop import Laptop
from tests.deployment.boards.measurements import Measurements
from tests.deployment.boards.one_board import BROKER_TASKS, MOVE_LIMIT_S, block, use_repository
from tests.deployment.boards.second_week import assert_all_is_well
from tests.deployment.boards.services import is_active, main_pid
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.slow, pytest.mark.soak]

FIRST = BOARDS[0]
SERVICES = ("thermostat", "dnsmasq", "mosquitto")
SETTINGS = ("check: mosquitto_pub -u", "thermostat: {", "dnsmasq: {")
RECIPES = ("mqtt/tasks.yml", "thermostat/tasks.yml", "dhcp/tasks.yml")
TASKS = "\n".join([BROKER_TASKS, *(block("yaml", one) for one in RECIPES)])
SET_POINT = "raftpi/home/set-point"
COUNT = "raftpi/home/heated-seconds"
VALVE = "house/valve"
DELAY_LIMIT_MS = 3000
WARNING = "#which-services-can-move"
# Debian's own settings turn persistence on.
BROKER_WITH_PERSISTENCE = "listener 1883\npassword_file /etc/mosquitto/users.hashed\n"
DROP_IN = "/etc/systemd/system/mosquitto.service.d/settings.conf"


class House:
    """What the clients have seen. The set-point rises before each event."""

    def __init__(self) -> None:
        self.subscriber = Subscriber(SET_POINT, COUNT, VALVE)
        self.devices = Devices()
        self.set_point = 20
        self.count = 0
        self.since_s = 0.0

    def raise_set_point(self) -> None:
        self.set_point += 1
        self.subscriber.send(f"{SET_POINT}/set", self.set_point)
        self.since_s = time.monotonic()

    def change_all(self) -> None:
        self.devices.add()
        self.raise_set_point()
        self.count = max(self.count, *(count for count, _ in thermostat_steps()))

    def check_broker(self) -> float:
        """Return after how many milliseconds the new broker had the set-point."""
        delay_s = self.subscriber.delay_s(SET_POINT, self.since_s)
        self.subscriber.assert_never_went_back(SET_POINT)
        assert self.subscriber.values(SET_POINT)[-1] == self.set_point
        return delay_s * 1000

    def check_all(self) -> float:
        delay_ms = self.check_broker()
        self.devices.assert_names_resolve()
        count, set_point = thermostat_steps()[0]
        assert count > self.count
        assert set_point == self.set_point
        self.subscriber.assert_never_went_back(COUNT)
        return delay_ms


def thermostat_steps() -> list[tuple[int, int]]:
    """Wait until the running thermostat has confirmed steps. Return their counts and set-points."""
    found: list[tuple[str, str]] = []

    def has_steps() -> bool:
        for board in BOARDS:
            if board.is_on() and is_active(board, "thermostat"):
                run = board.run("systemctl", "show", "-P", "InvocationID", "thermostat").strip()
                log = board.run("journalctl", "--output=cat", f"_SYSTEMD_INVOCATION_ID={run}")
                found.extend(re.findall(r"heated for (\d+) s, set-point (\d+)", log))
        return bool(found)

    wait_until(has_steps, "the thermostat counts", MOVE_LIMIT_S, poll_s=2)
    return [(int(count), int(set_point)) for count, set_point in found]


def write_inventory(laptop: Laptop) -> None:
    with laptop.start(MAKE_BOARDS) as terminal:
        terminal.wait_for("Plan:")
    path = laptop.clone / "ansible/inventory.yml"
    text = path.read_text()
    for board in BOARDS:
        (address,) = addresses_of(board)
        host = f"    {board.name}:\n"
        text = text.replace(host, f"{host}      raftpi_static_address: {address}/24\n")
    services = {}
    for words in SETTINGS:
        services.update(yaml.safe_load(block("yaml", words))["raftpi_one_board"])
    added = {"raftpi_dns": [ROUTER], "raftpi_own_tasks": "own.yml", "raftpi_one_board": services}
    path.write_text(text + textwrap.indent(yaml.safe_dump(added), "    "))


def install(laptop: Laptop, tasks: str = TASKS) -> str:
    (laptop.clone / "ansible/own.yml").write_text(tasks)
    with laptop.start(MAKE_BOARDS) as terminal:
        assert terminal.finish(1200) == 0, terminal.text[-6000:]
        return terminal.text


@contextmanager
def router_without_dhcp(bench: Bench, household: Household, log: Path) -> Iterator[None]:
    household.lan.stop_router()
    bench.run(["ip", "address", "add", f"{ROUTER}/24", "dev", SWITCH])
    names = ("--address=/#/", f"--address=/example.org/{ROUTER}")
    with running(home_network.dnsmasq_command(SWITCH, *names), log):
        yield


@pytest.fixture(scope="module")
def laptop(bench: Bench, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Laptop]:
    directory = tmp_path_factory.mktemp("household")
    with new_household(directory) as household:
        for computer in (LAPTOP, *BOARDS):
            use_repository(computer)
        LAPTOP.run("apt-get", "install", "-y", *house_clients.PACKAGES, timeout_s=300)
        write_inventory(household.laptop)
        assert_all_is_well(install(household.laptop))
        with router_without_dhcp(bench, household, directory / "router.log"):
            yield household.laptop


@pytest.fixture(scope="module")
def house(laptop: Laptop) -> House:
    return House()


def move(board: Board, *services: str) -> None:
    def all_wait() -> bool:
        rows = board.attempt("raftpi", "locks", "one-board/").stdout.splitlines()[1:]
        return [row.split()[-1] for row in rows] == ["2"] * len(SERVICES)

    wait_until(all_wait, "all services have two standbys", MOVE_LIMIT_S, poll_s=2)
    for name in services:
        board.run("raftpi", "one-board", "move", name, board.name, timeout_s=MOVE_LIMIT_S)
    wait_until(lambda: all(is_active(board, one) for one in services), "they run", 60, poll_s=1)


@contextmanager
def a_move(bench: Bench) -> Iterator[None]:
    move(BOARDS[1], *SERVICES)
    yield


@contextmanager
def a_crash(bench: Bench) -> Iterator[None]:
    FIRST.run("systemctl", "kill", "--signal=KILL", "--kill-whom=main", *SERVICES)
    yield


@contextmanager
def a_reboot(bench: Bench) -> Iterator[None]:
    before = FIRST.init_pid()
    FIRST.attempt("systemctl", "reboot")
    wait_until(lambda: FIRST.init_pid() not in (before, None), "it boots", MOVE_LIMIT_S, poll_s=1)
    FIRST.wait_until_up()
    yield


def a_pulled_cable(bench: Bench) -> AbstractContextManager[None]:
    return cable_pulled(FIRST)


@contextmanager
def a_power_cut(bench: Bench) -> Iterator[None]:
    bench.cut_power_and_prove_loss([FIRST])
    try:
        yield
    finally:
        durability.boot([FIRST])


@contextmanager
def a_power_cut_of_all(bench: Bench) -> Iterator[None]:
    """The first board comes last, so that the services move and have a way back."""
    bench.cut_power_and_prove_loss(BOARDS)
    try:
        durability.boot(BOARDS[1:])
        yield
    finally:
        durability.boot([FIRST])


FAULTS = (a_move, a_crash, a_reboot, a_pulled_cable, a_power_cut, a_power_cut_of_all)


@pytest.mark.parametrize("fault", FAULTS)
def test_nothing_goes_back_in_time(
    bench: Bench,
    house: House,
    table: Measurements,
    fault: Callable[[Bench], AbstractContextManager[None]],
) -> None:
    move(FIRST, *SERVICES)
    house.change_all()
    with fault(bench):
        away_ms = house.check_all()
        house.change_all()
    move(FIRST, *SERVICES)
    back_ms = house.check_all()
    what = f"the set-point after {fault.__name__.replace('_', ' ')}, and back"
    assert table.add(what, [away_ms, back_ms], limit=DELAY_LIMIT_MS).is_within_limit


def test_the_tenth_move_is_fast_too(house: House, table: Measurements) -> None:
    move(FIRST, "mosquitto")
    delays_ms = []
    for board in [BOARDS[1], FIRST] * 5:
        house.raise_set_point()
        move(board, "mosquitto")
        delays_ms.append(house.check_broker())
    assert table.add("the set-point in ten moves", delays_ms, limit=DELAY_LIMIT_MS).is_within_limit


def test_a_device_keeps_its_address_and_its_renewal_and_release_are_stored(house: House) -> None:
    move(FIRST, "dnsmasq")
    odd_address = house_clients.take_lease("a b\n$(c) *" * 20)
    name = house.devices.add()
    assert len(stored_lease(odd_address)) == 5
    address = house.devices.addresses.pop(name)
    read_odd_lease = ("raftpi", "get", f"dhcp/{odd_address}", "--json")
    revision = json.loads(FIRST.run(*read_odd_lease))["revision"]
    move(BOARDS[1], "dnsmasq")

    def wait_for_change(*command: str) -> list[str]:
        before = stored_lease(address)
        time.sleep(2)  # noqa: TID251 - leases end at whole seconds
        LAPTOP.run(*command)
        wait_until(lambda: stored_lease(address) != before, "the key changes", 30, poll_s=1)
        return stored_lease(address)

    assert name in wait_for_change("systemd-run", "--unit=device", *house_clients.udhcpc(name))
    assert json.loads(FIRST.run(*read_odd_lease))["revision"] == revision, "a move writes no lease"
    LAPTOP.run("ip", "address", "add", f"{address}/32", "dev", "eth0")
    try:
        assert name in wait_for_change("systemctl", "kill", "--signal=USR1", "device")
        assert wait_for_change("systemctl", "kill", "--signal=USR2", "device") == []
    finally:
        LAPTOP.run("systemctl", "stop", "device")
        LAPTOP.run("ip", "address", "delete", f"{address}/32", "dev", "eth0")


def test_dnsmasq_does_not_start_without_its_leases(laptop: Laptop) -> None:
    move(FIRST, "dnsmasq")
    with cable_pulled(BOARDS[2]):
        done = BOARDS[2].attempt("timeout", "30", "dnsmasq", "-d", "--conf-dir=/etc/dnsmasq.d")
    assert "lease-init script returned exit code 1" in done.stderr


def test_a_second_run_changes_nothing_and_does_not_warn(laptop: Laptop) -> None:
    def pids() -> list[int]:
        return [main_pid(board, unit) for board in BOARDS for unit in (*SERVICES, "raftpi-mqtt")]

    move(FIRST, *SERVICES)
    before = pids()
    assert WARNING not in install(laptop)
    laptop.assert_no_board_changed()
    assert pids() == before


def test_a_broker_with_persistence_goes_back_and_the_example_mends_it(
    laptop: Laptop, house: House
) -> None:
    subscriber = house.subscriber

    def move_broker(board: Board) -> None:
        since_s = time.monotonic()
        move(board, "mosquitto")
        subscriber.delay_s(SET_POINT, since_s)

    house.raise_set_point()
    move(BOARDS[1], "mosquitto")
    for board in BOARDS:
        board.path("/etc/mosquitto/conf.d/lan.conf").write_text(BROKER_WITH_PERSISTENCE)
        board.run("sed", "-i", "1s/.*/# the checksum of these settings/", DROP_IN)
    for value, board in enumerate(BOARDS[:2]):
        move_broker(board)
        subscriber.send(VALVE, value, "--retain")
    move_broker(FIRST)
    wait_until(lambda: subscriber.values(VALVE)[-1] == 0, "the old value returns", poll_s=1)
    with pytest.raises(AssertionError, match="went back in time"):
        subscriber.assert_never_went_back(VALVE)

    pid = main_pid(FIRST, "mosquitto")
    install(laptop, BROKER_TASKS)
    assert not BOARDS[1].path("/var/lib/mosquitto/mosquitto.db").exists()
    assert main_pid(FIRST, "mosquitto") != pid
    seen = subscriber.values(VALVE)
    move_broker(BOARDS[1])
    move_broker(FIRST)
    house.raise_set_point()
    assert subscriber.values(VALVE) == seen
