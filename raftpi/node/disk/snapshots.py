"""A node's snapshots: it makes its own, sends them to slow followers, and receives the leader's.

`NodeSnapshots` connects the Raft algorithm, which decides what is sent, to the disk, which holds
the files. `SnapshotMaker` writes a snapshot in slices while commands go on. `SnapshotReceiver`
writes the leader's chunks to disk and restores them into a new state machine at the same time.

On disk and on the wire, the blocks of the state machine form one stream: each block follows its
length, a 4-byte little-endian integer (`framed`, `BlockReader`).
"""

from collections import deque
from collections.abc import Sequence

from raftpi.errors import ProtocolError
from raftpi.node.budget import Budget
from raftpi.node.interfaces import (
    BeginSnapshot,
    DiscardSnapshot,
    DiskJob,
    FinishSnapshot,
    JobDone,
    ReadChunk,
    SnapshotOrigin,
    WriteSnapshot,
)
from raftpi.node.state_machine import MachineView, NodeMachine, SnapshotMachine, SnapshotRestorer
from raftpi.raft.configuration import Configuration
from raftpi.raft.driver import Driver
from raftpi.raft.events import ChunkGone, ChunkRead, ChunkStored, SnapshotSaved
from raftpi.raft.log import LogEntry, SnapshotMeta, size_bytes
from raftpi.raft.messages import InstallSnapshot
from raftpi.raft.ready import ChunkWanted

# The size of the length in front of each block.
LENGTH_BYTES = 4
# A block is only large if it holds one large value, and values are far smaller than this.
BLOCK_LIMIT_BYTES = 256 * 1024 * 1024

# How much of the state is packed in one iteration of the loop.
BLOCK_BYTES = 128 * 1024
# What it costs to pack or free a full block (see `budget.py`), and the size of the smallest record
# in it. To restore it costs up to twice as much.
BLOCK_COST = 512
RECORD_BYTES = 8
# A large state costs more to write than many commands. So before the next snapshot, the log may
# grow to the size of the state divided by STATE_DIVISOR, but only up to LARGE_STATE_FACTOR times
# the usual number of entries.
STATE_DIVISOR = 2
LARGE_STATE_FACTOR = 25
# So much work counts as one entry. A lock or a key with a time to live costs less than twice that.
ENTRY_COST = 8
# A snapshot that would interrupt a follower which is receiving the last one is put off until the
# log exceeds its limits by this factor.
OVERDUE_FACTOR = 4

# How much of a snapshot is sent to a follower in one message.
CHUNK_BYTES = 64 * 1024


def framed(block: bytes) -> bytes:
    """Return the block with its length in front."""
    return len(block).to_bytes(LENGTH_BYTES, "little") + block


class BlockReader:
    """Splits the stream into blocks. The stream may arrive in pieces of any length."""

    def __init__(self) -> None:
        self._buffer = bytearray()

    def feed(self, data: bytes) -> list[bytes]:
        """Return the blocks that are now complete. Raise ProtocolError if a length is too large."""
        self._buffer += data
        blocks: list[bytes] = []
        at = 0
        while len(self._buffer) - at >= LENGTH_BYTES:
            length = int.from_bytes(self._buffer[at : at + LENGTH_BYTES], "little")
            if length > BLOCK_LIMIT_BYTES:
                raise ProtocolError(
                    f"a block of the snapshot states {length} bytes, more than {BLOCK_LIMIT_BYTES}"
                )
            if len(self._buffer) - at - LENGTH_BYTES < length:
                break
            at += LENGTH_BYTES
            blocks.append(bytes(self._buffer[at : at + length]))
            at += length
        del self._buffer[:at]
        return blocks

    def check_end(self) -> None:
        """Raise ProtocolError if the stream has ended inside a block."""
        if self._buffer:
            raise ProtocolError(
                f"the snapshot ends inside a block, after {len(self._buffer)} bytes"
            )


class SnapshotMaker:
    """Makes one snapshot at a time, when enough entries were applied since the last one.

    The next slice is packed when the disk has taken the one before. So the log's writes come first,
    and the loop is never blocked for longer than one slice takes.

    Invariant: `_view` is open exactly while a snapshot is being made.
    """

    def __init__(
        self, *, entry_limit_count: int, log_limit_bytes: int, memory_limit_bytes: int = 0
    ) -> None:
        """Make a snapshot after `entry_limit_count` entries or `log_limit_bytes` of the log.

        For a large state it comes later, see STATE_DIVISOR. `memory_limit_bytes` is how much memory
        the log may take, see `is_log_too_long`; 0 means any.
        """
        self._entry_limit_count = entry_limit_count
        self._log_limit_bytes = log_limit_bytes
        self._memory_limit_bytes = memory_limit_bytes
        self._entry_count = 0
        self._log_bytes = 0
        # How much of the log the unfinished snapshot will make unnecessary.
        self._replaced_bytes = 0
        # The size of the last snapshot, and of the packed part of the unfinished one.
        self._state_bytes = 0
        self._packed_bytes = 0
        self._view: MachineView | None = None
        self._snapshot: SnapshotMeta | None = None
        self._is_discarding = False
        self._is_requested = False
        self._lacks_space = False

    def applied(self, entry_count: int, size_bytes: int) -> None:
        """Count applied entries."""
        self._entry_count += entry_count
        self._log_bytes += size_bytes

    def add_unused_log_bytes(self, unused_bytes: int) -> None:
        """Count unused space in the log's files."""
        self._log_bytes += unused_bytes

    def request(self) -> None:
        """Request a snapshot, no matter how few entries were applied since the last one."""
        self._is_requested = True

    def is_due(self) -> bool:
        """Return True if a snapshot should be started now."""
        return (
            self._view is None
            and not self._is_discarding
            and not self._lacks_space
            and (self._is_requested or (self._entry_count > 0 and self._exceeds_limits(1)))
        )

    def is_overdue(self) -> bool:
        """Return True if a snapshot must no longer be put off, because the log is too long."""
        return self._exceeds_limits(OVERDUE_FACTOR) or (
            0 < self._memory_limit_bytes <= 2 * self._log_bytes
        )

    def is_log_too_long(self) -> bool:
        """Return True if the log must not grow until the unfinished snapshot is complete.

        On a slow disk, the log could otherwise grow faster than the snapshot, until memory is full.
        """
        return (
            self._view is not None
            and 0 < self._memory_limit_bytes <= self._log_bytes + self._replaced_bytes
        )

    def begin(self, machine: SnapshotMachine, snapshot: SnapshotMeta) -> list[DiskJob]:
        """Begin a snapshot of the machine, which has applied everything up to `snapshot.index`."""
        self._entry_count = 0
        self._replaced_bytes = self._log_bytes
        self._log_bytes = 0
        self._packed_bytes = 0
        self._is_requested = False
        self._view = machine.view()
        self._snapshot = snapshot
        return [BeginSnapshot(origin=SnapshotOrigin.OWN, snapshot=snapshot)]

    def no_space(self) -> None:
        """Give up the snapshot because the disk is full. Another one is due once there is space."""
        if self._view is not None:
            self._view.close()
        self._view = None
        self._snapshot = None
        self._is_requested = True
        self._lacks_space = True
        self._log_bytes += self._replaced_bytes

    def has_space(self) -> None:
        self._lacks_space = False

    def abandon(self) -> list[DiskJob]:
        """Discard the unfinished snapshot, because the leader's snapshot replaces the state."""
        self._entry_count = 0
        self._log_bytes = 0
        if self._view is None:
            return []
        self._view.close()
        self._view = None
        self._snapshot = None
        self._is_discarding = True
        return [DiscardSnapshot(origin=SnapshotOrigin.OWN)]

    def job_done(self, done: JobDone) -> tuple[list[DiskJob], SnapshotMeta | None]:
        """Return the next jobs after a finished one, and the snapshot once it is durable."""
        if isinstance(done.job, DiscardSnapshot):
            self._is_discarding = False
        view, snapshot = self._view, self._snapshot
        if view is None or snapshot is None:
            return [], None
        if isinstance(done.job, FinishSnapshot):
            view.close()
            self._view = None
            self._state_bytes = self._packed_bytes
            return [], snapshot
        block = view.next_block(BLOCK_BYTES)
        if block:
            self._packed_bytes += len(block)
            return [WriteSnapshot(origin=SnapshotOrigin.OWN, data=framed(block))], None
        return [FinishSnapshot(origin=SnapshotOrigin.OWN, snapshot=snapshot)], None

    def _exceeds_limits(self, factor: int) -> bool:
        limit_count = factor * self._entry_limit_count
        if self._log_bytes * STATE_DIVISOR < self._state_bytes:
            return self._entry_count >= LARGE_STATE_FACTOR * limit_count
        return self._entry_count >= limit_count or self._log_bytes >= factor * self._log_limit_bytes


class SnapshotReceiver:
    """Receives one snapshot at a time. A new one replaces one that is incomplete.

    The state is restored as the chunks arrive, so little is left to do after the last one. A chunk
    goes to the disk, and is acknowledged, only when its blocks are restored.

    Invariant: `_offset_bytes` is how much of the payload was taken, in order and without gaps.
    """

    def __init__(self, budget: Budget) -> None:
        self._budget = budget
        # While there are any, `restore` must be called.
        self.unrestored: deque[bytes] = deque()
        self._held_jobs: list[DiskJob] = []
        # States that are no longer used, until they are freed.
        self.unused: list[SnapshotRestorer | SnapshotMachine] = []
        self._snapshot: SnapshotMeta | None = None
        self._restoration: SnapshotRestorer | None = None
        self._blocks = BlockReader()
        self._offset_bytes = 0
        self._size_bytes = 0
        self._leader_id = 0
        self._jobs_under_way_count = 0

    @property
    def snapshot(self) -> SnapshotMeta | None:
        """Return the snapshot that is being received, or None."""
        return self._snapshot

    @property
    def leader_id(self) -> int:
        """Return the replica that sent the last chunk."""
        return self._leader_id

    @property
    def offset_bytes(self) -> int:
        """Return the offset of the next chunk."""
        return self._offset_bytes

    def take(self, chunk: InstallSnapshot, machine: SnapshotMachine) -> tuple[list[DiskJob], bool]:
        """Return the disk jobs for a chunk, and whether to acknowledge it at once.

        Otherwise it is acknowledged when the disk has taken it. Raise ProtocolError for bytes that
        no machine of this kind wrote; the caller must then call `abandon`.
        """
        jobs: list[DiskJob] = []
        if chunk.snapshot != self._snapshot or chunk.size_bytes != self._size_bytes:
            if chunk.offset_bytes != 0:
                self._leader_id = chunk.sender
                return [], True
            self._forget()
            self._snapshot = chunk.snapshot
            self._restoration = machine.restorer()
            self._size_bytes = chunk.size_bytes
            jobs.append(BeginSnapshot(origin=SnapshotOrigin.RECEIVED, snapshot=chunk.snapshot))
        self._leader_id = chunk.sender
        if chunk.offset_bytes != self._offset_bytes or not chunk.data:
            return jobs, not self.is_disk_busy
        self.unrestored.extend(self._blocks.feed(chunk.data))
        self._offset_bytes += len(chunk.data)
        jobs.append(WriteSnapshot(origin=SnapshotOrigin.RECEIVED, data=chunk.data))
        if self._offset_bytes == self._size_bytes:
            self._blocks.check_end()
            jobs.append(FinishSnapshot(origin=SnapshotOrigin.RECEIVED, snapshot=chunk.snapshot))
        self._held_jobs += jobs
        return self.restore(), False

    def restore(self) -> list[DiskJob]:
        """Restore blocks, and after the last return their disk jobs. Raise like `take`."""
        for block in self._budget.take("restore", self.unrestored):
            self._budget.spend(min(len(block) // RECORD_BYTES, 2 * BLOCK_COST), len(block))
            if self._restoration is not None:
                self._restoration.take(block)
        if self.unrestored:
            return []
        jobs, self._held_jobs = self._held_jobs, []
        self._jobs_under_way_count += len(jobs)
        return jobs

    def job_done(self, done: JobDone) -> bool:
        """Handle a finished job. Return True if the complete snapshot is durable."""
        self._jobs_under_way_count = max(0, self._jobs_under_way_count - 1)
        return isinstance(done.job, FinishSnapshot) and done.job.snapshot == self._snapshot

    def no_space(self) -> None:
        """Forget the incomplete snapshot, because the disk is full."""
        self._jobs_under_way_count = max(0, self._jobs_under_way_count - 1)
        self._forget()

    @property
    def is_disk_busy(self) -> bool:
        """Return True if the disk has not finished all jobs yet."""
        return self._jobs_under_way_count > 0 or bool(self._held_jobs)

    def finish(self) -> NodeMachine:
        """Return the machine with the received state. Raise ProtocolError if it is incomplete."""
        restoration, self._restoration = self._restoration, None
        self._forget()
        if restoration is None:
            raise ProtocolError("no snapshot is being received")
        return restoration.machine()

    def abandon(self) -> list[DiskJob]:
        """Discard the incomplete snapshot."""
        return [] if self._snapshot is None else self.discard()

    def discard(self) -> list[DiskJob]:
        """Like `abandon`, but also for a file that was begun just before `no_space`."""
        self._forget()
        self._jobs_under_way_count += 1
        return [DiscardSnapshot(origin=SnapshotOrigin.RECEIVED)]

    def _forget(self) -> None:
        if self._restoration is not None:
            self.unused.append(self._restoration)
        self.unrestored.clear()
        self._held_jobs = []
        self._snapshot = None
        self._restoration = None
        self._blocks = BlockReader()
        self._offset_bytes = 0
        self._size_bytes = 0


class InstalledSnapshot:
    """A snapshot from the leader that is complete and durable, with the state it holds."""

    __slots__ = ("leader_id", "machine", "snapshot")

    def __init__(self, snapshot: SnapshotMeta, leader_id: int, machine: NodeMachine) -> None:
        self.snapshot = snapshot
        self.leader_id = leader_id
        self.machine = machine


class NodeSnapshots:
    """Connects the algorithm, which decides about snapshots, to the disk, which holds them.

    `may_be_due` is False as long as `begin_if_due` would do nothing.
    """

    def __init__(self, driver: Driver, maker: SnapshotMaker, budget: Budget) -> None:
        self.may_be_due = True
        self.malformed_count = 0
        self._driver = driver
        self._raft = driver.raft
        self._maker = maker
        self._receiver = SnapshotReceiver(budget)
        self._budget = budget
        self.unused = self._receiver.unused
        self._lacks_space = False
        # Whether the next snapshot must not be put off, and the last forget in the unfinished one.
        self._is_urgent = False
        self._forgotten_index = 0
        self._jobs: list[DiskJob] = []

    @property
    def incoming_index(self) -> int:
        """Return the index of the snapshot that is being received, or 0."""
        snapshot = self._receiver.snapshot
        return snapshot.index if snapshot is not None else 0

    def take_jobs(self) -> tuple[DiskJob, ...]:
        """Go on restoring and freeing states, and return the disk jobs since the last call."""
        if self._receiver.unrestored:
            try:
                self._jobs.extend(self._receiver.restore())
            except ProtocolError:
                self._abandon_malformed()
        if self.unused and self._budget.allows("free"):
            self._budget.spend(BLOCK_COST)
            if not self.unused[-1].free_part():
                self.unused.pop()
        jobs, self._jobs = self._jobs, []
        return tuple(jobs)

    def applied(self, entries: Sequence[LogEntry], cost: int) -> None:
        """Count committed entries that were applied with this cost (see `budget.py`).

        A restart repeats their work, so a large transaction counts as many entries.
        """
        self.may_be_due = True
        self._maker.applied(max(len(entries), cost // ENTRY_COST), size_bytes(entries))

    def add_unused_log_bytes(self, unused_bytes: int) -> None:
        """Count unused space in the log's files; see `Node.add_unused_log_bytes`."""
        self.may_be_due = True
        self._maker.add_unused_log_bytes(unused_bytes)

    def begin_if_due(
        self, machine: NodeMachine, applied_index: int, configuration: tuple[int, Configuration]
    ) -> None:
        """Begin a snapshot of the machine if enough entries were applied since the last one.

        A new snapshot replaces the file that a slow follower may be receiving, which would have to
        start again and might never catch up. So a leader puts it off for a while in that case,
        unless it was requested: the follower may be unable to catch up at all.
        """
        maker = self._maker
        self.may_be_due = maker.is_due()
        if not self.may_be_due:
            return
        if self._raft.has_follower_catching_up and not (self._is_urgent or maker.is_overdue()):
            return
        if not self._budget.allows("begin snapshot"):
            return
        index, in_force = configuration
        snapshot = SnapshotMeta(
            index=applied_index,
            term=self._raft.state.log.term_at(applied_index),
            configuration_index=index,
            configuration=in_force,
        )
        self._is_urgent = False
        self._forgotten_index = machine.forgotten_revision
        self._jobs.extend(maker.begin(machine, snapshot))

    def request_own(self, is_wanted: bool) -> None:
        """Request a snapshot of the machine if `is_wanted`, even after few entries."""
        if is_wanted:
            self.may_be_due = self._is_urgent = True
            self._maker.request()

    def read_chunks(self, chunks: Sequence[ChunkWanted]) -> None:
        """Read these chunks from the disk for followers."""
        for wanted in chunks:
            self._jobs.append(ReadChunk(wanted=wanted, length_bytes=CHUNK_BYTES))

    def receive(self, chunk: InstallSnapshot, machine: SnapshotMachine, now_us: int) -> None:
        """Store a chunk from the leader, and acknowledge it once it is stored.

        While the disk is full, chunks are ignored. The leader sends them again later.
        """
        if self._lacks_space:
            return
        try:
            jobs, acknowledge_now = self._receiver.take(chunk, machine)
        except ProtocolError:
            self._abandon_malformed()
            return
        self._jobs.extend(jobs)
        if acknowledge_now:
            offset_bytes = self._receiver.offset_bytes
            if chunk.snapshot != self._receiver.snapshot:
                offset_bytes = 0
            stored = ChunkStored(chunk.sender, chunk.snapshot.index, offset_bytes)
            self._driver.step(stored, now_us)

    def job_done(self, done: JobDone, now_us: int) -> SnapshotMeta | InstalledSnapshot | None:
        """Handle a finished job. Return a snapshot that is now durable, or None.

        It is an InstalledSnapshot if the leader sent it, else the metadata of the node's own.
        """
        self.may_be_due = True
        if isinstance(done.job, ReadChunk):
            self._on_chunk_read(done, now_us)
            return None
        if done.no_space:
            self._on_no_space(_origin(done.job))
            return None
        if _origin(done.job) is SnapshotOrigin.OWN:
            self._budget.spend(BLOCK_COST)
            jobs, snapshot = self._maker.job_done(done)
            self._jobs.extend(jobs)
            if snapshot is not None:
                self._driver.step(SnapshotSaved(snapshot, self._forgotten_index), now_us)
            return snapshot
        return self._on_received(done, now_us)

    def is_log_too_long(self) -> bool:
        """Return True if the log must not grow now; see `SnapshotMaker`."""
        return self._maker.is_log_too_long()

    def has_space(self) -> None:
        """Start writing snapshots again, because the disk has free space."""
        self._lacks_space = False
        self.may_be_due = True
        self._maker.has_space()

    def _abandon_malformed(self) -> None:
        self.malformed_count += 1
        self._jobs.extend(self._receiver.abandon())

    def _on_no_space(self, origin: SnapshotOrigin) -> None:
        if origin is SnapshotOrigin.OWN:
            self._maker.no_space()
        else:
            self._lacks_space = True
            self._receiver.no_space()

    def discard_own(self) -> None:
        """Discard the unfinished snapshot, because the leader's snapshot replaces the state."""
        self._jobs.extend(self._maker.abandon())

    def discard_received(self) -> None:
        """Discard what a broken transfer has left on the disk, if anything."""
        self._jobs.extend(self._receiver.discard())

    def _on_chunk_read(self, done: JobDone, now_us: int) -> None:
        if not isinstance(done.job, ReadChunk) or done.chunk is None:
            return
        chunk = done.chunk
        wanted = done.job.wanted
        if chunk.snapshot is None:
            self._driver.step(ChunkGone(wanted), now_us)
        else:
            read = ChunkRead(wanted, chunk.snapshot, chunk.size_bytes, chunk.data)
            self._driver.step(read, now_us)

    def _on_received(self, done: JobDone, now_us: int) -> InstalledSnapshot | None:
        receiver = self._receiver
        is_whole = receiver.job_done(done)
        snapshot, leader_id = receiver.snapshot, receiver.leader_id
        if snapshot is None:
            return None
        if not is_whole:
            if not receiver.is_disk_busy:
                stored = ChunkStored(leader_id, snapshot.index, receiver.offset_bytes)
                self._driver.step(stored, now_us)
            return None
        try:
            machine = receiver.finish()
        except ProtocolError:
            self.malformed_count += 1
            return None
        return InstalledSnapshot(snapshot, leader_id, machine)


def _origin(job: DiskJob) -> SnapshotOrigin:
    if isinstance(job, (BeginSnapshot, WriteSnapshot, FinishSnapshot, DiscardSnapshot)):
        return job.origin
    raise TypeError(f"{type(job).__name__} is not a job that writes a snapshot")
