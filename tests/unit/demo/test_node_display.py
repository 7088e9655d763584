"""The state of a node as text: for a large and a small panel, and for the text mode."""

from dataclasses import replace

from raftpi.demo.text import (
    NodeDisplay,
    contacts_text,
    highest_index,
    log_line,
    long_lines,
    node_display,
    short_lines,
)
from raftpi.health.status_led import FOLLOWER, LEADER, OFFLINE
from raftpi.status import NodeStatus
from tests.support.fake_feeds import make_status


def display(status: NodeStatus | None, age_us: int = 0, connected: bool = True) -> NodeDisplay:
    return node_display(1, "pi1", status, age_us=age_us, connected=connected, highest_index=12)


def test_the_lines_of_a_leader() -> None:
    shown = display(make_status(1))
    assert (shown.led, shown.role, shown.online) == (LEADER, "leader", True)
    assert long_lines(shown)[:3] == ("term 4   commit 10", "log 10/12", "seen 2:12ms 3:12ms ago")
    assert short_lines(shown) == ("t4 10/12 c10", "seen 2:12ms 3:12ms ago")


def test_the_log_is_compared_with_the_highest_index_of_all_nodes() -> None:
    assert highest_index([make_status(1, last_index=48), make_status(2, last_index=47)]) == 48
    assert highest_index([]) == 0
    assert "log 20/20" in long_lines(display(make_status(1, last_index=20)))


def test_a_node_without_a_status_is_offline() -> None:
    shown = display(None)
    assert (shown.led, shown.role, shown.online, shown.term) == (OFFLINE, "offline", False, 0)
    assert contacts_text(shown) == "no contact"


def test_an_offline_node_keeps_its_numbers() -> None:
    shown = display(make_status(1), age_us=400_001)
    assert (shown.led, shown.role, shown.online) == (OFFLINE, "offline", False)
    assert (shown.term, shown.last_index, shown.contacts) == (4, 10, ())


def test_a_disconnected_node_is_offline_at_once() -> None:
    assert display(make_status(1), connected=False).role == "offline"


def test_the_age_of_contacts_includes_the_age_of_the_status() -> None:
    peers = make_status(1).peers
    status = make_status(
        1, peers=(replace(peers[0], heard_us_ago=-1), replace(peers[1], heard_us_ago=2_500_000))
    )
    shown = display(status, age_us=100_000)
    assert contacts_text(shown) == "seen 3:3s ago"
    assert [peer.is_recent for peer in shown.contacts] == [False, False]


def test_conditions_come_before_roles() -> None:
    assert display(make_status(2, condition="lost_memory")).role == "empty data dir"
    assert display(make_status(2, condition="founding")).role == "bootstrap"
    assert display(make_status(2, role="pre_candidate", leader=0)).role == "pre-candidate"


def test_a_problem_is_shown_instead_of_injected_faults() -> None:
    slow = display(make_status(2, mischief="slow 500 ms"))
    assert long_lines(slow)[3] == "slow 500 ms"
    assert long_lines(replace(slow, problem="disk full"))[3] == "disk full"
    assert short_lines(slow)[1].startswith("slow 500 ms · seen 1")


def test_a_log_line_contains_no_times() -> None:
    shown = display(make_status(2))
    assert shown.led == FOLLOWER
    line = log_line(shown)
    for wanted in ("pi1", "● green", "follower", "term 4", "log 10/12", "commit 10"):
        assert wanted in line
    later = display(make_status(2), age_us=50_000)
    assert log_line(later) == line


def test_only_the_line_of_the_leader_has_its_peers() -> None:
    follower = display(make_status(2))
    assert log_line(replace(follower, contacts=follower.contacts[:1])) == log_line(follower)
    assert log_line(replace(follower, role="leader")).endswith("peers 1 3")
