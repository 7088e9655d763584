"""Log compaction, and InstallSnapshot for followers that need compacted entries (paper 7).

The driver reads and writes the bytes of snapshots. The replica only tells it which chunk a follower
needs, and which chunk has arrived. Each follower gets one chunk at a time.

A chunk without an answer may be lost, or only slow. So the leader repeats just its first bytes. A
follower that has the chunk ignores them; one that has not stores them, and asks for what follows.
"""

from raftpi.raft import health, roles
from raftpi.raft.log import SnapshotMeta
from raftpi.raft.messages import InstallSnapshot, InstallSnapshotResponse
from raftpi.raft.ready import ChunkWanted, Role
from raftpi.raft.state import SLOW_LINK_US_PER_BYTE, Progress, ProgressState, ReplicaState


def compact(state: ReplicaState, snapshot: SnapshotMeta, forgotten_index: int) -> None:
    """Remove the entries that a durable snapshot contains, except the last few.

    Those are kept for followers that lag only a little, which then need no snapshot. None up to
    `forgotten_index` is kept.
    """
    if snapshot.index <= state.snapshot_index:
        return
    state.snapshot = snapshot
    state.unlogged_snapshot = snapshot
    log = state.log
    first_kept = snapshot.index + 1
    size_bytes = 0
    lowest = max(log.first_index, forgotten_index + 1)
    while first_kept > lowest and snapshot.index + 1 - first_kept < (state.limits.trailing_count):
        size_bytes += log.entry(first_kept - 1).size_bytes()
        if size_bytes > state.limits.trailing_bytes:
            break
        first_kept -= 1
    log.compact(first_kept - 1)


def install(state: ReplicaState, snapshot: SnapshotMeta) -> bool:
    """Continue from a snapshot of the leader, which is durable and can be loaded.

    Return False if the log has already committed everything in it; then the state machine must not
    load it. Entries that follow the snapshot are kept if the log matches it (paper 7).
    """
    if snapshot.index <= state.commit_index:
        return False
    log = state.log
    if log.matches(snapshot.index, snapshot.term):
        log.compact(snapshot.index)
    else:
        state.durability.truncate_from(1)
        log.reset_to_snapshot(snapshot)
    # The entries in the snapshot need not be written any more.
    durability = state.durability
    durability.issued_index = max(durability.issued_index, snapshot.index)
    state.snapshot = snapshot
    state.unlogged_snapshot = snapshot
    state.commit_index = snapshot.index
    if state.role in (Role.PRE_CANDIDATE, Role.CANDIDATE) and not state.is_voter:
        roles.become_follower(state, state.current_term, 0)
    return True


def acknowledge_snapshot(state: ReplicaState, leader_id: int, snapshot_index: int) -> None:
    """Tell the leader that everything up to `snapshot_index` is here, once that is durable.

    If the disk was too full to write these entries, send nothing. The leader repeats its message.
    """
    if snapshot_index > state.durability.issued_index:
        return
    state.send_after_persist(
        InstallSnapshotResponse(
            sender=state.replica_id,
            receiver=leader_id,
            term=state.current_term,
            snapshot_index=snapshot_index,
            offset_bytes=0,
            installed=True,
            doubt_id=state.doubt_id,
        )
    )


def acknowledge_chunk(
    state: ReplicaState, leader_id: int, snapshot_index: int, offset_bytes: int
) -> None:
    """Tell the leader which byte of the snapshot to send next."""
    state.send(
        InstallSnapshotResponse(
            sender=state.replica_id,
            receiver=leader_id,
            term=state.current_term,
            snapshot_index=snapshot_index,
            offset_bytes=offset_bytes,
            installed=False,
            doubt_id=state.doubt_id,
        )
    )


def on_install_snapshot(state: ReplicaState, message: InstallSnapshot) -> None:
    """Pass a chunk to the driver, unless everything in the snapshot is committed already."""
    if message.snapshot.index <= state.commit_index:
        acknowledge_snapshot(state, message.sender, message.snapshot.index)
        return
    if message.offset_bytes + len(message.data) > message.size_bytes:
        state.refuse("chunk beyond its snapshot")
        return
    state.outbox.chunks_received.append(message)


def on_install_snapshot_response(state: ReplicaState, message: InstallSnapshotResponse) -> None:
    """Send the next chunk, or continue with entries once the snapshot is installed."""
    progress = state.leadership.progress.get(message.sender)
    if state.role is not Role.LEADER or progress is None:
        return
    if not health.accept_answer(state, message.sender, message.doubt_id):
        return
    progress.heard_us = state.now_us
    if message.snapshot_index > state.commit_index:
        state.refuse("answer to a snapshot that was never sent")
        return
    if message.installed:
        progress.record_match(message.snapshot_index)
        if progress.state is ProgressState.SNAPSHOT:
            progress.become_probe(progress.match_index + 1)
        return
    if (
        progress.state is ProgressState.SNAPSHOT
        and message.snapshot_index == progress.snapshot_index
        and message.offset_bytes != progress.snapshot_offset
    ):
        if progress.snapshot_index < state.log.snapshot_index:
            # The entries after this snapshot are compacted, so the newest one is needed anyway.
            begin_sending(state, progress)
            return
        # The next chunk, or the first one again if the follower has restarted.
        progress.confirmed_bytes += max(0, message.offset_bytes - progress.snapshot_offset)
        progress.snapshot_offset = message.offset_bytes
        progress.inflight_bytes = 0
        progress.chunk_sent = False
        progress.appended_since_heartbeat = True


def needs_snapshot(state: ReplicaState, progress: Progress) -> bool:
    """Return whether the entry before the follower's next one is compacted.

    AppendEntries needs the term of that entry for the consistency check.
    """
    return progress.next_index <= state.log.snapshot_index


def is_follower_catching_up(state: ReplicaState) -> bool:
    """Return whether an active follower needs a snapshot, or entries that a new one removes."""
    for progress in state.leadership.progress.values():
        silence_us = state.timing.election_max_us
        if progress.next_index <= state.log.last_index:
            # The link is full, so heartbeats may wait behind the data.
            silence_us = max(silence_us, progress.inflight_bytes * SLOW_LINK_US_PER_BYTE)
        is_alive = state.now_us - progress.heard_us < silence_us
        if is_alive and (progress.state is ProgressState.SNAPSHOT or _lags_far(state, progress)):
            return True
    return False


def _lags_far(state: ReplicaState, progress: Progress) -> bool:
    """Return whether the follower lacks more entries than `compact` keeps."""
    log, limits = state.log, state.limits
    if log.last_index - progress.match_index > limits.trailing_count:
        return True
    lacking = log.between(max(progress.match_index + 1, log.first_index), log.last_index)
    return sum([entry.size_bytes() for entry in lacking]) > limits.trailing_bytes


def begin_sending(state: ReplicaState, progress: Progress) -> None:
    """Start to send the newest snapshot to a follower."""
    progress.become_snapshot(state.snapshot_index)
    state.leadership.sends_snapshots = True


def take_chunks_wanted(state: ReplicaState) -> tuple[ChunkWanted, ...]:
    """Return the chunks to send now. Each is returned once, until it is answered or lost."""
    wanted: list[ChunkWanted] = []
    state.leadership.sends_snapshots = False
    for peer in state.peers():
        progress = state.leadership.progress[peer]
        if progress.state is not ProgressState.SNAPSHOT:
            continue
        state.leadership.sends_snapshots = True
        if not progress.chunk_sent:
            progress.chunk_sent = True
            progress.appended_since_heartbeat = True
            wanted.append(
                ChunkWanted(
                    peer=peer,
                    snapshot_index=progress.snapshot_index,
                    offset_bytes=progress.snapshot_offset,
                )
            )
    return tuple(wanted)


def send_chunk(
    state: ReplicaState,
    wanted: ChunkWanted,
    snapshot: SnapshotMeta,
    size_bytes: int,
    data: bytes,
) -> None:
    """Send a chunk to the follower that needs it, unless it needs another one by now."""
    progress = state.leadership.progress.get(wanted.peer)
    if (
        state.role is Role.LEADER
        and progress is not None
        and progress.state is ProgressState.SNAPSHOT
        and progress.snapshot_index == wanted.snapshot_index
        and progress.snapshot_offset == wanted.offset_bytes
    ):
        is_repeated = progress.inflight_bytes > 0
        progress.inflight_bytes = len(data)
        state.send(
            InstallSnapshot(
                sender=state.replica_id,
                receiver=wanted.peer,
                term=state.current_term,
                snapshot=snapshot,
                size_bytes=size_bytes,
                offset_bytes=wanted.offset_bytes,
                data=data[: state.limits.probe_bytes] if is_repeated else data,
            )
        )


def restart_snapshot(state: ReplicaState, wanted: ChunkWanted) -> None:
    """Start again with the newest snapshot, because the driver has deleted the old one."""
    progress = state.leadership.progress.get(wanted.peer)
    if (
        progress is not None
        and progress.state is ProgressState.SNAPSHOT
        and progress.snapshot_index == wanted.snapshot_index
    ):
        begin_sending(state, progress)


def resend_lost_chunk(progress: Progress) -> None:
    """Repeat the start of the chunk if the follower has not answered it since the last check."""
    if not progress.appended_since_heartbeat:
        progress.chunk_sent = False
    progress.appended_since_heartbeat = False
