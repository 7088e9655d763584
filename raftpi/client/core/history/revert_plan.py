"""Decides from pages of the history which transaction puts keys back to a revision."""

from collections.abc import Sequence

from raftpi.command import Delete, Put
from raftpi.coordination import RECORD_PREFIXES, TRANSACTION_COUNT, RevisionIs, Transaction
from raftpi.errors import Refused
from raftpi.history import ChangeKind, Forgotten, HistoryPage, KeyHistory, RevertedKey
from raftpi.text import named_keys

# Each key needs a condition and an operation.
KEY_COUNT = TRANSACTION_COUNT // 2
_NO_TTL_KEYS = "Deleted keys with a TTL do not come back. "
_USE_BACKUP = "To take the values from a backup, use `raftpi restore --prefix`"


def refuse_reserved(keys: Sequence[bytes]) -> None:
    """Raise Refused for raftpi's own records, whose old values are no longer true."""
    if reserved := [key for key in keys if key.startswith(RECORD_PREFIXES)]:
        raise Refused(
            f"raftpi's own records are never reverted: {named_keys(reserved)}. "
            "To stop or start a service, use `raftpi one-board`"
        )


class RevertPlan:
    """Takes the pages of a key or a prefix. `take` and `transaction` raise Refused.

    `to` is the revision to go back to. If it was None, the first page sets it to the revision
    before the last change of its key. `last_revisions` has that of each changed key's last change.
    `first_creations` has the keys to delete that `absence_proof.py` must still check, each with the
    revision of its oldest record.
    """

    def __init__(self, name: bytes, to: int | None, *, is_prefix: bool) -> None:
        self.to = to
        self.changes: list[RevertedKey] = []
        self.last_revisions: dict[bytes, int] = {}
        self.first_creations: dict[bytes, int] = {}
        self.forgotten: tuple[Forgotten, ...] = ()
        self.name = name
        self.is_prefix = is_prefix
        self._conditions: list[RevisionIs] = []
        self._with_ttl: list[bytes] = []
        self._size_bytes = 0

    def take(self, page: HistoryPage) -> None:
        """Add the keys of the next page."""
        if not self.is_prefix and any(key.has_ttl for key in page.keys):
            raise _ttl_refusal([self.name])
        if self.to is None:
            self.to = self._before_last_change(page)
        elif not self.is_prefix and not any(key.revision or key.changes for key in page.keys):
            raise self._no_change(page)
        if self.to > page.revision:
            raise Refused(f"there is no revision {self.to} yet: the newest is {page.revision}")
        if self.to < page.complete_after:
            single = "A single key may reach further. " if self.is_prefix else ""
            raise Refused(
                f"the history of {named_keys([self.name])} reaches back only to revision "
                f"{page.complete_after}, so nothing was changed. {single}{_USE_BACKUP}"
            )
        self.forgotten = page.forgotten
        for key in page.keys:
            self._take_key(key, self.to)
        if len(self.changes) > KEY_COUNT or self._size_bytes > page.transaction_bytes:
            raise Refused(
                f"a revert is one transaction, which holds {KEY_COUNT} keys and "
                f"{page.transaction_bytes} bytes. This revert needs more, so nothing was changed. "
                f"{_USE_BACKUP}"
            )

    def transaction(self) -> Transaction:
        """Return the transaction, after the last page. It may have no operations."""
        refuse_reserved([change.key for change in self.changes])
        if self._with_ttl:
            raise _ttl_refusal(self._with_ttl)
        operations = [
            Delete(change.key) if change.value is None else Put(change.key, change.value)
            for change in self.changes
        ]
        return Transaction(conditions=tuple(self._conditions), operations=tuple(operations))

    def _before_last_change(self, page: HistoryPage) -> int:
        changes = [change for key in page.keys for change in key.changes]
        if not changes:
            raise self._no_change(page)
        return changes[-1].revision - 1

    def _no_change(self, page: HistoryPage) -> Refused:
        """Return the refusal for a single key that has no history."""
        name = named_keys([self.name])
        exists = any(key.revision for key in page.keys)
        if exists:
            text = f"the history has no change of {name}"
        else:
            text = f"there is no key {name}, and the history has no change of it"
        text += f" after revision {page.complete_after}"
        if page.forgotten:
            return Refused(f"{text}: its old values were forgotten")
        if self.name.endswith(b"/"):
            return Refused(f"{text}. For all keys that start with it, revert it as a prefix")
        return Refused(f"{text}. {'' if exists else _NO_TTL_KEYS}{_USE_BACKUP}")

    def _take_key(self, key: KeyHistory, to: int) -> None:
        later = [change for change in key.changes if change.revision > to]
        if key.has_ttl or _may_have_had_ttl(key, to):
            self._with_ttl.append(key.key)
            return
        if not later or later[0].old_value == later[-1].value:
            return
        value = later[0].old_value
        if value is None and len(later) == len(key.changes) and later[0].revision > to + 1:
            self.first_creations[key.key] = later[0].revision
        self.changes.append(RevertedKey(key=key.key, old_value=later[-1].value, value=value))
        self.last_revisions[key.key] = later[-1].revision
        self._conditions.append(RevisionIs(key.key, key.revision))
        self._size_bytes += 2 * len(key.key) + len(value or b"")


def _may_have_had_ttl(key: KeyHistory, revision: int) -> bool:
    """Return whether the changes of a key suggest that it had a TTL at this revision.

    The history does not have when such a key was created or has expired.
    """
    earlier = [change for change in key.changes if change.revision <= revision]
    following = key.changes[len(earlier)] if len(earlier) < len(key.changes) else None
    if following is not None and following.kind is ChangeKind.LOST_TTL:
        return True
    if following is not None and following.revision == revision + 1:
        return False
    return bool(earlier) and earlier[-1].kind is ChangeKind.GOT_TTL


def _ttl_refusal(keys: Sequence[bytes]) -> Refused:
    return Refused(
        "nothing was changed, because the history keeps no values with a TTL, and these keys have "
        f"a TTL now or had a TTL at that revision: {named_keys(keys)}"
    )
