"""What an earlier cluster may have given to programs, as far as anybody still knows."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from raftpi.command import Item
from raftpi.errors import DirectoryRefused, NewerVersion, RaftpiError
from raftpi.fsck.held_state import HeldState, read_held_state, voters_of
from raftpi.health.verdict import cannot_tell, require_safe
from raftpi.kv.first_state import LastingState
from raftpi.storage.directory import DataDirectory
from raftpi.storage.disk import Disk


@dataclass(frozen=True, slots=True, kw_only=True)
class Bounds:
    """What a new cluster must respect. An operator, a backup and each directory know a part.

    - `min_revision`: all new revisions and tokens must be above it
    - `longest_ttl_ms`: a program may trust a lock for so long
    - `clusters`: the ids of earlier clusters, whose boards may be switched on again
    - `voters`: ids and names of the nodes that had a vote
    - `unread`: the directories that are too damaged to say any of this
    """

    min_revision: int = 0
    longest_ttl_ms: int = 0
    clusters: tuple[int, ...] = ()
    voters: tuple[tuple[int, str], ...] = ()
    unread: tuple[str, ...] = ()

    def state_with(self, items: Iterable[Item], leases: Mapping[int, int]) -> LastingState:
        """Return the state with which a new cluster begins: these keys, within these bounds."""
        return LastingState(
            items=items,
            leases=leases,
            revision=self.min_revision,
            longest_ttl_ms=self.longest_ttl_ms,
        )


def highest(*parts: Bounds) -> Bounds:
    """Return the bounds that respect all of these."""
    return Bounds(
        min_revision=max(part.min_revision for part in parts),
        longest_ttl_ms=max(part.longest_ttl_ms for part in parts),
        clusters=tuple(dict.fromkeys(one for part in parts for one in part.clusters)),
        voters=tuple(voter for part in parts for voter in part.voters),
        unread=tuple(path for part in parts for path in part.unread),
    )


def bounds_of(held: HeldState) -> Bounds:
    """Return what one data directory knows."""
    replaced = () if held.configuration is None else held.configuration.replaced_clusters
    return Bounds(
        min_revision=held.last_index,
        longest_ttl_ms=held.longest_ttl_ms,
        clusters=(*replaced, held.identity.cluster_id),
        voters=tuple(voters_of(held).items()),
        unread=(held.path,) if held.damage and held.configuration is None else (),
    )


def bounds_in(disk: Disk, paths: Iterable[str]) -> Bounds:
    """Return what these data directories know. Raises Refused: see `check_is_lost`."""
    found = Bounds()
    for path in paths:
        try:
            found = highest(found, bounds_of(read_held_state(disk, path)[0]))
        except DirectoryRefused:
            continue  # it is missing or empty
        except (RaftpiError, OSError) as error:
            check_is_lost(path, error)
            found = highest(found, Bounds(unread=(path,)))
    return found


def check_is_lost(path: str, error: Exception) -> None:
    """Raise Refused if a directory could not be read, although its content may be whole.

    Damage does not stop a new cluster, because it is the usual reason for one.
    """
    reason = f"which locks, revisions and clusters {path} knows: {error}"
    if isinstance(error, NewerVersion):
        require_safe(cannot_tell(reason, "Install that version, or move the directory away"))
    if isinstance(error.__cause__ or error, PermissionError):
        require_safe(cannot_tell(reason, "Use sudo, or give it the owner of the data directory"))


def set_aside_paths(disk: Disk, path: str) -> list[str]:
    """Return the earlier contents of a data directory, which need not exist."""
    return DataDirectory(disk, path).set_aside_paths() if disk.exists(path) else []
