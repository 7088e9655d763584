"""The drills, the plans that they accept, and the faults that they inject."""

import re
from pathlib import Path

import pytest

from raftpi.chaos.plan import (
    CATALOGUE,
    DrillPlan,
    FaultOrder,
    make_fault_orders,
    parse_boards,
    parse_plan,
)
from raftpi.errors import UsageError
from tests.support.fake_drills import NAMES


def test_every_drill_is_explained_in_words() -> None:
    assert len({kind.name for kind in CATALOGUE}) == len(CATALOGUE) == 9
    for kind in CATALOGUE:
        assert len(kind.title) < 30
        assert kind.help.endswith(".")
        assert set(kind.takes) <= set(DrillPlan.__slots__)


def test_the_page_lists_every_drill() -> None:
    page = (Path(__file__).parents[3] / "docs" / "FAULT_INJECTION.md").read_text(encoding="utf-8")
    assert sorted(re.findall(r"^\| `([a-z-]+)`", page, re.MULTILINE)) == sorted(
        kind.name for kind in CATALOGUE
    )


def test_a_json_object_becomes_a_plan() -> None:
    values = {"drill": "partition", "sides": [[1, 2], [3]], "duration_s": 3, "one_way": True}
    assert parse_plan(values) == DrillPlan(
        drill="partition", sides=((1, 2), (3,)), duration_s=3.0, one_way=True
    )
    assert parse_plan({"drill": "kill", "nodes": [2]}) == DrillPlan(drill="kill", nodes=(2,))


@pytest.mark.parametrize(
    "values",
    [
        {},
        {"drill": 1},
        {"drill": "kill", "force": True},
        {"drill": "kill", "nodes": "12"},
        {"drill": "kill", "nodes": [True]},
        {"drill": "kill", "nodes": 2},
        {"drill": "partition", "sides": [1, 2]},
        {"drill": "partition", "sides": 1},
        {"drill": "kill", "duration_s": "5"},
        {"drill": "kill", "duration_s": True},
        {"drill": "kill", "watchdog": "off"},
    ],
)
def test_an_object_that_is_no_plan_is_refused(values: dict[str, object]) -> None:
    with pytest.raises(UsageError):
        parse_plan(values)


@pytest.mark.parametrize(
    ("plan", "reason"),
    [
        (DrillPlan(drill="flood"), "no drill 'flood'; there are: kill-leader"),
        (DrillPlan(drill="kill", duration_s=61), "1 to 60 seconds, but this one would take 61"),
        (DrillPlan(drill="kill", duration_s=1e15), "would take 1000000000000000$"),
        (DrillPlan(drill="kill", duration_s=float("nan")), "would take nan"),
        (DrillPlan(drill="kill-leader", nodes=(1,)), "kill-leader takes no nodes"),
        (DrillPlan(drill="kill", sides=((1,), (2,))), "kill takes no sides"),
        (DrillPlan(drill="rogue", one_way=True), "rogue takes no one-way"),
    ],
)
def test_a_plan_that_a_drill_does_not_take_is_refused(plan: DrillPlan, reason: str) -> None:
    with pytest.raises(UsageError, match=reason):
        plan.kind()


def cuts(given: list[FaultOrder]) -> dict[int, tuple[tuple[int, ...], tuple[int, ...]]]:
    """Return for each board from whom it receives nothing, and to whom it can send nothing."""
    return {
        order.node: (order.chaos.get("blocked_in", ()), order.chaos.get("blocked_out", ()))
        for order in given
    }


def test_a_drill_chooses_a_suitable_board_if_none_is_named() -> None:
    picked = {
        kind.name: [
            order.node
            for order in make_fault_orders(
                DrillPlan(drill=kind.name), NAMES, leader=3, election_us=300_000
            )
        ]
        for kind in CATALOGUE
    }
    assert picked == {
        "kill-leader": [3],
        "kill": [2],
        "partition": [3, 1, 2],
        "slow-network": [3],
        "lossy-network": [1, 2, 3],
        "slow-disk": [3],
        "full-disk": [3],
        "rogue": [2],
        "restart-all": [1, 2, 3],
    }


def test_every_drill_describes_its_fault_and_names_the_board() -> None:
    for kind in CATALOGUE:
        first, *others = make_fault_orders(
            DrillPlan(drill=kind.name), NAMES, leader=1, election_us=300_000
        )
        assert "pi" in first.description
        assert [order.description for order in others] == [""] * len(others)


def test_a_partition_cuts_only_the_links_between_its_sides() -> None:
    given = make_fault_orders(
        DrillPlan(drill="partition", sides=((1, 2), (3,))), NAMES, leader=1, election_us=300_000
    )
    assert cuts(given) == {1: ((3,), (3,)), 2: ((3,), (3,)), 3: ((1, 2), (1, 2))}
    assert given[0].description == "the network splits into (pi1, pi2) and (pi3)"


def test_boards_that_are_not_named_form_another_side() -> None:
    assert cuts(
        make_fault_orders(
            DrillPlan(drill="partition", nodes=(2,)), NAMES, leader=1, election_us=300_000
        )
    ) == {
        2: ((1, 3), (1, 3)),
        1: ((2,), (2,)),
        3: ((2,), (2,)),
    }


def test_with_one_way_only_the_messages_of_the_first_side_are_lost() -> None:
    plan = DrillPlan(drill="partition", nodes=(1,), one_way=True)
    assert cuts(make_fault_orders(plan, NAMES, leader=1, election_us=300_000)) == {1: ((), (2, 3))}


def test_without_a_watchdog_killed_processes_restart_at_the_end_of_the_drill() -> None:
    plan = DrillPlan(drill="kill", nodes=(1, 2), duration_s=7, watchdog=False)
    given = make_fault_orders(plan, NAMES, leader=1, election_us=300_000)
    assert [(order.node, order.down_ms) for order in given] == [(1, 7000), (2, 7000)]
    assert given[0].description == "pi1 and pi2 are killed"
    [order] = make_fault_orders(
        DrillPlan(drill="kill-leader"), NAMES, leader=1, election_us=300_000
    )
    assert order.down_ms == 0


@pytest.mark.parametrize(
    ("plan", "reason"),
    [
        (DrillPlan(drill="kill", nodes=(8,)), "no board 8; the boards are 1, 2, 3"),
        (DrillPlan(drill="kill", nodes=(2, 2)), "named twice"),
        (DrillPlan(drill="partition", sides=((1, 2), (2, 3))), "named twice"),
        (DrillPlan(drill="partition", sides=((1, 2, 3),)), "two sides"),
        (DrillPlan(drill="partition", nodes=(1,), sides=((2,), (3,))), "not both"),
        (DrillPlan(drill="rogue", nodes=(1,)), "pi1 is the leader; choose a follower"),
        (DrillPlan(drill="rogue", nodes=(2, 3)), "choose only one board"),
    ],
)
def test_a_plan_that_makes_no_sense_for_these_boards_is_refused(
    plan: DrillPlan, reason: str
) -> None:
    with pytest.raises(UsageError, match=reason):
        make_fault_orders(plan, NAMES, leader=1, election_us=300_000)


def test_boards_may_be_typed_in_capital_letters() -> None:
    assert parse_boards("PI1,2/pi3", {"pi1": 1, "pi2": 2, "pi3": 3}) == {"sides": ((1, 2), (3,))}


@pytest.mark.parametrize(("election_us", "delay_ms"), [(300_000, 500), (3_000_000, 3200)])
def test_a_slow_network_outlasts_the_election_timeout(election_us, delay_ms) -> None:
    [order] = make_fault_orders(DrillPlan(drill="slow-network"), NAMES, 1, election_us)
    assert order.chaos == {"delay_ms": delay_ms}
    assert order.description == f"pi1: messages are delayed by {delay_ms} ms"
