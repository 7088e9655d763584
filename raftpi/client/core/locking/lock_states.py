"""The two state machines of a lock object, as tables. `lock_holder.py` sends the events.

A *turn* is the use of the object by one thread or task. It usually goes from ACQUIRING through
GRANTED to RELEASED. The object as a whole has a *candidacy*, which only an election changes.

An event that a table does not list leaves the state as it is. That is no error: any thread may
call `check`, `release` or `resign` at any time.

No state says that the lock is held. That depends on the time, and only the lease can tell.
"""

from enum import Enum, auto


class LockEvent(Enum):
    """What happens to a lock object."""

    GRANT = auto()  # `acquire` has got the lock
    FAIL = auto()  # `acquire` has failed, or a call was interrupted
    ACQUIRE_AGAIN = auto()  # `acquire` inside a `with` block whose lock is lost or released
    RAISE_LOSS = auto()  # `check` raises LockLost
    RELEASE = auto()
    STAND = auto()  # an election has created the object
    WITHDRAW = auto()  # `resign` ends the wait for the lock


class TurnState(Enum):
    """What a thread or task knows of its lock."""

    ACQUIRING = auto()  # it waits for earlier turns, or for the cluster
    GRANTED = auto()  # it relies on the lock, which may be lost without its knowledge
    LOST = auto()  # LockLost was raised, so it may never call `release`
    RELEASED = auto()  # the turn lasts until the cluster has answered and the block has ended
    LOST_AND_RELEASED = auto()  # both, in either order

    def after(self, event: LockEvent) -> "TurnState":
        """Return the state that follows this event."""
        return _TURN_TRANSITIONS[self].get(event, self)


# GRANT is in every row, because an `acquire` may go on after another call was interrupted.
_TURN_TRANSITIONS = {
    TurnState.ACQUIRING: {
        LockEvent.GRANT: TurnState.GRANTED,
        LockEvent.FAIL: TurnState.RELEASED,
    },
    TurnState.GRANTED: {
        LockEvent.RELEASE: TurnState.RELEASED,
        LockEvent.RAISE_LOSS: TurnState.LOST,
        LockEvent.ACQUIRE_AGAIN: TurnState.ACQUIRING,
        LockEvent.GRANT: TurnState.GRANTED,
    },
    TurnState.LOST: {
        LockEvent.RELEASE: TurnState.LOST_AND_RELEASED,
        LockEvent.ACQUIRE_AGAIN: TurnState.ACQUIRING,
        LockEvent.GRANT: TurnState.GRANTED,
    },
    TurnState.RELEASED: {
        LockEvent.RAISE_LOSS: TurnState.LOST_AND_RELEASED,
        LockEvent.ACQUIRE_AGAIN: TurnState.ACQUIRING,
        LockEvent.GRANT: TurnState.GRANTED,
    },
    TurnState.LOST_AND_RELEASED: {
        LockEvent.ACQUIRE_AGAIN: TurnState.ACQUIRING,
        LockEvent.GRANT: TurnState.GRANTED,
    },
}

LOST_STATES = (TurnState.LOST, TurnState.LOST_AND_RELEASED)
RELEASED_STATES = (TurnState.RELEASED, TurnState.LOST_AND_RELEASED)


class Candidacy(Enum):
    """What a lock object has to do with an election.

    In a withdrawn state, the `acquire` that waits has to fail.
    """

    PLAIN = auto()  # an ordinary lock
    STANDING = auto()  # `stand` has not got the lock yet
    ELECTED = auto()  # `stand` has returned it, so a `with` in any thread or task takes it over
    PLAIN_WITHDRAWN = auto()
    STANDING_WITHDRAWN = auto()
    ELECTED_WITHDRAWN = auto()

    def after(self, event: LockEvent) -> "Candidacy":
        """Return the state that follows this event."""
        return _CANDIDACY_TRANSITIONS[self].get(event, self)


_CANDIDACY_TRANSITIONS = {
    Candidacy.PLAIN: {
        LockEvent.STAND: Candidacy.STANDING,
        LockEvent.WITHDRAW: Candidacy.PLAIN_WITHDRAWN,
    },
    Candidacy.STANDING: {
        LockEvent.GRANT: Candidacy.ELECTED,
        LockEvent.FAIL: Candidacy.PLAIN,
        LockEvent.WITHDRAW: Candidacy.STANDING_WITHDRAWN,
    },
    Candidacy.ELECTED: {
        LockEvent.GRANT: Candidacy.PLAIN,  # the program has acquired the same object again
        LockEvent.WITHDRAW: Candidacy.ELECTED_WITHDRAWN,
    },
    Candidacy.PLAIN_WITHDRAWN: {LockEvent.FAIL: Candidacy.PLAIN},
    # GRANT follows WITHDRAW if a signal handler resigns while the grant is accepted.
    Candidacy.STANDING_WITHDRAWN: {
        LockEvent.FAIL: Candidacy.PLAIN,
        LockEvent.GRANT: Candidacy.ELECTED_WITHDRAWN,
    },
    Candidacy.ELECTED_WITHDRAWN: {
        LockEvent.FAIL: Candidacy.ELECTED,
        LockEvent.GRANT: Candidacy.PLAIN_WITHDRAWN,
    },
}

STANDING_STATES = (Candidacy.STANDING, Candidacy.STANDING_WITHDRAWN)
ELECTED_STATES = (Candidacy.ELECTED, Candidacy.ELECTED_WITHDRAWN)
WITHDRAWN_STATES = (
    Candidacy.PLAIN_WITHDRAWN,
    Candidacy.STANDING_WITHDRAWN,
    Candidacy.ELECTED_WITHDRAWN,
)
