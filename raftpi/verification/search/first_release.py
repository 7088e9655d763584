"""How a leader of 0.1.0 with feature level 1 differs during a leadership transfer.

It continued a membership change, and voted for its successor without a request. Together, these
could elect a successor without a committed entry. While a cluster is upgraded, current nodes work
with such leaders, so the search includes one.
"""

from raftpi.raft import membership, replication, roles
from raftpi.raft.configuration import is_quorum
from raftpi.raft.messages import RequestVoteResponse
from raftpi.raft.ready import Role
from raftpi.raft.state import ReplicaState


def may_leave_joint_configuration(state: ReplicaState) -> bool:
    """Return whether such a leader would append C_new now."""
    return (
        state.role is Role.LEADER
        and state.leadership.transfer_target != 0
        and state.cluster.is_joint
        and state.log.configuration_index <= state.commit_index
        and state.log.term_at(state.commit_index) == state.current_term
    )


def leave_joint_configuration(state: ReplicaState) -> None:
    replication.append_configuration(state, membership.final_configuration(state.cluster))


def may_vote_ahead(state: ReplicaState) -> bool:
    """Return whether such a leader would vote for its successor now."""
    leadership = state.leadership
    return (
        state.role is Role.LEADER
        and leadership.timeout_now_sent
        and state.commit_index == state.log.last_index
        and is_quorum(state.cluster, (state.replica_id, leadership.transfer_target))
    )


def vote_ahead(state: ReplicaState) -> None:
    """Enter the next term, and vote for the successor there."""
    target = state.leadership.transfer_target
    roles.become_follower(state, state.current_term + 1, 0)
    state.voted_for = target
    state.send_after_persist(
        RequestVoteResponse(
            sender=state.replica_id, receiver=target, term=state.current_term, granted=True
        )
    )
