"""When a data directory may be set aside, and how its node gets a vote again (`raftpi rejoin`).

The old directory may have contained votes and confirmed entries that are lost now. So the node
comes back with a new replica id and without a vote, as a new member that replaces its predecessor
(docs/STORAGE.md, "Replace a data directory"). All decisions are made from the statuses of the nodes
that answer, so they can be repeated after an interruption.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from raftpi.command import RECOVERED_INDEX_STEP
from raftpi.errors import Refused, Unavailable
from raftpi.formats.fixed_texts import ALREADY_MEMBER, NOT_ANNOUNCED
from raftpi.fsck.repair import DirectoryState
from raftpi.health.leader import leader_with_quorum
from raftpi.health.several_clusters import clusters_in
from raftpi.raft.membership import ANOTHER_CHANGE, HANDED_OVER, LISTED_TWICE, NOT_COMMITTED
from raftpi.recovery.target import Target
from raftpi.status import NodeStatus
from raftpi.system.paths import quoted

# In a leader's refusal if it may accept the same change a moment later.
TEMPORARY_REFUSALS = (
    NOT_ANNOUNCED,
    ANOTHER_CHANGE,
    NOT_COMMITTED,
    HANDED_OVER,
    LISTED_TWICE,
    ALREADY_MEMBER,
)


# --- setting the directory aside ------------------------------------------------------------


def why_left_running(target: Target, statuses: Sequence[NodeStatus]) -> str:
    """Return why the daemon that uses the directory need not be stopped, or "" if it must."""
    clusters = clusters_in(statuses)
    if any(node.id == target.node_id for cluster in clusters[1:] for node in cluster):
        return ""  # it may lead, but not the cluster that `raftpi status` advises to keep
    if _has_vote_of_leader(target, statuses):
        # To stop it now, only to run this again, could take the majority from the cluster.
        return f"{target.name} runs as a member of the cluster: nothing was changed"
    if _is_joining(target, statuses):
        return f"{target.name} already runs with an empty directory"
    return ""


def check_set_aside(
    target: Target, found: DirectoryState, statuses: Sequence[NodeStatus], *, is_forced: bool
) -> None:
    """Check that a directory which is not empty may be set aside.

    Raises Refused if it is intact, and Unavailable if the other nodes cannot add this one now.
    That may change when they have elected a leader.
    """
    leader = leader_with_quorum(statuses)
    start = "Its daemon starts automatically" if target.is_in_pod else ""
    if is_forced:
        # After `raftpi recover`, `raftpi rejoin --force` must be run on all other boards. On this
        # one it would remove the only copy of the data.
        if found.is_only_copy and leader is None:
            start = start or (
                f"Start it with `{target.start_command}`, and run `raftpi rejoin` on the other "
                "boards"
            )
            raise Unavailable(
                f"{target.name} is the only member of its cluster, so nobody else has its data. "
                f"Nothing was changed. {start}"
            )
        # A supervisor itself sets aside the data of other clusters and of former members.
        is_guarded = target.is_in_pod and not found.fault
        if is_guarded and (reason := why_not_without(statuses, target.node_id)):
            raise Unavailable(
                f"the other nodes cannot add {target.name}: {reason}. Nothing was changed"
            )
        return
    if not found.fault:
        if leader is not None and found.cluster_id not in (0, leader.cluster_id):
            # To start the daemon would not help: it stops when it meets the new cluster.
            raise Refused(
                f"{target.name} has the data of another cluster than {leader.name}, which "
                "leads now. Nothing was changed. To join the cluster of "
                f"{leader.name} and keep the old data in {target.data}/set-aside-N, run "
                f"`{target.join_command(target.node_id)}`"
            )
        start = start or (
            f"Start the daemon: `{target.start_command}`. If the board has a new data directory, "
            f"use `raftpi member replace {target.name}`"
        )
        raise Refused(
            f"{target.data} is not damaged; nothing was changed. {start}. --force replaces an "
            "intact directory"
        )
    reason = why_not_without(statuses, target.node_id)
    if reason:
        raise Unavailable(
            f"the other nodes cannot add {target.name}: {reason}. Nothing was changed. Start "
            "the silent nodes first, or repair this directory with "
            f"`raftpi fsck --repair --from PEER {quoted(target.data)}`. --force replaces it "
            "anyway; data that only this node has is then lost"
        )


def unknown_cluster_warning(found: DirectoryState, statuses: Sequence[NodeStatus]) -> str:
    """Return a warning if the leader's cluster was made without knowing that of the directory."""
    leader = leader_with_quorum(statuses)
    if leader is None or found.cluster_id in (0, leader.cluster_id):
        return ""
    if found.snapshot_index // RECOVERED_INDEX_STEP < leader.commit_index // RECOVERED_INDEX_STEP:
        return ""
    return (
        f"the cluster of {leader.name} does not know the locks and revisions of this data. Restart "
        "the programs that have used it: a lock may have two holders, and revisions may be lower"
    )


def why_not_without(statuses: Sequence[NodeStatus], node_id: int) -> str:
    """Return why the others cannot change the membership without this node, or "" if they can."""
    others = [status for status in statuses if status.id != node_id]
    if not others:
        return "no other node answers"
    leader = leader_with_quorum(others)
    source = leader or max(others, key=lambda status: status.term)
    voters: dict[int, str] = {p.id: p.name for p in source.peers if _has_vote(p.standing)}
    if _has_vote(source.standing):
        voters[source.id] = source.name
    if node_id not in [source.id, *(peer.id for peer in source.peers)]:
        return f"it is not a member (according to {source.name}): use `raftpi member add` instead"
    answering = {status.id for status in others if status.standing != "none"}
    if leader is not None:
        limit_us = 2 * leader.election_max_us
        answering |= {p.id for p in leader.peers if 0 <= p.heard_us_ago <= limit_us}
    alive = [name for i, name in voters.items() if i != node_id and i in answering]
    silent = [name for i, name in voters.items() if i != node_id and i not in answering]
    needed_count = len(voters) // 2 + 1
    if len(alive) < needed_count:
        text = f"{len(alive)} of {len(voters)} voters answer without it, {needed_count} are needed"
        return text + (f" (no answer: {', '.join(silent)})" if silent else "")
    if leader is None:
        return "the others have no leader"
    return ""


def _has_vote(standing: str) -> bool:
    return standing in ("voter", "leaving")


def _has_vote_of_leader(target: Target, statuses: Sequence[NodeStatus]) -> bool:
    """Return whether the node runs, and the leader counts its vote."""
    own = next((status for status in statuses if status.id == target.node_id), None)
    leader = leader_with_quorum(statuses)
    if own is None or leader is None:
        return False
    votes = [peer.replica_id for peer in leader.peers if _has_vote(peer.standing)]
    return own.replica_id in (leader.replica_id, *votes)


def _is_joining(target: Target, statuses: Sequence[NodeStatus]) -> bool:
    """Return whether the daemon runs with an empty directory and is not a voter yet."""
    return any(
        status.id == target.node_id
        and (status.condition in ("lost_memory", "founding") or status.standing != "voter")
        for status in statuses
    )


# --- waiting for the vote -------------------------------------------------------------------


@dataclass(frozen=True, slots=True, kw_only=True)
class JoinStep:
    """How far a node with an empty directory is, and what to do next.

    `replica_id` is that of its vote, or 0 until it has one. `verb` is the change of members that
    must be requested for it, or "". `is_receiving`: the leader has accepted that change.
    """

    replica_id: int = 0
    verb: str = ""
    note: str = ""
    is_receiving: bool = False


def next_step(target: Target, statuses: Sequence[NodeStatus], *, is_started: bool) -> JoinStep:
    """Return the next step to a vote. `is_started`: its daemon was told to start."""
    own = next((status for status in statuses if status.id == target.node_id), None)
    leader = leader_with_quorum([status for status in statuses if status.id != target.node_id])
    if own is None:
        hint = f"start it: `{target.start_command}`"
        if is_started:
            hint = f"its log: `{target.log_command}`"
        return JoinStep(note=f"waiting for the daemon of {target.name}; {hint}")
    if own.standing == "voter" and own.role == "leader":
        return JoinStep(replica_id=own.replica_id)
    if leader is None:
        return JoinStep(note="waiting for a leader of the other nodes")
    replicas = {p.replica_id: p for p in leader.peers if p.id == target.node_id}
    member = replicas.get(own.replica_id)
    if member is None:
        # A new cluster, made from old data, does not know this node yet.
        return JoinStep(
            verb="replace" if replicas else "add",
            note=f"asking the leader {leader.name} to add {target.name}",
        )
    if member.standing == "voter" and len(replicas) == 1:
        return JoinStep(replica_id=own.replica_id)
    note = f"{target.name} receives data from {leader.name}, as replica {own.replica_id:016x}"
    missing_count = leader.last_index - max(member.match_index, 0)
    # The indexes of a cluster that was made from old data begin far above 0.
    if 0 < missing_count < RECOVERED_INDEX_STEP:
        note += f": {missing_count} entries missing"
    return JoinStep(note=note, is_receiving=True)


def is_temporary(refusal: str) -> bool:
    """Return whether `next_step` may lead on a moment after a leader has refused a change."""
    return any(text in refusal for text in TEMPORARY_REFUSALS)
