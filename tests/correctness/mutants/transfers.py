"""Bugs of leadership transfers, and of state that a former leader keeps."""

from typing import Any

from raftpi.raft import leadership_transfer, membership, raft, roles
from raftpi.raft.configuration import is_quorum
from raftpi.raft.events import Event, Timer
from raftpi.raft.messages import RequestVoteResponse
from raftpi.raft.ready import Ready, Role
from raftpi.raft.state import ReplicaState
from tests.correctness.mutants.mutant import mutant


@mutant("V", "after a transfer that ran out of time its target still counts as told to campaign")
def still_told_to_campaign() -> None:
    def give_up(state: ReplicaState) -> None:
        state.leadership.transfer_target = 0

    leadership_transfer.abort = give_up


@mutant("S", "a change of the membership begins during a leadership transfer")
def change_during_transfer() -> None:
    original = membership.begin

    def begin(state: ReplicaState, members: Any) -> str:
        target, state.leadership.transfer_target = state.leadership.transfer_target, 0
        refusal = original(state, members)
        state.leadership.transfer_target = target
        return refusal

    membership.begin = begin


@mutant("S", "a change of the membership goes on during a leadership transfer")
def change_goes_on_during_transfer() -> None:
    original = membership.continue_change

    def continue_change(state: ReplicaState) -> None:
        leadership = state.leadership
        target, leadership.transfer_target = leadership.transfer_target, 0
        original(state)
        leadership.transfer_target = target

    membership.continue_change = continue_change


@mutant("S", "a leader changes the membership in a transfer, and votes before it is asked")
def successor_elected_ahead() -> None:
    change_goes_on_during_transfer()
    original = raft.Raft.step

    def step(self: raft.Raft, event: Event, now_us: int) -> Ready:
        state, leadership = self.state, self.state.leadership
        successor = leadership.transfer_target
        if (
            not isinstance(event, Timer)
            and state.role is Role.LEADER
            and leadership.timeout_now_sent
            and state.commit_index == state.log.last_index
            and is_quorum(state.cluster, (state.replica_id, successor))
        ):
            state.now_us = now_us
            roles.become_follower(state, state.current_term + 1, 0)
            state.voted_for = successor
            vote = RequestVoteResponse(
                sender=state.replica_id, receiver=successor, term=state.current_term, granted=True
            )
            state.send_after_persist(vote)
        return original(self, event, now_us)

    raft.Raft.step = step  # type: ignore[method-assign]


@mutant("S", "a leader begins with what it knew when it led before")
def leadership_survives() -> None:
    become_follower, become_leader = roles.become_follower, roles.become_leader

    def follow(state: ReplicaState, term: int, leader_id: int) -> None:
        former = state.leadership
        become_follower(state, term, leader_id)
        former.progress = {}
        state.leadership = former

    def lead(state: ReplicaState) -> None:
        former = state.leadership
        become_leader(state)
        former.progress = state.leadership.progress
        state.leadership = former

    roles.become_follower = follow
    roles.become_leader = lead
