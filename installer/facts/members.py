"""Who is a member. The leader knows it; without one, the files of the boards may disagree."""

from collections.abc import Sequence

from installer.facts.state import State, Table, cluster_of
from installer.rules.cluster import nodes_in
from installer.rules.members import listed_by_most


def of_leader(states: Sequence[State]) -> list[Table]:
    """Return the members that the leader lists, or [] if there is no leader."""
    return list(cluster_of(states)["members"])


def in_files(states: Sequence[State]) -> list[Table]:
    """Return the [[member]] tables of all these boards. A member occurs once for each board."""
    return [member for state in states if state.id for member in state.members]


def certain_ids(states: Sequence[State]) -> set[int]:
    """Return the ids that the leader lists, or without one, that most boards list."""
    lists = [[one["id"] for one in state.members] for state in states if state.id]
    return ids(of_leader(states)) or set(listed_by_most(lists))


def certain_hosts(states: Sequence[State]) -> list[str]:
    """Return the hosts of the boards that have one of the `certain_ids`."""
    return [one.board.name for one in states if one.id in certain_ids(states)]


def possible_ids(states: Sequence[State]) -> set[int]:
    """Return the ids that the leader lists, or without one, that any board with data lists."""
    return ids(of_leader(states) or in_files([state for state in states if state.has_data]))


def current(states: Sequence[State]) -> list[State]:
    """Return the installed boards, without removed ones, whose files are old."""
    known = ids(of_leader(states))
    return [one for one in states if one.id and (one.id in known or not known)]


def node_keys(states: Sequence[State]) -> set[str]:
    """Return the public keys of all nodes that the members trust."""
    return {key for state in current(states) for key in state.node_keys}


def cluster_ids(states: Sequence[State]) -> set[str]:
    """Return the ids of the clusters that the running daemons of these boards belong to."""
    own = [
        one for state in states for one in nodes_in(state.text("status")) if one["id"] == state.id
    ]
    return {one["cluster_id"] for one in own if int(one.get("cluster_id") or "0", 16)}


def are_all(states: Sequence[State]) -> bool:
    """Return whether these boards include all members that their files list."""
    listed = ids(in_files(current(states)))
    return bool(listed) and listed <= {one.id for one in states}


def ids(members: Sequence[Table]) -> set[int]:
    return {member["id"] for member in members}
