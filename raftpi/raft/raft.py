"""`Raft`: one replica of the algorithm. An event goes in, and a `Ready` says what to do.

`Raft.step` handles one event completely and returns the results. It calls nothing back, reads no
clock and does no I/O, and it leaves no work for later. So a test can try any order of events and
look at each step alone.

Every message from another replica passes the same checks, in this order: its receiver, its term
(paper 5.1), and then the handler for its type.
"""

from collections.abc import Callable, Sequence
from typing import Any, Self

from raftpi.raft import (
    election,
    health,
    heartbeats,
    leadership_transfer,
    membership,
    read_index,
    replication,
    roles,
    snapshots,
)
from raftpi.raft.configuration import Configuration
from raftpi.raft.events import (
    Bootstrapped,
    ChangeMembership,
    ChunkGone,
    ChunkRead,
    ChunkStored,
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
from raftpi.raft.log import LogEntry, RaftLog, SnapshotMeta
from raftpi.raft.messages import (
    NO_ROUND,
    AppendEntries,
    AppendEntriesResponse,
    Heartbeat,
    HeartbeatResponse,
    InstallSnapshot,
    InstallSnapshotResponse,
    Message,
    RequestPreVote,
    RequestPreVoteResponse,
    RequestReadIndex,
    RequestReadIndexResponse,
    RequestVote,
    RequestVoteResponse,
    TimeoutNow,
)
from raftpi.raft.ready import NOTHING, Batch, ChunkWanted, HardState, Ready, Role
from raftpi.raft.state import Limits, Outbox, Random, ReplicaState


class Raft:
    """One replica of the Raft algorithm (paper figure 2, thesis chapters 3, 4 and 6).

    Every `now_us` is the time on the driver's clock, in microseconds.
    """

    def __init__(
        self,
        *,
        replica_id: int,
        hard_state: HardState,
        entries: Sequence[LogEntry],
        random: Random,
        now_us: int,
        start_id: int = 1,
        limits: Limits | None = None,
        snapshot: SnapshotMeta | None = None,
    ) -> None:
        """Start as a follower with the term, vote and log that were recovered from disk.

        `entries` begin after `snapshot`, or at index 1 without one. `start_id` must be greater than
        0 and differ after each restart: with it the replica recognizes answers to requests that it
        sent before.
        """
        self.state = ReplicaState(
            replica_id=replica_id,
            hard_state=hard_state,
            log=RaftLog(entries, snapshot),
            snapshot=snapshot,
            limits=limits if limits is not None else Limits(),
            random=random,
            now_us=now_us,
            start_id=start_id,
        )
        roles.reset_election_deadline(self.state)

    def copy(self) -> Self:
        """Return a copy that continues independently."""
        other = object.__new__(type(self))
        other.state = self.state.copy()
        return other

    def step(self, event: Event, now_us: int) -> Ready:
        """Handle one event, and return everything that the driver must do now."""
        state = self.state
        state.now_us = now_us
        _EVENT_HANDLERS[type(event)](state, event)
        chunks_wanted = _finish_step(state)
        return _take_ready(state, chunks_wanted)

    # --- time -----------------------------------------------------------------------------------

    def timer_due(self, now_us: int) -> Timer | None:
        """Return a timer that has expired, to be passed to `step`, or None."""
        state = self.state
        timers = state.timers
        if state.role is not Role.LEADER:
            if timers.election_us is not None and now_us >= timers.election_us:
                return Timer.ELECTION
            is_due = election.repeats_requests(state) and now_us >= timers.heartbeat_us
            return Timer.REQUESTS if is_due else None
        if now_us >= timers.quorum_us:
            return Timer.QUORUM
        if state.leadership.transfer_target != 0 and now_us >= timers.transfer_us:
            return Timer.TRANSFER
        return Timer.HEARTBEAT if now_us >= timers.heartbeat_us else None

    def next_deadline_us(self) -> int | None:
        """Return when the next timer expires, or None if the replica waits for its disk."""
        state = self.state
        timers = state.timers
        if state.role is not Role.LEADER:
            if timers.election_us is not None and election.repeats_requests(state):
                return min(timers.election_us, timers.heartbeat_us)
            return timers.election_us
        deadline_us = min(timers.heartbeat_us, timers.quorum_us)
        if state.leadership.transfer_target != 0:
            deadline_us = min(deadline_us, timers.transfer_us)
        return deadline_us

    # --- what a driver may read -----------------------------------------------------------------

    @property
    def role(self) -> Role:
        """The role, with `Role.LEARNER` for a follower without a vote."""
        return self.state.reported_role

    @property
    def current_term(self) -> int:
        return self.state.current_term

    @property
    def leader_id(self) -> int:
        """The leader's replica id, or 0 if it is unknown."""
        return self.state.leader_id

    @property
    def configuration(self) -> Configuration | None:
        """The configuration in force, or None."""
        return self.state.log.configuration

    @property
    def is_transferring_leadership(self) -> bool:
        """Whether a leadership transfer is under way, during which all proposals are refused."""
        return self.state.leadership.transfer_target != 0

    @property
    def has_follower_catching_up(self) -> bool:
        """Whether a new snapshot would delay a follower that is catching up."""
        return snapshots.is_follower_catching_up(self.state)

    def durable_indexes(self) -> tuple[int, ...]:
        """Return for each voter up to which index its log is known to be durable."""
        return replication.durable_indexes(self.state)

    def lease_until_us(self) -> int:
        """Return until when the status LED may show this replica as the leader, or 0."""
        return heartbeats.lease_until_us(self.state)

    def quorum_silence_us(self, now_us: int) -> int:
        """Return the time since the last contact with the leader or, while leading, a quorum."""
        state = self.state
        if state.role is Role.LEADER:
            return max(0, now_us - heartbeats.quorum_contact_us(state))
        return max(0, now_us - state.timers.leader_contact_us)


# --- events other than messages -------------------------------------------------------------------


def _on_timer(state: ReplicaState, timer: Timer) -> None:
    if timer is Timer.ELECTION:
        election.on_election_timeout(state)
    elif timer is Timer.REQUESTS:
        election.request_votes(state)
    elif timer is Timer.HEARTBEAT:
        heartbeats.broadcast(state)
    elif timer is Timer.QUORUM:
        heartbeats.check_quorum(state)
    else:
        leadership_transfer.abort(state)


def _on_propose(state: ReplicaState, event: Propose) -> None:
    state.outbox.index = replication.propose(state, event.commands, event.kind)


def _on_read(state: ReplicaState, event: Read) -> None:
    read_index.request(state, event.read_id, event.needs_round)


def _on_transfer(state: ReplicaState, event: TransferLeadership) -> None:
    state.outbox.refusal = leadership_transfer.begin(state, event.target)


def _on_change(state: ReplicaState, event: ChangeMembership) -> None:
    state.outbox.refusal = membership.begin(state, event.members)


def _on_bootstrapped(state: ReplicaState, event: Bootstrapped) -> None:
    state.log.append((event.entry,))
    # The heartbeat of a leader may have arrived before this event, and have increased the term.
    state.current_term = max(state.current_term, event.entry.term)
    roles.reset_election_deadline(state)


def _on_persisted(state: ReplicaState, event: Persisted) -> None:
    state.durability.persisted(event.number)
    if state.role is Role.LEADER:
        replication.commit_replicated_entries(state)
    elif state.role is Role.CANDIDATE:
        election.on_own_vote_durable(state)


def _on_write_refused(state: ReplicaState, event: WriteRefused) -> None:
    health.on_write_refused(state, event.capacity)
    if state.role is Role.LEADER:
        leadership_transfer.transfer_from_bad_disk(state)


def _on_capacity_changed(state: ReplicaState, event: DiskCapacityChanged) -> None:
    health.set_capacity(state, event.capacity)
    if state.role is Role.LEADER:
        leadership_transfer.transfer_from_bad_disk(state)


def _on_writing(state: ReplicaState, event: Writing) -> None:
    state.disk.writing_since_us = event.since_us


def _on_snapshot_saved(state: ReplicaState, event: SnapshotSaved) -> None:
    snapshots.compact(state, event.snapshot, event.forgotten_index)


def _on_chunk_read(state: ReplicaState, event: ChunkRead) -> None:
    snapshots.send_chunk(state, event.wanted, event.snapshot, event.size_bytes, event.data)


def _on_chunk_gone(state: ReplicaState, event: ChunkGone) -> None:
    snapshots.restart_snapshot(state, event.wanted)


def _on_chunk_stored(state: ReplicaState, event: ChunkStored) -> None:
    snapshots.acknowledge_chunk(state, event.leader_id, event.snapshot_index, event.offset_bytes)


def _on_snapshot_received(state: ReplicaState, event: SnapshotReceived) -> None:
    if not snapshots.install(state, event.snapshot):
        state.outbox.refusal = "the log already contains all entries of this snapshot"
    snapshots.acknowledge_snapshot(state, event.leader_id, event.snapshot.index)


def _on_connection_lost(state: ReplicaState, event: ConnectionLost) -> None:
    election.on_connection_lost(state, event.peer)
    replication.on_connection_lost(state, event.peer)


def _on_message_dropped(state: ReplicaState, event: MessageDropped) -> None:
    replication.on_unreachable(state, event.peer)


_EVENT_HANDLERS: dict[type, Callable[[ReplicaState, Any], None]] = {
    Timer: _on_timer,
    Propose: _on_propose,
    Read: _on_read,
    TransferLeadership: _on_transfer,
    ChangeMembership: _on_change,
    Bootstrapped: _on_bootstrapped,
    Persisted: _on_persisted,
    WriteRefused: _on_write_refused,
    DiskCapacityChanged: _on_capacity_changed,
    Writing: _on_writing,
    SnapshotSaved: _on_snapshot_saved,
    ChunkRead: _on_chunk_read,
    ChunkGone: _on_chunk_gone,
    ChunkStored: _on_chunk_stored,
    SnapshotReceived: _on_snapshot_received,
    ConnectionLost: _on_connection_lost,
    MessageDropped: _on_message_dropped,
}


# --- messages -------------------------------------------------------------------------------------

_FROM_LEADERS = (AppendEntries, Heartbeat, InstallSnapshot)


def receive(state: ReplicaState, message: Message) -> None:
    """Handle a message, or count why it is refused."""
    if message.receiver != state.replica_id or message.sender == state.replica_id:
        state.refuse("not addressed to this replica")
    elif state.log.configuration_index == 0 and not isinstance(message, _FROM_LEADERS):
        # Without a log, no vote is written to disk (see `_take_batch`), so it must not vote.
        state.refuse("a vote asked of a replica without a log")
    elif _check_term(state, message):
        MESSAGE_HANDLERS[type(message)](state, message)


def _check_term(state: ReplicaState, message: Message) -> bool:
    """Compare the terms (paper 5.1). Return False if the message needs no further handling."""
    if isinstance(message, RequestPreVote):
        return True
    if isinstance(message, RequestPreVoteResponse) and message.granted:
        return True
    if message.term < state.current_term:
        _answer_stale_term(state, message)
        return False
    if message.term > state.current_term and not _enter_newer_term(state, message):
        return False
    if isinstance(message, (AppendEntries, Heartbeat, TimeoutNow, InstallSnapshot)):
        return heartbeats.accept_leader(state, message.sender)
    return True


def _enter_newer_term(state: ReplicaState, message: Message) -> bool:
    """Update the term to that of the message, and return True.

    Return False if a leader is alive: then RequestVote does not change the term (thesis 4.2.3).
    """
    if (
        isinstance(message, RequestVote)
        and not message.leadership_transfer
        and roles.believes_leader_exists(state)
    ):
        return False
    roles.become_follower(state, message.term, 0)
    if isinstance(message, RequestPreVoteResponse) and state.hint_attempts_left > 0:
        roles.reset_hint_deadline(state)
    return True


def _answer_stale_term(state: ReplicaState, message: Message) -> None:
    """Answer a leader or candidate of an old term, so that it learns the current term."""
    if isinstance(message, _FROM_LEADERS):
        state.send(
            HeartbeatResponse(
                sender=state.replica_id,
                receiver=message.sender,
                term=state.current_term,
                round=NO_ROUND,
                disk_healthy=True,
            )
        )
    elif isinstance(message, RequestVote):
        election.on_request_vote(state, message)


def _on_heartbeat(state: ReplicaState, message: Heartbeat) -> None:
    heartbeats.on_heartbeat(state, message)
    read_index.resend_request(state)


def _on_heartbeat_response(state: ReplicaState, message: HeartbeatResponse) -> None:
    heartbeats.on_heartbeat_response(state, message)
    if state.role is Role.LEADER:
        replication.check_for_lost_appends(state, message.sender)
        read_index.answer_confirmed_reads(state)


def _on_append_entries_response(state: ReplicaState, message: AppendEntriesResponse) -> None:
    replication.on_append_entries_response(state, message)
    membership.update_catch_up(state, message.sender)


def _on_install_snapshot_response(state: ReplicaState, message: InstallSnapshotResponse) -> None:
    snapshots.on_install_snapshot_response(state, message)
    membership.update_catch_up(state, message.sender)


MESSAGE_HANDLERS: dict[type, Callable[[ReplicaState, Any], None]] = {
    RequestPreVote: election.on_request_pre_vote,
    RequestPreVoteResponse: election.on_request_pre_vote_response,
    RequestVote: election.on_request_vote,
    RequestVoteResponse: election.on_request_vote_response,
    AppendEntries: replication.on_append_entries,
    AppendEntriesResponse: _on_append_entries_response,
    Heartbeat: _on_heartbeat,
    HeartbeatResponse: _on_heartbeat_response,
    TimeoutNow: election.on_timeout_now,
    InstallSnapshot: snapshots.on_install_snapshot,
    InstallSnapshotResponse: _on_install_snapshot_response,
    RequestReadIndex: read_index.on_request_read_index,
    RequestReadIndexResponse: read_index.on_request_read_index_response,
}
_EVENT_HANDLERS.update(dict.fromkeys(MESSAGE_HANDLERS, receive))


# --- the end of each step -------------------------------------------------------------------------


def _finish_step(state: ReplicaState) -> Sequence[ChunkWanted]:
    """Do everything that has become possible, and return the chunks that are wanted.

    Whether the leader can send entries or continue a membership change does not depend on the kind
    of event. So this is checked here, once for all events.
    """
    if state.doubt_id != 0:
        health.end_doubt_if_cleared(state)
    if state.role is Role.LEADER and not state.leadership.is_membership_settled:
        membership.continue_change(state)
    if state.role is Role.LEADER:
        if state.reads.waiting:
            read_index.start_round(state)
        replication.send_appends(state)
        if state.leadership.heartbeat_round == 0:
            # The heartbeats of a new leader follow its no-op entry, which must be written to disk.
            heartbeats.broadcast(state)
        heartbeats.send_commit_index(state)
        if state.leadership.sends_snapshots:
            return snapshots.take_chunks_wanted(state)
    elif state.reads.waiting:
        read_index.forward_reads(state)
    return ()


def _take_ready(state: ReplicaState, chunks_wanted: Sequence[ChunkWanted]) -> Ready:
    batch = _take_batch(state)
    role_change = state.take_role_change()
    if state.log.has_retired:
        state.log.free_retired(state.now_us)
    outbox = state.outbox
    if batch is None and role_change is None and not chunks_wanted and outbox.is_empty:
        return NOTHING
    state.outbox = Outbox()
    return Ready(
        batch=batch,
        messages=outbox.messages,
        messages_after_persist=_messages_to_hold(state, outbox),
        persist_number=state.durability.issued_number,
        reads=outbox.reads,
        reads_lost=outbox.reads_lost,
        chunks_wanted=chunks_wanted,
        chunks_received=outbox.chunks_received,
        role_change=role_change,
        index=outbox.index,
        refusal=outbox.refusal,
    )


def _take_batch(state: ReplicaState) -> Batch | None:
    """Return the entries, the term and vote, and the snapshot that the disk does not have yet.

    Return None if there is nothing to write, or no free space for it.
    """
    durability = state.durability
    hard_state = state.hard_state
    new_hard_state = hard_state if hard_state != durability.issued_hard_state else None
    if (
        new_hard_state is None
        and durability.issued_index == state.log.last_index
        and state.unlogged_snapshot is None
    ):
        return None
    if state.log.configuration_index == 0:
        return None  # without a first entry, there is no log on disk that could store a term
    if state.disk.capacity is DiskCapacity.NONE:
        return None
    snapshot, state.unlogged_snapshot = state.unlogged_snapshot, None
    if snapshot is not None:
        # The entries in the snapshot need not be written any more.
        durability.issued_index = max(durability.issued_index, snapshot.index)
    first_index = durability.issued_index + 1
    last_index = (
        state.log.last_index
        if state.disk.capacity is DiskCapacity.ENOUGH
        else durability.issued_index
    )
    if first_index > last_index and new_hard_state is None and snapshot is None:
        return None
    entries = state.log.between(first_index, last_index)
    number = durability.issue(
        last_index=last_index, hard_state=hard_state, has_snapshot=snapshot is not None
    )
    return Batch(number=number, hard_state=new_hard_state, entries=entries, snapshot=snapshot)


def _messages_to_hold(state: ReplicaState, outbox: Outbox) -> Sequence[Message]:
    """Return the messages that wait for the last batch.

    If the disk is so full that the current term and vote cannot be written, the messages are
    dropped.
    """
    is_held_up = state.disk.capacity is DiskCapacity.NONE and (
        state.hard_state != state.durability.issued_hard_state
        or state.unlogged_snapshot is not None
    )
    return () if is_held_up else outbox.messages_after_persist
