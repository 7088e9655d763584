"""Which cluster a client uses, and when another one takes its place.

A client keeps the first cluster that answers. It follows another cluster only if one of its own
boards answers for it, and that cluster has either
- a higher step of revisions, as after a restore or recovery, or
- a leader, and most of the own boards as its members.

A first answer without a quorum may be that of a stray board, so that choice gives way more easily.
Silence decides nothing. `OwnCluster._judge_other` is the whole rule, and "Which cluster a client
uses" in docs/RAFT.md has the argument. Each request names the choice: see `cluster_gate.py`.
"""

from collections.abc import Callable, Iterable, Mapping
from contextlib import AbstractContextManager, nullcontext
from enum import Enum, auto

from raftpi.command import RECOVERED_INDEX_STEP
from raftpi.frozen import frozen_dataclass
from raftpi.transport.client_protocol import DiscoverReply

# Why a node is treated as one that does not answer.
OTHER_CLUSTER = (
    "it belongs to another cluster than the one that this program uses. "
    "To use that other cluster, restart this program"
)
# The client may follow that cluster as soon as it has one.
OTHER_WITHOUT_LEADER = "it belongs to another cluster, which has no leader"
EARLIER_CLUSTER = (
    "it still belongs to the cluster before the recovery or restore. If that is the right "
    "cluster, restart this program. Otherwise run `sudo raftpi rejoin --force --start` there"
)
OLD_RELEASE = "it runs a release before 0.11.0. Upgrade the boards, see docs/UPGRADE.md"
FOREIGN_REASONS = (OTHER_CLUSTER, OTHER_WITHOUT_LEADER, EARLIER_CLUSTER, OLD_RELEASE)


class Verdict(Enum):
    """What the answer of a node means for the client."""

    OWN = auto()  # the node belongs to the chosen cluster
    EMPTY = auto()  # it has no data, so it may still join any cluster
    UNNAMED = auto()  # its release is too old to name its cluster
    OTHER = auto()
    EARLIER = auto()  # its cluster was replaced by the chosen one
    SUCCESSOR = auto()  # its cluster has replaced the chosen one


class ClusterEpoch:
    """The time in which a client uses one cluster. Sessions, leases and watches belong to one.

    `cluster_id` is 0 until a node has named it, and never changes afterwards. Each request of the
    epoch names it. `was_used`: such a request has been sent. `may_numbers_repeat` is set at its
    end: the next cluster may give the same revisions, tokens and lease ids to other things.
    """

    def __init__(self, owner: "OwnCluster") -> None:
        self.cluster_id = 0
        self.was_used = False
        self.may_numbers_repeat = False
        self._owner = owner

    @property
    def is_over(self) -> bool:
        """Whether the client has changed to another cluster."""
        return self._owner.choice.epoch is not self


@frozen_dataclass(kw_only=True)
class Choice:
    """What a client knows of its cluster. Threads read it, so it is replaced and never changed.

    `step` is that of its revisions. `is_certain`: a node of it has had a leader or a majority.
    `boards`, the own boards, has the endpoints of each member by node id, as of `commit_index`.
    `left_ids` are the clusters that were left.
    """

    epoch: ClusterEpoch
    step: int = 0
    is_certain: bool = False
    boards: Mapping[int, frozenset[str]]
    commit_index: int = 0
    left_ids: frozenset[int] = frozenset()

    @property
    def cluster_id(self) -> int:
        return self.epoch.cluster_id

    def includes(self, cluster_id: int) -> bool:
        """Return whether a node that names this cluster belongs to the chosen one, if any."""
        return cluster_id != 0 and self.cluster_id in (0, cluster_id)


class OwnCluster:
    """Chooses the cluster. One object serves all connections of a client.

    Invariant: only `choice` says which cluster that is, so a change is one assignment.

    `on_change` wakes whatever renews the leases.
    """

    def __init__(
        self,
        keys_at: Callable[[str], Iterable[str]] = lambda _: (),
        warn: Callable[[str], None] = lambda _: None,
    ) -> None:
        """`keys_at` returns the keys of the node at an endpoint. `warn` logs a warning."""
        self.choice = Choice(epoch=ClusterEpoch(self), boards={})
        self.mutex: AbstractContextManager[object] = nullcontext()  # threads need a real one
        self.on_change: Callable[[], None] | None = None
        self.warn = warn
        self._keys_at = keys_at

    def hear(
        self, endpoint: str, reply: DiscoverReply, asked_in: ClusterEpoch | None = None
    ) -> Verdict:
        """Take the answer of a node, and follow its cluster if that is the successor.

        If another thread has ended the epoch `asked_in`, the answer causes no further change.
        The result is never SUCCESSOR.
        """
        with self.mutex:
            choice = self.choice
            verdict = self._judge(choice, endpoint, reply)
            if verdict is Verdict.SUCCESSOR and asked_in is not None and asked_in.is_over:
                verdict = Verdict.OTHER
            if verdict is Verdict.OWN:
                self.choice = self._with_answer(choice, endpoint, reply)
            elif verdict is Verdict.SUCCESSOR:
                self.choice = self._with_answer(self._after(choice, reply), endpoint, reply)
        if verdict is not Verdict.SUCCESSOR:
            return verdict
        if self.on_change is not None:
            self.on_change()
        if choice.epoch.was_used:
            self.warn(
                f"the cluster was replaced by the one at {endpoint}, which this program uses from "
                "now on. Its leases and locks are lost, and its watches get a reset"
            )
        return Verdict.OWN

    def _judge(self, choice: Choice, endpoint: str, reply: DiscoverReply) -> Verdict:
        if not reply.voter_count:
            return Verdict.EMPTY
        if not reply.cluster_id:
            return Verdict.UNNAMED
        if choice.includes(reply.cluster_id):
            return Verdict.OWN
        return self._judge_other(choice, endpoint, reply)

    def _judge_other(self, choice: Choice, endpoint: str, reply: DiscoverReply) -> Verdict:
        """Apply the rule to a node of another cluster."""
        step = step_of(reply.commit_index)
        was_left = reply.cluster_id in choice.left_ids
        if was_left and step < choice.step:
            return Verdict.EARLIER
        is_own_board = self._count_own(choice, [endpoint]) > 0
        if is_own_board and step > choice.step and not was_left:
            return Verdict.SUCCESSOR  # a restore or recovery
        if not reply.leader:
            return Verdict.OTHER
        members = _boards_in(reply, endpoint)
        own_count = self._count_own(choice, [one for board in members.values() for one in board])
        if is_own_board and 2 * own_count > len(choice.boards):
            return Verdict.SUCCESSOR  # the boards were set up again
        if not choice.is_certain and not is_own_board and step >= choice.step:
            return Verdict.SUCCESSOR  # the first answer came from a stray board
        return Verdict.OTHER

    def _count_own(self, choice: Choice, endpoints: Iterable[str]) -> int:
        """Return how many of the own boards are at these endpoints, or have one of their keys."""
        names = self._with_keys(endpoints)
        return sum(not names.isdisjoint(self._with_keys(one)) for one in choice.boards.values())

    def _with_keys(self, endpoints: Iterable[str]) -> set[str]:
        return {name for one in endpoints for name in (one, *self._keys_at(one))}

    def _after(self, choice: Choice, reply: DiscoverReply) -> Choice:
        """Return the choice that follows this one, before it knows anything of its cluster."""
        is_continued = step_of(reply.commit_index) > choice.step
        choice.epoch.may_numbers_repeat = choice.epoch.was_used and not is_continued
        left_ids = choice.left_ids
        if choice.is_certain or is_continued:
            left_ids |= {choice.cluster_id}
        return Choice(epoch=ClusterEpoch(self), boards={}, left_ids=left_ids)

    def _with_answer(self, choice: Choice, endpoint: str, reply: DiscoverReply) -> Choice:
        """Return the choice with what one of its nodes has said."""
        choice.epoch.cluster_id = reply.cluster_id
        # A node without a leader may have been removed, and one that lags has earlier members.
        is_newest = bool(reply.leader) and reply.commit_index >= choice.commit_index
        boards = dict(choice.boards)
        if is_newest or not boards:
            boards = _boards_in(reply, endpoint, choice.boards)
        elif reply.node_id in boards:
            boards[reply.node_id] |= {endpoint}
        has_majority = bool(reply.leader) or 2 * reply.alive_count > reply.voter_count
        return Choice(
            epoch=choice.epoch,
            step=step_of(reply.commit_index),
            is_certain=choice.is_certain or has_majority,
            boards=boards,
            commit_index=reply.commit_index if is_newest else choice.commit_index,
            left_ids=choice.left_ids,
        )


def step_of(index: int) -> int:
    """Return the step of a revision. Each restore and recovery continues at a higher one."""
    return index // RECOVERED_INDEX_STEP


def _boards_in(
    reply: DiscoverReply, endpoint: str, known: Mapping[int, frozenset[str]] | None = None
) -> dict[int, frozenset[str]]:
    """Return the endpoints of the members in the answer from `endpoint`, with those `known`."""
    boards = {node_id: (known or {}).get(node_id, frozenset()) for node_id in reply.member_ids}
    named = [(node_id, client) for node_id, _, client, _ in reply.members]
    for node_id, one in (*named, (reply.node_id, endpoint)):
        if node_id in boards:
            boards[node_id] |= {one}
    return boards
