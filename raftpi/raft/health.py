"""What a slow, full or damaged disk forbids a replica to do.

A replica with a slow or full disk starts no election, and a leader transfers its leadership away if
it can. This only improves availability. The second part of this module is about safety.

A replica is "in doubt" if it may have lost entries or a vote that other replicas count on. Neither
the paper nor the thesis covers this. There are two reasons:

- The last batch in its log is partly missing and partly damaged. Recovery cannot know whether that
  batch was ever acknowledged.
- Its log lacks an entry that it has acknowledged: an older copy of the disk was put back, or the
  disk has lost writes that it had confirmed. The replica notices this itself. Each heartbeat names
  a commit index, and never one that the replica has not acknowledged to this leader.

Such a replica does not vote, and its answers contain a `doubt_id`, which is new after each start. A
leader that has received it counts neither the acknowledgements nor the heartbeat responses of this
replica.

To end the doubt, the leader appends a configuration in which this member's `cleared_doubt_id` is
that number. Once the replica knows that this entry is committed, and who leads, it votes and is
counted again. This is safe for two reasons:

- The replica has all committed entries again, also those that it had lost. The other replicas were
  a majority without it, so their leader has every committed entry, and the log up to the
  configuration matches that of the leader.
- A vote that the replica has lost can no longer elect a leader. In the current term there is a
  leader already, and the replica records its vote as given to that leader. In a later term, the
  candidate with the lost vote also needs a vote from the majority that stored the configuration. A
  member of that majority which voted in the later term first could not store the configuration
  afterwards, because its leader has a lower term. One that stored the configuration first votes
  only for logs that contain it (paper 5.4.1). The candidate's log does not: it requested the lost
  vote before the restart, and so before the configuration existed.

If the other replicas are not a majority, the doubt remains, because no replica can know what was
lost.

Before its first heartbeat, a replica does not know that its disk is an older copy, and can vote.
docs/RAFT.md says when that is safe.
"""

from dataclasses import replace

from raftpi.raft.configuration import Configuration, Member
from raftpi.raft.events import DiskCapacity
from raftpi.raft.ready import Role
from raftpi.raft.roles import become_follower
from raftpi.raft.state import ReplicaState


def write_duration_us(state: ReplicaState) -> int:
    """Return how long the write under way has taken so far, or 0 if there is none."""
    if state.disk.writing_since_us is None:
        return 0
    return max(0, state.now_us - state.disk.writing_since_us)


def is_healthy(state: ReplicaState) -> bool:
    """Return whether the disk has free space, and no write has taken half of the limit.

    Followers report this to the leader, which transfers its leadership only to healthy ones.
    """
    return has_space(state) and write_duration_us(state) < state.limits.disk_stall_us // 2


def has_space(state: ReplicaState) -> bool:
    """Return whether the disk has free space for entries."""
    return state.disk.capacity is DiskCapacity.ENOUGH


def should_stop_leading(state: ReplicaState) -> bool:
    """Return whether the disk of this leader is too slow or too full to lead.

    The leader checks this with each heartbeat. So the time limit is one heartbeat interval shorter
    than `disk_stall_us`. Otherwise a write could exceed the limit and end between two checks.
    """
    if state.disk.capacity is not DiskCapacity.ENOUGH:
        return True
    limit_us = state.limits.disk_stall_us
    return write_duration_us(state) >= max(limit_us - state.timing.heartbeat_us, limit_us // 2)


def set_capacity(state: ReplicaState, capacity: DiskCapacity) -> None:
    """Set what the disk has free space for. A candidate with a full disk stops its election."""
    if capacity is DiskCapacity.ENOUGH:
        state.disk.unwritten_bytes = 0
    elif state.role in (Role.PRE_CANDIDATE, Role.CANDIDATE):
        become_follower(state, state.current_term, 0)
    state.disk.capacity = capacity


def on_write_refused(state: ReplicaState, capacity: DiskCapacity) -> None:
    """Handle that the disk was too full for all batches under way.

    Their contents will be written in later batches.
    """
    if state.durability.discard_issued():
        state.unlogged_snapshot = state.snapshot
    set_capacity(state, capacity)


def disk_allows_campaign(state: ReplicaState) -> bool:
    """Return whether the disk could store a vote, and then entries, within an election timeout."""
    if not has_space(state):
        return False
    limit_us = min(state.timing.election_min_us, state.limits.disk_stall_us)
    return write_duration_us(state) < limit_us


def check_acknowledged(state: ReplicaState, index: int) -> None:
    """Begin a doubt if the log ends before `index`, which this term's leader saw acknowledged."""
    state.acknowledged_index = max(state.acknowledged_index, index)
    check_difference(state, state.log.last_index + 1)


def check_difference(state: ReplicaState, index: int) -> None:
    """Begin a doubt if this replica has acknowledged the entry at `index` to the leader.

    The logs differ there: this one has another entry, or none.
    """
    if state.doubt_id == 0 and index <= state.acknowledged_index:
        state.doubt_id = state.start_id


def end_doubt_if_cleared(state: ReplicaState) -> None:
    """End the doubt once a committed configuration has cleared it, and the leader is known."""
    if state.leader_id == 0 or state.log.configuration_index > state.commit_index:
        return
    member = state.cluster.member(state.replica_id)
    if member is not None and member.cleared_doubt_id == state.doubt_id:
        state.doubt_id = 0
        if state.voted_for == 0:
            state.voted_for = state.leader_id


def accept_answer(state: ReplicaState, peer: int, doubt_id: int) -> bool:
    """Return whether the leader may use this answer of a follower; record the doubt in it.

    A follower in doubt names its `doubt_id` in each answer. So an answer without it was sent before
    the restart, unless the doubt is cleared. A new `doubt_id` means that the follower may have lost
    a part of its log.
    """
    progress = state.leadership.progress[peer]
    if doubt_id not in (0, progress.doubt_id):
        progress.doubt_id = doubt_id
        state.leadership.is_membership_settled = False
        progress.reset(state.log.last_index + 1)
    return doubt_id == progress.doubt_id or counts(state, peer)


def counts(state: ReplicaState, peer: int) -> bool:
    """Return whether the leader may count this follower's answers towards a quorum.

    After a doubt, a committed configuration must have cleared it, and the latest one must not name
    another doubt. That one need not be committed: the follower may be needed to commit it.
    """
    doubt_id = state.leadership.progress[peer].doubt_id
    if doubt_id == 0:
        return True
    _, committed = state.log.configuration_at(state.commit_index)
    return _clears(committed, peer, doubt_id) and _clears(state.cluster, peer, doubt_id)


def has_cleared_doubt(state: ReplicaState, peer: int) -> bool:
    """Return whether this follower has named a doubt that the latest configuration clears."""
    doubt_id = state.leadership.progress[peer].doubt_id
    return doubt_id != 0 and _clears(state.cluster, peer, doubt_id)


def _clears(configuration: Configuration, peer: int, doubt_id: int) -> bool:
    member = configuration.member(peer)
    return member is not None and member.cleared_doubt_id == doubt_id


def clear_doubts(state: ReplicaState) -> tuple[Member, ...] | None:
    """Return the members with all their doubts cleared, or None if there is no doubt to clear."""
    found = False
    members: list[Member] = []
    for member in state.cluster.members:
        progress = state.leadership.progress.get(member.replica_id)
        if progress is not None and progress.doubt_id not in (0, member.cleared_doubt_id):
            member = replace(member, cleared_doubt_id=progress.doubt_id)
            found = True
        members.append(member)
    return tuple(members) if found else None
