"""Leadership transfer: bring the target's log up to date, then let it campaign (thesis 3.10).

During a transfer the leader appends nothing, neither commands nor configurations. So the target has
the complete log when it starts the election, and requests votes like any other candidate. If it is
not elected within an election timeout, the leader continues as before.
"""

from raftpi.raft import health, roles
from raftpi.raft.configuration import is_quorum
from raftpi.raft.messages import TimeoutNow
from raftpi.raft.ready import Role
from raftpi.raft.state import ReplicaState

# Refusals after which a client tries again. It compares the words, so never reword them.
NO_TARGET = "no other healthy voter has answered recently"
UNFIT_TARGET = "the target still applies its log, or its disk is slow or full"


def begin(state: ReplicaState, target: int) -> str:
    """Start a transfer to `target`, or with 0 to the most up-to-date follower.

    Return the reason if that is not possible, else "".
    """
    if state.role is not Role.LEADER:
        return "this node is not the leader"
    if target == 0:
        target = best_target(state)
        if target == 0:
            return NO_TARGET
    if target == state.replica_id:
        return ""
    problem = _why_unfit(state, target)
    if problem:
        return problem
    if state.leadership.transfer_target not in (0, target):
        return "another transfer is under way"
    state.leadership.transfer_target = target
    state.leadership.timeout_now_sent = False
    state.timers.transfer_us = state.now_us + state.timing.election_max_us
    continue_transfer(state)
    return ""


def is_under_way(state: ReplicaState) -> bool:
    """Return whether the leadership is probably moving to another replica at the moment.

    That is the case for a leader during a transfer, and for a voter that has voted but does not
    know the new leader yet.
    """
    if state.role is Role.LEADER:
        return state.leadership.transfer_target != 0
    return roles.expected_leader(state) != state.leader_id


def fit_peers(state: ReplicaState) -> list[int]:
    """Return the followers that are fit to lead, and have answered recently."""
    return [
        peer
        for peer in state.peers()
        if state.now_us - state.leadership.progress[peer].heard_us < state.timing.election_min_us
        and not _why_unfit(state, peer)
    ]


def _why_unfit(state: ReplicaState, peer: int) -> str:
    if peer not in state.cluster.voters():
        return "the target is not a voter"
    if not health.counts(state, peer):
        return "the target does not vote yet, because its log was damaged"
    if not state.leadership.progress[peer].disk_healthy:
        return UNFIT_TARGET
    return ""


def best_target(state: ReplicaState) -> int:
    """Return the one of `fit_peers` with the most up-to-date log, or 0."""
    best, best_match = 0, -1
    for peer in fit_peers(state):
        match_index = state.leadership.progress[peer].match_index
        if match_index > best_match:
            best, best_match = peer, match_index
    return best


def continue_transfer(state: ReplicaState) -> None:
    """Send TimeoutNow once the target has the complete log."""
    if state.leadership.timeout_now_sent:
        return
    progress = state.leadership.progress.get(state.leadership.transfer_target)
    if progress is None or progress.match_index < state.log.last_index:
        return
    state.leadership.timeout_now_sent = True
    send_timeout_now(state, state.leadership.transfer_target)


def send_timeout_now(state: ReplicaState, target: int) -> None:
    """Ask `target` to start an election at once.

    Its voters will not wait for the leader lease to end, so no lease of this term may be used any
    more.
    """
    state.leadership.is_lease_revoked = True
    state.send(TimeoutNow(sender=state.replica_id, receiver=target, term=state.current_term))


def abort(state: ReplicaState) -> None:
    """End the transfer and continue to lead: the target was not elected in time."""
    state.leadership.transfer_target = 0
    state.leadership.timeout_now_sent = False


def transfer_from_bad_disk(state: ReplicaState) -> None:
    """Transfer the leadership if this disk is too slow or full, and healthy replicas form a quorum.

    Without such a quorum no other replica could commit more than this one, so it continues to lead.
    """
    if state.leadership.transfer_target != 0 or not health.should_stop_leading(state):
        return
    if is_quorum(state.cluster, fit_peers(state)):
        begin(state, 0)
