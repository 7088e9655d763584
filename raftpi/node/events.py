"""The events of a node, as lines of its journal and of the simulator's trace.

Most sentences that a node logs are written here. The simulator's trace hash covers them, and
tests/correctness/traces contains them, so a changed sentence changes both.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field

from raftpi.formats.units import shown_bytes, shown_duration
from raftpi.raft.bootstrap import Bootstrap
from raftpi.raft.configuration import Configuration
from raftpi.raft.messages import Hello
from raftpi.raft.ready import Role, RoleChange
from raftpi.storage.disk_space import OutOfSpace
from raftpi.system.wording import join_names


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeEvent:
    """One line of the journal.

    `text` is the sentence, `fields` become journal fields (`RAFT_TERM` for "term") that can be
    searched for. `severity` is "info", "warning" or "error".

    Events that report the changes of one state have the same field "topic", so that the journal
    never ends with an outdated one (`daemon/counting_journal.py`).
    """

    text: str
    severity: str = "info"
    fields: dict[str, int | str] = field(default_factory=dict)


def role_changed(change: RoleChange, configuration: Configuration | None) -> NodeEvent:
    """Describe a change of the role, the term or the known leader."""
    leader = configuration.member(change.leader) if configuration is not None else None
    if change.role is Role.LEADER:
        text = f"leads term {change.term}"
    elif change.role is Role.CANDIDATE:
        text = f"starts an election in term {change.term}"
    elif change.role is Role.PRE_CANDIDATE:
        text = f"starts a pre-vote in term {change.term}"
    elif leader is not None:
        text = f"follows {leader.name} in term {change.term}"
    elif change.leader != 0:
        text = f"follows a leader in term {change.term} whose name it does not know yet"
    else:
        text = f"knows no leader in term {change.term}"
    fields: dict[str, int | str] = {"topic": "role", "term": change.term, "role": change.role.value}
    if leader is not None:
        fields["leader"] = leader.name
    return NodeEvent(text=text, fields=fields)


def bootstrap_progress(bootstrap: Bootstrap) -> NodeEvent | None:
    """Describe the progress of the bootstrap. Return None if there is nothing to report."""
    if bootstrap.founded is not None:
        names = ", ".join(member.name for member in bootstrap.founded.members)
        cluster = f"{bootstrap.founded.cluster_id:016x}"
        text = f"creates cluster {cluster} with {names}: it is new and has no data"
        if bootstrap.cluster_id != 0:
            text = f"joins cluster {cluster} as one of its first members: {names}"
        return NodeEvent(text=text, fields={"topic": "cluster", "cluster": cluster})
    if bootstrap.finds_no_cluster:
        return NodeEvent(text=bootstrap.problem, severity="error", fields={"topic": "cluster"})
    if bootstrap.lost_memory:
        return NodeEvent(
            text=(
                "has an empty data directory although the cluster exists: it does not vote and "
                "does not count for a quorum. Run `make boards`, or by hand `raftpi member add` "
                "for a new node and `raftpi member replace` for a member. If the directory is on a "
                "disk that is not mounted, mount it and restart instead. Do not put an older copy "
                "back"
            ),
            severity="error",
            fields={"topic": "cluster"},
        )
    if bootstrap.cluster_id != 0:
        return NodeEvent(
            text=f"waits for the leader of cluster {bootstrap.cluster_id:016x}",
            fields={"topic": "cluster"},
        )
    if bootstrap.problem:
        return NodeEvent(text=bootstrap.problem, severity="error", fields={"topic": "cluster"})
    if not bootstrap.may_found:
        return NodeEvent(
            text="has an empty data directory, and looks for the existing cluster",
            fields={"topic": "cluster"},
        )
    if bootstrap.missing:
        names = ", ".join(bootstrap.missing)
        return NodeEvent(
            text=f"waits for {names} before it creates the cluster", fields={"topic": "cluster"}
        )
    return None


def data_found_missing() -> NodeEvent:
    """Warn that this node lacks data that it had confirmed, see `raft.health`."""
    return NodeEvent(
        text=(
            "lacks data that it had confirmed: either an older copy of its data directory was put "
            "back, or its disk has lost writes. It does not vote until it has received the data "
            "from a leader that the other nodes have elected"
        ),
        severity="warning",
        fields={"topic": "data"},
    )


def data_complete() -> NodeEvent:
    """Report that the node has received what it may have lost."""
    return NodeEvent(
        text="has received the missing data, and votes again", fields={"topic": "data"}
    )


def member_lost_data(hello: Hello) -> NodeEvent:
    """Warn that a member came back with an empty data directory."""
    return NodeEvent(
        text=(
            f"{hello.name} (node {hello.node_id}) has an empty data directory: it does not count "
            f"for a quorum until it is replaced (`make boards`, or by hand "
            f"`raftpi member replace {hello.name}`)"
        ),
        severity="warning",
        fields={"node": hello.node_id},
    )


def joining_node_found(hello: Hello) -> NodeEvent:
    """Report a node that belongs to no cluster and can be added to this one."""
    return NodeEvent(
        text=(
            f"{hello.name} (node {hello.node_id}) is not a member: to add it, run "
            f"`make boards`, or by hand `raftpi member add {hello.name}`"
        ),
        fields={"node": hello.node_id},
    )


def joining_node_too_old(hello: Hello) -> NodeEvent:
    """Warn that a node without data cannot be added, because of its release."""
    return NodeEvent(
        text=(
            f"{hello.name} (node {hello.node_id}) has an empty data directory and runs an older "
            "release, which cannot read the data of this cluster: install this release there"
        ),
        severity="warning",
        fields={"node": hello.node_id},
    )


def member_too_old(name: str) -> NodeEvent:
    """Warn that a member runs a release that cannot read the newest entries of the log."""
    return NodeEvent(
        text=(
            f"{name} runs an older release, which cannot read what this cluster writes now, so it "
            "does not catch up: install this release there"
        ),
        severity="warning",
    )


def membership_changed(after: Configuration) -> NodeEvent:
    """Describe the configuration that is in force now."""
    voters = ", ".join(member.name for member in after.members if member.voter)
    text = f"members: {voters}"
    leaving = [m.name for m in after.members if m.outgoing and not m.voter]
    learning = [m.name for m in after.members if not m.voter and not m.outgoing]
    if leaving:
        text += f"; leaving: {', '.join(leaving)}"
    if learning:
        text += f"; learning: {', '.join(learning)}"
    if after.is_joint:
        text += "; old and new voters must agree"
    return NodeEvent(text=text, fields={"topic": "members", "voters": len(after.electorates()[0])})


def members_silent(names: Sequence[str], spare_count: int) -> NodeEvent:
    """Warn that the leader has not heard members for a minute, and how many more may fail."""
    if spare_count == 0:
        consequence = "Writes continue, but stop if one more board fails"
    elif spare_count == 1:
        consequence = "One more board may fail before writes stop"
    else:
        consequence = f"{spare_count} more boards may fail before writes stop"
    return NodeEvent(
        text=(
            f"has not heard {join_names(names)} for a minute. {consequence}. "
            "`sudo raftpi doctor` looks for the cause"
        ),
        severity="warning",
        fields={"topic": "connections", "silent": ", ".join(names), "spare": spare_count},
    )


def member_heard_again(name: str, silent_us: int, at_least: bool = False) -> NodeEvent:
    """Report that a member answers again whose silence was reported."""
    return NodeEvent(
        text=f"hears {name} again, after {'at least ' * at_least}{shown_duration(silent_us)}",
        fields={"topic": "connections"},
    )


def cut_off(names: Sequence[str], silent_us: int) -> NodeEvent:
    """Warn that this node has no leader, and hears too few members to elect one."""
    return NodeEvent(
        text=(
            f"is cut off: it has not heard {join_names(names)} for {shown_duration(silent_us)}, "
            "and refuses all writes. `sudo raftpi doctor` looks for the cause. "
            "`raftpi status` shows whether other boards have a leader"
        ),
        severity="warning",
        fields={"topic": "connections", "silent": ", ".join(names)},
    )


NO_LONGER_CUT_OFF = NodeEvent(text="is no longer cut off", fields={"topic": "connections"})


def level_raised(level: int) -> NodeEvent:
    """Report that the commands of a feature level can be used now."""
    return NodeEvent(text=f"uses feature level {level}", fields={"level": level})


def snapshot_made(index: int) -> NodeEvent:
    """Report that the node's own snapshot is durable."""
    return NodeEvent(text=f"has a snapshot up to index {index}", fields={"index": index})


def snapshot_installed(index: int, leader: str) -> NodeEvent:
    """Report that a snapshot from the leader has replaced the log."""
    return NodeEvent(
        text=f"continues from a snapshot of {leader or 'its leader'} up to index {index}",
        fields={"index": index},
    )


def corruption_found(problem: str) -> NodeEvent:
    """Report that the scrub has read bytes that differ from those that were written."""
    return NodeEvent(
        text=(
            f"has found corruption on the disk: {problem}. Its data in memory are undamaged, so "
            "it continues, and repairs the disk if it can"
        ),
        severity="error",
        fields={"topic": "scrub"},
    )


def corruption_repaired(how: str) -> NodeEvent:
    """Report that corrupted data was written again, or is no longer needed."""
    return NodeEvent(
        text=(
            f"has repaired corruption on the disk: {how}. A disk that corrupts data should be "
            "replaced"
        ),
        severity="warning",
        fields={"topic": "scrub"},
    )


def disk_full(shortage: OutOfSpace) -> NodeEvent:
    """Report that there is no free space for log entries."""
    return NodeEvent(
        text=(
            f"the disk is full: {shortage.text}. {shortage.free_bytes} bytes are free, "
            f"{shortage.wanted_bytes} are needed. Until there is enough space, this node accepts "
            "no log entries, and leads only if no other node can. Then it continues automatically"
        ),
        severity="error",
        fields={
            "topic": "disk",
            "free_bytes": shortage.free_bytes,
            "wanted_bytes": shortage.wanted_bytes,
        },
    )


def no_space_for_votes() -> NodeEvent:
    """Report that even the space reserved for terms and votes is used up."""
    text = "the disk is full, and the space reserved for votes is used up: it no longer votes"
    return NodeEvent(text=text, severity="error", fields={"topic": "disk"})


def data_near_limit(size_bytes: int, limit_bytes: int) -> NodeEvent:
    """Report that the data nearly fills the memory that it may take on this node."""
    return NodeEvent(
        text=(
            f"the data takes {shown_bytes(size_bytes)} of the {shown_bytes(limit_bytes)} that it "
            "may take on this node. Beyond that, the cluster accepts only what makes the data no "
            "larger: delete keys, or increase store.limit_bytes if the board has enough memory"
        ),
        severity="warning",
        fields={"data_bytes": size_bytes, "limit_bytes": limit_bytes},
    )


def disk_space_available() -> NodeEvent:
    """Report that log entries are accepted again."""
    return NodeEvent(text="has space on the disk again, and continues", fields={"topic": "disk"})


def weak_link(successor: str) -> NodeEvent:
    """Report that a leader hands over, because its link is worse than that of its successor."""
    return NodeEvent(
        text=(
            f"hands the leadership over to {successor}: answers to this node are often late, and "
            f"those to {successor} are not. Check the cable or the Wi-Fi signal of this board"
        ),
        severity="warning",
    )
