"""Follow the services over time, for a screen: their locations, and their moves as events.

This module has no clock and no I/O. Times are microseconds of the client's clock.
"""

from typing import NamedTuple

from raftpi.one_board.report.location_texts import explanations, sentence
from raftpi.one_board.report.locations import Boards, Evidence, Location, State, is_late, locate
from raftpi.one_board.report.lock_reads import Holders, Holding

# One renewal proves nothing: it may have been under way, and a new leader looks like one too.
RENEWAL_COUNT = 2
# For the milliseconds of a lease, and the drift between the two clocks.
ROUNDING_US = 100_000


class Event(NamedTuple):
    """A sentence on a change. `is_move`: a service has come to another board."""

    text: str
    is_move: bool = False


class _LastRun(NamedTuple):
    """Where a service was last seen, and until when it is known to have run there."""

    board: str
    until_us: int | None


class _Renewals:
    """Counts the renewals of one grant of a lock, while it is not sure that its service runs."""

    def __init__(self, name: str, token: int, *, is_doubted: bool) -> None:
        self.token = token
        self._name = name
        self._count = 0
        self._is_doubted = is_doubted
        self._renewed_us: int | None = None
        self._term: int | None = None
        self._has_missed_statuses = False

    def update(self, holders: Holders, boards: Boards) -> Evidence | None:
        """Take the last answer of the cluster, and return what is known of this grant."""
        holding = holders.holdings[self._name]
        renewed_us = _renewed_us(holding, holders.read_us)
        if renewed_us is None:
            return None
        if not boards.answering:
            self._has_missed_statuses = self._term is not None
            return None
        earliest_us = renewed_us - holders.duration_us - ROUNDING_US
        if self._renewed_us is not None and earliest_us > self._renewed_us:
            self._count += 1
        self._renewed_us = renewed_us
        has_same_leader = boards.know_leader and boards.term == self._term
        if not has_same_leader:
            self._count = 0
        # With the same leader, it was only this computer that had lost its network.
        had_outage = boards.lack_majority or (self._has_missed_statuses and not has_same_leader)
        self._term = boards.term
        self._has_missed_statuses = False
        if had_outage or is_late(self._name, holding, boards):
            self._is_doubted = True
            self._count = 0
        if self._count >= RENEWAL_COUNT:
            self._is_doubted = False
        if self._is_doubted:
            return Evidence.DOUBTED
        if boards.is_in_contact(holding.board):
            self._count = 0
        return Evidence.RENEWED if self._count >= RENEWAL_COUNT else None


class LocationTracker:
    """`locations` is the result of the last `update`."""

    def __init__(self) -> None:
        self.locations: list[Location] = []
        self._holders: Holders | None = None
        self._renewals: dict[str, _Renewals] = {}
        # Whether the next answer is the first one, and comes after a time without a majority.
        self._began_in_outage = False
        self._last_runs: dict[str, _LastRun] = {}

    def update(self, holders: Holders | None, boards: Boards, now_us: int) -> list[Event]:
        """Take the last answer of the cluster and the current statuses. Return what is new."""
        self._holders = holders
        evidence = self._follow_renewals(holders, boards) if holders else {}
        self._began_in_outage = holders is None and (self._began_in_outage or boards.lack_majority)
        before = {location.name: location for location in self.locations}
        self.locations = locate(holders, boards, now_us, evidence)
        events = []
        for location in self.locations:
            old = before.pop(location.name, None)
            if old is None or (old.state, old.board) != (location.state, location.board):
                events += self._events(old, location, boards, now_us)
            self._note_run(location, boards, now_us)
        for old in before.values():
            self._last_runs.pop(old.name, None)
            if old.board is not None:
                events.append(Event(f"{old.name} no longer runs on {old.board}."))
        return list(dict.fromkeys(events))

    def _follow_renewals(self, holders: Holders, boards: Boards) -> dict[str, Evidence]:
        before = self._renewals
        self._renewals = {}
        evidence = {}
        for name, holding in holders.holdings.items():
            renewals = before.get(name)
            if renewals is None or renewals.token != holding.token:
                renewals = _Renewals(name, holding.token, is_doubted=self._began_in_outage)
            self._renewals[name] = renewals
            if found := renewals.update(holders, boards):
                evidence[name] = found
        return evidence

    def _events(
        self, old: Location | None, new: Location, boards: Boards, now_us: int
    ) -> list[Event]:
        if new.state in (State.UNKNOWN, State.UNCONFIRMED):
            return []
        if new.state in (State.NO_MAJORITY, State.NO_MAJORITY_SEEN):
            return [Event(text) for text in explanations([new])]
        if new.state is State.NO_HOLDER and old is not None and old.board is not None:
            return [Event(f"{new.name} no longer runs on {old.board}.")]
        last = self._last_runs.get(new.name)
        has_moved = last is not None and last.board != new.board
        if last and has_moved and new.state is State.RUNNING and new.name not in boards.job_names:
            text = f"{new.name} has moved from {last.board} to {new.board}."
            if last.until_us is not None:
                text += f" That took about {max(1, round((now_us - last.until_us) / 1e6))} s."
            return [Event(text, is_move=True)]
        # The remaining time would be wrong a second later.
        return [Event(f"{sentence(new._replace(left_s=None))}.")]

    def _note_run(self, location: Location, boards: Boards, now_us: int) -> None:
        name = location.name
        if location.state in (State.STOPPING, State.STOPPED):
            self._last_runs.pop(name, None)  # a later start is no move
            return
        if location.board is None or self._holders is None:
            return
        last = self._last_runs.setdefault(name, _LastRun(location.board, None))
        renewed_us = _renewed_us(self._holders.holdings[name], self._holders.read_us)
        if location.state is State.RUNNING:
            last = _LastRun(location.board, now_us - boards.answering.get(location.board, 0))
        elif location.state is State.RENEWED:
            last = _LastRun(location.board, renewed_us)
        elif location.state is State.NOT_RENEWED:
            if last.until_us is not None and renewed_us is not None:
                last = last._replace(until_us=min(last.until_us, renewed_us))
        elif location.state in (State.UNKNOWN, State.NO_MAJORITY_SEEN):
            last = last._replace(until_us=None)  # it may go on running, unseen
        self._last_runs[name] = last


def _renewed_us(holding: Holding, read_us: int) -> int | None:
    """Return when the lock was renewed at the latest, if the leader has told its lease."""
    if holding.lease is None:
        return None
    return read_us - (holding.lease.ttl_ms - holding.lease.left_ms) * 1000
