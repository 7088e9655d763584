"""What a node knows about the other nodes, and the messages that it sends to them.

The algorithm addresses replicas, the network addresses nodes (a replica gets a new id when its data
directory is replaced, a node keeps its id). `ReplicaLocations` maps one to the other, and
`PeerLiveness` records when each replica was last heard from.

A member whose log ends before a membership change does not know the replica that joined with it. If
it dropped the messages of that replica, it could never receive the log entry that names it. So a
leader or candidate sends a `Hello` before the first message to a replica that it has not heard from
(`HelloBeforeContact`).

`JoiningNodes` handles nodes with an empty data directory, and `ReplacedClusters` those that still
have the data of a former cluster. `LeaderPriority` moves the leadership to a preferred node.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from raftpi.coordination import FIRST_LEVEL
from raftpi.formats.fixed_texts import ALREADY_MEMBER, NOT_ANNOUNCED
from raftpi.node import events
from raftpi.node.events import NodeEvent
from raftpi.node.interfaces import PeerMessage
from raftpi.raft import membership
from raftpi.raft.bootstrap import HELLO_INTERVAL_US, Bootstrap
from raftpi.raft.configuration import NO_CONFIGURATION, Configuration, Member, Timing, is_quorum
from raftpi.raft.leadership_transfer import fit_peers
from raftpi.raft.log import RaftLog
from raftpi.raft.messages import (
    AppendEntries,
    Heartbeat,
    Hello,
    InstallSnapshot,
    LinkProbe,
    MemberReport,
    Message,
    RequestPreVote,
    RequestVote,
)
from raftpi.raft.raft import Raft
from raftpi.raft.ready import Role
from raftpi.raft.state import ProgressState

# A limit for memory; no cluster has so many nodes.
INTRODUCED_LIMIT_COUNT = 64

# The messages with which a leader or a candidate contacts another replica first.
_FIRST_MESSAGES = (Heartbeat, RequestPreVote, RequestVote)

# How long a preferred node must have been healthy before it gets the leadership, in election
# timeouts and at least in microseconds. Each attempt doubles the wait, so that the leadership does
# not move back and forth if a node gains it and loses it again and again.
STABLE_TIMEOUT_COUNT = 10
MIN_STABLE_US = 5_000_000
MAX_STABLE_US = 600_000_000
# A follower that lacks more entries than one iteration of the loop commits has not caught up.
MAX_LAG_COUNT = 1_000


class ReplicaLocations:
    """Maps replica ids to node ids.

    Former members stay in the map. A leader that is being removed leads until its removal is
    committed, so followers whose log no longer names it must still receive its messages and answer
    them. Replicas that the log does not name yet are added when they introduce themselves.

    `configuration` is the last one passed to `follow`.
    """

    def __init__(
        self, configuration: Configuration | None = None, bootstrap: Bootstrap | None = None
    ) -> None:
        """Start with the members, or with the nodes that take part in the bootstrap."""
        self.cluster_id = 0
        self.configuration = NO_CONFIGURATION
        self._node_ids: dict[int, int] = {}
        # Replicas named by any configuration so far.
        self._members: set[int] = set()
        # Node id -> the replica that introduced itself from there and is in no known configuration.
        self._introduced: dict[int, int] = {}
        if configuration is not None:
            self.follow(configuration)
        elif bootstrap is not None:
            self.follow_bootstrap(bootstrap)

    def follow_bootstrap(self, bootstrap: Bootstrap) -> None:
        """Add the nodes that are known before there is a configuration."""
        self.cluster_id = bootstrap.cluster_id
        self._node_ids.update(bootstrap.reporting_nodes)

    def follow(self, configuration: Configuration) -> None:
        """Add the members of a new configuration."""
        self.configuration = configuration
        self.cluster_id = configuration.cluster_id
        for member in configuration.members:
            self._members.add(member.replica_id)
            self._node_ids[member.replica_id] = member.node_id

    def introduce(self, replica_id: int, node_id: int) -> None:
        """Add a replica that said in a `Hello` which node it runs on. Only one per node is kept."""
        if self.node_id_of(replica_id) != 0:
            return
        former = self._introduced.get(node_id)
        if former is None and len(self._introduced) == INTRODUCED_LIMIT_COUNT:
            return
        if former is not None and former not in self._members:
            del self._node_ids[former]
        self._introduced[node_id] = replica_id
        self._node_ids[replica_id] = node_id

    def node_id_of(self, replica_id: int) -> int:
        """Return the id of the node that this replica runs on, or 0 if it is unknown."""
        return self._node_ids.get(replica_id, 0)


class PeerLiveness:
    """Records when the last message of each replica arrived, on the driver's clock."""

    def __init__(self, own_replica_id: int, own_timing: Timing | None = None) -> None:
        """Start with no replica heard. `own_timing` is `Limits.timing` of this node."""
        self.own_timing = own_timing
        self._own_replica_id = own_replica_id
        self._heard_us: dict[int, int] = {}
        # The same for replicas whose connection was lost since.
        self._heard_before_us: dict[int, int] = {}

    def frame_received(self, replica_id: int, now_us: int) -> None:
        """Record that a valid message of this replica has arrived."""
        self._heard_us[replica_id] = now_us

    def connection_lost(self, replica_id: int) -> None:
        """Count the replica as not alive until its next message arrives."""
        heard_us = self._heard_us.pop(replica_id, None)
        if heard_us is not None:
            self._heard_before_us[replica_id] = heard_us

    def heard_us_ago(self, replica_id: int, now_us: int) -> int:
        """Return the time since its last message, or -1 if none came since it connected."""
        heard_us = self._heard_us.get(replica_id)
        return -1 if heard_us is None else now_us - heard_us

    def last_heard_us(self, replica_id: int) -> int:
        """Return when its last message arrived, also if the connection was lost since, or -1."""
        heard_us = self._heard_us.get(replica_id)
        return self._heard_before_us.get(replica_id, -1) if heard_us is None else heard_us

    def alive_count(self, configuration: Configuration, now_us: int) -> int:
        """Return how many voters are alive."""
        timing = configuration.timing_for(self.own_timing)
        return len(self.alive(configuration.voters(), timing, now_us))

    def is_quorum_alive(self, configuration: Configuration, now_us: int) -> bool:
        """Return True if those voters are a majority (of both configurations during a change)."""
        timing = configuration.timing_for(self.own_timing)
        return is_quorum(configuration, self.alive(configuration.voters(), timing, now_us))

    def alive(self, voters: Iterable[int], timing: Timing, now_us: int) -> list[int]:
        """Return those of `voters` that were heard within two election timeouts, and this one."""
        window_us = 2 * timing.election_max_us
        alive: list[int] = []
        for voter in voters:
            ago_us = self.heard_us_ago(voter, now_us)
            if voter == self._own_replica_id or 0 <= ago_us <= window_us:
                alive.append(voter)
        return alive


class HelloBeforeContact:
    """Decides when a `Hello` must precede a message; see the module's docstring.

    The bootstrap entry is the first entry of every log and names the first members. So those need
    no introduction as long as they are members.
    """

    def __init__(
        self, replica_id: int, node_id: int, liveness: PeerLiveness, *, is_founder: bool
    ) -> None:
        """Set the ids of this node. `is_founder`: the bootstrap entry names this replica."""
        self.is_founder = is_founder
        self._replica_id = replica_id
        self._node_id = node_id
        self._liveness = liveness
        self._configuration: Configuration | None = None
        self._now_us = 0

    def follow(self, configuration: Configuration | None, now_us: int) -> None:
        """Set the current time and the configuration in force."""
        self._configuration = configuration
        self._now_us = now_us

    def before(self, message: Message | MemberReport | LinkProbe) -> Hello | None:
        """Return the Hello to send before this message, or None if it needs none."""
        configuration = self._configuration
        if configuration is None or not isinstance(message, _FIRST_MESSAGES):
            return None
        if self.is_founder and configuration.member(self._replica_id) is not None:
            return None
        silent_us = self._liveness.heard_us_ago(message.receiver, self._now_us)
        if 0 <= silent_us < configuration.timing_for(self._liveness.own_timing).election_min_us:
            return None
        return Hello(
            sender=self._replica_id,
            receiver=message.receiver,
            node_id=self._node_id,
            name="",
            fresh=False,
            view=configuration.cluster_id,
            settings_digest=0,
            configuration=None,
            is_member=configuration.member(message.receiver) is not None,
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class MemberChange:
    """A membership change requested by an administrator, for the node `node_id`.

    `verb` is "add", "learn", "remove", "promote" or "replace". "learn" adds a node that remains a
    learner until it is promoted. `force`: change the voters even if no majority of the new ones
    works.
    """

    verb: str
    node_id: int
    force: bool = False


class JoiningNodes:
    """Nodes that have an empty data directory although the cluster exists.

    They introduce themselves with a `Hello`. Members answer it, report the node in the journal, and
    add it when an administrator requests that. A node whose release does not know `level`, the
    feature level at the end of the log, cannot be added, because it could not read the log.
    """

    def __init__(self, replica_id: int, node_id: int, level: int = FIRST_LEVEL) -> None:
        """Set the ids of this node, which the answers contain."""
        self.level = level
        self._replica_id = replica_id
        self._node_id = node_id
        self._fresh: dict[int, Hello] = {}
        # What was last reported of each node: its replica, its level, and whether it is too old.
        self._reported: dict[int, tuple[int, int, bool]] = {}

    def answer(self, hello: Hello, configuration: Configuration, log: RaftLog) -> Hello:
        """Return the answer that tells a joining node which cluster exists."""
        first_configuration = log.entry(1).configuration if log.first_index == 1 else None
        return Hello(
            sender=self._replica_id,
            receiver=hello.sender,
            node_id=self._node_id,
            name="",
            fresh=False,
            view=configuration.cluster_id,
            settings_digest=max(configuration.replaced_clusters[-1:], default=0),
            configuration=first_configuration,
            is_member=configuration.member(hello.sender) is not None,
        )

    def note(self, hello: Hello, configuration: Configuration) -> NodeEvent | None:
        """Record the Hello of a node with an empty data directory. Return an event if it is new."""
        if configuration.member(hello.sender) is not None:
            self._fresh.pop(hello.node_id, None)
            self._reported.pop(hello.node_id, None)
            return None
        self._fresh[hello.node_id] = hello
        news = (hello.sender, hello.receiver, self._is_too_old(hello))
        if self._reported.get(hello.node_id) == news:
            return None
        self._reported[hello.node_id] = news
        if self._is_too_old(hello):
            return events.joining_node_too_old(hello)
        if configuration.member_by_node_id(hello.node_id) is not None:
            return events.member_lost_data(hello)
        return events.joining_node_found(hello)

    def _is_too_old(self, hello: Hello) -> bool:
        return max(hello.receiver, FIRST_LEVEL) < self.level

    def members_after(
        self, change: MemberChange, configuration: Configuration
    ) -> tuple[tuple[Member, ...], str]:
        """Return the members after the requested change, or the reason why it is not possible."""
        node_id = change.node_id
        present = configuration.member_by_node_id(node_id)
        if change.verb in ("add", "learn", "replace"):
            return self._with_joining_node(change, present, configuration)
        if present is None:
            return (), f"node {node_id} is not a member"
        if change.verb == "remove":
            return membership.without(configuration, present.replica_id), ""
        if change.verb == "promote":
            if present.voter:
                return (), f"{present.name} is a voter already"
            return membership.promoted(configuration, present.replica_id), ""
        return (), f"{change.verb} is not a membership change"

    def _with_joining_node(
        self, change: MemberChange, present: Member | None, configuration: Configuration
    ) -> tuple[tuple[Member, ...], str]:
        node_id = change.node_id
        if change.verb == "replace" and present is None:
            return (), f"node {node_id} is not a member: use `raftpi member add`"
        if change.verb != "replace" and present is not None:
            return (), f"{present.name} {ALREADY_MEMBER}: use `raftpi member replace`"
        hello = self._fresh.get(node_id)
        if hello is None or configuration.member(hello.sender) is not None:
            return (), (
                f"no new node with the id {node_id} {NOT_ANNOUNCED}: start its daemon with an "
                "empty data directory, and list this cluster's nodes in its configuration"
            )
        if self._is_too_old(hello):
            return (), (
                f"{hello.name} runs an older release, which cannot read the data of this cluster. "
                "Install the release of the other boards there, and repeat the command"
            )
        joining = Member(
            replica_id=hello.sender,
            node_id=node_id,
            name=hello.name,
            voter=False,
            joining=change.verb != "learn",
        )
        replaces = present.replica_id if present is not None else 0
        if present is not None and present.replaces:
            # The replica that was to replace it has lost its data as well.
            return self._replacing_again(configuration, present, joining), ""
        return membership.with_learner(configuration, joining, replaces=replaces), ""

    def _replacing_again(
        self, configuration: Configuration, before: Member, joining: Member
    ) -> tuple[Member, ...]:
        others = tuple(m for m in configuration.members if m.replica_id != before.replica_id)
        remaining = replace(configuration, members=others)
        return membership.with_learner(remaining, joining, replaces=before.replaces)


class ReplacedClusters:
    """Tells nodes that still belong to a replaced cluster that they must stop.

    After a recovery, the other members of the former cluster may be started again. They could be a
    majority there, and would confirm writes that the new cluster never gets.
    """

    def __init__(self, replica_id: int, node_id: int, all_node_ids: Iterable[int]) -> None:
        """Set the ids of this node, and those of all nodes in its configuration file."""
        self.all_node_ids = all_node_ids
        self._replica_id = replica_id
        self._node_id = node_id
        self._next_us: dict[int, int] = {}

    def answers(
        self, cluster_id: int, node_id: int, configuration: Configuration, now_us: int
    ) -> list[tuple[int, Hello]]:
        """Return the messages after a frame of the replaced cluster, each with the receiving node.

        `node_id` is the node that has sent the frame. If it is 0, the sender is unknown, and all
        nodes are told. Only those that belong to the replaced cluster react.
        """
        hello = Hello(
            sender=self._replica_id,
            receiver=0,
            node_id=self._node_id,
            name="",
            fresh=False,
            view=configuration.cluster_id,
            settings_digest=cluster_id,
            configuration=None,
        )
        receivers = {node_id} if node_id else {*self.all_node_ids} - {self._node_id}
        due = [one for one in sorted(receivers) if now_us >= self._next_us.get(one, now_us)]
        self._next_us.update(dict.fromkeys(due, now_us + HELLO_INTERVAL_US))
        return [(one, hello) for one in due]


class MessageRouter:
    """Turns messages between replicas into messages between nodes."""

    def __init__(self, addresses: ReplicaLocations, introduction: HelloBeforeContact) -> None:
        self._addresses = addresses
        self._introduction = introduction
        self._sends: list[PeerMessage] = []

    def put(self, messages: Sequence[Message | MemberReport | LinkProbe]) -> None:
        """Queue messages to replicas. Messages to unknown replicas are dropped."""
        addresses = self._addresses
        for message in messages:
            node_id = addresses.node_id_of(message.receiver)
            if node_id:
                introduction = self._introduction.before(message)
                if introduction is not None:
                    self.greet(node_id, introduction)
                self._sends.append(
                    PeerMessage(
                        node_id=node_id,
                        cluster_id=addresses.cluster_id,
                        message=message,
                        bulk=isinstance(message, (AppendEntries, InstallSnapshot)),
                    )
                )

    def greet(self, node_id: int, hello: Hello) -> None:
        """Queue a Hello to a node, no matter which replica runs there."""
        self._sends.append(PeerMessage(node_id=node_id, cluster_id=0, message=hello, bulk=False))

    def take(self) -> tuple[PeerMessage, ...]:
        """Return the queued messages and clear the queue."""
        sends, self._sends = self._sends, []
        return tuple(sends)


def leader_priority(priorities: Mapping[int, int]) -> "LeaderPriority | None":
    """Return a LeaderPriority, or None if all nodes have the same priority."""
    return LeaderPriority(priorities) if any(priorities.values()) else None


class LeaderPriority:
    """Decides, on a leader, when to transfer the leadership to a node with a higher priority.

    `priorities` maps node ids to priorities; a node that is not in it has priority 0.
    """

    def __init__(self, priorities: Mapping[int, int]) -> None:
        self._priorities = dict(priorities)
        self._candidate = 0
        self._stable_since_us = 0
        self._attempt_count = 0
        self._attempted_us = 0

    def target(
        self, raft: Raft, now_us: int, is_steady: Callable[[int], bool] = lambda _: True
    ) -> int:
        """Return the replica that the leadership should be transferred to now, or 0.

        `is_steady` says whether the link of a replica is good enough to lead.
        """
        candidate = self._best_candidate(raft, is_steady)
        if candidate != self._candidate:
            self._candidate = candidate
            self._stable_since_us = now_us
        if candidate == 0:
            return 0
        wait_us = self._wait_us(raft, now_us)
        if now_us - self._stable_since_us < wait_us:
            return 0
        self._attempt_count += 1
        self._attempted_us = now_us
        self._stable_since_us = now_us
        return candidate

    def _wait_us(self, raft: Raft, now_us: int) -> int:
        stable_us = max(MIN_STABLE_US, STABLE_TIMEOUT_COUNT * raft.state.timing.election_max_us)
        if self._attempt_count and now_us - self._attempted_us > 2 * MAX_STABLE_US:
            self._attempt_count = 0
        return min(MAX_STABLE_US, stable_us << min(self._attempt_count, 16))

    def _best_candidate(self, raft: Raft, is_steady: Callable[[int], bool]) -> int:
        """Return the best fit and up-to-date voter with a higher priority than this node, or 0."""
        state = raft.state
        configuration = state.configuration
        if (
            not self._priorities
            or state.role is not Role.LEADER
            or configuration is None
            or raft.is_transferring_leadership
            or membership.is_under_way(state)
        ):
            return 0
        own = configuration.member(state.replica_id)
        best_priority = self._priorities.get(own.node_id, 0) if own is not None else 0
        best = 0
        for member in configuration.members:
            priority = self._priorities.get(member.node_id, 0)
            if priority <= best_priority or member.replica_id not in fit_peers(state):
                continue
            progress = state.leadership.progress[member.replica_id]
            # After a lost connection, replication begins again only with the next entry.
            lag_limit_count = MAX_LAG_COUNT if progress.state is ProgressState.REPLICATE else 0
            is_current = state.log.last_index - progress.match_index <= lag_limit_count
            if is_current and is_steady(member.replica_id):
                best, best_priority = member.replica_id, priority
        return best
