"""The disk of a replica in the search."""

from dataclasses import dataclass

from raftpi.raft.log import LogEntry, SnapshotMeta
from raftpi.raft.ready import Batch, HardState


@dataclass(frozen=True, slots=True, kw_only=True)
class DiskContents:
    """What is on disk: the entries after `snapshot`, which the log names, and the hard state."""

    hard_state: HardState
    entries: tuple[LogEntry, ...]
    snapshot: SnapshotMeta | None = None

    def written(self, batch: Batch) -> "DiskContents":
        """Return the disk after this batch was written, by the rules of `Batch`."""
        entries, snapshot = self.entries, self.snapshot
        if batch.snapshot is not None:
            snapshot = batch.snapshot
            matches = any(
                one.index == snapshot.index and one.term == snapshot.term for one in entries
            )
            entries = tuple([one for one in entries if matches and one.index > snapshot.index])
        if batch.entries:
            first_index = batch.entries[0].index
            entries = tuple([one for one in entries if one.index < first_index]) + batch.entries
        hard_state = batch.hard_state if batch.hard_state is not None else self.hard_state
        return DiskContents(hard_state=hard_state, entries=entries, snapshot=snapshot)

    @property
    def last_index(self) -> int:
        """The last index of the log on disk."""
        if self.entries:
            return self.entries[-1].index
        return self.snapshot.index if self.snapshot is not None else 0
