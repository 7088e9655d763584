"""Heartbeat rounds, and what relies on the answers: check-quorum and the leader lease.

A leader numbers its rounds of heartbeats. Once a quorum has answered a round, no other leader was
elected before that round was sent. This confirms reads (`read_index.py`) and extends the lease
(thesis 6.4.1). Without such answers for an election timeout, the leader steps down (thesis 6.2).
"""

from raftpi.raft import health, leadership_transfer, roles
from raftpi.raft.configuration import quorum_value
from raftpi.raft.messages import NO_ROUND, Heartbeat, HeartbeatResponse
from raftpi.raft.ready import Role
from raftpi.raft.state import ReplicaState

# How many rounds the leader remembers after a quorum has answered them, to measure slow followers.
KEPT_ROUND_COUNT = 32
# After this many rounds, a follower must have answered all before it gets more for reads. Reads go
# at the pace of the fastest quorum, and their rounds alone could fill a slower link.
OPEN_ROUND_LIMIT_COUNT = 8
# A follower that lacks committed entries gets none for reads while so much is on its way to it.
CATCHING_UP_BYTES = 65_536


def broadcast(state: ReplicaState) -> int:
    """Send a round of heartbeats to the members, and return its number.

    Reads start rounds too, and each round restarts the heartbeat timer. So the periodic check of
    the disk is here, not at the timer.
    """
    leadership_transfer.transfer_from_bad_disk(state)
    state.leadership.heartbeat_round += 1
    state.timers.heartbeat_us = state.now_us + state.timing.heartbeat_us
    state.leadership.round_sent_us[state.leadership.heartbeat_round] = state.now_us
    for peer in state.peers():
        progress = state.leadership.progress[peer]
        is_due = state.now_us - progress.round_sent_us >= state.timing.heartbeat_us // 2
        is_busy = progress.open_round_count >= OPEN_ROUND_LIMIT_COUNT or (
            progress.inflight_bytes >= CATCHING_UP_BYTES
            and progress.match_index < state.commit_index
        )
        if is_due or not is_busy:
            _send_round(state, peer)
    extend_lease(state)
    return state.leadership.heartbeat_round


def send_commit_index(state: ReplicaState) -> None:
    """Send a new commit index at once to the followers whose clients may be waiting for it.

    The others learn it with the next entry or round, and that saves a message for each write.
    """
    for peer, progress in state.leadership.progress.items():
        if (
            state.now_us < progress.serves_reads_until_us
            and min(state.commit_index, progress.match_index) > progress.sent_commit_index
        ):
            _send_heartbeat(state, peer, NO_ROUND)


def _send_round(state: ReplicaState, peer: int) -> None:
    progress = state.leadership.progress[peer]
    progress.sent_round = state.leadership.heartbeat_round
    progress.round_sent_us = state.now_us
    progress.open_round_count += 1
    _send_heartbeat(state, peer, progress.sent_round)


def _send_heartbeat(state: ReplicaState, peer: int, heartbeat_round: int) -> None:
    progress = state.leadership.progress[peer]
    commit_index = min(state.commit_index, progress.match_index)
    if state.now_us < progress.serves_reads_until_us:
        progress.sent_commit_index = commit_index
    state.send(
        Heartbeat(
            sender=state.replica_id,
            receiver=peer,
            term=state.current_term,
            round=heartbeat_round,
            commit_index=commit_index,
            leader_commit_index=state.commit_index,
        )
    )


def on_heartbeat(state: ReplicaState, message: Heartbeat) -> None:
    """Answer the leader, and commit the entries that it names as committed.

    The leader names only entries that this replica has acknowledged. But the replica may have lost
    those, and have older entries in their place. So it commits only an entry of the leader's own
    term, which no other replica can have created. Older ones are committed with the next
    AppendEntries.
    """
    health.check_acknowledged(state, message.commit_index)
    if state.log.term_at(message.commit_index) == message.term:
        state.advance_commit(message.commit_index)
    if message.round == NO_ROUND:
        return
    state.send(
        HeartbeatResponse(
            sender=state.replica_id,
            receiver=message.sender,
            term=state.current_term,
            round=message.round,
            disk_healthy=health.is_healthy(state),
            doubt_id=state.doubt_id,
        )
    )


def on_heartbeat_response(state: ReplicaState, message: HeartbeatResponse) -> None:
    """Record the answer of a follower, and extend the lease if a quorum has answered."""
    progress = state.leadership.progress.get(message.sender)
    if state.role is not Role.LEADER or progress is None:
        return
    if message.round > state.leadership.heartbeat_round:
        state.refuse("answer to a heartbeat that was never sent")
        return
    if not health.accept_answer(state, message.sender, message.doubt_id):
        return
    progress.heard_us = state.now_us
    progress.disk_healthy = message.disk_healthy
    sent_us = state.leadership.round_sent_us.get(message.round)
    if sent_us is not None:
        progress.delay_us = state.now_us - sent_us
    if message.round > progress.acked_round:
        progress.acked_round = message.round
        extend_lease(state)
    if message.round == progress.sent_round and progress.open_round_count > 0:
        progress.open_round_count = 0
        if message.round < state.leadership.heartbeat_round:
            # It was left out of the newest round, and a read may be waiting for it.
            _send_round(state, message.sender)


def quorum_contact_us(state: ReplicaState) -> int:
    """Return the latest time at which a quorum, including this leader, was in contact."""
    contacts = {state.replica_id: state.now_us}
    for peer in state.peers():
        if health.counts(state, peer):
            contacts[peer] = state.leadership.progress[peer].heard_us
    return quorum_value(state.cluster, contacts)


def lease_until_us(state: ReplicaState) -> int:
    """Return the end of the leader lease, or 0 if there is none.

    The lease starts when a round was sent that a quorum has answered. It lasts nine tenths of the
    minimum election timeout. A leader without a committed entry in its term has no lease.

    The status LED shows the leader during this time. There, two leaders can overlap for a moment,
    because an early election or a leadership transfer does not wait for the lease. Reads need more
    conditions, see `read_index.py`.
    """
    if (
        state.role is not Role.LEADER
        or state.leadership.lease_start_us < 0
        or state.leadership.timeout_now_sent
    ):
        return 0
    if state.log.term_at(state.commit_index) != state.current_term:
        return 0
    return state.leadership.lease_start_us + state.timing.election_min_us * 9 // 10


def accept_leader(state: ReplicaState, leader_id: int) -> bool:
    """Follow the replica that leads the current term. Return False if it cannot be the leader.

    There is at most one leader in each term (paper 5.2), so a second one is an error of that
    replica.
    """
    if state.role is Role.LEADER or state.leader_id not in (0, leader_id):
        state.refuse("a second leader in one term")
        return False
    state.hint_attempts_left = 0
    state.timers.leader_contact_us = state.now_us
    state.latest_leader_term = state.current_term
    if state.role is not Role.FOLLOWER or state.leader_id == 0:
        roles.become_follower(state, state.current_term, leader_id)
    else:
        roles.reset_leader_deadline(state)
    return True


def quorum_round(state: ReplicaState) -> int:
    """Return the newest heartbeat round that a quorum, including this leader, has answered."""
    acked = {state.replica_id: state.leadership.heartbeat_round}
    for peer in state.peers():
        if health.counts(state, peer):
            acked[peer] = state.leadership.progress[peer].acked_round
    return quorum_value(state.cluster, acked)


def extend_lease(state: ReplicaState) -> None:
    """Start the lease at the newest round that a quorum has answered."""
    newest = quorum_round(state)
    sent_us = state.leadership.round_sent_us.get(newest)
    if sent_us is not None:
        state.leadership.lease_start_us = max(state.leadership.lease_start_us, sent_us)
    oldest = newest - KEPT_ROUND_COUNT
    for number in [number for number in state.leadership.round_sent_us if number < oldest]:
        del state.leadership.round_sent_us[number]


def check_quorum(state: ReplicaState) -> None:
    """Step down if no quorum has answered for an election timeout (thesis 6.2).

    Later answers can only delay that, so the timer need not expire before the time computed here. A
    new configuration sets it to now, because it can change the quorum.
    """
    state.timers.quorum_us = quorum_contact_us(state) + state.timing.election_max_us
    if state.now_us >= state.timers.quorum_us:
        roles.become_follower(state, state.current_term, 0)
