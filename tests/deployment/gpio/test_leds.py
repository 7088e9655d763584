"""The status LEDs of three nodes on the emulated Pi, read from the registers of the chip.

All tests use the same Pi. Each test ends with three running daemons, a leader, and three LEDs that
show the right state. The emulated processor is about twenty times slower than the one of this
machine. So all limits are long, and the timing is `slow`, with election timeouts of up to 6 s.

If this machine is busy, a daemon may be silent for 0.4 s at any time. Then its LED is red for a
moment, as it should be.
"""

import time
from collections.abc import Callable, Iterator

import pytest

from tests.deployment.gpio.emulated_pi.registers import Function
from tests.deployment.gpio.led_monitor import LedMonitor
from tests.deployment.gpio.three_nodes import LEDS, ThreeNodes
from tests.support.waiting import WaitTimeout, wait_for

pytestmark = [pytest.mark.root, pytest.mark.gpio, pytest.mark.limit_s(400)]

# A Python process with gpiozero, zmq and raftpi needs seconds to start there. Three at once need up
# to a minute, if this machine is busy.
TIMEOUT_S = 120.0
# The limit for changes that the kernel makes at once, or a real LED service within half a second.
RED_S = 10.0
IDENTIFY_S = 30.0
HOLD_S = 1.0
ANODE = 3
COLORS = ["red", "green", "blue", "yellow", "white"]


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ThreeNodes]:
    """Boot the Pi."""
    nodes = ThreeNodes(tmp_path_factory.mktemp("nodes"))
    try:
        nodes.open()
        yield nodes
    finally:
        nodes.close()


@pytest.fixture(scope="module")
def monitor(nodes: ThreeNodes) -> Iterator[LedMonitor]:
    """Record the colours of the three LEDs."""
    with LedMonitor(LEDS) as monitor:
        yield monitor


@pytest.fixture(scope="module")
def leds_without_daemons(nodes: ThreeNodes, monitor: LedMonitor) -> dict[int, str]:
    """Start the three LED services. Return what they show before any daemon runs."""
    for board in LEDS:
        nodes.execute("start-led", board)
    expect(nodes, monitor, all_red, "all LEDs are red")
    return monitor.now()


@pytest.fixture
def cluster(nodes: ThreeNodes, monitor: LedMonitor, leds_without_daemons: dict[int, str]) -> None:
    """Start three daemons, and wait until the LEDs show a leader and two followers."""
    for board in LEDS:
        if board not in nodes.daemons:
            nodes.execute("start-node", board)
    expect(nodes, monitor, one_blue_two_green, "one is blue, two are green")


def expect(
    nodes: ThreeNodes, monitor: LedMonitor, condition: Callable[[dict[int, str]], bool], what: str
) -> float:
    """Wait until the LEDs fulfil `condition` and stay so. Raises WaitTimeout with the log files."""
    try:
        return monitor.wait_for(condition, what, TIMEOUT_S, hold_s=HOLD_S)
    except WaitTimeout as late:
        raise WaitTimeout(f"{late}\n{nodes.logs()}") from late


def all_red(colors: dict[int, str]) -> bool:
    """Return whether no LED service has a connection to a daemon."""
    return all(color == "red" for color in colors.values())


def one_blue_two_green(colors: dict[int, str]) -> bool:
    """Return whether the LEDs show a leader and two followers."""
    return sorted(colors.values()) == ["blue", "green", "green"]


def board_with_led(color: str, monitor: LedMonitor) -> int:
    """Return a board whose LED has this colour, as soon as there is such a board."""
    return wait_for(lambda: [board for board, shown in monitor.now().items() if shown == color])[0]


def kill_led(board: int, nodes: ThreeNodes, monitor: LedMonitor) -> float:
    """Kill an LED service, and return a time at which its LED was dark. It may be on again."""
    killed_s = time.monotonic()
    nodes.execute("kill-led", board)

    def dark_s() -> float | None:
        return monitor.first_change_s(board, "dark", since_s=killed_s)

    monitor.wait_for(lambda _colors: dark_s() is not None, f"pi{board} is dark", RED_S)
    return dark_s()


def test_an_led_without_a_daemon_is_red_from_the_start(
    leds_without_daemons: dict[int, str], monitor: LedMonitor
) -> None:
    assert leds_without_daemons == dict.fromkeys(LEDS, "red")
    for board in LEDS:
        assert monitor.colors_since(board, since_s=0)[0] == "dark"
        assert monitor.lit_colors_since(board, since_s=0) == ["red"]


@pytest.mark.usefixtures("cluster")
def test_three_nodes_have_one_blue_and_two_green_leds(monitor: LedMonitor) -> None:
    assert one_blue_two_green(monitor.now())


@pytest.mark.usefixtures("cluster")
def test_low_levels_switch_a_common_anode_on(monitor: LedMonitor) -> None:
    color = monitor.now()[ANODE]
    registers = monitor.registers()
    levels = [registers.level(pin) for pin in LEDS[ANODE].all()]
    assert levels == {"green": [1, 0, 1], "blue": [1, 1, 0]}[color]


@pytest.mark.usefixtures("cluster")
def test_the_led_of_a_killed_leader_is_red_and_another_is_blue(
    nodes: ThreeNodes, monitor: LedMonitor
) -> None:
    leader = board_with_led("blue", monitor)
    killed_s = time.monotonic()
    nodes.execute("kill-node", leader)

    monitor.wait_for(lambda colors: colors[leader] == "red", f"pi{leader} is red", RED_S)
    expect(nodes, monitor, one_red_and_a_leader, "another LED is blue")
    shown = monitor.lit_colors_since(leader, since_s=killed_s)
    assert set(shown) <= {"blue", "red"}
    assert shown[-1] == "red"


@pytest.mark.usefixtures("cluster")
def test_the_led_of_a_stopped_daemon_is_red(nodes: ThreeNodes, monitor: LedMonitor) -> None:
    leader = board_with_led("blue", monitor)
    nodes.execute("stop-node", leader)

    expect(
        nodes,
        monitor,
        one_red_and_a_leader,
        "the LED of the stopped daemon is red, another is blue",
    )
    assert monitor.now()[leader] == "red"


def one_red_and_a_leader(colors: dict[int, str]) -> bool:
    """Return whether the LEDs show a leader, a follower, and a board without a daemon."""
    return sorted(colors.values()) == ["blue", "green", "red"]


@pytest.mark.usefixtures("cluster")
def test_the_led_is_dark_after_its_process_was_killed_until_the_restart(
    nodes: ThreeNodes, monitor: LedMonitor
) -> None:
    """Debian's kernel makes the pins of an ended process inputs, so the LED is dark at once."""
    leader = board_with_led("blue", monitor)
    dark_s = kill_led(leader, nodes, monitor)

    expect(nodes, monitor, one_blue_two_green, f"pi{leader} is blue again")
    shown = monitor.colors_since(leader, since_s=dark_s)
    assert shown[:2] == ["dark", "red"]
    assert set(shown) == {"dark", "red", "blue"}


@pytest.mark.usefixtures("cluster")
def test_a_restarted_led_service_without_a_daemon_shows_red(
    nodes: ThreeNodes, monitor: LedMonitor
) -> None:
    leader = board_with_led("blue", monitor)
    dark_s = kill_led(leader, nodes, monitor)
    nodes.execute("kill-node", leader)

    expect(nodes, monitor, one_red_and_a_leader, f"pi{leader} is red, another blue")
    assert monitor.lit_colors_since(leader, since_s=dark_s) == ["red"]


@pytest.mark.usefixtures("cluster")
def test_identify_flashes_one_led_white(nodes: ThreeNodes, monitor: LedMonitor) -> None:
    board = board_with_led("green", monitor)
    others = [other for other in LEDS if other != board]
    asked_s = time.monotonic()
    nodes.execute("identify", board, answer_limit_s=TIMEOUT_S)

    def has_flashed(_colors: dict[int, str]) -> bool:
        shown = monitor.colors_since(board, since_s=asked_s)
        return shown.count("white") >= 3 and shown.count("dark") >= 3

    monitor.wait_for(has_flashed, f"pi{board} flashes white", IDENTIFY_S)
    expect(nodes, monitor, one_blue_two_green, "the LEDs show the roles again")
    for other in others:
        assert "white" not in monitor.colors_since(other, since_s=asked_s)


def last_color_after_stop(nodes: ThreeNodes, monitor: LedMonitor, board: int) -> str:
    """Stop an LED service, and return the colour that Raspberry Pi's kernel would keep."""

    def is_released(colors: dict[int, str]) -> bool:
        functions = {monitor.registers().function(pin) for pin in LEDS[board].all()}
        return colors[board] == "dark" and functions == {Function.INPUT}

    nodes.execute("stop-led", board)
    monitor.wait_for(is_released, f"the pins of pi{board} are inputs", RED_S)
    return LEDS[board].last_color(monitor.registers())


@pytest.mark.usefixtures("cluster")
def test_a_stopped_led_service_ends_with_red_and_the_self_test_shows_all_colours(
    nodes: ThreeNodes, monitor: LedMonitor
) -> None:
    """The last colour is red. After that the LED is dark, because of Debian's kernel."""
    leader = board_with_led("blue", monitor)
    assert last_color_after_stop(nodes, monitor, leader) == "red"

    # With PWM, a thread of lgpio sets the pins.
    dimmed_s = time.monotonic()
    nodes.execute("start-dimmed-led", leader)

    def has_shown_role(_colors: dict[int, str]) -> bool:
        return bool({"blue", "green"} & {*monitor.lit_colors_since(leader, since_s=dimmed_s)})

    monitor.wait_for(has_shown_role, f"pi{leader} shows its role", TIMEOUT_S)
    assert last_color_after_stop(nodes, monitor, leader) == "red"

    tested_s = time.monotonic()
    nodes.execute("self-test", leader)

    def has_shown_all(_colors: dict[int, str]) -> bool:
        # Red is switched on first for yellow and white, so other colours may come between these.
        shown = iter(monitor.lit_colors_since(leader, since_s=tested_s))
        return all(color in shown for color in COLORS)

    monitor.wait_for(has_shown_all, f"pi{leader} has shown every colour", TIMEOUT_S)
    nodes.execute("kill-led", leader)
    nodes.execute("start-led", leader)
