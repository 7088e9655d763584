"""What every sequence of events must leave true in the table of a watch's phases.

`test_watch_faults.py` shows that the table has exactly the events that occur.
"""

import pytest

from raftpi.client.core.watching.watch_phases import (
    JUST_STALE_PHASES,
    NEEDS_STATE_PHASES,
    STALE_PHASES,
    TRANSITIONS,
    WAITING_PHASES,
    Phase,
    PhaseEvent,
)
from raftpi.client.core.watching.watch_state import WatchEvent, WatchState


def leaving(phase, phases):
    """Return the events that lead from this phase to none of `phases`."""
    return [event for event, following in TRANSITIONS[phase].items() if following not in phases]


@pytest.mark.parametrize("phase", Phase)
def test_an_event_that_is_not_listed_fails(phase):
    for event in set(PhaseEvent) - set(TRANSITIONS[phase]):
        with pytest.raises(AssertionError, match=f"^{event.name} cannot .* {phase.name}$"):
            phase.after(event)


def test_such_an_event_does_not_reach_the_program():
    state = WatchState(locks=False, prefix=b"", exact=False, after=0)
    with pytest.raises(AssertionError, match="GIVE_CHANGES"):
        state.add_changes([WatchEvent(revision=5)], 5)
    with pytest.raises(AssertionError, match="CATCH_UP"):
        state.add_mark(WatchEvent(revision=5))
    assert (list(state.events), state.after, state.phase) == ([], 0, Phase.BEGINNING_NEEDS_STATE)


def test_a_watch_only_waits_unless_it_is_stale_or_needs_the_state():
    assert set(WAITING_PHASES) == set(Phase) - {*STALE_PHASES, *NEEDS_STATE_PHASES}


@pytest.mark.parametrize("phase", NEEDS_STATE_PHASES)
def test_only_the_state_ends_the_need_for_it(phase):
    assert leaving(phase, NEEDS_STATE_PHASES) == [PhaseEvent.GIVE_STATE]
    assert phase.after(PhaseEvent.GIVE_STATE) is Phase.FOLLOWING


@pytest.mark.parametrize("phase", STALE_PHASES)
def test_a_stale_time_ends_only_with_an_event_that_says_so(phase):
    ending = PhaseEvent.GIVE_STATE if phase in NEEDS_STATE_PHASES else PhaseEvent.CATCH_UP
    assert leaving(phase, STALE_PHASES) == [ending]


@pytest.mark.parametrize("phase", Phase)
def test_an_outage_is_told_unless_the_last_event_has_told_it(phase):
    if phase in JUST_STALE_PHASES:
        assert PhaseEvent.LOSE_MAJORITY not in TRANSITIONS[phase]
    else:
        assert phase.after(PhaseEvent.LOSE_MAJORITY) in JUST_STALE_PHASES


@pytest.mark.parametrize("phase", Phase)
def test_a_lost_history_changes_nothing_of_what_was_said_about_the_majority(phase):
    following = phase.after(PhaseEvent.LOSE_CHANGES)
    assert following in NEEDS_STATE_PHASES
    assert (following in STALE_PHASES) == (phase in STALE_PHASES)
    assert (following in JUST_STALE_PHASES) == (phase in JUST_STALE_PHASES)
