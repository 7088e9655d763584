"""The manual's recipes for services, used from outside before and after a pulled cable."""

import json
import re
import textwrap
from collections.abc import Iterator

import pytest
import yaml

from tests.deployment.boards.bench.bench import Bench
from tests.deployment.boards.bench.board import Board
from tests.deployment.boards.household import (
    BOARDS,
    LAPTOP,
    MAKE_BOARDS,
    SUBNET,
    Household,
    addresses_of,
    cable_pulled,
    new_household,
)
from tests.deployment.boards.one_board import (
    BROKER_TASKS,
    LOGIN,
    MOVE_LIMIT_S,
    PASSWORD,
    block,
    use_repository,
)
from tests.deployment.boards.second_week import assert_all_is_well
from tests.deployment.boards.services import is_active, journal
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.slow, pytest.mark.soak]

BROKER = f"{SUBNET}.50"
NAME_SERVER = f"{SUBNET}.53"
LAMP = f"{SUBNET}.60"
GATEWAY = f"{SUBNET}.80"
UNBOUND_SETTINGS = "/etc/unbound/unbound.conf.d"
# Otherwise unbound would try to reach the root servers.
FORWARD_TO_THE_ROUTER = f'forward-zone:\n  name: "."\n  forward-addr: {SUBNET}.1\n'

SETTINGS = (
    block("yaml", "check: mosquitto_pub -u"),
    block("yaml", "name-server:"),
    block("yaml", "gateway: {"),
    # The test cannot wait for the night.
    block("yaml", "lights-off:").replace("23:30", "minutely"),
)
TASKS = "\n".join(
    [
        BROKER_TASKS,
        block("yaml", "mqtt/tasks.yml"),
        block("yaml", "Install the name server"),
        block("yaml", "Install the recorder"),
        block("yaml", "Install the job"),
    ]
)
ASK_FOR_THE_BROKER = block("sh", "dig ").split()
WRITE_A_READING = block("sh", "Bearer $TOKEN")
RUN_THE_JOB = block("sh", "one-board trigger")


@pytest.fixture(scope="module")
def household(bench: Bench, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Household]:
    with new_household(tmp_path_factory.mktemp("household")) as household:
        laptop = household.laptop
        laptop.run(MAKE_BOARDS)
        for computer in (LAPTOP, *BOARDS):
            use_repository(computer)
        for board in BOARDS:
            board.path(UNBOUND_SETTINGS).mkdir(parents=True)
            board.path(f"{UNBOUND_SETTINGS}/router.conf").write_text(FORWARD_TO_THE_ROUTER)
        LAPTOP.run("apt-get", "install", "-y", "mosquitto-clients", "bind9-dnsutils")
        start_lamp()
        variables, services = {}, {}
        for settings in map(yaml.safe_load, SETTINGS):
            services |= settings.pop("raftpi_one_board")
            variables |= settings
        inventory = laptop.clone / "ansible/inventory.yml"
        text = re.sub(r"(?m)^ *raftpi_web_listen:.*\n", "", inventory.read_text())
        variables["raftpi_one_board"] = services
        inventory.write_text(text + textwrap.indent(yaml.safe_dump(variables), "    "))
        install(household, TASKS)
        yield household


@pytest.fixture(autouse=True)
def standbys(household: Household) -> None:
    def all_wait() -> bool:
        rows = BOARDS[0].attempt("raftpi", "locks", "one-board/").stdout.splitlines()[1:]
        return [row.split()[-1] for row in rows if "lights-off" not in row] == ["2"] * 3

    wait_until(all_wait, "all services have two standbys", MOVE_LIMIT_S, poll_s=1)


def install(household: Household, tasks: str) -> None:
    (household.laptop.clone / "ansible/own.yml").write_text(tasks)
    shown = household.laptop.run("make boards")
    assert_all_is_well(shown)
    assert "stays stopped" not in shown, shown


def start_lamp() -> None:
    """Let the laptop answer the job's request, and log who has sent it."""
    LAPTOP.run("ip", "address", "add", f"{LAMP}/24", "dev", "eth0")
    LAPTOP.path("/srv/lamp").mkdir()
    LAPTOP.path("/srv/lamp/off").touch()
    server = ("python3", "-u", "-m", "http.server", "--directory=/srv/lamp", "80")
    LAPTOP.run("systemd-run", "--unit=lamp", *server)


def lamp_callers() -> list[str]:
    """Return the address from which each request has come, the oldest first."""
    log = LAPTOP.run("journalctl", "--unit=lamp", "--output=cat")
    return re.findall(r'^(\S+) .*"GET /off HTTP/1.1" 200', log, re.MULTILINE)


def next_lamp_caller() -> Board:
    count = len(lamp_callers())
    wait_until(lambda: len(lamp_callers()) > count, "the job runs", MOVE_LIMIT_S, poll_s=1)
    return board_at(lamp_callers()[-1])


def board_at(address: str) -> Board:
    (board,) = [board for board in BOARDS if address in addresses_of(board)]
    return board


def publishes(*options: str) -> bool:
    """Return whether the broker accepts a message from the laptop."""
    words = ("mosquitto_pub", "-h", BROKER, "-q", "1", "-t", "sensors/attic", "-m", "21.5")
    return LAPTOP.attempt("timeout", "3", *words, *options).returncode == 0


def assert_only_password_works(password: str) -> None:
    login = ("-u", "home", "-P", password)
    wait_until(lambda: publishes(*login), "the broker answers", MOVE_LIMIT_S, poll_s=1)
    assert not publishes()
    assert not publishes("-u", "home", "-P", "wrong")


def wait_for_record() -> Board:
    """Wait until the recorder on the broker's board has a new message, and return that board."""
    assert_only_password_works(PASSWORD)
    holder = board_at(BROKER)
    before = journal(holder, "recorder", 1)

    def is_recorded() -> bool:
        publishes("-u", "home", "-P", PASSWORD)
        last = journal(holder, "recorder", 1)
        return last != before and "sensors/attic 21.5" in last

    wait_until(is_recorded, "the message is recorded", MOVE_LIMIT_S, poll_s=1)
    assert [board for board in BOARDS if is_active(board, "recorder")] == [holder]
    return holder


def resolves_by_udp() -> bool:
    answer = LAPTOP.attempt(*ASK_FOR_THE_BROKER, "+notcp", "+ignore", "+tries=1", "+timeout=2")
    return answer.stdout.split() == [BROKER]


def write_reading(household: Household, value: str) -> Board:
    """Repeat the sensor's request until it succeeds, and return the board with the address."""
    token = (household.laptop.home / ".config/raftpi/token").read_text().strip()
    script = WRITE_A_READING.replace("21.5", value)

    def is_written() -> bool:
        done = LAPTOP.attempt("env", f"TOKEN={token}", "timeout", "5", "sh", "-ec", script)
        return done.returncode == 0

    wait_until(is_written, "the reading is written", MOVE_LIMIT_S, poll_s=1)
    holder = board_at(GATEWAY)
    assert holder.run("raftpi", "get", "sensors/attic/temperature").strip() == value
    return holder


def retained(topic: str) -> str:
    words = ("mosquitto_sub", "-h", BROKER, *LOGIN, "-t", topic, "-C", "1", "-W", "3")
    return LAPTOP.attempt("timeout", "5", *words).stdout.strip()


def wait_for_health(health: str, problem_ids: list[str]) -> None:
    def is_shown() -> bool:
        details = json.loads(retained("raftpi-cluster/health/details") or "{}")
        found = [one["id"] for one in details.get("problems", [])]
        states = [retained(f"raftpi-cluster/{name}") for name in ("health", "status")]
        return (states, found) == ([health, "online"], problem_ids)

    wait_until(is_shown, f"the health is {health}", MOVE_LIMIT_S, poll_s=2)


def test_the_bridge_publishes_the_verdict_from_its_sandbox() -> None:
    wait_for_health("ok", [])
    other = next(board for board in BOARDS if board != board_at(BROKER))
    with cable_pulled(other):
        wait_for_health("degraded", [f"silent:{other.name}"])
    wait_for_health("ok", [])


def test_one_address_follows_a_healthy_gateway(household: Household) -> None:
    first = write_reading(household, "18")
    without_token = ("curl", "-s", "-o/dev/null", "-w%{http_code}", f"{GATEWAY}:8000/v1/kv/a")
    assert LAPTOP.run(*without_token) == "401"
    first.run("systemctl", "stop", "raftpi-web")
    try:
        second = write_reading(household, "19")
    finally:
        first.run("systemctl", "start", "raftpi-web")
    assert second != first
    with cable_pulled(second):
        assert write_reading(household, "20") != second


def test_the_broker_needs_its_password_on_each_board() -> None:
    assert_only_password_works(PASSWORD)
    holder = board_at(BROKER)
    with cable_pulled(holder):
        assert_only_password_works(PASSWORD)
        assert board_at(BROKER) != holder


def test_the_name_server_answers_another_computer_by_udp() -> None:
    assert resolves_by_udp()
    holder = board_at(NAME_SERVER)
    with cable_pulled(holder):
        wait_until(resolves_by_udp, "another board answers", MOVE_LIMIT_S, poll_s=1)
        assert board_at(NAME_SERVER) != holder


def test_unbound_needs_interface_automatic() -> None:
    holder = board_at(NAME_SERVER)
    path = holder.path(f"{UNBOUND_SETTINGS}/lan.conf")
    settings = path.read_text()
    try:
        path.write_text(settings.replace("interface-automatic: yes", ""))
        holder.run("systemctl", "restart", "unbound")
        holder.run("dig", "@127.0.0.1", "localhost")
        assert not resolves_by_udp()
    finally:
        path.write_text(settings)
        holder.run("systemctl", "restart", "unbound")
    assert resolves_by_udp()


def test_the_second_unit_follows_the_broker() -> None:
    holder = wait_for_record()
    with cable_pulled(holder):
        assert wait_for_record() != holder


def test_the_job_runs_at_its_times_and_by_hand() -> None:
    last = next_lamp_caller()
    with cable_pulled(last):
        other = next_lamp_caller()
        assert other != last
        count = len(lamp_callers())
        # The trigger is refused until the run that has just called the lamp has ended.
        wait_until(lambda: other.attempt("sh", "-ec", RUN_THE_JOB).returncode == 0, "it is due")
        # Much less than a minute, after which it would run anyway.
        wait_until(lambda: len(lamp_callers()) > count, "the job runs by hand", 30, poll_s=1)
        assert other.name in other.run("raftpi", "get", "one-board/lights-off")


def test_a_changed_password_and_a_changed_second_unit_take_effect(household: Household) -> None:
    install(household, TASKS.replace(PASSWORD, "another").replace("sensors/#", "rooms/#"))
    assert_only_password_works("another")
    assert not publishes("-u", "home", "-P", PASSWORD)
    assert "rooms/#" in board_at(BROKER).run("pgrep", "--list-full", "mosquitto_sub")
