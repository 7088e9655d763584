"""The emulated Pi as the third board of a cluster. Its LED is read from the registers of the chip.

The playbook installs it like any other board, with `slow` timing. Each test continues where the
previous one ended.
"""

import time
from collections.abc import Callable, Iterator

import pytest

from tests.deployment.boards.bench.shell import CommandFailed
from tests.deployment.boards.playbook import PlaybookRun
from tests.deployment.gpio.led_monitor import LedMonitor
from tests.deployment.gpio.mixed_cluster import PI, PI_LED, MixedCluster
from tests.support.waiting import WaitTimeout

# The playbook takes 12 minutes on the emulated Pi, so `make service` runs this, and CI does not.
pytestmark = [
    pytest.mark.root,
    pytest.mark.gpio,
    pytest.mark.boards,
    pytest.mark.soak,
    pytest.mark.limit_s(2400),
]

ELECTION_S = 6.0
# How much later the emulated Pi reacts, and the registers are read.
LAG_S = 2.0
TIMEOUT_S = 120.0


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[MixedCluster]:
    """Boot two virtual boards and the Pi, without raftpi."""
    cluster = MixedCluster(tmp_path_factory.mktemp("mixed"))
    cluster.down()
    try:
        cluster.up()
        yield cluster
    finally:
        cluster.down()


@pytest.fixture(scope="module")
def monitor(cluster: MixedCluster) -> Iterator[LedMonitor]:
    """Record the colours of the Pi's LED."""
    with LedMonitor({PI: PI_LED}) as monitor:
        yield monitor


@pytest.fixture(scope="module")
def deployed(cluster: MixedCluster, monitor: LedMonitor) -> PlaybookRun:
    """Run the playbook for the first time, on all three boards."""
    return cluster.run_playbook()


def expect(
    cluster: MixedCluster, monitor: LedMonitor, condition: Callable[[str], bool], what: str
) -> float:
    """Wait until the Pi's LED fulfils `condition` and stays so.

    Raises WaitTimeout with the journal.
    """
    try:
        return monitor.wait_for(lambda colors: condition(colors[PI]), what, TIMEOUT_S, hold_s=1)
    except WaitTimeout as late:
        raise WaitTimeout(f"{late}\n{journal(cluster)}") from late


def journal(cluster: MixedCluster) -> str:
    """Return the end of the Pi's journal, for error messages."""
    try:
        return cluster.on_pi("journalctl", "--no-pager", "--lines=60", "--output=short-monotonic")
    except CommandFailed as error:
        return f"(no journal: {error})"


def test_the_playbook_installs_the_pi_like_any_board(
    deployed: PlaybookRun, cluster: MixedCluster, monitor: LedMonitor
) -> None:
    assert deployed.exit_code == 0, deployed.printed[-8000:]
    expect(
        cluster,
        monitor,
        lambda color: color in ("blue", "green"),
        "the LED shows a leader or follower",
    )


@pytest.mark.usefixtures("deployed")
def test_the_led_is_blue_after_leadership_was_transferred_to_the_pi(
    cluster: MixedCluster, monitor: LedMonitor
) -> None:
    if monitor.now()[PI] == "blue":
        cluster.raftpi("transfer", "pi1")
        expect(cluster, monitor, lambda color: color == "green", "another leads")
    cluster.raftpi("transfer", f"pi{PI}")
    expect(cluster, monitor, lambda color: color == "blue", "the Pi leads")


@pytest.mark.usefixtures("deployed")
def test_the_led_is_not_blue_when_the_cable_is_disconnected(
    cluster: MixedCluster, monitor: LedMonitor
) -> None:
    assert monitor.now()[PI] == "blue"
    pulled_s = time.monotonic()
    cluster.pull_pi()

    monitor.wait_for(lambda colors: colors[PI] != "blue", "no longer blue", ELECTION_S + LAG_S)
    expect(
        cluster,
        monitor,
        lambda color: color not in ("blue", "green"),
        "the LED shows that the Pi is cut off",
    )
    assert "blue" not in monitor.colors_since(PI, since_s=pulled_s)[1:]


@pytest.mark.usefixtures("deployed")
def test_the_led_is_green_when_the_cable_is_connected_again(
    cluster: MixedCluster, monitor: LedMonitor
) -> None:
    # A write succeeds only when another board leads. Before that, the Pi could win the election.
    cluster.raftpi("--timeout", "60", "put", "cable", "disconnected")
    plugged_s = time.monotonic()
    cluster.plug_pi()

    expect(cluster, monitor, lambda color: color == "green", "it follows the new leader")
    assert "blue" not in monitor.colors_since(PI, since_s=plugged_s)


@pytest.mark.usefixtures("deployed")
def test_systemd_restarts_a_killed_led_service(cluster: MixedCluster, monitor: LedMonitor) -> None:
    killed_s = time.monotonic()
    cluster.on_pi("systemctl", "kill", "--signal=KILL", "raftpi-led")

    monitor.wait_for(lambda colors: colors[PI] == "dark", "no process uses the pins", 30)
    expect(cluster, monitor, lambda color: color == "green", "the LED is green again")
    shown = monitor.colors_since(PI, since_s=killed_s)
    # On a busy machine the login delays the daemon, so the LED may also be red before the kill.
    assert shown[shown.index("dark") + 1] == "red", shown
    assert set(shown) == {"green", "dark", "red"}, shown


@pytest.mark.usefixtures("deployed")
def test_the_led_is_red_when_the_daemon_is_stopped(
    cluster: MixedCluster, monitor: LedMonitor
) -> None:
    cluster.on_pi("systemctl", "stop", "raftpi")
    expect(cluster, monitor, lambda color: color == "red", "the LED is red")
