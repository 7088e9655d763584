"""Checks of everything that must always hold: for one state, for one step, and for a cluster.

Every test and every simulated step runs them. They check only the replica's own state. Wrong
messages from other replicas are no violation: they are refused and counted.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from raftpi.raft.ready import HardState, Role
from raftpi.raft.roles import TRANSITIONS
from raftpi.raft.state import ReplicaState


class InvariantError(AssertionError):
    """An invariant does not hold, so the program has a bug."""


# Not frozen, because each step needs one.
@dataclass(slots=True, kw_only=True)
class StepView:
    """The part of a state that is compared before and after a step."""

    role: Role
    hard_state: HardState
    commit_index: int
    commit_term: int
    last_index: int
    last_term: int


def _violation(state: ReplicaState, text: str) -> InvariantError:
    return InvariantError(f"replica {state.replica_id}: {text}")


def view(state: ReplicaState) -> StepView:
    """Return the part of the state that `check_step` needs after the next step."""
    log = state.log
    return StepView(
        role=state.role,
        hard_state=state.hard_state,
        commit_index=state.commit_index,
        commit_term=log.term_at(state.commit_index),
        last_index=log.last_index,
        last_term=log.last_term,
    )


def check_state(state: ReplicaState) -> None:
    """Check what must hold for a single replica at any time."""
    log = state.log
    durability = state.durability
    if state.commit_index > log.last_index:
        raise _violation(state, "the commit index is beyond the end of the log")
    if log.snapshot_index > state.commit_index:
        raise _violation(state, "uncommitted entries were compacted")
    if log.snapshot_index > state.snapshot_index:
        raise _violation(state, "the log was compacted without a snapshot")
    if durability.durable_index > durability.issued_index:
        raise _violation(state, "entries are durable that were never passed to the disk")
    if durability.issued_index > log.last_index:
        raise _violation(state, "entries were passed to the disk that the log does not contain")
    if log.last_term > state.current_term:
        raise _violation(state, "the log contains an entry of a future term")
    if durability.durable_hard_state.term > state.current_term:
        raise _violation(state, "the disk contains a future term")
    if state.role is Role.LEADER:
        _check_leader(state)
    else:
        _check_non_leader(state)


def check_step(before: StepView, state: ReplicaState) -> None:
    """Check that one step has changed the state only in permitted ways."""
    log = state.log
    term_before, vote_before = before.hard_state.term, before.hard_state.voted_for
    if state.current_term < term_before:
        raise _violation(state, "the term decreased")
    if state.current_term == term_before and vote_before not in (0, state.voted_for):
        raise _violation(state, "the vote changed within a term")
    if state.doubt_id != 0 and state.voted_for not in (0, vote_before):
        raise _violation(state, "the replica votes although it is in doubt")
    if state.commit_index < before.commit_index:
        raise _violation(state, "the commit index decreased")
    if (
        before.commit_index >= log.first_index
        and log.term_at(before.commit_index) != before.commit_term
    ):
        raise _violation(state, "a committed entry changed")
    if (
        before.role is Role.LEADER
        and state.role is Role.LEADER
        and not _still_holds_end(state, before)
    ):
        raise _violation(state, "a leader removed or replaced entries of its log")
    if before.role is not state.role and state.role not in _reachable(before.role):
        raise _violation(
            state, f"impossible change of the role from {before.role.value} to {state.role.value}"
        )


def check_cluster(states: Sequence[ReplicaState]) -> None:
    """Check Election Safety, Log Matching, and equal committed entries (paper figure 3)."""
    leaders: dict[int, int] = {}
    for state in states:
        if state.role is Role.LEADER:
            other = leaders.get(state.current_term, state.replica_id)
            if other != state.replica_id:
                raise InvariantError(
                    f"two leaders in term {state.current_term}: {other} and {state.replica_id}"
                )
            leaders[state.current_term] = state.replica_id
    for position, one in enumerate(states):
        for other_state in states[position + 1 :]:
            _check_pair(one, other_state)


def _check_leader(state: ReplicaState) -> None:
    log = state.log
    if state.leader_id != state.replica_id:
        raise _violation(state, "a leader follows another leader")
    if state.voted_for != state.replica_id:
        raise _violation(state, "a leader has not voted for itself")
    if state.doubt_id != 0:
        raise _violation(state, "the replica leads although it is in doubt")
    if state.durability.durable_hard_state.term != state.current_term:
        raise _violation(state, "a leader has not written its term to disk")
    if sorted(state.leadership.progress) != sorted(state.peers()):
        raise _violation(state, "a leader does not track exactly the other members")
    for peer, progress in state.leadership.progress.items():
        if not progress.match_index < progress.next_index <= log.last_index + 1:
            raise _violation(
                state,
                f"impossible progress of {peer}: match index {progress.match_index}, next index "
                f"{progress.next_index}, last index of the log {log.last_index}",
            )


def _check_non_leader(state: ReplicaState) -> None:
    if state.leadership.progress:
        raise _violation(state, "a replica tracks the progress of others, but is not the leader")
    if state.leader_id == state.replica_id:
        raise _violation(state, "a replica follows itself")
    if state.reads.in_round:
        raise _violation(state, "a replica confirms reads, but is not the leader")
    if state.leader_id == 0 and (state.reads.waiting or state.reads.forwarded):
        raise _violation(state, "reads wait for a leader, but none is known")
    if state.role is not Role.FOLLOWER:
        if state.leader_id != 0:
            raise _violation(state, "a candidate follows a leader")
        if not state.may_campaign:
            raise _violation(state, "a replica that may not campaign is a candidate")
        if state.doubt_id != 0:
            raise _violation(state, "a candidate is in doubt")


def _still_holds_end(state: ReplicaState, before: StepView) -> bool:
    log = state.log
    return log.last_index >= before.last_index and (
        before.last_index < log.snapshot_index or log.term_at(before.last_index) == before.last_term
    )


def _check_pair(one: ReplicaState, other: ReplicaState) -> None:
    """Check Log Matching (paper 5.3) and State Machine Safety (paper 5.4.3) for two replicas."""
    first = max(one.log.first_index, other.log.first_index)
    last = min(one.log.last_index, other.log.last_index)
    agree_below = False
    for index in range(last, first - 1, -1):
        mine, theirs = one.log.entry(index), other.log.entry(index)
        same = mine.term == theirs.term
        if agree_below or same:
            agree_below = True
            if mine != theirs:
                raise InvariantError(
                    f"the logs of {one.replica_id} and {other.replica_id} differ at entry {index}, "
                    "but agree at a later one"
                )
        if not same and index <= min(one.commit_index, other.commit_index):
            raise InvariantError(
                f"{one.replica_id} and {other.replica_id} committed different entries at {index}"
            )


def _reachable(role: Role) -> list[Role]:
    """Return the possible roles after one step, which can include several transitions."""
    reached = [role]
    position = 0
    while position < len(reached):
        for source, _, target in TRANSITIONS:
            if source is reached[position] and target not in reached:
                reached.append(target)
        position += 1
    return reached
