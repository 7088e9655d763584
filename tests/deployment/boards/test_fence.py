"""The fence against the orderings of a real systemd. A sleep stands in for the holder."""

import pytest

from raftpi.one_board.entries import Entry
from raftpi.one_board.systemd import unit_files
from tests.deployment.boards.bench.board import Board
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.slow]

BOARD = Board(30)
RELAY = Entry("relay", "relay.service", stop_s=3)
OWN = unit_files.Units("relay")
EVENTS = "/var/events"
FOLLOWS = "BindsTo=relay.service\nAfter=relay.service"
LONGER_THAN_STOP_S = 5
STOPS = {
    "by the holder": ("stop", "--no-block", OWN.fence, RELAY.unit),
    "the holder is killed": ("kill", "--signal=KILL", OWN.holder),
    "shutdown": ("reboot",),
}


def unit(name, dependencies, stop_s):
    """Return a unit that records the end of its stop."""
    return (
        f"[Unit]\n{dependencies}\n[Service]\nType=oneshot\nRemainAfterExit=yes\n"
        f"ExecStop=sh -c 'sleep {stop_s}; echo {name} >> {EVENTS}'\n"
    )


@pytest.fixture(scope="module", autouse=True)
def board(bench):
    bench.power([BOARD])
    yield
    BOARD.remove()


def order_of_ends(stop, *, second, second_stop_s, of_relay=""):
    files = unit_files.wanted_files(RELAY, BOARD.name, "wired")
    files[OWN.holder] += "[Service]\nType=exec\nExecStart=\nExecStart=sleep infinity\n"
    files[OWN.holder] += "SupplementaryGroups=\nWatchdogSec=0\nRestart=no\n"
    files[OWN.fence] += f"ExecStopPost=sh -c 'echo fence >> {EVENTS}'\n"
    files["relay.service"] = unit("relay", of_relay, 0.5)
    files["second.service"] = unit("second", second, second_stop_s)
    for name, text in files.items():
        path = BOARD.path(str(unit_files.DIRECTORY / name))
        path.parent.mkdir(exist_ok=True)
        path.write_text(text)
    BOARD.path(EVENTS).write_text("")
    BOARD.run("systemctl", "daemon-reload")
    BOARD.run("systemctl", "start", OWN.holder)
    BOARD.run("touch", f"{OWN.flag}.next")
    BOARD.run("systemctl", "start", OWN.fence)
    BOARD.run("systemctl", "start", "relay", "second")
    first_pid = BOARD.init_pid()
    BOARD.attempt("systemctl", *STOPS[stop])
    if stop == "shutdown":
        wait_until(lambda: BOARD.init_pid() not in (None, first_pid), "it boots", 60, 0.3)
        BOARD.wait_until_up()
    events = BOARD.path(EVENTS)
    wait_until(lambda: len(events.read_text().split()) == 3, "all have stopped", 30)
    return events.read_text().split()


@pytest.mark.parametrize(
    ("stop", "second", "of_relay"),
    [
        ("by the holder", FOLLOWS, ""),
        ("the holder is killed", FOLLOWS, "RefuseManualStop=yes"),
        ("shutdown", "After=multi-user.target", "Before=multi-user.target"),
        pytest.param("shutdown", FOLLOWS, "", marks=pytest.mark.soak),
        pytest.param("shutdown", "After=relay.service", "", marks=pytest.mark.soak),
        pytest.param(
            "by the holder", "PartOf=relay.service", "Before=second.service", marks=pytest.mark.soak
        ),
    ],
)
def test_a_slow_unit_delays_neither_the_service_nor_its_fence(stop, second, of_relay):
    order = order_of_ends(stop, second=second, second_stop_s=LONGER_THAN_STOP_S, of_relay=of_relay)
    assert order == ["relay", "fence", "second"]


def test_a_quick_second_unit_ends_before_the_fence():
    assert order_of_ends("by the holder", second=FOLLOWS, second_stop_s=1.5)[-1] == "fence"


def test_a_shutdown_still_stops_the_service_before_what_it_needs():
    # The end of any unit that is ordered after it lets systemd look at its stop again.
    BOARD.run("systemd-run", "-pAfter=second.service", "-pExecStop=sleep 0.2", "sleep", "infinity")
    order = order_of_ends("shutdown", second="", second_stop_s=0, of_relay="After=second.service")
    assert order[0] == "relay"


def test_a_start_that_cancels_the_stop_job_does_not_cut_the_stop_short():
    # Its stop does what the restart of a client with Wants=relay.service would.
    starts = "[Service]\nExecStop=sh -c 'sleep 0.5; systemctl start --no-block relay'"
    order = order_of_ends(
        "by the holder", second="BindsTo=relay.service", second_stop_s=0, of_relay=starts
    )
    assert order == ["second", "relay", "fence"]
