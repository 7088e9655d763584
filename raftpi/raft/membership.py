"""Membership changes through joint consensus (thesis 4.3), and learners (thesis 4.2.1).

One change can replace any set of voters by any other. The leader appends the joint configuration
C_old,new, in which a majority of the old and one of the new voters must agree. Once that is
committed, it appends C_new. All that is needed to continue is in the log, so a new leader can
finish the change. If the set of voters stays the same, no joint configuration is needed.
"""

from collections.abc import Sequence
from dataclasses import replace

from raftpi.raft import health, leadership_transfer, replication, roles
from raftpi.raft.configuration import Configuration, Member
from raftpi.raft.ready import Role
from raftpi.raft.state import ReplicaState

# Parts of refusals after which `raftpi rejoin` tries again. The protocol has no code for them, so
# programs compare the words. Never reword them.
HANDED_OVER = "handed over"
NOT_COMMITTED = "has not committed"
ANOTHER_CHANGE = "another change"
LISTED_TWICE = "in the list twice"


def begin(state: ReplicaState, members: Sequence[Member]) -> str:
    """Start to change the members to `members`. Return the reason if that is not possible, else "".

    `members` are those after the change, so none is `outgoing`. A change can start only after the
    leader has committed an entry of its own term (thesis 4.1, with the correction of 2015), and
    only while no other change and no leadership transfer is under way. New voters must have caught
    up as learners.
    """
    present = state.cluster
    if state.role is not Role.LEADER:
        return "this node is not the leader"
    if state.leadership.transfer_target != 0:
        return f"leadership is being {HANDED_OVER}"
    if not health.has_space(state):
        return "the disk of the leader is full"
    if state.log.term_at(state.commit_index) != state.current_term:
        return f"this leader {NOT_COMMITTED} anything yet: try again in a moment"
    if is_under_way(state):
        return f"{ANOTHER_CHANGE} of the membership is under way"
    fault = _problem_with(members)
    if fault:
        return fault
    for member in members:
        if member.voter and member.replica_id not in present.voters():
            progress = state.leadership.progress.get(member.replica_id)
            if progress is None or not progress.caught_up:
                return f"{member.name} has not caught up yet: it must be a learner until then"
    replication.append_configuration(state, _next_configuration(present, members))
    return ""


def is_under_way(state: ReplicaState) -> bool:
    """Return whether a change has started whose end is not known to be committed."""
    return state.cluster.is_joint or state.log.configuration_index > state.commit_index


def continue_change(state: ReplicaState) -> None:
    """Take the next step of a change, as the leader, once the previous one is committed.

    - Leave the joint configuration.
    - Step down if this leader was removed (thesis 4.2.2).
    - Clear the doubts of members, see `health.py`.
    - Make a learner a voter if it has caught up.

    If nothing remains to be done, the configuration is settled. During a leadership transfer all of
    this waits for the next leader, which has the complete log.
    """
    if (
        state.leadership.transfer_target != 0
        or state.log.configuration_index > state.commit_index
        or state.log.term_at(state.commit_index) != state.current_term
    ):
        return
    if state.removed_peers:
        replication.notify_removed_members(state)
    configuration = state.cluster
    if configuration.is_joint:
        replication.append_configuration(state, final_configuration(configuration))
    elif not state.is_voter:
        _step_down(state)
    else:
        cleared = health.clear_doubts(state)
        if cleared is not None:
            replication.append_configuration(state, replace(configuration, members=cleared))
            return
        for member in configuration.members:
            progress = state.leadership.progress.get(member.replica_id)
            if member.joining and progress is not None and progress.caught_up:
                members = promoted(configuration, member.replica_id)
                replication.append_configuration(state, _next_configuration(configuration, members))
                return
        if not any(member.joining for member in configuration.members):
            state.leadership.is_membership_settled = True


def update_catch_up(state: ReplicaState, peer: int) -> None:
    """Update whether a learner has caught up with the log (thesis 4.2.1).

    Replication to it is divided into rounds. A round ends when the learner has all entries that
    were in the log at its start. If one takes less than a minimum election timeout, the learner is
    fast enough to become a voter. A learner that has the complete log is so too.
    """
    progress = state.leadership.progress.get(peer)
    if progress is None or progress.caught_up or progress.match_index == 0:
        return
    if 0 < progress.round_end_index <= progress.match_index:
        duration_us = state.now_us - progress.round_start_us
        progress.caught_up = duration_us < state.timing.election_min_us
        progress.round_end_index = 0
    if progress.match_index == state.log.last_index:
        progress.caught_up = True
    elif progress.round_end_index == 0:
        progress.round_end_index = state.log.last_index
        progress.round_start_us = state.now_us


def with_learner(
    configuration: Configuration, learner: Member, *, replaces: int = 0
) -> tuple[Member, ...]:
    """Return the members and one more learner.

    When the learner becomes a voter, it takes the place of the member `replaces`, if that is not 0.
    """
    new_member = replace(learner, voter=False, outgoing=False, replaces=replaces)
    members = list(configuration.members)
    members.append(new_member)
    return _sorted_members(members)


def without(configuration: Configuration, replica_id: int) -> tuple[Member, ...]:
    """Return the members without this one, and without the learner that was to replace it."""
    return tuple(
        member
        for member in configuration.members
        if member.replica_id != replica_id and member.replaces != replica_id
    )


def promoted(configuration: Configuration, replica_id: int) -> tuple[Member, ...]:
    """Return the members with this learner as a voter, and without the member that it replaces."""
    replaced = 0
    for member in configuration.members:
        if member.replica_id == replica_id:
            replaced = member.replaces
    members: list[Member] = []
    for member in configuration.members:
        if member.replica_id == replica_id:
            members.append(replace(member, voter=True, joining=False, replaces=0))
        elif member.replica_id != replaced:
            members.append(member)
    return tuple(members)


def _next_configuration(present: Configuration, members: Sequence[Member]) -> Configuration:
    """Return C_old,new, or C_new at once if the set of voters stays the same."""
    old_voters = present.voters()
    new_voters = tuple(member.replica_id for member in members if member.voter)
    if sorted(old_voters) == sorted(new_voters):
        return replace(present, members=_sorted_members(members))
    joint = [replace(member, outgoing=member.replica_id in old_voters) for member in members]
    staying = [member.replica_id for member in members]
    joint += [
        replace(member, voter=False, outgoing=True)
        for member in present.members
        if member.voter and member.replica_id not in staying
    ]
    return replace(present, members=_sorted_members(joint))


def final_configuration(joint: Configuration) -> Configuration:
    """Return C_new, which follows the joint configuration C_old,new (thesis 4.3)."""
    staying = [m for m in joint.members if m.voter or not m.outgoing]
    return replace(joint, members=tuple(replace(member, outgoing=False) for member in staying))


def _sorted_members(members: Sequence[Member]) -> tuple[Member, ...]:
    return tuple(sorted(members, key=_sort_key))


def _sort_key(member: Member) -> tuple[int, int]:
    return (member.node_id, member.replica_id)


def _problem_with(members: Sequence[Member]) -> str:
    """Return why these members cannot form a cluster, or ""."""
    seen: list[int] = []
    voter_count = 0
    for member in members:
        if member.replica_id in seen:
            return f"{member.name} is {LISTED_TWICE}"
        seen.append(member.replica_id)
        voter_count += 1 if member.voter else 0
    if voter_count == 0:
        return "the cluster would have no voter: at least one member must vote"
    return ""


def _step_down(state: ReplicaState) -> None:
    """Step down after this leader was removed, and let the best follower campaign at once."""
    target = leadership_transfer.best_target(state)
    if target != 0:
        leadership_transfer.send_timeout_now(state, target)
    roles.become_follower(state, state.current_term, 0)
