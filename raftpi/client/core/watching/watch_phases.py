"""The phases of a watch, as a table. Only `watch_state.py` sends the events.

A watch is usually FOLLOWING. If no node with a majority answers, it goes through STALE and
CATCHING_UP, and then follows again. If the changes that it has missed are gone from the buffers, it
needs the whole state instead. Which node serves the watch is no part of its phase.

The table lists exactly the events that can occur in each phase. Any other event is a bug. A call
that is cancelled or fails sends no event, so the next call goes on in the same phase.
"""

from enum import Enum, auto


class PhaseEvent(Enum):
    """What happens to a watch."""

    SEE_MAJORITY = auto()  # the creator of the watch has just made a linearizable read
    SEE_NO_CHANGES = auto()  # a node has answered that there are none up to a revision
    GIVE_CHANGES = auto()  # events have the next changes
    LOSE_CHANGES = auto()  # no node knows the next changes, or the program does not want them
    GIVE_STATE = auto()  # an event with `is_reset` has the current state
    LOSE_MAJORITY = auto()  # an event with `is_stale` says so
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
        """Return the phase that follows this event. Raises AssertionError if it cannot occur."""
        following = TRANSITIONS[self].get(event)
        if following is None:
            raise AssertionError(f"{event.name} cannot occur in a watch that is {self.name}")
        return following


# LOSE_CHANGES is in every row, because the client may change its cluster at any time.
TRANSITIONS = {
    Phase.BEGINNING: {
        PhaseEvent.SEE_NO_CHANGES: Phase.FOLLOWING,
        PhaseEvent.GIVE_CHANGES: Phase.FOLLOWING,
        PhaseEvent.LOSE_CHANGES: Phase.BEGINNING_NEEDS_STATE,
        PhaseEvent.LOSE_MAJORITY: Phase.STALE,
    },
    Phase.BEGINNING_NEEDS_STATE: {
        PhaseEvent.SEE_MAJORITY: Phase.NEEDS_STATE,
        PhaseEvent.GIVE_STATE: Phase.FOLLOWING,
        PhaseEvent.LOSE_CHANGES: Phase.BEGINNING_NEEDS_STATE,
        PhaseEvent.LOSE_MAJORITY: Phase.STALE_NEEDS_STATE,
    },
    Phase.FOLLOWING: {
        PhaseEvent.SEE_NO_CHANGES: Phase.FOLLOWING,
        PhaseEvent.GIVE_CHANGES: Phase.FOLLOWING,
        PhaseEvent.LOSE_CHANGES: Phase.NEEDS_STATE,
        PhaseEvent.LOSE_MAJORITY: Phase.STALE,
    },
    Phase.NEEDS_STATE: {
        PhaseEvent.GIVE_STATE: Phase.FOLLOWING,
        PhaseEvent.LOSE_CHANGES: Phase.NEEDS_STATE,
        PhaseEvent.LOSE_MAJORITY: Phase.STALE_NEEDS_STATE,
    },
    Phase.STALE: {
        PhaseEvent.SEE_NO_CHANGES: Phase.STALE,
        PhaseEvent.GIVE_CHANGES: Phase.CATCHING_UP,
        PhaseEvent.CATCH_UP: Phase.FOLLOWING,
        PhaseEvent.LOSE_CHANGES: Phase.STALE_NEEDS_STATE,
    },
    Phase.STALE_NEEDS_STATE: {
        PhaseEvent.GIVE_STATE: Phase.FOLLOWING,
        PhaseEvent.LOSE_CHANGES: Phase.STALE_NEEDS_STATE,
    },
    Phase.CATCHING_UP: {
        PhaseEvent.SEE_NO_CHANGES: Phase.CATCHING_UP,
        PhaseEvent.GIVE_CHANGES: Phase.CATCHING_UP,
        PhaseEvent.CATCH_UP: Phase.FOLLOWING,
        PhaseEvent.LOSE_CHANGES: Phase.CATCHING_UP_NEEDS_STATE,
        PhaseEvent.LOSE_MAJORITY: Phase.STALE,
    },
    Phase.CATCHING_UP_NEEDS_STATE: {
        PhaseEvent.GIVE_STATE: Phase.FOLLOWING,
        PhaseEvent.LOSE_CHANGES: Phase.CATCHING_UP_NEEDS_STATE,
        PhaseEvent.LOSE_MAJORITY: Phase.STALE_NEEDS_STATE,
    },
}

# The watch only waits for changes. Each other phase ends only after a linearizable read.
WAITING_PHASES = (Phase.BEGINNING, Phase.FOLLOWING)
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
