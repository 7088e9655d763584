"""What an earlier cluster may have given to programs, as far as anybody still knows."""

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass

from raftpi.command import Item
from raftpi.coordination import COORDINATION_LEVEL, FIRST_LEVEL
from raftpi.errors import RaftpiError
from raftpi.fsck.held_state import HeldState, read_held_state
from raftpi.kv.first_state import LastingState
from raftpi.storage.directory import DataDirectory
from raftpi.storage.disk import Disk


@dataclass(frozen=True, slots=True, kw_only=True)
class Bounds:
    """What a new cluster must respect. An operator, a backup and each directory know a part.

    - `min_revision`: all new revisions and tokens must be above it
    - `longest_ttl_ms`: a program may trust a lock for so long
    - `level`: the feature level. Only from the second one on, there can be a pause for locks
    """

    min_revision: int = 0
    longest_ttl_ms: int = 0
    level: int = FIRST_LEVEL

    def state_with(self, items: Iterable[Item]) -> LastingState:
        """Return the state with which a new cluster begins: these keys, within these bounds."""
        return LastingState(
            items=items,
            revision=self.min_revision,
            level=self.level,
            longest_ttl_ms=self.longest_ttl_ms,
        )


def operator_bounds(min_revision: int = 0, longest_ttl_ms: int = 0) -> Bounds:
    """Return what an operator says. Who names a time to live says that there were locks."""
    level = COORDINATION_LEVEL if longest_ttl_ms else FIRST_LEVEL
    return Bounds(min_revision=min_revision, longest_ttl_ms=longest_ttl_ms, level=level)


def highest(*parts: Bounds) -> Bounds:
    """Return the bounds that respect all of these."""
    return Bounds(
        min_revision=max(part.min_revision for part in parts),
        longest_ttl_ms=max(part.longest_ttl_ms for part in parts),
        level=max(part.level for part in parts),
    )


def bounds_of(held: HeldState) -> Bounds:
    """Return what one data directory knows."""
    return Bounds(
        min_revision=held.last_index, longest_ttl_ms=held.longest_ttl_ms, level=held.level
    )


def bounds_in(disk: Disk, paths: Iterable[str]) -> Bounds:
    """Return what those of these data directories know that can be read."""
    found = Bounds()
    for path in paths:
        with suppress(RaftpiError, OSError):
            found = highest(found, bounds_of(read_held_state(disk, path)[0]))
    return found


def set_aside_paths(disk: Disk, path: str) -> list[str]:
    """Return the earlier contents of a data directory, which need not exist."""
    return DataDirectory(disk, path).set_aside_paths() if disk.exists(path) else []
