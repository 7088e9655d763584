"""Checks of the whole cluster, besides the invariants of one replica (`raftpi.raft.invariants`).

- A message is sent only once everything that it promises is on disk (paper figure 2).
- There is at most one leader in each term, no two different entries are committed at one index, and
  each leader has all entries that were committed in earlier terms (paper 5.2, 5.4).
- A read includes everything that was committed before it started (thesis 6.4).
"""

from typing import NamedTuple

from raftpi.raft.invariants import InvariantError
from raftpi.raft.log import LogEntry
from raftpi.raft.messages import (
    AppendEntriesResponse,
    InstallSnapshotResponse,
    Message,
    RequestPreVote,
    RequestPreVoteResponse,
    RequestVote,
    RequestVoteResponse,
)
from raftpi.raft.ready import Role
from raftpi.raft.state import ReplicaState
from raftpi.verification.search.disk_contents import DiskContents


def check_promise(message: Message, disk: DiskContents) -> None:
    """Compare a message with its sender's disk. Raises InvariantError if it promises too much."""
    hard_state = disk.hard_state
    if isinstance(message, RequestPreVote) or (
        isinstance(message, RequestPreVoteResponse) and message.granted
    ):
        return  # their term is one that no replica has entered yet
    if disk.last_index == 0:
        return  # a replica without a log has no vote, and no leader counts it
    if hard_state.term < message.term:
        raise _violation(message, f"names term {message.term}, and the disk has {hard_state.term}")
    if isinstance(message, RequestVoteResponse) and message.granted:
        _check_vote(message, message.receiver, disk)
    elif isinstance(message, RequestVote):
        _check_vote(message, message.sender, disk)
        _check_held(message, message.last_log_index, disk)
    elif isinstance(message, AppendEntriesResponse) and message.success:
        _check_held(message, message.match_index, disk)
    elif isinstance(message, InstallSnapshotResponse) and message.installed:
        _check_held(message, message.snapshot_index, disk)


def _check_vote(message: Message, candidate: int, disk: DiskContents) -> None:
    hard_state = disk.hard_state
    if hard_state.term == message.term and hard_state.voted_for != candidate:
        raise _violation(message, f"is a vote for {candidate}, and the disk has {hard_state}")


def _check_held(message: Message, index: int, disk: DiskContents) -> None:
    if disk.last_index < index:
        raise _violation(
            message, f"vouches for entry {index}, and the disk ends at {disk.last_index}"
        )


def _violation(message: Message, text: str) -> InvariantError:
    return InvariantError(f"replica {message.sender}: {type(message).__name__} {text}")


class History(NamedTuple):
    """What the cluster has committed and confirmed so far.

    - `committed`: each committed entry, and the term in which it was committed.
    - `leaders`: the leader of each term.
    - `asked`: for each waiting read, as (replica, id), how much was committed when it started.
    """

    committed: tuple[tuple[LogEntry, int], ...] = ()
    leaders: tuple[tuple[int, int], ...] = ()
    asked: tuple[tuple[tuple[int, int], int], ...] = ()


def record_state(history: History, state: ReplicaState) -> tuple[History, str]:
    """Return the history including this new state of a replica, and the fault in it, or ""."""
    fault = _check_committed(history, state)
    if fault:
        return history, fault
    committed = history.committed
    if state.commit_index > len(committed):
        # The last new entry is of the current term, because a leader counts only such (figure 8).
        term = state.log.term_at(state.commit_index)
        new = state.log.between(len(committed) + 1, state.commit_index)
        committed += tuple([(entry, term) for entry in new])
    history = history._replace(committed=committed)
    if state.role is Role.LEADER:
        return _record_leader(history, state)
    return history, ""


def record_reads(
    history: History,
    replica_id: int,
    *,
    started: tuple[int, ...],
    answers: tuple[tuple[int, int], ...],
    lost: tuple[int, ...],
) -> tuple[History, str]:
    """Return the history after reads were started, answered or lost, and the fault or "".

    `started` and `lost` are ids of reads, and `answers` are (id, read index). An answer must
    include everything that was committed when its read started (thesis 6.4).
    """
    asked = dict(history.asked)
    for read_id in started:
        asked[replica_id, read_id] = len(history.committed)
    fault = ""
    for read_id, index in answers:
        known = asked.pop((replica_id, read_id), 0)
        if index < known:
            fault = f"pi{replica_id} answers a read from entry {index}, {known} were committed"
    for read_id in lost:
        asked.pop((replica_id, read_id), None)
    return history._replace(asked=tuple(sorted(asked.items()))), fault


def _check_committed(history: History, state: ReplicaState) -> str:
    log = state.log
    last_index = min(state.commit_index, len(history.committed))
    for index in range(log.first_index, last_index + 1):
        if log.entry(index) != history.committed[index - 1][0]:
            return f"two entries were committed at index {index}"
    return ""


def _record_leader(history: History, state: ReplicaState) -> tuple[History, str]:
    term, log = state.current_term, state.log
    for known_term, leader in history.leaders:
        if known_term == term:
            two = leader != state.replica_id
            return history, f"two leaders in term {term}" if two else ""
    for position, (entry, committed_in) in enumerate(history.committed):
        index = position + 1
        held = index < log.first_index or (index <= log.last_index and log.entry(index) == entry)
        if committed_in < term and not held:
            return history, (
                f"pi{state.replica_id} leads term {term} without entry {index}, "
                f"which was committed in term {committed_in}"
            )
    return history._replace(leaders=(*history.leaders, (term, state.replica_id))), ""
