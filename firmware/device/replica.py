"""Runs `Raft` with the link, the log file and the store."""

from collections.abc import Callable

from firmware.device import protocol
from firmware.device.link import Link
from firmware.device.log_file import Contents, LogFile
from firmware.device.messages import Codec
from firmware.device.protocol import Result
from firmware.device.store import IMAGE_BYTES, Store
from raftpi.raft import events
from raftpi.raft.driver import Driver
from raftpi.raft.log import SnapshotMeta
from raftpi.raft.messages import InstallSnapshot, Message, RequestPreVote, RequestVote
from raftpi.raft.raft import Raft
from raftpi.raft.ready import Batch, ChunkWanted, Ready
from raftpi.raft.state import Limits

# The sizes keep datagrams within MAX_DATAGRAM_BYTES. A socket holds four datagrams, so three
# AppendEntries and a heartbeat can wait there while the follower erases flash.
LIMITS = Limits(append_bytes=448, inflight_count=3, trailing_count=8)
CHUNK_BYTES = 512
# Snapshots bound the heap. One is due after this many entries, or twice as many for a leader whose
# follower is catching up.
SNAPSHOT_ENTRY_COUNT = 24
# Votes and replaced entries lead to no snapshot. This limit keeps them from filling the flash.
MAX_RECORD_COUNT = 200


class Random:
    """Random numbers for `Raft`, made from random bytes."""

    def __init__(self, random_bytes: Callable[[int], bytes]) -> None:
        self._random_bytes = random_bytes

    def below(self, limit: int) -> int:
        return int.from_bytes(self._random_bytes(4), "little") % limit

    def random(self) -> float:
        return self.below(65536) / 65536


class Replica:
    """One `Raft`, and all that it asks its driver to do.

    After `tick`, `applied` has the commands that it applied with their results, and `reads` the id
    of each read that it decided, with whether the store may answer it.
    """

    def __init__(
        self,
        *,
        replica_id: int,
        contents: Contents,
        store: Store,
        log_file: LogFile,
        link: Link,
        codec: Codec,
        clock: Callable[[], int],
        random: Random,
    ) -> None:
        """Start from `contents`. `store` holds their snapshot, if any."""
        self.raft = Raft(
            replica_id=replica_id,
            hard_state=contents.hard_state,
            entries=contents.entries,
            snapshot=contents.snapshot,
            random=random,
            now_us=clock(),
            start_id=1 + random.below(0xFFFFFFFF),
            limits=LIMITS,
        )
        self.store = store
        self.applied_index = self.raft.state.snapshot_index
        self.applied: list[tuple[bytes, Result]] = []
        self.reads: list[tuple[int, bool]] = []
        self._driver = Driver(self.raft)
        self._log_file = log_file
        self._link = link
        self._codec = codec
        self._clock = clock
        self._random = random
        # The snapshot that is arriving: from which term and index, and how far.
        self._arriving_id = (0, 0)
        self._arrived_bytes = 0

    def step(self, event: events.Event) -> Ready:
        return self._driver.step(event, self._clock())

    def receive(self, message: Message) -> None:
        # Refusals of members in doubt could fill the candidate's socket before the votes arrive.
        if self.raft.state.doubt_id != 0 and isinstance(message, (RequestPreVote, RequestVote)):
            return
        self.step(message)

    def next_deadline_us(self) -> int | None:
        return self._clock() if self._driver.has_output else self.raft.next_deadline_us()

    def tick(self) -> None:
        """Step the timers, and do all that follows from the steps since the last call."""
        self.applied, self.reads = [], []
        self._driver.tick(self._clock())
        self._apply()
        while self._driver.has_output:
            output = self._driver.take()
            # `Raft` takes a new snapshot for durable, so nothing may be sent before it is.
            if any(batch.snapshot is not None for batch in output.batches):
                self._write(output.batches, replace_file=True)
                self._send(output.messages)
            else:
                self._send(output.messages)
                is_at_snapshot = self.applied_index == self.raft.state.snapshot_index
                self._write(output.batches, is_at_snapshot and self._is_file_long())
            for wanted in output.chunks_wanted:
                self._read_chunk(wanted)
            for chunk in output.chunks_received:
                self._store_chunk(chunk)
            self._apply()
            # A leader's read index is committed, and so it is applied now.
            self.reads += [(read.read_id, True) for read in output.reads]
            self.reads += [(read_id, False) for read_id in output.reads_lost]

    def _send(self, messages: list[Message]) -> None:
        if not messages:
            return
        # Of six answers at once, a socket loses the last two. They must not always be the same.
        peers = sorted(self._link.peers)
        first = self._random.below(len(peers))
        for peer in peers[first:] + peers[:first]:
            for message in messages:
                if message.receiver == peer:
                    kind, body = self._codec.pack_message(message)
                    self._link.send(peer, kind, body)

    def _write(self, batches: list[Batch], replace_file: bool) -> None:
        """Write all batches at once. Together they lead to the present state.

        The file can be replaced only while nothing after the snapshot is applied: then the store is
        its image.
        """
        if not batches:
            return
        state, log = self.raft.state, self.raft.state.log
        if replace_file:
            entries = log.between(state.snapshot_index + 1, log.last_index)
            self._log_file.replace(
                Contents(
                    hard_state=state.hard_state,
                    entries=entries,
                    snapshot=state.snapshot,
                    image=memoryview(self.store.image),
                )
            )
        else:
            entries = log.between(state.durability.durable_index + 1, log.last_index)
            self._log_file.append(state.hard_state, entries)
        self.step(events.Persisted(batches[-1].number))

    def _is_file_long(self) -> bool:
        return self._log_file.record_count > MAX_RECORD_COUNT

    def _apply(self) -> None:
        state, log = self.raft.state, self.raft.state.log
        if self.applied_index == state.commit_index and not self._is_file_long():
            return
        for entry in log.between(self.applied_index + 1, state.commit_index):
            command = protocol.decode_command(entry.command)
            if command is not None:
                self.applied.append((entry.command, self.store.apply(entry.index, command)))
        index = self.applied_index = state.commit_index
        configuration_index, configuration = log.configuration_at(index)
        limit = SNAPSHOT_ENTRY_COUNT * (2 if self.raft.has_follower_catching_up else 1)
        # A configuration takes as much heap as several commands, so they must not pile up.
        has_new_configuration = configuration_index > max(1, state.snapshot_index)
        if has_new_configuration or self._is_file_long():
            limit = 1
        if index - state.snapshot_index >= limit:
            snapshot = SnapshotMeta(
                index=index,
                term=log.term_at(index),
                configuration_index=configuration_index,
                configuration=configuration,
            )
            self.step(events.SnapshotSaved(snapshot))

    def _read_chunk(self, wanted: ChunkWanted) -> None:
        snapshot = self.raft.state.snapshot
        if snapshot is None or snapshot.index != wanted.snapshot_index:
            self.step(events.ChunkGone(wanted))
            return
        size_bytes = min(CHUNK_BYTES, IMAGE_BYTES - wanted.offset_bytes)
        data = self._log_file.read_chunk(wanted.offset_bytes, size_bytes)
        self.step(events.ChunkRead(wanted, snapshot, IMAGE_BYTES, data))

    def _store_chunk(self, chunk: InstallSnapshot) -> None:
        index = chunk.snapshot.index
        if self._arriving_id != (chunk.term, index):
            self._arriving_id, self._arrived_bytes = (chunk.term, index), 0
        if chunk.offset_bytes == self._arrived_bytes:
            self._log_file.store_chunk(chunk.data, is_first=chunk.offset_bytes == 0)
            self._arrived_bytes += len(chunk.data)
        if self._arrived_bytes < IMAGE_BYTES:
            self.step(events.ChunkStored(chunk.sender, index, self._arrived_bytes))
        elif not self.step(events.SnapshotReceived(chunk.snapshot, chunk.sender)).refusal:
            self._log_file.load_chunks(self.store.image)
            self.applied_index = index
