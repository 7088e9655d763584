"""Checks that a replica's disk holds what the replica has promised.

A message that is sent promises that its sender will not forget a term, a vote or entries. After a
restart a replica must know everything that was durable before. Each check returns a description of
the fault, or "" if there is none.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from raftpi.raft.messages import (
    AppendEntriesResponse,
    Hello,
    InstallSnapshotResponse,
    LinkProbe,
    MemberReport,
    Message,
    NodeMessage,
    RequestPreVote,
    RequestPreVoteResponse,
    RequestVote,
    RequestVoteResponse,
)
from raftpi.raft.ready import Batch, HardState, Role
from raftpi.raft.state import ReplicaState
from raftpi.verification.sim.durable_log import DurableLog

# --- messages ------------------------------------------------------------------------------------


def find_broken_promise(message: NodeMessage, state: ReplicaState, log: DurableLog) -> str:
    """Return what a message promises although the sender's disk does not hold it.

    `state` is the sender's state, `log` what is on its disk.
    """
    if isinstance(message, (Hello, LinkProbe, MemberReport)):
        return ""
    # A replica without a log has not voted and acknowledges nothing, so it may forget the term.
    if message.term > log.hard_state.term and log.last_index > 0 and not _is_of_next_term(message):
        return f"names term {message.term}, and its disk holds term {log.hard_state.term}"
    check = _CHECKS.get(type(message))
    return check(message, state, log) if check is not None else ""


def _is_of_next_term(message: Message) -> bool:
    """Whether a message names a term that its sender has not entered: a pre-vote or its grant."""
    return isinstance(message, RequestPreVote) or (
        isinstance(message, RequestPreVoteResponse) and message.granted
    )


def _vote(message: RequestVoteResponse, state: ReplicaState, log: DurableLog) -> str:
    return _find_missing_vote(message.term, message.receiver, log) if message.granted else ""


def _own_vote(message: RequestVote, state: ReplicaState, log: DurableLog) -> str:
    """Check a candidate's vote for itself, and where it claims that its log ends.

    The claim about the log matters only while the sender is a candidate of that term: later votes
    for it have no effect.
    """
    lacking = _find_missing_vote(message.term, message.sender, log)
    if (
        lacking
        or log.holds(message.last_log_index, message.last_log_term)
        or state.role is not Role.CANDIDATE
        or state.current_term != message.term
    ):
        return lacking
    return (
        f"asks for votes for a log that ends at {message.last_log_index} of term "
        f"{message.last_log_term}, and its disk holds the log up to {log.last_index}"
    )


def _entries(message: AppendEntriesResponse, state: ReplicaState, log: DurableLog) -> str:
    if not message.success:
        return ""
    return _find_missing_entries(message.term, message.match_index, state, log)


def _snapshot(message: InstallSnapshotResponse, state: ReplicaState, log: DurableLog) -> str:
    if not message.installed:
        return ""
    return _find_missing_entries(message.term, message.snapshot_index, state, log)


def _find_missing_vote(term: int, voted_for: int, log: DurableLog) -> str:
    """Check that the disk holds this vote, unless its term is over."""
    kept = log.hard_state
    if kept.term > term or kept.voted_for == voted_for:
        return ""
    return f"votes for {voted_for} in term {term}, and its disk holds a vote for {kept.voted_for}"


def _find_missing_entries(term: int, index: int, state: ReplicaState, log: DurableLog) -> str:
    """Check that the disk holds the log up to `index` as it is in memory.

    The batch that an acknowledgement waited for may have been written together with a later one, in
    which the leader of a later term replaces those entries. Then it is enough that the disk held
    them once. Before that later batch is written, only the disk still has the acknowledged entries.
    """
    if term < log.hard_state.term:
        is_held = index <= max(log.longest_index, log.last_index)
    elif index < state.log.snapshot_index or term < state.current_term:
        is_held = index <= log.last_index
    else:
        is_held = log.holds(index, state.log.term_at(index))
    if is_held:
        return ""
    return f"acknowledges the log up to {index}, and its disk holds it up to {log.last_index}"


_CHECKS: dict[type, Callable[[Any, ReplicaState, DurableLog], str]] = {
    RequestVote: _own_vote,
    RequestVoteResponse: _vote,
    AppendEntriesResponse: _entries,
    InstallSnapshotResponse: _snapshot,
}

# --- restarts ------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True, kw_only=True)
class DurableState:
    """What the next start must find: term and vote, and the log up to the entry at `index`."""

    hard_state: HardState
    index: int
    term: int


def durable_state_of(log: DurableLog, under_way: Sequence[Batch] = ()) -> DurableState:
    """Return what remains of a process that ends while the batches `under_way` are being written.

    These batches may be found or not, and so may the entries that they replace.
    """
    index = log.last_index
    for batch in under_way:
        if batch.snapshot is not None and not log.holds(batch.snapshot.index, batch.snapshot.term):
            index = min(index, batch.snapshot.index)
        if batch.entries:
            index = min(index, batch.entries[0].index - 1)
    return DurableState(hard_state=log.hard_state, index=index, term=log.term_at(index))


def find_forgotten(kept: DurableState, state: ReplicaState) -> str:
    """Return what a replica that has just started no longer knows."""
    before = kept.hard_state
    if state.current_term < before.term or (
        state.current_term == before.term and before.voted_for not in (0, state.voted_for)
    ):
        return (
            f"knows of term {state.current_term} and a vote for {state.voted_for}; its disk held "
            f"term {before.term} and a vote for {before.voted_for}"
        )
    if kept.index > state.log.last_index or (
        kept.index >= state.log.first_index and state.log.term_at(kept.index) != kept.term != 0
    ):
        return (
            f"knows the log up to {state.log.last_index}; its disk held it up to {kept.index} of "
            f"term {kept.term}"
        )
    return ""


def find_not_durable(state: ReplicaState, log: DurableLog) -> str:
    """Return what a replica that has just started considers durable although it is not on disk."""
    found = state.durability.durable_hard_state
    if found != log.hard_state:
        return f"relies on {found}, and its disk holds {log.hard_state}"
    if not log.holds(state.log.last_index, state.log.last_term):
        last_index = state.log.last_index
        return f"relies on the log up to {last_index}, and its disk holds it up to {log.last_index}"
    return ""
