"""One replica with its disk, as a transition system: a state and an event give the next state.

Time is abstract. In most scenarios no time passes: a timer can expire at any moment, and that is an
event. So the state contains no times. Scenarios with leases need a clock (`Rules.has_clock`).
There, time passes in steps of half a minimum election timeout, equally for all replicas, and
everything older than one such timeout counts as equally old.
"""

from collections import deque
from dataclasses import dataclass, replace
from itertools import count

from raftpi.raft import invariants, membership
from raftpi.raft.configuration import Member, Timing
from raftpi.raft.driver import Driver
from raftpi.raft.events import (
    ChangeMembership,
    ChunkGone,
    ChunkRead,
    ConnectionLost,
    DiskCapacity,
    DiskCapacityChanged,
    Event,
    MessageDropped,
    Persisted,
    Propose,
    Read,
    SnapshotReceived,
    SnapshotSaved,
    Timer,
    TransferLeadership,
    WriteRefused,
    Writing,
)
from raftpi.raft.log import SnapshotMeta
from raftpi.raft.messages import Message, RequestPreVote, RequestVote
from raftpi.raft.raft import Raft
from raftpi.raft.ready import Batch, ReadReady, Role
from raftpi.raft.state import NO_PROBE, Limits, ProgressState, ReplicaState
from raftpi.verification.search import checks
from raftpi.verification.search.disk_contents import DiskContents

NOW_US = 1_000_000_000
LONG_AGO_US = NOW_US - 100_000_000
FAR_US = NOW_US + 100_000_000
# A snapshot removes all of its entries from the log.
LIMITS = Limits(trailing_count=0)
# All but pi1, the first leader, prefer half of the stored timing. If they used it together with
# `lease_reads`, they would vote during its lease.
SHORT_TIMING = Timing(heartbeat_us=25_000, election_min_us=75_000, election_max_us=150_000)

# An event that is no message: its kind, and its parameters.
Action = tuple[str | int, ...]


class ShortestTimeout:
    """Makes every election timeout as short as possible, since a timer can always expire later."""

    def random(self) -> float:
        """Return the lowest number."""
        return 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Replica:
    """The state of one replica. It is never changed; a step creates a new one.

    - `writing`: the batches that are being written.
    - `received`: complete snapshots that are not installed yet, as (snapshot, leader).
    - `before`: the disk before its last write, which can return if that write is damaged.
    - `copy`: an older copy of the disk, which can be put back.
    - `start_count`: the number of starts, where that makes a difference.
    """

    driver: Driver
    disk: DiskContents
    writing: tuple[Batch, ...] = ()
    received: tuple[tuple[SnapshotMeta, int], ...] = ()
    before: DiskContents | None = None
    copy: DiskContents | None = None
    start_count: int = 1

    @property
    def state(self) -> ReplicaState:
        """The state of the algorithm."""
        return self.driver.raft.state

    @property
    def lowest_term(self) -> int:
        """The lowest term that it can have after a restart or after losing its last write."""
        term = self.disk.hard_state.term
        return term if self.before is None else min(term, self.before.hard_state.term)

    def key(self) -> tuple[object, ...]:
        """Return a key that is equal for states that react equally to every event."""
        writing = [(one.hard_state, one.entries, one.snapshot) for one in self.writing]
        return (
            self.driver.key(),
            self.disk,
            tuple(writing),
            self.received,
            self.before,
            self.copy,
            self.start_count,
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class Rules:
    """How the replicas of a scenario run.

    - `writes_take_time`: the end of a write is an event of its own.
    - `has_clock`: time passes, see the module.
    - `counts_starts`: request numbers must differ after a restart. Reads and doubts need that.
    - `remembers_last_write`: the disk can lose its last write, and the replica is then in doubt.
    """

    writes_take_time: bool = False
    has_clock: bool = False
    counts_starts: bool = False
    remembers_last_write: bool = False


class ReplicaStep:
    """One event at one replica, and its results: messages, reads, and the next state."""

    def __init__(self, old: Replica, rules: Rules) -> None:
        """Start from the state `old`, which is not changed."""
        self.sent: list[Message] = []
        self.reads_started: list[int] = []
        self.reads: list[ReadReady] = []
        self.reads_lost: list[int] = []
        self._rules = rules
        self._driver = old.driver.copy()
        self._disk = old.disk
        self._before = old.before
        self._copy = old.copy
        self._writing = old.writing
        self._received = old.received
        self._start_count = old.start_count

    @property
    def replica(self) -> Replica:
        """The current state."""
        return Replica(
            driver=self._driver,
            disk=self._disk,
            writing=self._writing,
            received=self._received,
            before=self._before,
            copy=self._copy,
            start_count=self._start_count,
        )

    def deliver(self, message: Message) -> None:
        """Deliver a message.

        Without a clock, any time can have passed since the last message from the leader. So a
        request for a vote finds that it was long ago.
        """
        if not self._rules.has_clock and isinstance(message, (RequestPreVote, RequestVote)):
            self._state.timers.leader_contact_us = LONG_AGO_US
        self._step(message)

    def perform(self, action: Action) -> None:
        """Do anything else that can happen, see `actions.py`."""
        kind, *more = action
        numbers = [one for one in more if isinstance(one, int)]
        if kind == "restart":
            self._restart(numbers[0])
        elif kind == "lose last write":
            self._lose_last_write()
        elif kind == "copy":
            self._copy = self._disk
        elif kind == "put back":
            assert self._copy is not None, "there is no copy"
            self._disk, self._copy = self._copy, None
            self._start()
        elif kind == "written":
            self._write(self._writing[0])
            self._writing, number = self._writing[1:], self._writing[0].number
            self._step(Persisted(number))
        elif kind == "install":
            snapshot, leader_id = self._received[0]
            self._received = self._received[1:]
            self._step(SnapshotReceived(snapshot, leader_id))
        elif kind == "no quorum":
            for progress in self._state.leadership.progress.values():
                progress.heard_us = LONG_AGO_US
            self._step(Timer.QUORUM)
        elif kind == "full":
            self._fill(DiskCapacity(more[0]))
        elif kind == "read":
            self._read()
        elif kind == "read overdue":
            self._state.reads.request_sent_us = LONG_AGO_US
        elif kind == "later":
            _advance_time(self._state)
        else:
            self._step(self._event_of(str(kind), numbers))

    def _event_of(self, kind: str, numbers: list[int]) -> Event:
        state = self._state
        if kind in TIMERS:
            return TIMERS[kind]
        if kind == "propose":
            return Propose((b"x",))
        if kind == "transfer":
            return TransferLeadership(numbers[0])
        if kind in ("add", "replace", "remove"):
            return ChangeMembership(_members_after(state, kind, numbers))
        if kind == "snapshot":
            return SnapshotSaved(_snapshot_of(state))
        if kind == "space":
            return DiskCapacityChanged(DiskCapacity.ENOUGH)
        if kind == "slow":
            return Writing(LONG_AGO_US)
        if kind == "fast":
            return Writing(None)
        if kind == "connection lost":
            return ConnectionLost(numbers[0])
        if kind == "message dropped":
            return MessageDropped(numbers[0])
        raise ValueError(f"nothing happens by the name of {kind!r}")

    @property
    def _state(self) -> ReplicaState:
        return self._driver.raft.state

    def _step(self, event: Event) -> None:
        """Do one step of the algorithm and check the invariants. Then do what the step asks for."""
        state = self._state
        before = invariants.view(state)
        self._driver.step(event, NOW_US)
        invariants.check_state(state)
        invariants.check_step(before, state)
        self._carry_out()

    def _carry_out(self) -> None:
        """Do what the step asks for, and like the daemon, begin with what needs no disk."""
        output = self._driver.take()
        for message in output.messages:
            checks.check_promise(message, self._disk)
        self.sent += output.messages
        self.reads += output.reads
        self.reads_lost += output.reads_lost
        for chunk in output.chunks_received:
            # The whole snapshot is in one chunk.
            if (chunk.snapshot, chunk.sender) not in self._received:
                self._received = (*self._received, (chunk.snapshot, chunk.sender))
        if self._rules.writes_take_time:
            self._writing = (*self._writing, *output.batches)
        else:
            for batch in output.batches:
                self._write(batch)
                self._step(Persisted(batch.number))
        for wanted in output.chunks_wanted:
            snapshot = self._state.snapshot
            if snapshot is not None and snapshot.index == wanted.snapshot_index:
                self._step(ChunkRead(wanted, snapshot, 1, b"s"))
            else:
                self._step(ChunkGone(wanted))

    def _write(self, batch: Batch) -> None:
        if self._rules.remembers_last_write:
            self._before = self._disk
        self._disk = self._disk.written(batch)

    def _read(self) -> None:
        """Start a read. It gets the lowest id that is free, so that fewer states differ."""
        taken_ids = open_read_ids(self._state)
        read_id = next(number for number in count(1) if number not in taken_ids)
        self.reads_started.append(read_id)
        self._step(Read(read_id))

    def _fill(self, room: DiskCapacity) -> None:
        """Make the disk full, so that the writes under way fail."""
        is_writing = bool(self._writing)
        self._writing = ()
        self._step(WriteRefused(room) if is_writing else DiskCapacityChanged(room))

    def _restart(self, written_count: int) -> None:
        """Restart the replica after this many of the writes under way have ended."""
        for batch in self._writing[:written_count]:
            self._write(batch)
        self._start()

    def _lose_last_write(self) -> None:
        """Restart the replica in doubt, without its last write.

        The write was damaged, but it may have been complete before, and acknowledged.
        """
        assert self._before is not None, "the last write is not remembered"
        self._disk = replace(
            self._before, hard_state=replace(self._before.hard_state, in_doubt=True)
        )
        self._before = None
        self._start()

    def _start(self) -> None:
        self._writing = ()
        self._received = ()
        if self._rules.counts_starts:
            self._start_count += 1
        self._driver = Driver(
            start_raft(self._state.replica_id, self._disk, start_count=self._start_count)
        )

    def normalize(self) -> None:
        """Remove everything that makes no difference, so that equivalent states become equal.

        These are times, and repeated answers to a message that arrived more than once.
        """
        _normalize_times(self._state, has_clock=self._rules.has_clock)
        _normalize_rest(self._state)
        held, known = self._driver.held, set[Message]()
        self._driver.held = deque()
        for number, messages in held:
            new = [message for message in dict.fromkeys(messages) if message not in known]
            known.update(new)
            if new:
                self._driver.held.append((number, new))


TIMERS = {
    "election timeout": Timer.ELECTION,
    "repeat requests": Timer.REQUESTS,
    "heartbeat": Timer.HEARTBEAT,
    "transfer timeout": Timer.TRANSFER,
}


def start_raft(replica_id: int, disk: DiskContents, *, start_count: int = 1) -> Raft:
    """Return the algorithm, started from this disk."""
    return Raft(
        replica_id=replica_id,
        hard_state=disk.hard_state,
        entries=disk.entries,
        random=ShortestTimeout(),
        now_us=NOW_US,
        # Far apart, because each request for a read index increases the number by 1.
        start_id=1_000 * start_count,
        limits=LIMITS if replica_id == 1 else replace(LIMITS, timing=SHORT_TIMING),
        snapshot=disk.snapshot,
    )


def open_read_ids(state: ReplicaState) -> list[int]:
    """Return the ids of this replica's own reads that wait for their answers."""
    reads = state.reads
    waiting = [*reads.waiting, *[read for _, _, in_round in reads.in_round for read in in_round]]
    return [*reads.forwarded, *[read_id for asker, read_id in waiting if asker == state.replica_id]]


def _members_after(state: ReplicaState, kind: str, numbers: list[int]) -> tuple[Member, ...]:
    configuration = state.log.cluster
    if kind == "remove":
        return membership.without(configuration, numbers[0])
    new, old = numbers[0], numbers[1] if len(numbers) > 1 else 0
    learner = Member(replica_id=new, node_id=new, name=f"pi{new}", voter=False, joining=True)
    return membership.with_learner(configuration, learner, replaces=old)


def _snapshot_of(state: ReplicaState) -> SnapshotMeta:
    """Return a snapshot of everything that this replica has committed."""
    index = state.commit_index
    configuration_index, configuration = state.log.configuration_at(index)
    return SnapshotMeta(
        index=index,
        term=state.log.term_at(index),
        configuration_index=configuration_index,
        configuration=configuration,
    )


# --- time ---------------------------------------------------------------------------------------


def _normalize_times(state: ReplicaState, *, has_clock: bool) -> None:
    """Without a clock, set all times to now, because a timer can expire at any time.

    With a clock, keep only what leases and elections depend on, and nothing older than a minimum
    election timeout.
    """
    timers, leadership = state.timers, state.leadership
    timers.heartbeat_us = timers.quorum_us = timers.transfer_us = FAR_US
    if not state.reads.forwarded:  # otherwise it tells whether the request is overdue
        state.reads.request_sent_us = NOW_US
    state.refused_pre_vote = None
    state.hint_attempts_left = 0
    for progress in leadership.progress.values():
        progress.heard_us = progress.round_start_us = progress.round_sent_us = NOW_US
        progress.checked_us = None
        progress.delay_us = -1
    if not has_clock:
        timers.election_us = FAR_US if timers.election_us is not None else None
        timers.leader_contact_us = NOW_US
        leadership.lease_start_us = -1
        leadership.is_lease_revoked = False
        leadership.round_sent_us = {}
        return
    timeout_us = state.timing.election_min_us
    oldest_us = NOW_US - timeout_us
    if state.role is Role.LEADER:
        timers.leader_contact_us = NOW_US
    timers.leader_contact_us = max(oldest_us, timers.leader_contact_us)
    if timers.election_us is not None:
        # A granted vote delays the timer, but no lease relies on that. An earlier timer is a bug.
        latest_us = timers.leader_contact_us + timeout_us
        timers.election_us = max(NOW_US, min(timers.election_us, latest_us))
    if leadership.lease_start_us != -1:
        leadership.lease_start_us = max(oldest_us, leadership.lease_start_us)
    leadership.round_sent_us = {
        number: max(oldest_us, sent_us)
        for number, sent_us in leadership.round_sent_us.items()
        if sent_us > leadership.lease_start_us
    }


def _normalize_rest(state: ReplicaState) -> None:
    """Remove what has served its purpose, and counters whose limits are never reached here."""
    if state.role is not Role.CANDIDATE:
        state.is_successor = False
    state.disk.unwritten_bytes = 0
    voters = state.cluster.voters()
    for peer, progress in state.leadership.progress.items():
        progress.inflight.clear()
        progress.inflight_bytes = progress.open_round_count = progress.sent_round = 0
        if progress.state is not ProgressState.PROBE:
            progress.probe_end_index = NO_PROBE
        if peer in voters:
            progress.caught_up = True
            progress.round_end_index = 0


def _advance_time(state: ReplicaState) -> None:
    """Let half a minimum election timeout pass."""
    span_us = state.cluster.timing.election_min_us // 2
    timers, leadership = state.timers, state.leadership
    timers.leader_contact_us -= span_us
    if timers.election_us is not None:
        timers.election_us -= span_us
    if leadership.lease_start_us != -1:
        leadership.lease_start_us -= span_us
    leadership.round_sent_us = {
        number: sent_us - span_us for number, sent_us in leadership.round_sent_us.items()
    }
