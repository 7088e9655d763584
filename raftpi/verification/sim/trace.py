"""The trace of a run, and the invariants that hold for the whole cluster.

The trace has one line for each event, in the words of the node's journal. It depends on the seed
alone: it contains no elapsed real time, no path and no memory address. Its hash covers every line
of the full trace, printed or not, so two runs with the same hash took the same course.

`CommitHistory` remembers what no replica's own state can show after a restart: the term and
checksum of every committed entry, the leader of each term and each vote. Each step is checked
against it, at a cost that depends only on what has changed.
"""

import hashlib
from collections.abc import Callable, Collection, Sequence
from dataclasses import fields
from enum import Enum, IntEnum
from zlib import crc32

from raftpi.formats.entry_codec import pack_payload
from raftpi.node import Node
from raftpi.raft import invariants
from raftpi.raft.configuration import Configuration, majority
from raftpi.raft.log import LogEntry, SnapshotMeta
from raftpi.raft.messages import NodeMessage, RequestVote, RequestVoteResponse
from raftpi.raft.state import ReplicaState
from raftpi.verification.sim.durable_log import DurableLog
from raftpi.verification.sim.virtual_time import Violation

ADDRESS_FIELDS = ("sender", "receiver")
# Message fields that are shown only if they are set.
SHOWN_IF_SET = ("doubt_id",)
SECOND_US = 1_000_000
MAX_SHOWN_ENTRIES = 4
# The source of the line that names a violation.
VIOLATED = "VIOLATED"


class Verbosity(IntEnum):
    """How much of the trace is printed.

    EVENTS: the nodes' journals, and faults of boards and links. ALL: in addition each message that
    is delivered or lost, and each request and result of a client.
    """

    NOTHING = 0
    EVENTS = 1
    ALL = 2


class Trace:
    """Hashes the events of a run and passes them on as lines of text."""

    __slots__ = ("_hash", "_on_line", "verbosity")

    def __init__(
        self,
        on_line: Callable[[str], None] | None = None,
        verbosity: Verbosity = Verbosity.NOTHING,
    ) -> None:
        """Pass the lines of this verbosity to `on_line`."""
        self._hash = hashlib.blake2b(digest_size=8)
        self._on_line = on_line
        self.verbosity = verbosity if on_line is not None else Verbosity.NOTHING

    @property
    def digest(self) -> str:
        """The hash of all events so far, as 16 hexadecimal digits."""
        return self._hash.hexdigest()

    def event(self, now_us: int, who: str, text: str) -> None:
        """Add a journal line of a node, or a fault of a board or link."""
        line = f"{format_time(now_us)}  {who:<8} {text}"
        self._hash.update(line.encode() + b"\n")
        if self._on_line is not None and self.verbosity >= Verbosity.EVENTS:
            self._on_line(line)

    def fault(self, now_us: int, who: str, text: str) -> None:
        """Add a fault of a board, disk or link, or its end."""
        self.event(now_us, who, text)

    def client(self, now_us: int, client: int, text: str) -> None:
        """Add a request or result of a client."""
        line = f"{format_time(now_us)}  {f'client {client}':<8} {text}"
        self._hash.update(line.encode() + b"\n")
        if self._on_line is not None and self.verbosity >= Verbosity.ALL:
            self._on_line(line)

    def message(
        self, now_us: int, fate: str, source: int, target: int, message: NodeMessage
    ) -> None:
        """Add a message; `fate` is "delivered", "lost" or "dropped"."""
        kind = type(message).__name__
        self._hash.update(f"{now_us} {fate} {source} {target} {kind}\n".encode())
        if self._on_line is not None and self.verbosity >= Verbosity.ALL:
            way = f"pi{source}>pi{target}"
            self._on_line(f"{format_time(now_us)}  {way:<8} {fate}: {format_message(message)}")

    # Only a recording contains the following, see recorder.py. It is no part of the hash.

    def sent(self, now_us: int, source: int, target: int, message: NodeMessage) -> None:
        """Add one copy of a message that is sent."""

    def under_way(self, arrives_us: int) -> None:
        """Add when the copy that was just sent will reach its target."""

    def input(self, now_us: int, node_id: int, text: str) -> None:
        """Add an input of a node that is neither a message nor a fault."""

    def node_changed(
        self, now_us: int, node_id: int, state: ReplicaState | None, *, is_suspended: bool = False
    ) -> None:
        """Add the state of a node after an input, or None when its process has ended."""

    def links_changed(self, now_us: int, cut: Collection[tuple[int, int]]) -> None:
        """Add the links that are cut from now on, each as (source, target)."""


def format_time(now_us: int) -> str:
    """Format a time in seconds with six decimals, padded so that lines stay aligned."""
    return f"{now_us // SECOND_US:>4}.{now_us % SECOND_US:06}"


def format_message(message: NodeMessage) -> str:
    """Return the name of a message and its fields, without sender and receiver."""
    shown = [
        f"{field.name}={_format_field(field.name, getattr(message, field.name))}"
        for field in fields(message)
        if field.name not in ADDRESS_FIELDS
        and (field.name not in SHOWN_IF_SET or getattr(message, field.name))
    ]
    return " ".join([type(message).__name__, *shown])


def _format_field(name: str, value: object) -> str:
    if isinstance(value, bool):
        return "yes" if value else "no"
    if name in ("view", "settings_digest") and isinstance(value, int):
        return f"{value:016x}"
    if isinstance(value, tuple) and name == "entries":
        return _format_entries(value)
    if isinstance(value, SnapshotMeta):
        return f"{value.index}/{value.term}"
    if isinstance(value, bytes):
        return f"<{len(value)} bytes>"
    if isinstance(value, Enum):
        return str(value.value)
    if isinstance(value, int | str) or value is None:
        return str(value)
    return f"<{type(value).__name__}>"


def _format_entries(entries: tuple[LogEntry, ...]) -> str:
    """Format entries as "[5/2 command, 6/2 noop]" (index/term and kind), shortened if many."""
    shown = [f"{entry.index}/{entry.term} {entry.kind.name.lower()}" for entry in entries]
    if len(shown) > MAX_SHOWN_ENTRIES:
        shown[2:-1] = ["…"]
    return f"[{', '.join(shown)}]"


class CommitHistory:
    """What the cluster has committed, and who led and voted in which term.

    `configuration` is the newest committed one. `durable_logs` holds the log on disk of every
    replica that ever existed, by replica id. `on_commit` gets each entry when it is first seen as
    committed, and `on_leader` is called for each leader that is elected.

    Invariant: `_committed[i]` is the term and checksum of the entry at index i, and
    `_commit_terms[i]` the term in which it was committed. `last_index` is the highest such index.
    """

    def __init__(self, snapshot_index: int = 0) -> None:
        """`snapshot_index`: the log of a cluster that continues another one begins after it."""
        self.last_index = snapshot_index
        self._committed: dict[int, tuple[int, int]] = {}
        self._commit_terms: dict[int, int] = {}
        self._leaders: dict[int, int] = {}
        self._votes: dict[tuple[int, int], int] = {}
        self._digests: dict[int, int] = {}
        self.configuration: Configuration | None = None
        self.configuration_index = 0
        self.durable_logs: dict[int, DurableLog] = {}
        self.on_commit: Callable[[LogEntry], None] | None = None
        self.on_leader: Callable[[], None] | None = None

    @property
    def committed_count(self) -> int:
        """The number of committed entries."""
        return len(self._committed)

    def record_commits(self, state: ReplicaState, verified_index: int) -> int:
        """Check what a replica has committed after `verified_index`; return its commit index."""
        log = state.log
        known_index = self.last_index
        # A leader commits by an entry of its own term (paper 5.4.2). It may have left that term in
        # the same step, so what its current term is now does not tell.
        commit_term = log.term_at(state.commit_index)
        first = max(verified_index + 1, log.first_index)
        for index in range(first, state.commit_index + 1):
            entry = log.entry(index)
            found = (entry.term, checksum_of(entry))
            if index <= self.last_index:
                known = self._committed[index]
                if known != found:
                    raise Violation(
                        "invariant",
                        f"replica {state.replica_id} committed another entry at {index} than was "
                        f"committed before: of terms {found[0]} and {known[0]}",
                    )
            elif index == self.last_index + 1:
                self.last_index = index
                self._committed[index] = found
                self._commit_terms[index] = commit_term
                if self.on_commit is not None:
                    self.on_commit(entry)
                if entry.configuration is not None:
                    self.configuration = entry.configuration
                    self.configuration_index = index
                    self._check_on_majority(index, log.cluster)
            else:
                raise Violation(
                    "invariant", f"replica {state.replica_id} committed {index} after a gap"
                )
        if self.last_index > known_index:
            self._check_on_majority(self.last_index, log.cluster)
        return state.commit_index

    def _check_on_majority(self, index: int, in_force: Configuration) -> None:
        """Check that an entry is on a majority's disks when the first replica has committed it.

        The majority is that of the configuration in force at that entry, or of the newest one in
        the log of the replica that commits it: after a joint configuration has been committed, a
        majority of the new voters is enough.
        """
        term = self._committed[index][0]
        configuration = self.configuration if self.configuration is not None else in_force
        if not self._is_on_majority(index, term, configuration) and (
            in_force is configuration or not self._is_on_majority(index, term, in_force)
        ):
            voters = in_force.voters()
            count = self._count_holders(voters, index, term)
            raise Violation(
                "invariant",
                f"entry {index} of term {term} was committed, and is on the disks of {count} of "
                f"{len(voters)} voters",
            )

    def _is_on_majority(self, index: int, term: int, configuration: Configuration) -> bool:
        for voters in configuration.electorates():
            if self._count_holders(voters, index, term) < majority(len(voters)):
                return False
        return True

    def _count_holders(self, replica_ids: Sequence[int], index: int, term: int) -> int:
        """Count the replicas that hold an entry, or did until their disk was lost or damaged."""
        count = 0
        for replica_id in replica_ids:
            log = self.durable_logs.get(replica_id)
            if log is not None and log.has_held(index, term):
                count += 1
        return count

    def record_leader(self, state: ReplicaState) -> None:
        """Check election safety (paper 5.2) and leader completeness (paper 5.4.3).

        Only one replica leads in a term, and its log holds all entries committed in earlier terms.
        The log is checked when the replica is first seen as the leader.
        """
        term = state.current_term
        if self._leaders.get(term) == state.replica_id:
            return
        leader = self._leaders.setdefault(term, state.replica_id)
        if leader != state.replica_id:
            raise Violation(
                "invariant", f"two leaders in term {term}: {leader} and {state.replica_id}"
            )
        if self.on_leader is not None:
            self.on_leader()
        log = state.log
        for index in range(log.first_index, self.last_index + 1):
            if self._commit_terms[index] < term and (
                log.term_at(index) != self._committed[index][0]
            ):
                raise Violation(
                    "invariant",
                    f"replica {state.replica_id} leads term {term} without entry {index}, which "
                    f"was committed in term {self._commit_terms[index]} or before",
                )

    def record_vote(self, message: NodeMessage) -> None:
        """Check that a replica votes for only one candidate in a term, also across restarts.

        A replica that requests votes has voted for itself.
        """
        if isinstance(message, RequestVoteResponse) and message.granted:
            candidate = message.receiver
        elif isinstance(message, RequestVote):
            candidate = message.sender
        else:
            return
        voted_for = self._votes.setdefault((message.sender, message.term), candidate)
        if voted_for != candidate:
            raise Violation(
                "invariant",
                f"replica {message.sender} voted twice in term {message.term}: for {voted_for} "
                f"and for {candidate}",
            )

    def check_acknowledgement(self, index: int, acks: int, in_force: Configuration) -> None:
        """Check a client's result: committed at `index`, and on the disks of `acks` voters."""
        if index > self.last_index:
            raise Violation(
                "invariant",
                f"a client was told that {index} is committed, and the log is up to "
                f"{self.last_index}",
            )
        self._check_on_majority(index, in_force)
        count = self._count_holders(in_force.voters(), index, self._committed[index][0])
        if count < acks:
            raise Violation(
                "invariant",
                f"a client was told that {index} is on the disks of {acks} voters, and it is on "
                f"those of {count}",
            )

    def check_all(self, nodes: Sequence[Node]) -> None:
        """Run the expensive checks: compare all logs, and the states of the state machines."""
        invariants.check_cluster([node.raft.state for node in nodes])
        for node in nodes:
            index = node.applied_index
            digest = getattr(node.machine, "digest", None)
            if digest is None:
                continue
            found = digest()
            if self._digests.setdefault(index, found) != found:
                raise Violation(
                    "invariant",
                    f"pi{node.node_id} has another state after entry {index} than the others had",
                )


def checksum_of(entry: LogEntry) -> int:
    """Return a checksum of an entry's kind and payload."""
    return crc32(pack_payload(entry), entry.kind.value)
