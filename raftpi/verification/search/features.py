"""Describes a state of the cluster by a few features, so that random walks can prefer rare ones.

They cover all subjects (leadership, logs, membership, disks, snapshots) and no known fault.
"""

from collections.abc import Sequence

from raftpi.raft.events import DiskCapacity
from raftpi.raft.ready import Role
from raftpi.raft.state import ReplicaState

Features = tuple[object, ...]


def features(states: Sequence[ReplicaState]) -> Features:
    """Return the features of a cluster with these replicas."""
    leaders = [state for state in states if state.role is Role.LEADER]
    newest_term = max([state.current_term for state in states])
    best = max(leaders or states, key=lambda state: (state.current_term, state.log.last_index))
    return (
        "" if not leaders else "leads" if best.current_term == newest_term else "led",
        best.leadership.transfer_target != 0,
        best.leadership.timeout_now_sent,
        _of_logs(best, states),
        _of_membership(best),
        len(best.cluster.voters()),
        best.log.configuration_index <= best.commit_index,
        _of_disks(states),
        len({state.log.snapshot_index for state in states}) > 1,
    )


def _of_logs(best: ReplicaState, states: Sequence[ReplicaState]) -> str:
    """Return how the voters' logs compare with that of the leader."""
    log = best.log
    voters = [state for state in states if state.replica_id in best.cluster.voters()]
    if any(other.log.last_index > log.last_index for other in voters):
        return "one is longer"
    if all(other.log.matches(log.last_index, log.last_term) for other in voters):
        return "all are the same"
    return "some are shorter"


def _of_membership(best: ReplicaState) -> str:
    configuration = best.cluster
    if configuration.is_joint:
        return "joint"
    return "joining" if any(member.joining for member in configuration.members) else ""


def _of_disks(states: Sequence[ReplicaState]) -> str:
    if any(state.doubt_id != 0 for state in states):
        return "doubt"
    if any(state.disk.capacity is not DiskCapacity.ENOUGH for state in states):
        return "full"
    return "slow" if any(state.disk.writing_since_us is not None for state in states) else ""
