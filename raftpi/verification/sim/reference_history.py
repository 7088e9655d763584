"""A second, plain implementation of the history of keys, which loses nothing.

It does not model the limits. So an answer may lack changes, but only if it says so.
"""

from raftpi.attribution import UNKNOWN, attribution_length, unpack_attribution
from raftpi.history import ChangeKind, Forgotten, HistoryChange

# The value of a key and whether it has a lease, or None if the key does not exist.
KeyState = tuple[bytes, bool] | None


class ReferenceHistory:
    """All changes by key, and all calls of `forget`, each in their order."""

    def __init__(self) -> None:
        self.changes: dict[bytes, list[HistoryChange]] = {}
        self.forgotten: list[Forgotten] = []
        self._revision = 0
        self._attribution = UNKNOWN

    def begin_entry(self, revision: int, logged: bytes) -> None:
        """Note the entry to which the next calls belong."""
        self._revision = revision
        self._attribution = logged[: attribution_length(logged)] or UNKNOWN

    def note(self, key: bytes, before: KeyState, after: KeyState) -> None:
        """Note what the entry has done to a key, if that is a change."""
        old, new = (None if state is None or state[1] else state[0] for state in (before, after))
        if old == new:
            return
        kind = ChangeKind.CHANGED
        if old is None:
            kind = ChangeKind.CREATED if before is None else ChangeKind.LOST_TTL
        elif new is None:
            kind = ChangeKind.DELETED if after is None else ChangeKind.GOT_TTL
        time_s, is_synchronised, author = unpack_attribution(self._attribution)
        self.changes.setdefault(key, []).append(
            HistoryChange(
                key=key,
                revision=self._revision,
                kind=kind,
                old_value=old,
                value=new,
                time_s=time_s,
                time_is_synchronised=is_synchronised,
                author=author,
            )
        )

    def forget(self, name: bytes, is_prefix: bool) -> None:
        """Note that the entry forgets."""
        time_s, is_synchronised, author = unpack_attribution(self._attribution)
        self.forgotten.append(
            Forgotten(
                name=name,
                is_prefix=is_prefix,
                revision=self._revision,
                time_s=time_s,
                time_is_synchronised=is_synchronised,
                author=author,
            )
        )

    def last_forget(self, key: bytes, revision: int) -> int:
        """Return the last revision up to this one at which the key was forgotten, or 0."""
        return max(
            (
                one.revision
                for one in self.forgotten
                if one.revision <= revision
                and (key.startswith(one.name) if one.is_prefix else key == one.name)
            ),
            default=0,
        )
