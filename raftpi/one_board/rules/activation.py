"""Have the unit and the address of an entry once, and only while its lock lasts.

This is the part on which "never two copies" depends: see "Why a unit runs on one board" in
docs/RAFT.md. Services and jobs both use it. It has no clock and no I/O.
"""

from enum import Enum, auto
from typing import NamedTuple

from raftpi.errors import RaftpiError
from raftpi.one_board.entries import Entry
from raftpi.one_board.rules import timing
from raftpi.one_board.rules.interfaces import Board, HeldLock
from raftpi.one_board.rules.timing import ADDRESS_LATE_S, in_us

# The timer and the address are extended this often in the time to live, and at least every STEP_S.
STEPS_PER_TTL = 10
STEP_S = 1.0
SHORTEST_STEP_S = 0.01
POLL_S = 0.1
# The timer is not moved while systemd starts the fence, which takes a while on a busy board. A lock
# that never has so much time begins with this share of what it can have.
BEGINNING_S = 7.0
BEGINNING_SHARE = 2 / 3
# If systemd stops the holder together with the unit, the holder's signal arrives within this time.
SIGNAL_S = 1.0
KILLED_WITHIN_S = 10.0


class Phase(Enum):
    """The phases come in this order. Any of them may be followed by STOPPING."""

    WAITING_FOR_RENEWAL = auto()  # too little is left of the lock to begin
    RUNNING = auto()
    UNIT_ENDED = auto()  # by itself, or at a shutdown
    STOPPING = auto()
    ENDED = auto()  # the unit and the address are gone, so the lock may be released


class Cause(Enum):
    """Why an activation ends."""

    TOLD_TO_STOP = auto()
    STOPPED_BY_OWNER = auto()
    MOVED = auto()
    NOT_RENEWED = auto()  # the lock may still be renewed later
    LOCK_LOST = auto()
    NO_LINK = auto()
    UNIT_SUCCEEDED = auto()
    UNIT_FAILED = auto()
    NEVER_STARTED = auto()
    CHECK_FAILED = auto()
    CHECK_NEVER_PASSED = auto()


class Outcome(NamedTuple):
    """The cause of an end, and the same for people."""

    cause: Cause
    reason: str


TOLD_TO_STOP = Outcome(Cause.TOLD_TO_STOP, "it was told to stop")
STOPPED_BY_OWNER = Outcome(Cause.STOPPED_BY_OWNER, "the owner has stopped it")
NOT_RENEWED = Outcome(Cause.NOT_RENEWED, "its lock was not renewed in time")
LOCK_LOST = Outcome(Cause.LOCK_LOST, "its lock is lost")
UNIT_SUCCEEDED = Outcome(Cause.UNIT_SUCCEEDED, "its unit has stopped")


class NoLock:
    """For an activation that only stops what an earlier process has left."""

    ttl_s = 0.0
    left_s = 0.0


class Activation:
    """One start and stop of an entry. From STOPPING on, `outcome` and `ran_us` describe it.

    Invariant: the timer is set from before the start of the fence until its stop has begun, and
    while this process may have given the address too long a lifetime.
    """

    def __init__(self, entry: Entry, board: Board, lock: HeldLock) -> None:
        self.phase = Phase.WAITING_FOR_RENEWAL
        self.outcome = TOLD_TO_STOP
        self.ran_us = 0
        self._entry = entry
        self._board = board
        self._lock = lock
        self._since_us = board.now_us()
        self._started_us: int | None = None

    def step(self) -> int:
        """Do what is due, and return when to call this again.

        Raises RaftpiError or OSError if the unit or the address could not be ended. The process
        must then exit without releasing the lock.
        """
        if self.phase is Phase.STOPPING:
            return self._await_stop()
        if self.phase is Phase.ENDED:
            return self._after(0)
        try:
            outcome = self._advance()
        except (RaftpiError, OSError) as error:
            outcome = Outcome(Cause.UNIT_FAILED, str(error))
        if outcome is not None:
            self.stop(outcome)
            return self._after(0)
        if self.phase is Phase.WAITING_FOR_RENEWAL:
            return self._after(POLL_S)
        until_stop_s = self._usable_s() - timing.margin_s(self._entry)
        step_s = min(STEP_S, self._lock.ttl_s / STEPS_PER_TTL, until_stop_s)
        return self._after(max(step_s, SHORTEST_STEP_S))

    def stop(self, outcome: Outcome) -> None:
        """Begin to stop, unless that has begun already. Raises what `step` does."""
        if self.phase in (Phase.STOPPING, Phase.ENDED):
            return
        self.outcome = outcome
        self._enter(Phase.STOPPING)
        if self._started_us is not None:
            self.ran_us = self._since_us - self._started_us
        if self._board.unit is not None:
            self._board.unit.stop()

    # --- before the stop --------------------------------------------------------------------

    def _advance(self) -> Outcome | None:
        """Go on in one of the first three phases. Return the outcome if it is time to stop."""
        if self.phase is Phase.WAITING_FOR_RENEWAL:
            return self._begin()
        if not self._extend():
            return NOT_RENEWED
        unit = self._board.unit
        if unit is None:
            return None
        if self.phase is Phase.RUNNING:
            if unit.has_ended():
                self._enter(Phase.UNIT_ENDED)
            return None
        if not self._has_lasted(SIGNAL_S):
            return None
        failure = unit.failure()
        return UNIT_SUCCEEDED if failure is None else Outcome(Cause.UNIT_FAILED, failure)

    def _begin(self) -> Outcome | None:
        if self._lock.left_s == 0:
            return LOCK_LOST
        longest_s = timing.usable_s(self._entry, self._lock.ttl_s)
        if self._usable_s() < min(BEGINNING_S, BEGINNING_SHARE * longest_s):
            return None
        if not self._extend():
            return NOT_RENEWED
        self._enter(Phase.RUNNING)
        self._started_us = self._since_us
        if self._board.unit is not None:
            self._board.unit.start()
        return None

    def _extend(self) -> bool:
        """Let the process and the address live as long as the lock allows, or return False."""
        if not self._set_timer(timing.reserve_s(self._entry), timing.margin_s(self._entry)):
            return False
        if self._board.address is not None:
            self._board.address.keep(self._lock.left_s)
        return True

    def _set_timer(self, reserve_s: float, margin_s: float) -> bool:
        """Let the process end `reserve_s` before its lock. Return False if that is too soon."""
        # The time is read first: a pause between the two must not make the deadline later.
        now_us = self._board.now_us()
        usable_s = self._lock.left_s - reserve_s
        if usable_s <= margin_s:
            return False
        deadline_us = now_us + in_us(usable_s)
        self._board.timer.set(deadline_us)
        # After a pause that time may be over, and the kernel's signal still on its way.
        return self._board.now_us() < deadline_us

    # --- the stop ---------------------------------------------------------------------------

    def _await_stop(self) -> int:
        unit = self._board.unit
        if unit is not None and not unit.is_fence_active():
            self._outlive_fence()
        if unit is None or unit.is_stopped():
            self._remove_address()
            self._enter(Phase.ENDED)
            return self._after(0)
        if self._has_lasted(timing.reserve_s(self._entry) + KILLED_WITHIN_S):
            raise RaftpiError(f"a process of {self._entry.unit} is left")
        return self._after(POLL_S)

    def _outlive_fence(self) -> None:
        """Keep the timer only for the address, because systemd now ends the unit by itself.

        The address stays if it can, so that the unit can close its connections.
        """
        if self._board.address is None or not self._set_timer(ADDRESS_LATE_S, timing.UNIT_MARGIN_S):
            self._remove_address()

    def _remove_address(self) -> None:
        if self._board.address is not None:
            self._board.address.remove()
        self._board.timer.clear()

    # --- time -------------------------------------------------------------------------------

    def _usable_s(self) -> float:
        return self._lock.left_s - timing.reserve_s(self._entry)

    def _enter(self, phase: Phase) -> None:
        self.phase = phase
        self._since_us = self._board.now_us()

    def _has_lasted(self, time_s: float) -> bool:
        return self._board.now_us() - self._since_us >= in_us(time_s)

    def _after(self, time_s: float) -> int:
        return self._board.now_us() + in_us(time_s)
