"""Bugs of membership, transfers and reads."""

from typing import Any

from raftpi.raft import (
    configuration,
    health,
    leadership_transfer,
    membership,
    read_index,
    replication,
    state,
)
from raftpi.raft.configuration import NO_CONFIGURATION, Configuration
from raftpi.raft.ready import Role
from raftpi.raft.state import ReplicaState
from tests.correctness.mutants.mutant import mutant


@mutant("S", "a new leader ignores an uncommitted configuration")
def uncommitted_ignored() -> None:
    def in_force(self: ReplicaState) -> Configuration:
        found = NO_CONFIGURATION
        for index, known in self.log._configurations:
            if found is NO_CONFIGURATION or index <= self.commit_index:
                found = known
        return found

    state.ReplicaState.cluster = property(in_force)  # type: ignore[assignment]


@mutant("S", "configuration change before the first commit of the own term")
def change_too_early() -> None:
    original = membership.begin

    def begin(state: ReplicaState, members: Any) -> str:
        commit_index, term = state.commit_index, state.current_term
        if state.role is not Role.LEADER or state.log.term_at(commit_index) == term:
            return original(state, members)
        present = state.configuration
        if present is None:
            return "no"
        replication.append_configuration(state, membership._next_configuration(present, members))
        return ""

    membership.begin = begin


@mutant("S", "a second change is begun during the first")
def changes_overlap() -> None:
    membership.is_under_way = lambda state: False


@mutant("S", "removed leader counts itself")
def removed_counts_itself() -> None:
    original = configuration.quorum_value

    def value(configuration: Configuration, values: Any) -> int:
        own = next(iter(values), 0)
        if configuration.member(own) is None:
            reached = sorted(values.values(), reverse=True)
            return int(reached[len(reached) // 2]) if reached else 0
        return original(configuration, values)

    replication.quorum_value = value  # type: ignore[assignment]


@mutant("S", "the old voters are not asked while a change is under way")
def old_majority_ignored() -> None:
    def electorates(self: Configuration) -> tuple[tuple[int, ...], ...]:
        return (tuple(member.replica_id for member in self.members if member.voter),)

    configuration.Configuration.electorates = electorates  # type: ignore[method-assign]


@mutant("S", "learner counted, and campaigns")
def learner_counted() -> None:
    def electorates(self: Configuration) -> tuple[tuple[int, ...], ...]:
        return (tuple(member.replica_id for member in self.members),)

    configuration.Configuration.electorates = electorates  # type: ignore[method-assign]
    configuration.Configuration.voters = lambda self: electorates(self)[0]  # type: ignore[method-assign]


@mutant("L", "ReadIndex before the first commit of the own term")
def read_too_early() -> None:
    original = read_index.start_round

    def start_round(state: ReplicaState) -> None:
        if state.log.term_at(state.commit_index) == state.current_term:
            original(state)
        elif state.reads.waiting:
            waiting = tuple(state.reads.waiting)
            state.reads.waiting = []
            read_index._answer(state, waiting, state.commit_index)

    read_index.start_round = start_round


@mutant("L", "lease read without a live quorum")
def lease_for_ever() -> None:
    read_index._is_lease_valid = lambda state: True


@mutant("V", "transfer before the target has caught up")
def transfer_too_early() -> None:
    def continue_change(state: ReplicaState) -> None:
        if state.leadership.transfer_target != 0 and not state.leadership.timeout_now_sent:
            state.leadership.timeout_now_sent = True
            leadership_transfer.send_timeout_now(state, state.leadership.transfer_target)

    leadership_transfer.continue_transfer = continue_change


@mutant("V", "proposals accepted during a transfer")
def proposals_in_transfer() -> None:
    original = replication.propose

    def propose(state: ReplicaState, *arguments: Any) -> int:
        target, state.leadership.transfer_target = state.leadership.transfer_target, 0
        index = original(state, *arguments)
        state.leadership.transfer_target = target
        return index

    replication.propose = propose


@mutant("S", "what a replica answered before a restart that left it in doubt is counted")
def answer_before_doubt() -> None:
    original = health.accept_answer

    def accept_answer(state: ReplicaState, peer: int, doubt_id: int) -> bool:
        original(state, peer, doubt_id)
        return True

    health.accept_answer = accept_answer


@mutant("S", "a replica whose log lacks what it has acknowledged votes on")
def old_copy_votes() -> None:
    health.check_difference = lambda state, index: None


@mutant("S", "a learner is promoted before it has caught up")
def promoted_too_early() -> None:
    def update_catch_up(state: ReplicaState, peer: int) -> None:
        progress = state.leadership.progress.get(peer)
        if progress is not None and progress.match_index > 0:
            progress.caught_up = True

    membership.update_catch_up = update_catch_up


@mutant("S", "a second learner is promoted during the promotion of the first")
def promotions_overlap() -> None:
    original = membership.continue_change

    def continue_change(state: ReplicaState) -> None:
        before = state.cluster
        original(state)
        if state.cluster.is_joint and not before.is_joint:
            for member in state.cluster.members:
                if member.joining and state.leadership.progress[member.replica_id].caught_up:
                    members = membership.promoted(before, member.replica_id)
                    replication.append_configuration(
                        state, membership._next_configuration(before, members)
                    )

    membership.continue_change = continue_change
