"""Bugs to insert, one at a time: the search must find each of them in some scenario."""

from collections.abc import Callable

import pytest

from raftpi.raft import (
    election,
    health,
    heartbeats,
    leadership_transfer,
    membership,
    raft,
    replication,
    roles,
    snapshots,
)
from raftpi.raft.configuration import Configuration
from raftpi.raft.log import SnapshotMeta
from raftpi.raft.messages import (
    AppendEntriesResponse,
    Message,
    RequestVote,
    RequestVoteResponse,
)
from raftpi.raft.state import ReplicaState

Bug = Callable[[pytest.MonkeyPatch], None]


def vote_without_request(patch: pytest.MonkeyPatch) -> None:
    """In a transfer, the leader ends a change of the members, and votes before it is asked."""
    on_response = raft.MESSAGE_HANDLERS[AppendEntriesResponse]

    def continue_transfer(state: ReplicaState, message: AppendEntriesResponse) -> None:
        on_response(state, message)
        target = state.leadership.transfer_target
        if target == 0 or state.commit_index < state.log.last_index:
            return
        if state.cluster.is_joint:
            replication.append_configuration(state, membership.final_configuration(state.cluster))
        elif state.leadership.timeout_now_sent:
            roles.become_follower(state, state.current_term + 1, 0)
            state.voted_for = target
            state.send_after_persist(
                RequestVoteResponse(
                    sender=state.replica_id, receiver=target, term=state.current_term, granted=True
                )
            )

    patch.setitem(raft.MESSAGE_HANDLERS, AppendEntriesResponse, continue_transfer)


def match_index_sent_as_committed(patch: pytest.MonkeyPatch) -> None:
    """A heartbeat without a round names what the follower has, committed or not."""
    send_commit_index = heartbeats.send_commit_index

    def send_match_index(state: ReplicaState) -> None:
        commit_index, state.commit_index = state.commit_index, state.log.last_index
        send_commit_index(state)
        state.commit_index = commit_index

    patch.setattr(heartbeats, "send_commit_index", send_match_index)


def lease_after_timeout_now(patch: pytest.MonkeyPatch) -> None:
    """A leader uses its lease after it has asked a successor to campaign."""
    send_timeout_now = leadership_transfer.send_timeout_now

    def send_and_keep_lease(state: ReplicaState, target: int) -> None:
        send_timeout_now(state, target)
        state.leadership.is_lease_revoked = False

    patch.setattr(leadership_transfer, "send_timeout_now", send_and_keep_lease)


def vote_before_the_disk(patch: pytest.MonkeyPatch) -> None:
    """A vote is sent before it is durable."""
    send_after_persist = ReplicaState.send_after_persist

    def send(state: ReplicaState, message: Message) -> None:
        if isinstance(message, RequestVoteResponse):
            state.outbox.messages.append(message)
        else:
            send_after_persist(state, message)

    patch.setattr(ReplicaState, "send_after_persist", send)


def vote_in_doubt(patch: pytest.MonkeyPatch) -> None:
    """A replica that may have lost a vote votes."""

    def vote(state: ReplicaState, message: RequestVote) -> None:
        doubt_id, state.doubt_id = state.doubt_id, 0
        election.on_request_vote(state, message)
        state.doubt_id = doubt_id

    patch.setitem(raft.MESSAGE_HANDLERS, RequestVote, vote)


def acknowledgement_in_doubt(patch: pytest.MonkeyPatch) -> None:
    """A leader counts the acknowledgements of a follower that may have lost entries or a vote."""

    def counts(state: ReplicaState, peer: int) -> bool:
        return True

    patch.setattr(health, "counts", counts)


def doubt_cleared_for_ever(patch: pytest.MonkeyPatch) -> None:
    """During a change of the members, a doubt that was cleared stands for all later ones."""
    original = health.counts

    def counts(state: ReplicaState, peer: int) -> bool:
        member = state.log.configuration_at(state.commit_index)[1].member(peer)
        was_cleared = member is not None and member.cleared_doubt_id != 0
        return original(state, peer) or (was_cleared and state.cluster.is_joint)

    patch.setattr(health, "counts", counts)


def clearing_not_committed(patch: pytest.MonkeyPatch) -> None:
    """A follower in doubt counts as soon as the entry that clears its doubt is appended."""

    def counts(state: ReplicaState, peer: int) -> bool:
        member = state.cluster.member(peer)
        cleared_id = member.cleared_doubt_id if member is not None else 0
        return state.leadership.progress[peer].doubt_id in (0, cleared_id)

    patch.setattr(health, "counts", counts)


def acknowledgements_forgotten(patch: pytest.MonkeyPatch) -> None:
    """A follower that rejects what it has acknowledged gets it again, and votes meanwhile."""
    on_response = replication.on_append_entries_response

    def reset_and_continue(state: ReplicaState, message: AppendEntriesResponse) -> None:
        progress = state.leadership.progress.get(message.sender)
        if progress is not None and 0 < message.rejected_index <= progress.match_index:
            progress.reset(message.rejected_index)
        on_response(state, message)

    patch.setattr(replication, "on_append_entries_response", reset_and_continue)
    patch.setattr(health, "check_difference", lambda state, index: None)


def snapshot_drops_suffix(patch: pytest.MonkeyPatch) -> None:
    """An installed snapshot replaces the whole log, also the entries that follow it."""
    install = snapshots.install

    def install_alone(state: ReplicaState, snapshot: SnapshotMeta) -> bool:
        if snapshot.index > state.commit_index and snapshot.index < state.log.last_index:
            state.durability.truncate_from(snapshot.index + 1)
            state.log.truncate_from(snapshot.index + 1)
        return install(state, snapshot)

    patch.setattr(snapshots, "install", install_alone)


def own_timing_with_leases(patch: pytest.MonkeyPatch) -> None:
    """A replica follows its own timing although the leader reads by its lease."""
    patch.setattr(Configuration, "timing_for", lambda stored, own: own or stored.timing)
