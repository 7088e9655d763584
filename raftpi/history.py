"""The history of keys as programs see it, its queries, and the bytes of their answers.

It belongs to feature level 3, see docs/FORMAT.md. `kv/history.py` keeps it on the nodes.
"""

import reprlib
from collections.abc import Sequence
from enum import Enum
from functools import lru_cache
from typing import Any, NamedTuple

import msgpack

from raftpi.attribution import Author, unpack_attribution
from raftpi.errors import ProtocolError
from raftpi.frozen import frozen_dataclass
from raftpi.text import WithKey


class ChangeKind(Enum):
    """What a change has done to a key. A value that has a TTL or a lease is never kept."""

    CREATED = "created"
    CHANGED = "changed"
    DELETED = "deleted"
    GOT_TTL = "got_ttl"
    LOST_TTL = "lost_ttl"


# Nodes store and send a kind as its position here.
KINDS = tuple(ChangeKind)


@frozen_dataclass(kw_only=True)
class HistoryChange(WithKey[str | None]):
    """A change of a key from `old_value` to `value`.

    A value is None if the key did not exist or had a TTL; `kind` tells which.

    `time_s`: seconds since 1970 by the clock of the leader, or None if that is unknown.
    `time_is_synchronised`: whether a time server had corrected that clock in the last nine hours.
    Otherwise the time may be wrong by years. Only revisions tell the order of changes.
    """

    key: bytes
    revision: int
    kind: ChangeKind
    old_value: bytes | None
    value: bytes | None
    time_s: int | None
    time_is_synchronised: bool
    author: Author


@frozen_dataclass(kw_only=True)
class Forgotten:
    """A call of `forget` for the key or prefix `name`. The other fields: see `HistoryChange`."""

    name: bytes
    is_prefix: bool
    revision: int
    time_s: int | None
    time_is_synchronised: bool
    author: Author


@frozen_dataclass(kw_only=True)
class History:
    """The last changes of keys up to `revision`, from `Client.history`.

    `changes` and `forgotten` are in the order of their revisions, the oldest first.
    `complete_after`: every change after this revision is in `changes`. Others may be missing.
    """

    revision: int
    complete_after: int
    changes: tuple[HistoryChange, ...]
    forgotten: tuple[Forgotten, ...]


@frozen_dataclass(kw_only=True)
class RevertedKey(WithKey[str | None]):
    """A key that a revert changes from `old_value` to `value`. None: the key does not exist."""

    key: bytes
    old_value: bytes | None
    value: bytes | None


@frozen_dataclass(kw_only=True)
class Reverted:
    """The result of `Client.revert`, which has put `changes` back to the revision `to`.

    `revision`: that of the transaction, or 0 after a dry run or if nothing had to change.
    `keys_with_ttl`: keys of the prefix that were written with a TTL since, and stay as they are.
    `other_keys`: the keys that were changed together with the last change of a single key, and
    stay as they are. It has only keys that the caller may write.
    """

    revision: int
    to: int
    changes: tuple[RevertedKey, ...]
    keys_with_ttl: tuple[bytes, ...] = ()
    other_keys: tuple[bytes, ...] = ()


# --- queries --------------------------------------------------------------------------------------


@frozen_dataclass(kw_only=True)
class ReadHistory:
    """Read a `HistoryPage` of the keys that begin with `prefix`, or with `exact` of that key.

    The keys come after `after_key`, and have changed after the revision `after`.
    """

    prefix: bytes
    exact: bool
    after_key: bytes = b""
    after: int = 0


@frozen_dataclass(kw_only=True)
class ReadChangedKeys:
    """Read which keys have a change at `revision` and begin with one of `prefixes`."""

    revision: int
    prefixes: tuple[bytes, ...] = (b"",)


HistoryQuery = ReadHistory | ReadChangedKeys

# The codes follow those of `command.py` and `coordination.py`.
_READ_HISTORY, _READ_CHANGED_KEYS = 5, 6
HISTORY_QUERY_START = (bytes([0x95, _READ_HISTORY]), bytes([0x93, _READ_CHANGED_KEYS]))


def pack_history_query(query: HistoryQuery) -> bytes:
    """Encode the query. It begins with one of HISTORY_QUERY_START."""
    if isinstance(query, ReadHistory):
        return _pack([_READ_HISTORY, query.prefix, query.exact, query.after_key, query.after])
    return _pack([_READ_CHANGED_KEYS, query.revision, query.prefixes])


def unpack_history_query(data: bytes) -> HistoryQuery:
    """Decode the query. Raise ProtocolError if it is malformed."""
    try:
        code, *fields = _unpack(data)
        _check((code, int))
        if code == _READ_HISTORY:
            prefix, exact, after_key, after = fields
            _check((prefix, bytes), (exact, bool), (after_key, bytes), (after, int))
            return ReadHistory(prefix=prefix, exact=exact, after_key=after_key, after=after)
        if code == _READ_CHANGED_KEYS:
            revision, prefixes = fields
            _check((revision, int), (prefixes, tuple), *[(one, bytes) for one in prefixes])
            return ReadChangedKeys(revision=revision, prefixes=prefixes)
    except _MALFORMED as error:
        raise ProtocolError(f"malformed query: {error}") from error
    raise ProtocolError(f"unknown query code {code}")


# --- answers --------------------------------------------------------------------------------------

# A revision, the position of its kind in KINDS, an attribution, and the old value.
ChangeRow = tuple[int, int, bytes, bytes | None]
# A key, its present revision, whether it has a TTL, its value unless it has, and its changes.
KeyRow = tuple[bytes, int, bool, bytes | None, Sequence[ChangeRow]]
# A name, whether it is a prefix, a revision, and an attribution.
ForgetRow = tuple[bytes, bool, int, bytes]


class KeyHistory(NamedTuple):
    """The last changes of a key, the oldest first. `revision` is 0 if the key does not exist."""

    key: bytes
    revision: int
    has_ttl: bool
    changes: tuple[HistoryChange, ...]


class HistoryPage(NamedTuple):
    """Keys with their changes up to `revision`, in the order of the keys.

    `complete_after` holds for this page. `transaction_bytes` is the limit of a transaction.
    """

    revision: int
    complete_after: int
    transaction_bytes: int
    keys: tuple[KeyHistory, ...]
    forgotten: tuple[Forgotten, ...]
    has_more: bool


def pack_history_page(
    *,
    revision: int,
    complete_after: int,
    transaction_bytes: int,
    keys: Sequence[KeyRow],
    forgets: Sequence[ForgetRow],
    has_more: bool,
) -> bytes:
    """Encode the answer to `ReadHistory`."""
    return _pack([revision, complete_after, transaction_bytes, keys, forgets, has_more])


def unpack_history_page(data: bytes) -> HistoryPage:
    """Decode the answer to `ReadHistory`. Raise ProtocolError if it is malformed."""
    try:
        revision, complete_after, transaction_bytes, keys, forgets, has_more = _unpack(data)
        _check((revision, int), (complete_after, int), (transaction_bytes, int), (has_more, bool))
        if has_more and not keys:
            raise ValueError("an empty page is not the last")
        return HistoryPage(
            revision=revision,
            complete_after=complete_after,
            transaction_bytes=transaction_bytes,
            keys=tuple([_key_history(*row) for row in keys]),
            forgotten=tuple([_forgotten(*row) for row in forgets]),
            has_more=has_more,
        )
    except _MALFORMED as error:
        raise ProtocolError(f"malformed history: {error}") from error


def pack_changed_keys(keys: Sequence[bytes]) -> bytes:
    """Encode the answer to `ReadChangedKeys`."""
    return _pack(list(keys))


def unpack_changed_keys(data: bytes) -> tuple[bytes, ...]:
    """Decode the answer to `ReadChangedKeys`. Raise ProtocolError if it is malformed."""
    try:
        keys = _unpack(data)
        _check(*[(key, bytes) for key in keys])
    except _MALFORMED as error:
        raise ProtocolError(f"malformed list of keys: {error}") from error
    return keys


_MALFORMED = (ValueError, TypeError, IndexError, msgpack.UnpackException)
_WITH_VALUE = (ChangeKind.CREATED, ChangeKind.CHANGED, ChangeKind.LOST_TTL)
# The changes of a page mostly share a few attributions.
_attribution = lru_cache(maxsize=64)(unpack_attribution)


def _key_history(key: Any, present: Any, has_ttl: Any, value: Any, rows: Any) -> KeyHistory:
    """Return the changes of a key. The new value of each is the old value of the next one."""
    _check((key, bytes), (present, int), (has_ttl, bool), (rows, tuple))
    changes = []
    for revision, kind, attribution, old_value in reversed(rows):
        _check((revision, int), (kind, int), (attribution, bytes))
        _check(*[(one, bytes) for one in (value, old_value) if one is not None])
        time_s, is_synchronised, author = _attribution(attribution)
        changes.append(
            HistoryChange(
                key=key,
                revision=revision,
                kind=KINDS[kind],
                old_value=old_value,
                value=value if KINDS[kind] in _WITH_VALUE else None,
                time_s=time_s,
                time_is_synchronised=is_synchronised,
                author=author,
            )
        )
        value = old_value
    return KeyHistory(key, present, has_ttl, tuple(reversed(changes)))


def _forgotten(name: Any, is_prefix: Any, revision: Any, attribution: Any) -> Forgotten:
    _check((name, bytes), (is_prefix, bool), (revision, int), (attribution, bytes))
    time_s, is_synchronised, author = _attribution(attribution)
    return Forgotten(
        name=name,
        is_prefix=is_prefix,
        revision=revision,
        time_s=time_s,
        time_is_synchronised=is_synchronised,
        author=author,
    )


def _pack(fields: list[Any]) -> bytes:
    packed: bytes = msgpack.packb(fields)
    return packed


def _unpack(data: bytes) -> tuple[Any, ...]:
    fields: tuple[Any, ...] = msgpack.unpackb(data, use_list=False)
    _check((fields, tuple))
    return fields


def _check(*pairs: tuple[Any, type]) -> None:
    """Raise TypeError unless each value has its type. No number may be negative."""
    for value, kind in pairs:
        if type(value) is not kind or (type(value) is int and value < 0):
            raise TypeError(f"expected {kind.__name__}, not {reprlib.repr(value)}")
