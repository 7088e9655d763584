"""Log replication and the commit rule (paper 5.3, 5.4.2), with pipelining (thesis 10.2.2)."""

from collections.abc import Sequence

from raftpi.raft import health, leadership_transfer, roles, snapshots
from raftpi.raft.configuration import Configuration, quorum_value
from raftpi.raft.log import EntryKind, LogEntry, size_bytes
from raftpi.raft.messages import AppendEntries, AppendEntriesResponse
from raftpi.raft.ready import Role
from raftpi.raft.state import Progress, ProgressState, ReplicaState

# Counted if a leader lacks a committed entry. That can happen only after data was lost, see
# docs/RAFT.md.
CONTRADICTION = "append that contradicts a committed entry"


def begin_leadership(state: ReplicaState, voters: Sequence[int]) -> None:
    """Append a no-op entry, so that entries of earlier terms can be committed (paper 8).

    Replicas that have just voted for this leader are alive, and usually have the same log. They get
    entries without a probe, so that the first commands need not wait for the answer to the no-op.
    If a log differs after all, that follower rejects the entries and is then probed.
    """
    for voter in voters:
        if voter in state.leadership.progress:
            state.leadership.progress[voter].become_replicate()
    _append_new_entries(state, EntryKind.NOOP, (b"",))
    state.timers.heartbeat_us = state.now_us + state.timing.heartbeat_us
    state.timers.quorum_us = state.now_us


def propose(
    state: ReplicaState, commands: Sequence[bytes], kind: EntryKind = EntryKind.COMMAND
) -> int:
    """Append commands to the leader's log. Return the index of the first, or 0 if refused."""
    if (
        state.role is not Role.LEADER
        or state.leadership.transfer_target != 0
        or not health.has_space(state)
    ):
        return 0
    first_index = state.log.last_index + 1
    _append_new_entries(state, kind, commands)
    return first_index


def append_configuration(state: ReplicaState, configuration: Configuration) -> None:
    """Append a configuration to the leader's log. It is in force at once (thesis 4.1)."""
    entry = LogEntry(
        index=state.log.last_index + 1,
        term=state.current_term,
        kind=EntryKind.CONFIGURATION,
        configuration=configuration,
    )
    state.log.append((entry,))
    state.leadership.is_membership_settled = False
    state.timers.quorum_us = state.now_us
    _send_configuration_to_removed(state)
    roles.track_members(state, entry.index)
    commit_replicated_entries(state)


def notify_removed_members(state: ReplicaState) -> None:
    """Tell removed replicas that their removal is committed, so that they do not campaign."""
    for peer in state.removed_peers:
        state.send(
            AppendEntries(
                sender=state.replica_id,
                receiver=peer,
                term=state.current_term,
                prev_log_index=state.log.configuration_index,
                prev_log_term=state.log.term_at(state.log.configuration_index),
                commit_index=state.commit_index,
                entries=(),
            )
        )
    state.removed_peers = ()


def send_appends(state: ReplicaState) -> None:
    """Send to each follower the entries that it lacks, as many as the limits allow."""
    limits = state.limits
    last_index = state.log.last_index
    # Most followers need the same entries. They get the same tuple, so it is packed only once.
    cached: dict[int, tuple[LogEntry, ...]] = {}
    for peer in state.peers():
        progress = state.leadership.progress[peer]
        if progress.next_index > last_index:
            continue
        if progress.state is not ProgressState.SNAPSHOT and snapshots.needs_snapshot(
            state, progress
        ):
            snapshots.begin_sending(state, progress)
            continue
        while progress.next_index <= last_index and progress.can_send(
            limits.inflight_count, limits.inflight_bytes
        ):
            entries = cached.get(progress.next_index, ())
            if not entries:
                entries = state.log.within(progress.next_index, limits.append_bytes)
                cached[progress.next_index] = entries
            if progress.state is ProgressState.PROBE and size_bytes(entries) > limits.probe_bytes:
                entries = ()
            _send_append(state, peer, progress, entries)


def check_for_lost_appends(state: ReplicaState, peer: int) -> None:
    """Check after a heartbeat response whether entries or a chunk were lost, and send them again.

    If the follower has not acknowledged anything since the last check, it gets an empty
    AppendEntries, whose answer shows what has arrived. That costs little if its disk or its link is
    only slow.
    """
    progress = state.leadership.progress.get(peer)
    if progress is None or not _is_check_due(state, progress):
        return
    progress.checked_us = state.now_us
    if progress.state is ProgressState.PROBE and not progress.probe_sent:
        # `send_appends` sends the probe with the next entry. After a doubt, that is the entry that
        # clears it. But an earlier leader may have appended that one, and then none follows.
        has_entry = progress.next_index <= state.log.last_index
        if has_entry or not health.has_cleared_doubt(state, peer):
            return
    if progress.state is ProgressState.SNAPSHOT:
        snapshots.resend_lost_chunk(progress)
        return
    if progress.match_index < state.log.last_index and not progress.appended_since_heartbeat:
        _send_append(state, peer, progress, ())
    progress.appended_since_heartbeat = False


def on_append_entries(state: ReplicaState, message: AppendEntries) -> None:
    """Append the leader's entries after the consistency check (paper 5.3).

    The acknowledgement is sent once the entries are durable.
    """
    log = state.log
    if message.prev_log_index < log.snapshot_index:
        # The snapshot contains that entry. Everything committed matches the leader's log.
        if _contradicts_snapshot(state, message):
            state.refuse(CONTRADICTION)
        else:
            _acknowledge(state, message, state.commit_index)
        return
    if not log.matches(message.prev_log_index, message.prev_log_term):
        _reject(state, message)
        return
    last_new_index = message.prev_log_index + len(message.entries)
    if not _is_contiguous(message):
        state.refuse("append with a gap")
        return
    conflict = _first_conflict(state, message.entries)
    if conflict < len(message.entries):
        index = message.entries[conflict].index
        if index <= state.commit_index:
            state.refuse(CONTRADICTION)
            return
        if not health.has_space(state):
            if state.disk.unwritten_bytes >= state.limits.unwritten_bytes:
                return
            state.disk.unwritten_bytes += size_bytes(message.entries[conflict:])
        if index <= log.last_index:
            health.check_difference(state, index)
            log.truncate_from(index)
            state.durability.truncate_from(index)
        log.append(message.entries[conflict:])
    state.advance_commit(min(message.commit_index, last_new_index))
    _acknowledge(state, message, last_new_index)


def on_append_entries_response(state: ReplicaState, message: AppendEntriesResponse) -> None:
    """Update what is known about the follower's log, and commit what a quorum has."""
    progress = state.leadership.progress.get(message.sender)
    if state.role is not Role.LEADER or progress is None:
        return
    if not health.accept_answer(state, message.sender, message.doubt_id):
        return
    progress.heard_us = state.now_us
    if not message.success:
        _decrement_next_index(state, message, progress)
        return
    if message.match_index > state.log.last_index:
        state.refuse("acknowledgement beyond the log")
        return
    if message.match_index > progress.match_index:
        progress.appended_since_heartbeat = True
    is_probe_answered = progress.is_answer_to_probe(message.match_index)
    progress.record_match(message.match_index)
    if progress.state is ProgressState.SNAPSHOT and not snapshots.needs_snapshot(state, progress):
        progress.become_probe(progress.match_index + 1)
        is_probe_answered = True
    if is_probe_answered:
        progress.become_replicate()
    if message.match_index > state.commit_index:
        commit_replicated_entries(state)
    if state.leadership.transfer_target != 0:
        leadership_transfer.continue_transfer(state)


def on_connection_lost(state: ReplicaState, peer: int) -> None:
    """Forget the acknowledgements of this follower that have not helped to commit an entry.

    It may have restarted with an older copy of its disk. Heartbeats name only committed entries,
    so it would not notice that it has lost the others (`health.py`).
    """
    progress = state.leadership.progress.get(peer)
    if progress is not None:
        progress.match_index = min(progress.match_index, state.commit_index)
    on_unreachable(state, peer)


def on_unreachable(state: ReplicaState, peer: int) -> None:
    """Probe this follower again after its next heartbeat response: a message to it was lost.

    If it has acknowledged nothing to this leader, that does not mean that its log is empty.
    """
    progress = state.leadership.progress.get(peer)
    if progress is not None and progress.state is not ProgressState.SNAPSHOT:
        is_known = progress.match_index > 0
        progress.become_probe(progress.match_index + 1 if is_known else progress.next_index)
        progress.probe_sent = True
        progress.appended_since_heartbeat = False


def commit_replicated_entries(state: ReplicaState) -> None:
    """Commit up to the last entry that a quorum has on disk, if that entry is of the current term.

    Entries of earlier terms are committed only together with one of the current term (paper 5.4.2,
    figure 8). The leader writes to its disk while it sends the entries, so it counts itself only
    for what is durable (thesis 10.2.1).
    """
    matches = {state.replica_id: state.durability.durable_index}
    for peer in state.peers():
        if health.counts(state, peer):
            matches[peer] = state.leadership.progress[peer].match_index
    index = quorum_value(state.cluster, matches)
    if index > state.commit_index and state.log.term_at(index) == state.current_term:
        state.advance_commit(index)


def durable_indexes(state: ReplicaState) -> tuple[int, ...]:
    """Return for each voter up to which index its log is known to be durable."""
    indexes: list[int] = []
    for voter in state.cluster.voters():
        progress = state.leadership.progress.get(voter)
        if voter == state.replica_id:
            indexes.append(state.durability.durable_index)
        elif progress is not None and health.counts(state, voter):
            indexes.append(progress.match_index)
    return tuple(indexes)


def _is_check_due(state: ReplicaState, progress: Progress) -> bool:
    """Return whether enough time has passed since the last check for lost messages.

    Each read causes a heartbeat response, so their number says nothing about time. The pause is a
    little less than a heartbeat interval, so that no periodic response is left out. It grows by a
    microsecond for each byte under way, because the questions wait in a queue behind those.
    """
    timing = state.timing
    queue_us = min(progress.inflight_bytes, timing.election_max_us)
    pause_us = max(timing.heartbeat_us * 3 // 4, queue_us)
    return progress.checked_us is None or state.now_us - progress.checked_us >= pause_us


def _append_new_entries(state: ReplicaState, kind: EntryKind, commands: Sequence[bytes]) -> None:
    index = state.log.last_index
    entries: list[LogEntry] = []
    for command in commands:
        index += 1
        entries.append(LogEntry(index=index, term=state.current_term, kind=kind, command=command))
    state.log.append(entries)


def _send_configuration_to_removed(state: ReplicaState) -> None:
    """Send the new configuration to the replicas that it removes; they get no later entries."""
    peers = state.peers()
    removed: list[int] = []
    for peer in sorted(state.leadership.progress):
        progress = state.leadership.progress[peer]
        if (
            peer not in peers
            and progress.state is ProgressState.REPLICATE
            and not snapshots.needs_snapshot(state, progress)
        ):
            entries = state.log.within(progress.next_index, state.limits.append_bytes)
            _send_append(state, peer, progress, entries)
            removed.append(peer)
    state.removed_peers = tuple(removed)


def _send_append(
    state: ReplicaState, peer: int, progress: Progress, entries: tuple[LogEntry, ...]
) -> None:
    prev_log_index = progress.next_index - 1
    state.send(
        AppendEntries(
            sender=state.replica_id,
            receiver=peer,
            term=state.current_term,
            prev_log_index=prev_log_index,
            prev_log_term=state.log.term_at(prev_log_index),
            commit_index=state.commit_index,
            entries=entries,
        )
    )
    progress.record_sent(prev_log_index + len(entries), size_bytes(entries))
    if entries:
        progress.appended_since_heartbeat = True


def _is_contiguous(message: AppendEntries) -> bool:
    """Return whether the entries continue each other, up to the leader's term.

    The indexes must have no gaps, and the terms must not decrease.
    """
    index, term = message.prev_log_index, message.prev_log_term
    for entry in message.entries:
        if entry.index != index + 1 or not term <= entry.term <= message.term:
            return False
        index, term = entry.index, entry.term
    return True


def _contradicts_snapshot(state: ReplicaState, message: AppendEntries) -> bool:
    """Return whether the leader has an entry in the snapshot's place that is newer than it."""
    log = state.log
    terms = [entry.term for entry in message.entries if entry.index <= log.snapshot_index]
    return max(terms, default=message.prev_log_term) > log.snapshot_term


def _first_conflict(state: ReplicaState, entries: Sequence[LogEntry]) -> int:
    """Return the position of the first entry that this log does not contain."""
    log = state.log
    position = 0
    while position < len(entries) and log.matches(entries[position].index, entries[position].term):
        position += 1
    return position


def _acknowledge(state: ReplicaState, message: AppendEntries, match_index: int) -> None:
    if not message.entries:
        # The leader asks what has arrived. Answer at once, with what is durable now.
        match_index = min(match_index, state.durability.durable_index)
    elif not health.has_space(state):
        # The disk is full: the entries after `issued_index` are only in memory.
        match_index = min(match_index, state.durability.issued_index)
    response = AppendEntriesResponse(
        sender=state.replica_id,
        receiver=message.sender,
        term=state.current_term,
        success=True,
        match_index=match_index,
        rejected_index=0,
        conflict_index=0,
        conflict_term=0,
        doubt_id=state.doubt_id,
    )
    if match_index <= state.durability.durable_index:
        state.send(response)
    else:
        state.send_after_persist(response)


def _reject(state: ReplicaState, message: AppendEntries) -> None:
    """Answer where the logs differ, so that the leader can skip a whole term (paper 5.3)."""
    log = state.log
    health.check_difference(state, message.prev_log_index)
    if message.prev_log_index > log.last_index:
        conflict_index, conflict_term = log.last_index + 1, 0
    else:
        conflict_term = log.term_at(message.prev_log_index)
        conflict_index = log.first_index_of_term_at(message.prev_log_index)
    state.send(
        AppendEntriesResponse(
            sender=state.replica_id,
            receiver=message.sender,
            term=state.current_term,
            success=False,
            match_index=0,
            rejected_index=message.prev_log_index,
            conflict_index=conflict_index,
            conflict_term=conflict_term,
            doubt_id=state.doubt_id,
        )
    )


def _decrement_next_index(
    state: ReplicaState, message: AppendEntriesResponse, progress: Progress
) -> None:
    """Decrement next_index after a failed consistency check, by a whole term (paper 5.3).

    Ignore the answer if it belongs to an earlier AppendEntries. A follower that rejects what it has
    acknowledged learns that from the next heartbeat, and is then in doubt (`health.py`).
    """
    if progress.state is ProgressState.SNAPSHOT:
        return
    if message.doubt_id != 0 and message.rejected_index == progress.match_index:
        # `match_index` came from an acknowledgement that the follower sent before it lost entries.
        progress.reset(message.rejected_index)
        return
    is_probe = progress.state is ProgressState.PROBE
    if is_probe and message.rejected_index != progress.next_index - 1:
        return
    if not progress.match_index < message.rejected_index < progress.next_index:
        return
    next_index = message.conflict_index
    if message.conflict_term > 0:
        last_shared = state.log.last_index_of_term(message.conflict_term)
        if last_shared > 0:
            next_index = min(last_shared, message.rejected_index - 1) + 1
    progress.become_probe(max(1, min(next_index, message.rejected_index)))
