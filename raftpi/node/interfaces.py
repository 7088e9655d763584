"""Types that a node exchanges with its driver.

The driver runs disk jobs one at a time and in order. Writes of the log come first: while log
batches wait to be written, no job starts, except after several writes in a row (see
`disk_jobs.WriteFairness`). The result of each job goes to `Node.job_done`.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum

from raftpi.node.events import NodeEvent
from raftpi.raft.log import SnapshotMeta
from raftpi.raft.messages import NodeMessage
from raftpi.raft.ready import Batch, ChunkWanted
from raftpi.storage.ages_file import StoredAges
from raftpi.storage.purge import PurgeStep
from raftpi.storage.scrub import ScrubStep


class SnapshotOrigin(Enum):
    """Where the state in an unfinished snapshot comes from. There is at most one of each kind."""

    OWN = "own"
    RECEIVED = "received"


@dataclass(frozen=True, slots=True, kw_only=True)
class BeginSnapshot:
    """Begin a new snapshot file. An unfinished one of the same origin is discarded."""

    origin: SnapshotOrigin
    snapshot: SnapshotMeta


@dataclass(frozen=True, slots=True, kw_only=True)
class WriteSnapshot:
    """Append `data` to the unfinished file."""

    origin: SnapshotOrigin
    data: bytes


@dataclass(frozen=True, slots=True, kw_only=True)
class FinishSnapshot:
    """Complete the unfinished file and make it durable."""

    origin: SnapshotOrigin
    snapshot: SnapshotMeta


@dataclass(frozen=True, slots=True, kw_only=True)
class DiscardSnapshot:
    """Discard the unfinished file, if there is one."""

    origin: SnapshotOrigin


@dataclass(frozen=True, slots=True, kw_only=True)
class ReadChunk:
    """Read at most `length_bytes` of a snapshot, starting at the offset of the wanted chunk."""

    wanted: ChunkWanted
    length_bytes: int


@dataclass(frozen=True, slots=True, kw_only=True)
class ScrubSlice:
    """Read at most `limit_bytes` of durable data back from the disk and verify them."""

    limit_bytes: int


@dataclass(frozen=True, slots=True, kw_only=True)
class CheckFreeSpace:
    """Check whether a full disk has free space again. This job writes nothing."""


@dataclass(frozen=True, slots=True, kw_only=True)
class StoreAges:
    """Store how old the long leases are, for the next start."""

    ages: StoredAges


@dataclass(frozen=True, slots=True, kw_only=True)
class Purge:
    """Do one step of removing the entries up to `index`, and older snapshots, from the disk."""

    index: int


DiskJob = (
    BeginSnapshot
    | WriteSnapshot
    | FinishSnapshot
    | DiscardSnapshot
    | ReadChunk
    | ScrubSlice
    | CheckFreeSpace
    | StoreAges
    | Purge
)


@dataclass(frozen=True, slots=True, kw_only=True)
class SnapshotChunk:
    """The result of a ReadChunk. `snapshot` is None if that snapshot no longer exists."""

    snapshot: SnapshotMeta | None
    size_bytes: int
    data: bytes


@dataclass(frozen=True, slots=True, kw_only=True)
class JobDone:
    """The result of a job. A ReadChunk sets `chunk`, a ScrubSlice `scrub`, and a Purge `purge`.

    `no_space` means that the disk was full and the unfinished snapshot of this job is gone.
    """

    job: DiskJob
    chunk: SnapshotChunk | None
    scrub: ScrubStep | None = None
    purge: PurgeStep | None = None
    no_space: bool = False


@dataclass(slots=True, kw_only=True)
class PeerMessage:
    """One message to the node `node_id`. `bulk` messages may wait in a queue behind each other."""

    node_id: int
    cluster_id: int
    message: NodeMessage
    bulk: bool


# The next two classes are not frozen and are constructed with positional arguments, because one is
# made for each request: this takes a third of the time.
@dataclass(slots=True)
class CommandCommitted:
    """The command is committed at `index`, and so far durable on `acks` of `voter_count` voters."""

    request: object
    index: int
    acks: int
    voter_count: int
    result: bytes


@dataclass(slots=True)
class QueryAnswered:
    """The result of a query, read after everything up to `index` was applied."""

    request: object
    index: int
    body: bytes


@dataclass(slots=True)
class StreamAnswered:
    """One of the answers to a watch that gets several. `number` counts them from 0."""

    request: object
    body: bytes
    number: int
    is_last: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class NotLeader:
    """The request was not executed here. `leader` is a node id, or 0 if no leader is known.

    `reason` is one of those listed in `transport.client_protocol`.
    """

    request: object
    leader: int
    reason: str
    alive_count: int
    voter_count: int


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestRejected:
    """The request was not executed, and every other node would reject it too."""

    request: object
    reason: str


@dataclass(frozen=True, slots=True, kw_only=True)
class OutcomeUnknown:
    """The node lost its leadership while the command was in its log: it may be committed or not."""

    request: object
    leader: int


@dataclass(frozen=True, slots=True, kw_only=True)
class TransferStarted:
    """The leadership transfer has started, or was not necessary."""

    request: object


@dataclass(frozen=True, slots=True, kw_only=True)
class MembershipChangeStarted:
    """The membership change is in the log, and the leader will complete it."""

    request: object


RequestOutcome = (
    CommandCommitted
    | QueryAnswered
    | StreamAnswered
    | NotLeader
    | RequestRejected
    | OutcomeUnknown
    | TransferStarted
    | MembershipChangeStarted
)


@dataclass(slots=True, kw_only=True)
class NodeOutput:
    """What other nodes wait for: send `sends`, then write `batches` in order with one sync."""

    batches: Sequence[Batch]
    sends: Sequence[PeerMessage]


@dataclass(slots=True, kw_only=True)
class NodeResults:
    """The local results: answer clients, log events, and run the disk jobs in order.

    The jobs come after all batches that are waiting to be written.
    """

    jobs: tuple[DiskJob, ...]
    outcomes: tuple[RequestOutcome, ...]
    events: tuple[NodeEvent, ...]


NO_OUTPUT = NodeOutput(batches=(), sends=())
NO_RESULTS = NodeResults(jobs=(), outcomes=(), events=())
