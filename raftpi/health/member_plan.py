"""The next step that brings the members of a cluster closer to the wanted nodes.

The plan has no memory: ask again after each step. Statuses may be old, and do not show whether the
last change is committed (`member_change.py`). So no step is forced: the leader refuses one while
another is uncommitted, or if too few voters would work after it. It takes two election timeouts to
notice a failure, so a voter is only removed if a majority of the others has also sent a status.
"""

from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple

from raftpi.health.leader import leader_with_quorum, unreached_leader
from raftpi.health.several_clusters import main_cluster_id
from raftpi.status import Condition, NodeStatus

# A voter that lacks more committed entries than this has not caught up.
MAX_LAG_COUNT = 1_000
REJOIN_ADVICE = ": stop it, and run `raftpi rejoin --force` there"


class Step(NamedTuple):
    """What to do next, and why. `node_id` is 0 for "wait" and "done".

    `verb` is "add", "replace", "promote", "remove", "transfer", "wait" or "done".
    """

    verb: str
    node_id: int
    reason: str


class _Member(NamedTuple):
    """A replica as the leader sees it. A node has two while one replaces the other."""

    id: int
    name: str
    replica_id: int
    standing: str
    works: bool
    match_index: int


def next_step(wanted: Collection[int], statuses: Sequence[NodeStatus]) -> Step:
    """Return the next step towards a cluster whose voters are the nodes with the ids `wanted`.

    Members that do not work are removed first, and those that work last. So the cluster can bear as
    many failures as possible at each moment. A working voter is only removed while there are more
    voters than are wanted. A silent one may only be slow, so it needs that too, or a successor
    that answers.
    """
    if not wanted:
        return _wait("no node is wanted, and a cluster needs one: the members stay as they are")
    cluster_id = main_cluster_id(statuses)
    own = [status for status in statuses if status.cluster_id == cluster_id != 0]
    leader = leader_with_quorum(own)
    # A leader gives up its lease when it lets its successor start an election.
    if leader is None or leader.lease_us == 0:
        return _wait(_why_no_leader(own, statuses))
    nodes = {status.id: status for status in statuses if status.cluster_id in (0, cluster_id)}
    members = _members(leader, nodes)
    if leader.standing != "voter" or any(member.standing == "leaving" for member in members):
        return _wait("a change of the members is under way")
    growth = _grow(wanted, members, nodes)
    may_lose_voter = growth is not None or _has_surplus(wanted, members)
    if step := _remove_useless(wanted, members, nodes, may_lose_voter=may_lose_voter) or growth:
        return step
    problems = _problems(wanted, members, statuses)
    if step := _shrink(wanted, members, nodes, leader):
        if step.verb != "wait":
            return step
        problems.insert(0, step.reason)
    if problems:
        return _wait("; ".join(problems))
    return Step("done", 0, f"the members are {_listed(member.name for member in members)}")


def _members(leader: NodeStatus, nodes: dict[int, NodeStatus]) -> list[_Member]:
    members = [
        _Member(leader.id, leader.name, leader.replica_id, leader.standing, True, leader.last_index)
    ]
    for peer in leader.peers:
        node = nodes.get(peer.id)
        works = 0 <= peer.heard_us_ago <= 2 * leader.election_max_us and (
            node is None
            or node.condition not in (Condition.DISK_FULL.value, Condition.STOPPING.value)
        )
        members.append(
            _Member(peer.id, peer.name, peer.replica_id, peer.standing, works, peer.match_index)
        )
    return sorted(members)


def _has_surplus(wanted: Collection[int], members: list[_Member]) -> bool:
    return sum(member.standing == "voter" for member in members) > len(wanted)


def _remove_useless(
    wanted: Collection[int],
    members: list[_Member],
    nodes: dict[int, NodeStatus],
    *,
    may_lose_voter: bool,
) -> Step | None:
    """Remove a member that adds nothing to a quorum, and is not expected to."""
    for member in members:
        is_voter = member.standing == "voter"
        if is_voter and not may_lose_voter:
            continue
        is_useless = not is_voter or not (member.works or _needed_without(member, members, nodes))
        if member.id not in wanted and is_useless:
            what = "does not work" if is_voter else "has no vote"
            return Step("remove", member.id, f"{member.name} is not wanted, and {what}")
        node = nodes.get(member.id)
        is_gone = node is not None and node.replica_id != member.replica_id and not member.works
        # Of the two replicas of a node, the leader removes the one that joins.
        if is_gone and not is_voter:
            reason = f"the data directory with which {member.name} began to join is gone"
            return Step("remove", member.id, reason)
    return None


def _grow(
    wanted: Collection[int], members: list[_Member], nodes: dict[int, NodeStatus]
) -> Step | None:
    """Bring a wanted node closer to a vote. One that is absent is passed over."""
    for member in members:
        if member.standing == "joining" and member.works:
            return _wait(f"{member.name} is receiving the data")
        if member.standing == "learner" and member.works:
            return Step("promote", member.id, f"{member.name} has no vote")
    for node_id, node in sorted(nodes.items()):
        if node_id not in wanted or node.condition != Condition.LOST_MEMORY.value:
            continue
        present = [member for member in members if member.id == node_id]
        if not present:
            return Step("add", node_id, f"{node.name} is wanted, and is no member")
        if not any(member.works or member.replica_id == node.replica_id for member in present):
            return Step("replace", node_id, f"{node.name} has an empty data directory")
    return None


def _shrink(
    wanted: Collection[int],
    members: list[_Member],
    nodes: dict[int, NodeStatus],
    leader: NodeStatus,
) -> Step | None:
    """Remove one of the other voters that are not wanted. A leader hands over first."""
    voters = [member for member in members if member.standing == "voter"]
    unwanted = [member for member in voters if member.id not in wanted]
    if not unwanted:
        return None
    if not _has_surplus(wanted, members):
        names = _listed(member.name for member in unwanted)
        return _wait(f"{names} must stay until a successor has a vote")
    if leader.id not in wanted:
        staying = [member for member in voters if member.id in wanted and member.works]
        best = max(staying, key=lambda member: member.match_index, default=None)
        if best is None or best.match_index < max(1, leader.commit_index - MAX_LAG_COUNT):
            return _wait(f"no wanted voter has caught up and can take over from {leader.name}")
        return Step("transfer", best.id, f"{leader.name} leads, and is not wanted")
    last = unwanted[-1]
    if failed := _needed_without(last, members, nodes):
        return _wait(f"without {last.name}, too few voters would work: start {_listed(failed)}")
    return Step("remove", last.id, f"{last.name} is not wanted")


def _needed_without(
    leaving: _Member, members: list[_Member], nodes: dict[int, NodeStatus]
) -> list[str]:
    """Return the other voters that do not work or answer, if the rest of them is no majority."""
    others = [member for member in members if member.standing == "voter" and member != leaving]
    answering = {node.replica_id for node in nodes.values()}
    failed = [one.name for one in others if not (one.works and one.replica_id in answering)]
    return failed if 2 * len(failed) >= len(others) else []


def _problems(
    wanted: Collection[int], members: list[_Member], statuses: Sequence[NodeStatus]
) -> list[str]:
    """Return what the wanted nodes lack for which no step is possible."""
    nodes = {status.id: status for status in statuses}
    problems = []
    for node_id in sorted(wanted):
        node = nodes.get(node_id)
        present = [member for member in members if member.id == node_id]
        if present and any(member.standing != "voter" for member in present):
            problems.append(f"{present[0].name} has no vote yet, and does not work: start it")
        elif node is None:
            if not present:
                problems.append(f"node {node_id} does not answer: start it")
        elif any(member.replica_id == node.replica_id for member in present):
            continue
        elif node.cluster_id:
            problems.append(
                f"{node.name} has the data of a former member or of another cluster{REJOIN_ADVICE}"
            )
        else:
            problems.append(
                f"{node.name} has an empty data directory, and has not been admitted yet: if this "
                "lasts, check that all nodes list it, and that it lists them"
            )
    return problems


def _why_no_leader(own: Sequence[NodeStatus], statuses: Sequence[NodeStatus]) -> str:
    if not statuses:
        return "no node answers: start the members"
    if not own:
        return (
            "no node that answers has data: start the members. If all data directories are lost, "
            "restore a backup"
        )
    newest = max(own, key=lambda status: (status.commit_index, status.last_index))
    running = {status.replica_id for status in own}
    voters = [one for one in _members(newest, {}) if one.standing in ("voter", "leaving")]
    missing = [one.name for one in voters if one.replica_id not in running]
    # While a voter leaves, a majority of those that stay is needed too.
    if not missing or 2 * len(missing) < sum(one.standing == "voter" for one in voters):
        return "there is no leader at the moment: if this lasts, see `raftpi status`"
    if unreached := unreached_leader(own):
        return unreached.text()
    return (
        f"there is no quorum: start {_listed(missing)} with the data that each had. If that is "
        "lost, see `raftpi recover`"
    )


def _wait(reason: str) -> Step:
    return Step("wait", 0, reason)


def _listed(names: Iterable[str]) -> str:
    return ", ".join(names)
