"""What the history tells about the keys of an import."""

from functools import cached_property
from itertools import groupby
from operator import attrgetter
from typing import TYPE_CHECKING

from raftpi.errors import PermissionDenied
from raftpi.history import HistoryChange

if TYPE_CHECKING:
    from raftpi.client import Client


class PrefixHistory:
    """Reads the history of a prefix when it is first needed, which most imports never do.

    Without the right to read it, it is empty. All members raise what `Client.history` does.
    """

    def __init__(self, client: "Client", prefix: bytes) -> None:
        self._client, self._prefix = client, prefix

    @cached_property
    def last_changes(self) -> dict[bytes, HistoryChange]:
        """The last change of each key, also of a deleted key."""
        return {change.key: change for change in self._changes}

    def last_revision(self, key: bytes) -> int:
        """Return the revision of a key's last change, or 0 if the history lacks it."""
        change = self.last_changes.get(key)
        return change.revision if change else 0

    def changes_after(self, revision: int) -> list[HistoryChange]:
        """Return the changes that are later than a revision."""
        return [change for change in self._changes if change.revision > revision]

    def revert_at(self, revision: int) -> list[HistoryChange]:
        """Return the changes of a revision if they put the whole prefix back as it was before."""
        revert = [change for change in self._changes if change.revision == revision]
        values: dict[bytes, bytes | None] = {}
        differing: set[bytes] = set()
        earlier = (change for change in reversed(self._changes) if change.revision <= revision)
        for _, changes in groupby(earlier if revert else (), attrgetter("revision")):
            for change in changes:
                if values.setdefault(change.key, change.value) == change.old_value:
                    differing.discard(change.key)
                else:
                    differing.add(change.key)
            if not differing:
                return revert
        return []

    @cached_property
    def _changes(self) -> tuple[HistoryChange, ...]:
        try:
            return self._client.history(self._prefix, prefix=True).changes
        except PermissionDenied:
            return ()
