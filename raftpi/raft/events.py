"""The events that `Raft.step` handles, one class for each kind.

Messages from other replicas are events too; they are in `messages.py`.

A disk can be full. Then new entries stay in memory only, the replica does not acknowledge them, and
it writes them once there is free space again. Terms and votes need little space, so they can often
still be written.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum

from raftpi.raft.configuration import Member
from raftpi.raft.log import EntryKind, LogEntry, SnapshotMeta
from raftpi.raft.messages import Message
from raftpi.raft.ready import ChunkWanted


class DiskCapacity(Enum):
    """What the disk has free space for: everything, only terms and votes, or nothing."""

    ENOUGH = "enough"
    VOTES = "votes"
    NONE = "none"


# --- time -----------------------------------------------------------------------------------------


class Timer(Enum):
    """The timer that has expired. The last three are those of a leader."""

    # No leader was active, or no candidate won, within the election timeout (paper 5.2).
    ELECTION = "election"
    # A pre-candidate or candidate asks the voters again that have not answered.
    REQUESTS = "requests"
    # The next round of heartbeats is due.
    HEARTBEAT = "heartbeat"
    # Check-quorum is due: does a quorum still answer (thesis 6.2)?
    QUORUM = "quorum"
    # The target of a leadership transfer was not elected in time (thesis 3.10).
    TRANSFER = "transfer"


# --- requests -------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class Propose:
    """Append these commands to the log, as entries of this kind.

    `Ready.index` is the index of the first one, or 0 if the proposal is refused.
    """

    commands: Sequence[bytes]
    kind: EntryKind = EntryKind.COMMAND


@dataclass(frozen=True, slots=True)
class Read:
    """Confirm a linearizable read (thesis 6.4).

    The answer is in `Ready.reads` or `Ready.reads_lost` of this step or of a later one, with the
    same number. With `needs_round`, a leader lease is not enough: a quorum must answer a round of
    heartbeats that begins after this event.
    """

    read_id: int
    needs_round: bool = False


@dataclass(frozen=True, slots=True)
class TransferLeadership:
    """Transfer the leadership to `target`, or with 0 to the follower with the most up-to-date log.

    If that is not possible, `Ready.refusal` says why.
    """

    target: int


@dataclass(frozen=True, slots=True)
class ChangeMembership:
    """Start a change of the cluster's members to `members`.

    If that is not possible, `Ready.refusal` says why. `membership.with_learner`, `without` and
    `promoted` return suitable lists.
    """

    members: Sequence[Member]


@dataclass(frozen=True, slots=True)
class Bootstrapped:
    """The first members have agreed on the first entry of the log, see `bootstrap.py`."""

    entry: LogEntry


# --- the disk -------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class Persisted:
    """The batch `number` is durable, and so are all before it."""

    number: int


@dataclass(frozen=True, slots=True)
class WriteRefused:
    """All batches that were under way were not written, because the disk is full.

    `capacity` says what there is still space for.
    """

    capacity: DiskCapacity


@dataclass(frozen=True, slots=True)
class DiskCapacityChanged:
    """The free space on the disk has changed."""

    capacity: DiskCapacity


@dataclass(frozen=True, slots=True)
class Writing:
    """A write to the disk has been under way since `since_us`; None: no write is under way."""

    since_us: int | None


# --- snapshots ------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class SnapshotSaved:
    """A snapshot of the own state machine is durable, so the entries in it can be compacted.

    The entries up to `forgotten_index` may have forgotten values, so none of them is kept.
    """

    snapshot: SnapshotMeta
    forgotten_index: int = 0


@dataclass(frozen=True, slots=True)
class ChunkRead:
    """The driver has read a chunk that was wanted. The whole snapshot has `size_bytes`."""

    wanted: ChunkWanted
    snapshot: SnapshotMeta
    size_bytes: int
    data: bytes


@dataclass(frozen=True, slots=True)
class ChunkGone:
    """The driver cannot read a chunk that was wanted, because its snapshot was deleted."""

    wanted: ChunkWanted


@dataclass(frozen=True, slots=True)
class ChunkStored:
    """All bytes before `offset_bytes` of a snapshot from `leader_id` are stored."""

    leader_id: int
    snapshot_index: int
    offset_bytes: int


@dataclass(frozen=True, slots=True)
class SnapshotReceived:
    """A snapshot from `leader_id` is complete and durable.

    The state machine must install it, unless `Ready.refusal` is set.
    """

    snapshot: SnapshotMeta
    leader_id: int


# --- the network ----------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class ConnectionLost:
    """The connection to `peer` was lost, and with it all messages that were on their way."""

    peer: int


@dataclass(frozen=True, slots=True)
class MessageDropped:
    """A message to `peer` was dropped before it was sent."""

    peer: int


Event = (
    Message
    | Timer
    | Propose
    | Read
    | TransferLeadership
    | ChangeMembership
    | Bootstrapped
    | Persisted
    | WriteRefused
    | DiskCapacityChanged
    | Writing
    | SnapshotSaved
    | ChunkRead
    | ChunkGone
    | ChunkStored
    | SnapshotReceived
    | ConnectionLost
    | MessageDropped
)
