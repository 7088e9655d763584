"""Processes are killed or frozen, and the LED soon shows the right state again."""

import shutil
import signal

import pytest

from raftpi.client import Client
from tests.deployment.boards import recording_chip
from tests.deployment.boards.board_cluster import BoardCluster
from tests.deployment.boards.clock import now_us
from tests.deployment.boards.deployment import PYTHON_PACKAGES
from tests.deployment.boards.led_history import BLUE, GREEN, RED
from tests.deployment.boards.services import (
    DAEMON,
    LED_SERVICE,
    is_active,
    journal,
    main_pid,
    send_signal,
)
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.slow]

HUNG_LIMIT_MS = 500
# Within this time, an LED is red after its process was killed.
LED_LIMIT_MS = 1000
TIMEOUT_S = 30
# Longer than the watchdog's interval.
DOWN_MS = 12_000


def red_after_ms(cluster: BoardCluster, number: int, at_us: int) -> float:
    """Wait until the LED is red. Return how long after `at_us` that was, in milliseconds."""

    def is_red() -> bool:
        return cluster.led(number).first("red", at_us) is not None

    wait_until(is_red, f"the LED of pi{number} is red", TIMEOUT_S)
    red_us = cluster.led(number).first("red", at_us)
    assert red_us is not None
    return (red_us - at_us) / 1000


def wait_for_another_process(cluster: BoardCluster, number: int, unit: str, before: int) -> None:
    """Wait until systemd has started the unit again."""
    board = cluster.board(number)

    def is_back() -> bool:
        return main_pid(board, unit) not in (0, before) and is_active(board, unit)

    wait_until(is_back, f"{unit} of pi{number} runs again", TIMEOUT_S)


def test_the_led_of_a_killed_daemon_is_red_until_it_is_restarted(
    cluster: BoardCluster, leader: int
) -> None:
    reds_ms: list[float] = []
    backs_s: list[float] = []
    for number in (leader, *cluster.followers(leader)):
        killed = send_signal(cluster.board(number), DAEMON, signal.SIGKILL)
        reds_ms.append(red_after_ms(cluster, number, killed.at_us))
        wait_for_another_process(cluster, number, DAEMON, killed.main_pid)
        backs_s.append((now_us() - killed.at_us) / 1e6)
        cluster.wait_until_healthy()
    cluster.table.add("daemon killed (SIGKILL): LED red", reds_ms, limit=HUNG_LIMIT_MS)
    cluster.table.add("  restarted by systemd", backs_s, unit="s")
    assert max(reds_ms) <= HUNG_LIMIT_MS


def test_the_led_of_a_frozen_daemon_is_red_until_the_watchdog_restarts_it(
    cluster: BoardCluster, leader: int
) -> None:
    board = cluster.board(leader)
    stopped = send_signal(board, DAEMON, signal.SIGSTOP)
    red_ms = red_after_ms(cluster, leader, stopped.at_us)
    row = cluster.table.add("daemon frozen (SIGSTOP): LED red", [red_ms], limit=HUNG_LIMIT_MS)
    wait_for_another_process(cluster, leader, DAEMON, stopped.main_pid)
    cluster.table.add("  restarted by the watchdog", [(now_us() - stopped.at_us) / 1e6], unit="s")
    assert "watchdog" in journal(board, DAEMON).lower()
    cluster.wait_until_healthy()
    assert row.is_within_limit


@pytest.mark.soak
def test_a_daemon_returns_after_an_injected_crash(cluster: BoardCluster, leader: int) -> None:
    board = cluster.board(leader)
    before = main_pid(board, DAEMON)
    with Client(f"ipc://{board.path('/run/raftpi/client.sock')}") as client:
        at_us = now_us()
        client.crash(f"pi{leader}", down_ms=DOWN_MS)
        red_after_ms(cluster, leader, at_us)
        cluster.wait_until_healthy()
        assert now_us() - at_us > DOWN_MS * 1000
        assert main_pid(board, DAEMON) == before, "systemd has restarted the daemon"
        assert "WatchdogUSec=8s" in board.run("systemctl", "show", DAEMON)
        client.crash(f"pi{leader}", down_ms=0)
    wait_for_another_process(cluster, leader, DAEMON, before)
    cluster.wait_until_healthy()


@pytest.fixture
def gpio_chips(cluster: BoardCluster, leader: int):
    """Give a GPIO chip to the LED services that start from now on."""
    hooks = [board.path(PYTHON_PACKAGES) / "recording_chip.pth" for board in cluster.bench.boards()]
    for hook in hooks:
        shutil.copy(recording_chip.__file__, hook.parent)
        hook.write_text(
            "import sys; 'raftpi.led' in sys.orig_argv and __import__('recording_chip').install()\n"
        )
    yield
    for hook in hooks:
        hook.unlink()


@pytest.mark.usefixtures("gpio_chips")
def test_the_led_is_red_one_second_after_its_process_was_killed(
    cluster: BoardCluster, leader: int
) -> None:
    reds_ms: list[float] = []
    rights_ms: list[float] = []
    for number in (leader, *cluster.followers(leader)):
        true_color = BLUE if number == leader else GREEN
        killed = send_signal(cluster.board(number), LED_SERVICE, signal.SIGKILL)
        assert cluster.led(number).color_at(killed.at_us) != "red"
        # This comes first, because questions to systemd would delay the restart.
        reds_ms.append(red_after_ms(cluster, number, killed.at_us))
        wait_for_another_process(cluster, number, LED_SERVICE, killed.main_pid)
        changes = cluster.wait_for_led(number, true_color, TIMEOUT_S).changes_after(killed.at_us)
        rights_ms.append((changes[-1].from_us - killed.at_us) / 1000)
    row = cluster.table.add("LED process killed: red", reds_ms, limit=LED_LIMIT_MS)
    cluster.table.add("  right again", rights_ms)
    assert row.is_within_limit, reds_ms


def test_a_stopped_led_service_leaves_the_led_red(cluster: BoardCluster, leader: int) -> None:
    board = cluster.board(leader)
    board.run("systemctl", "stop", LED_SERVICE)
    cluster.wait_for_led(leader, RED, TIMEOUT_S)
    board.run("systemctl", "start", LED_SERVICE)
    cluster.wait_for_led(leader, BLUE, TIMEOUT_S)
