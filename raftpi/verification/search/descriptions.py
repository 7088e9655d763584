"""Describes events and changes with the words that nodes use in their journal."""

from collections.abc import Sequence

from raftpi.raft.configuration import Configuration
from raftpi.raft.ready import Role
from raftpi.raft.state import ReplicaState
from raftpi.verification.recording import describe_entries
from raftpi.verification.search.replica import Action

WORDS = {
    "written": "a write to the disk ends",
    "install": "a snapshot that was received is on the disk",
    "restart": "restarts; of the writes under way {} had ended",
    "lose last write": "restarts, and the end of its log is damaged",
    "copy": "its disk is copied",
    "put back": "restarts with the older copy of its disk, and receives {} first",
    "full": "the disk is full: there is space for {}",
    "space": "the disk has space again",
    "slow": "a write takes long",
    "fast": "the disk is fast again",
    "snapshot": "a snapshot of its state is on the disk",
    "read": "a client reads",
    "read overdue": "has waited for a read index for a heartbeat interval",
    "propose": "a client writes",
    "election timeout": "election timeout",
    "repeat requests": "asks the silent voters again",
    "heartbeat": "heartbeat timer",
    "no quorum": "no quorum has answered for an election timeout",
    "connection lost": "the connection to pi{} drops",
    "message dropped": "a message to pi{} is dropped",
    "transfer": "is asked to transfer its leadership to pi{}",
    "transfer timeout": "the transfer takes too long",
    "add": "is asked to add pi{}",
    "remove": "is asked to remove pi{}",
    "replace": "is asked to add pi{} in the place of pi{}",
    "later": "half a minimum election timeout passes",
}


def describe_action(event: Action) -> str:
    """Return a sentence about an event that is no message."""
    kind, *numbers = event
    return WORDS[str(kind)].format(*numbers)


def describe_changes(before: ReplicaState, after: ReplicaState) -> list[str]:
    """Return what a step has changed, one text for each change."""
    found = [*_log_changes(before, after)]
    if after.log.cluster != before.log.cluster:
        found.append(describe_members(after.log.cluster))
    if (before.doubt_id != 0) != (after.doubt_id != 0):
        found.append("is in doubt: does not vote" if after.doubt_id else "is not in doubt any more")
    if (before.role, before.current_term, before.leader_id) != (
        after.role,
        after.current_term,
        after.leader_id,
    ):
        found.append(_role(after))
    has_voted = (after.voted_for, after.current_term) != (before.voted_for, before.current_term)
    if has_voted and after.voted_for not in (0, after.replica_id):
        found.append(f"votes for pi{after.voted_for}")
    if after.commit_index > before.commit_index:
        found.append(f"{after.commit_index} committed")
    if after.snapshot_index > before.snapshot_index:
        found.append(f"has a snapshot up to {after.snapshot_index}")
    return found


def describe_members(configuration: Configuration) -> str:
    """Return the members of a configuration and their roles in it."""
    text = "members: " + _names([one.replica_id for one in configuration.members if one.voter])
    leaving = [one.replica_id for one in configuration.members if one.outgoing and not one.voter]
    learning = [
        one.replica_id for one in configuration.members if not one.voter and not one.outgoing
    ]
    if leaving:
        text += f"; leaving: {_names(leaving)}"
    if learning:
        text += f"; learning: {_names(learning)}"
    return text


def _role(state: ReplicaState) -> str:
    term = state.current_term
    if state.role is Role.LEADER:
        return f"leads term {term}"
    if state.role is Role.CANDIDATE:
        return f"starts an election in term {term}"
    if state.role is Role.PRE_CANDIDATE:
        return f"starts a pre-vote in term {term}"
    if state.leader_id != 0:
        return f"follows pi{state.leader_id} in term {term}"
    return f"knows no leader in term {term}"


def _log_changes(before: ReplicaState, after: ReplicaState) -> list[str]:
    old, new = before.log, after.log
    same_index = min(old.last_index, new.last_index)
    floor = max(old.snapshot_index, new.snapshot_index)
    while same_index > floor and old.term_at(same_index) != new.term_at(same_index):
        same_index -= 1
    found: list[str] = []
    if same_index < old.last_index:
        found.append(f"removes its entries from {same_index + 1} on")
    first_index = max(same_index, new.snapshot_index) + 1
    if first_index <= new.last_index:
        entries = new.between(first_index, new.last_index)
        found.append(f"appends {describe_entries(entries)}")
    return found


def _names(replica_ids: Sequence[int]) -> str:
    return ", ".join([f"pi{one}" for one in replica_ids])
