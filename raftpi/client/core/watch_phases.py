"""The phases of a watch, as a table. Only `watch_state.py` sends the events.

A watch is usually FOLLOWING. If no node with a majority answers, it goes through STALE and
CATCHING_UP, and then follows again. If the changes that it has missed are gone from the history, it
needs the whole state instead. Which node serves the watch is no part of its phase.

An event that the table does not list leaves the phase as it is.
"""

from enum import Enum, auto


class PhaseEvent(Enum):
    """What happens to a watch."""

    ANSWER = auto()  # the cluster has answered at the position of the watch
    LOSE_HISTORY = auto()  # no node knows the next changes, or the program does not want them
    GIVE_STATE = auto()  # an event with `is_reset` has the current state
    LOSE_MAJORITY = auto()  # an event with `is_stale` says so
    GIVE_MISSED = auto()  # events have some of the changes of the stale time
    CATCH_UP = auto()  # an event without changes says that none is missing any more


class Phase(Enum):
    """What the next event of a watch must be."""

    BEGINNING = auto()  # changes after a revision; the cluster has not answered yet
    BEGINNING_NEEDS_STATE = auto()  # the first state, for which the watch waits out an election
    FOLLOWING = auto()  # the next change
    NEEDS_STATE = auto()  # a reset
    STALE = auto()  # the missed changes, or the end of the stale time
    STALE_NEEDS_STATE = auto()  # a reset, which ends the stale time
    CATCHING_UP = auto()  # as in STALE, or a second stale event, because changes have followed
    CATCHING_UP_NEEDS_STATE = auto()  # a reset, or a second stale event

    def after(self, event: PhaseEvent) -> "Phase":
        """Return the phase that follows this event."""
        return _TRANSITIONS[self].get(event, self)


_TRANSITIONS = {
    Phase.BEGINNING: {
        PhaseEvent.ANSWER: Phase.FOLLOWING,
        PhaseEvent.LOSE_HISTORY: Phase.BEGINNING_NEEDS_STATE,
        PhaseEvent.LOSE_MAJORITY: Phase.STALE,
    },
    Phase.BEGINNING_NEEDS_STATE: {
        PhaseEvent.ANSWER: Phase.NEEDS_STATE,
        PhaseEvent.GIVE_STATE: Phase.FOLLOWING,
        PhaseEvent.LOSE_MAJORITY: Phase.STALE_NEEDS_STATE,
    },
    Phase.FOLLOWING: {
        PhaseEvent.LOSE_HISTORY: Phase.NEEDS_STATE,
        PhaseEvent.LOSE_MAJORITY: Phase.STALE,
    },
    Phase.NEEDS_STATE: {
        PhaseEvent.GIVE_STATE: Phase.FOLLOWING,
        PhaseEvent.LOSE_MAJORITY: Phase.STALE_NEEDS_STATE,
    },
    Phase.STALE: {
        PhaseEvent.GIVE_MISSED: Phase.CATCHING_UP,
        PhaseEvent.CATCH_UP: Phase.FOLLOWING,
        PhaseEvent.LOSE_HISTORY: Phase.STALE_NEEDS_STATE,
    },
    Phase.STALE_NEEDS_STATE: {
        PhaseEvent.GIVE_STATE: Phase.FOLLOWING,
    },
    Phase.CATCHING_UP: {
        PhaseEvent.CATCH_UP: Phase.FOLLOWING,
        PhaseEvent.LOSE_HISTORY: Phase.CATCHING_UP_NEEDS_STATE,
        PhaseEvent.LOSE_MAJORITY: Phase.STALE,
    },
    Phase.CATCHING_UP_NEEDS_STATE: {
        PhaseEvent.GIVE_STATE: Phase.FOLLOWING,
        PhaseEvent.LOSE_MAJORITY: Phase.STALE_NEEDS_STATE,
    },
}

NEEDS_STATE_PHASES = (
    Phase.BEGINNING_NEEDS_STATE,
    Phase.NEEDS_STATE,
    Phase.STALE_NEEDS_STATE,
    Phase.CATCHING_UP_NEEDS_STATE,
)
# The last event has `is_stale`, so a longer outage is no news.
JUST_STALE_PHASES = (Phase.STALE, Phase.STALE_NEEDS_STATE)
# A stale time has begun, and the event that ends it is not made yet.
STALE_PHASES = (*JUST_STALE_PHASES, Phase.CATCHING_UP, Phase.CATCHING_UP_NEEDS_STATE)
