"""The format of a state snapshot: a sequence of blocks, each of which can be checked on its own.

A block is a msgpack array of its kind, its number, the CRC-32 of the previous block, and its
content. The first block is a `StateHeader`. Then follow the sessions in the order of their last
use, the leases and locks, the history, the items in the order of their keys, and finally a
`StateTrailer`. Each block contains the CRC of the one before, so a block that is missing, repeated
or from another snapshot is detected.

While the feature level is 1, there are no leases and locks. Then the header has version 1, which
older releases read. Version 3 has two fields more than version 2, which is used as long as these
fields have their defaults.
"""

import reprlib
from collections.abc import Sequence
from dataclasses import dataclass
from struct import Struct
from typing import Any

import msgpack

from raftpi.coordination import FIRST_LEVEL
from raftpi.errors import NewerVersion, ProtocolError
from raftpi.history import ForgetRow
from raftpi.kv.known_level import check_level
from raftpi.kv.leases import USUAL_TTL_MS, Claim, Lease, LockRecord

# Increased whenever the layout of a block changes. It is stored in the header.
FORMAT_VERSION = 3

# Upper bounds for the bytes that msgpack adds to a block, to a session or a part of one, to a
# result with its sequence, to a key with the header of its entry, to a lock, and to a claim on it.
BLOCK_OVERHEAD_BYTES = 32
PIECE_OVERHEAD_BYTES = 40
RESULT_OVERHEAD_BYTES = 16
KEY_OVERHEAD_BYTES = 11
LOCK_OVERHEAD_BYTES = 20
CLAIM_OVERHEAD_BYTES = 24
# The same for a key of the history, and for each of its records.
HISTORY_OVERHEAD_BYTES = 16
RECORD_OVERHEAD_BYTES = 5
# The longest lease.
LEASE_BYTES = 21

_HEADER, _SESSIONS, _ITEMS, _TRAILER, _LEASES, _LOCKS = 1, 2, 3, 4, 5, 6
_HISTORY_HEADER, _HISTORY = 7, 8

# An entry is an array of a value and a revision. The value's size always takes 4 bytes and the
# revision 8, however small they are. So an entry is encoded once, when the key is written, and a
# block is made by joining the encoded entries.
#
# If the key belongs to a lease, the lease stands before the revision. Then the revision is encoded
# as a signed number, so that its first byte tells the two kinds of entries apart.
REVISION_BYTES = 8
ENTRY_TAIL_BYTES = 1 + REVISION_BYTES
_PAIR, _TRIPLE, _BIN32, UINT64, _INT64 = 0x92, 0x93, 0xC6, 0xCF, 0xD3
_pack_size = Struct(">BBI").pack
pack_revision = Struct(">BQ").pack


@dataclass(frozen=True, slots=True, kw_only=True)
class StateHeader:
    """The first block.

    `settings` are the encoded settings in force, `applied_index` is the index of the last applied
    command, `horizon` is that of `Sessions`, and `level` is the feature level in force.
    `longest_ttl_ms` and `all_locks_lease` are those of `LeaseTable`.
    """

    settings: bytes
    applied_index: int
    horizon: int
    level: int = FIRST_LEVEL
    longest_ttl_ms: int = USUAL_TTL_MS
    all_locks_lease: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class SessionPiece:
    """A session, or the part of its results that fits into one block. `sequences` ascend."""

    session_id: int
    floor: int
    last_index: int
    sequences: tuple[int, ...]
    results: tuple[bytes, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class SessionsPart:
    """A block of sessions. Its first piece may continue the last session of the previous block."""

    pieces: tuple[SessionPiece, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class ItemsPart:
    """A block of keys in ascending order, each with its value and revision in `entries`.

    `leases` has the lease of each key, or 0. It is empty if none of them belongs to a lease.
    """

    keys: tuple[bytes, ...]
    entries: tuple[tuple[bytes, int], ...]
    leases: tuple[int, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class LeasesPart:
    """A block of leases, as pairs of id and `Lease`, in ascending order."""

    leases: tuple[tuple[int, Lease], ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class LocksPart:
    """A block of locks, as pairs of name and `LockRecord`, in the order of their names."""

    locks: tuple[tuple[bytes, LockRecord], ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class HistoryHeader:
    """The gaps and forgets of `KeptHistory`, and how many keys the next blocks have."""

    gaps: tuple[tuple[bytes, int], ...]
    forgets: tuple[ForgetRow, ...]
    key_count: int


@dataclass(frozen=True, slots=True, kw_only=True)
class HistoryPart:
    """A block of keys in any order, as `KeptHistory.frozen_keys` returns them."""

    keys: tuple[tuple[bytes, int, Sequence[bytes]], ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class StateTrailer:
    """The last block: how many sessions, results, items, leases and locks there are."""

    session_count: int
    result_count: int
    item_count: int
    lease_count: int = 0
    lock_count: int = 0


Content = (
    StateHeader
    | SessionsPart
    | LeasesPart
    | LocksPart
    | HistoryHeader
    | HistoryPart
    | ItemsPart
    | StateTrailer
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Block:
    """One block. `number` counts from 0, `previous_crc` is the CRC-32 of the previous block."""

    number: int
    previous_crc: int
    content: Content


def pack_block(block: Block) -> bytes:
    content = block.content
    fields: list[object] = [0, block.number, block.previous_crc]
    if isinstance(content, StateHeader):
        fields[0] = _HEADER
        more = (content.longest_ttl_ms, content.all_locks_lease)
        version = FORMAT_VERSION if more != (USUAL_TTL_MS, 0) else 2
        if content.level == FIRST_LEVEL:
            version = 1
        fields += [version, content.settings, content.applied_index, content.horizon]
        if version > 1:
            fields.append(content.level)
        if version > 2:
            fields += more
    elif isinstance(content, SessionsPart):
        fields[0] = _SESSIONS
        fields.append(
            [[p.session_id, p.floor, p.last_index, p.sequences, p.results] for p in content.pieces]
        )
    elif isinstance(content, LeasesPart):
        fields[0] = _LEASES
        fields.append([[lease, *terms] for lease, terms in content.leases])
    elif isinstance(content, LocksPart):
        fields[0] = _LOCKS
        fields.append([[name, *lock] for name, lock in content.locks])
    elif isinstance(content, HistoryHeader):
        fields[0] = _HISTORY_HEADER
        fields += [content.gaps, content.forgets, content.key_count]
    elif isinstance(content, HistoryPart):
        fields[0] = _HISTORY
        fields.append(content.keys)
    elif isinstance(content, ItemsPart):
        leases = content.leases or [0] * len(content.keys)
        entries = [
            pack_entry(value, revision, lease)
            for (value, revision), lease in zip(content.entries, leases, strict=True)
        ]
        return pack_items(block.number, block.previous_crc, content.keys, entries)
    else:
        fields[0] = _TRAILER
        fields += [content.session_count, content.result_count, content.item_count]
        if content.lease_count:  # without leases, there are no locks
            fields += [content.lease_count, content.lock_count]
    packed: bytes = msgpack.packb(fields)
    return packed


def pack_entry(value: bytes, revision: int, lease: int = 0) -> bytes:
    """Encode a value and its revision as the store keeps them, without the header of the entry."""
    if lease:
        return value + pack_revision(UINT64, lease) + pack_revision(_INT64, revision)
    return value + pack_revision(UINT64, revision)


def unpack_entry(entry: bytes) -> tuple[bytes, int]:
    """Return the value and the revision that `pack_entry` has encoded."""
    end = -ENTRY_TAIL_BYTES if entry[-ENTRY_TAIL_BYTES] == UINT64 else -2 * ENTRY_TAIL_BYTES
    return entry[:end], int.from_bytes(entry[-REVISION_BYTES:], "big")


def lease_of(entry: bytes) -> int:
    """Return the lease in an entry, or 0."""
    if entry[-ENTRY_TAIL_BYTES] == UINT64:
        return 0
    return int.from_bytes(entry[-ENTRY_TAIL_BYTES - REVISION_BYTES : -ENTRY_TAIL_BYTES], "big")


def pack_items(
    number: int, previous_crc: int, keys: Sequence[bytes], entries: Sequence[bytes]
) -> bytes:
    """Encode a block of items. Each entry is already encoded by `pack_entry`."""
    packer = msgpack.Packer(autoreset=False)
    packer.pack_array_header(5)
    for field in (_ITEMS, number, previous_crc, keys):
        packer.pack(field)
    packer.pack_array_header(len(entries))
    parts = [packer.bytes()] * (1 + 2 * len(entries))
    parts[1::2] = [
        _pack_size(_PAIR, _BIN32, len(entry) - ENTRY_TAIL_BYTES)
        if entry[-ENTRY_TAIL_BYTES] == UINT64
        else _pack_size(_TRIPLE, _BIN32, len(entry) - 2 * ENTRY_TAIL_BYTES)
        for entry in entries
    ]
    parts[2::2] = entries
    return b"".join(parts)


def unpack_block(data: bytes) -> Block:
    """Decode a block and check the types of its fields. Raise ProtocolError if it is malformed.

    Raise NewerVersion for a header of a later version or feature level. The order of the blocks is
    checked by `StateRestorer`.
    """
    try:
        fields = msgpack.unpackb(data, use_list=False)
    except (ValueError, TypeError, msgpack.UnpackException) as error:
        raise ProtocolError(f"invalid block of a state snapshot: {error}") from error
    try:
        kind, number, previous_crc, *rest = fields
        _require_ints(kind, number, previous_crc)
        content = _content(kind, rest)
    except (ValueError, TypeError, LookupError) as error:
        raise ProtocolError(f"invalid block of a state snapshot: {error}") from error
    return Block(number=number, previous_crc=previous_crc, content=content)


def _content(kind: int, rest: list[Any]) -> Content:
    if kind == _HEADER:
        return _header(rest)
    if kind == _SESSIONS:
        (pieces,) = rest
        return SessionsPart(pieces=tuple(_piece(*fields) for fields in pieces))
    if kind == _ITEMS:
        return _items(*rest)
    if kind == _LEASES:
        (leases,) = rest
        return LeasesPart(leases=tuple(_lease(*fields) for fields in leases))
    if kind == _LOCKS:
        (locks,) = rest
        return LocksPart(locks=tuple(_lock(*fields) for fields in locks))
    if kind == _HISTORY_HEADER:
        return _history_header(*rest)
    if kind == _HISTORY:
        return _history_part(*rest)
    if kind == _TRAILER:
        _require_ints(*rest)
        if len(rest) not in (3, 5):
            raise ValueError(f"{len(rest)} counts")
        names = ("session_count", "result_count", "item_count", "lease_count", "lock_count")
        return StateTrailer(**dict(zip(names, rest, strict=False)))
    raise ValueError(f"kind {kind} is unknown")


def _check_not_newer(version: Any, *fields: Any) -> None:
    """Raise NewerVersion for the header of a later release, whatever fields it has added.

    From version 2 on, the feature level is the fourth field after the version.
    """
    _require_ints(version)
    if version > FORMAT_VERSION:
        raise NewerVersion(
            f"a snapshot has version {version}, but this version of raftpi reads only version "
            f"{FORMAT_VERSION}: install a newer one. The data is not damaged"
        )
    if version > 1:
        _require_ints(fields[3])
        check_level(fields[3])


def _header(rest: list[Any]) -> StateHeader:
    _check_not_newer(*rest)
    version, *known = rest
    level: Any = FIRST_LEVEL
    longest_ttl_ms: Any = USUAL_TTL_MS
    all_locks_lease: Any = 0
    if version == 2:
        *known, level = known
    elif version == FORMAT_VERSION:
        *known, level, longest_ttl_ms, all_locks_lease = known
    elif version != 1:
        raise ValueError(f"version {version} is unknown")
    settings, applied_index, horizon = known
    _require_bytes(settings)
    _require_ints(applied_index, horizon, level, longest_ttl_ms, all_locks_lease)
    return StateHeader(
        settings=settings,
        applied_index=applied_index,
        horizon=horizon,
        level=level,
        longest_ttl_ms=longest_ttl_ms,
        all_locks_lease=all_locks_lease,
    )


def _history_header(gaps: Any, forgets: Any, key_count: Any) -> HistoryHeader:
    _require_arrays(gaps, forgets, *gaps, *forgets)
    _require_ints(key_count)
    for prefix, revision in gaps:
        _require_bytes(prefix)
        _require_ints(revision)
    for name, is_prefix, revision, attribution in forgets:
        _require_bytes(name, attribution)
        _require_flags(is_prefix)
        _require_ints(revision)
    return HistoryHeader(gaps=gaps, forgets=forgets, key_count=key_count)


def _history_part(keys: Any) -> HistoryPart:
    _require_arrays(keys, *keys)
    for key, dropped, records in keys:
        _require_arrays(records)
        _require_bytes(key, *records)
        _require_ints(dropped)
    return HistoryPart(keys=keys)


def _items(keys: Any, entries: Any) -> ItemsPart:
    _require_arrays(keys, entries)
    if len(keys) != len(entries):
        raise ValueError(f"{len(keys)} keys with {len(entries)} values")
    leases: tuple[int, ...] = ()
    if max(map(len, entries), default=2) > 2:
        leases = tuple([0 if len(entry) == 2 else entry[1] for entry in entries])
        _require_ints(*leases)
        entries = tuple([entry if len(entry) == 2 else _without_lease(*entry) for entry in entries])
    for key, (value, revision) in zip(keys, entries, strict=True):
        _require_bytes(key, value)
        _require_ints(revision)
    return ItemsPart(keys=keys, entries=entries, leases=leases)


def _without_lease(value: object, _lease: object, revision: object) -> tuple[object, object]:
    return value, revision


def _lease(lease: Any, ttl_ms: Any, is_renewable: Any, ends_with_keys: Any) -> tuple[int, Lease]:
    _require_ints(lease, ttl_ms)
    _require_flags(is_renewable, ends_with_keys)
    return lease, Lease(ttl_ms, is_renewable, ends_with_keys)


def _lock(name: Any, token: Any, claims: Any) -> tuple[bytes, LockRecord]:
    _require_bytes(name)
    _require_ints(token)
    _require_arrays(claims)
    for lease, request, value in claims:
        _require_ints(lease, request)
        _require_bytes(value)
    return name, LockRecord(token, tuple([Claim(*fields) for fields in claims]))


def _piece(
    session_id: Any, floor: Any, last_index: Any, sequences: Any, results: Any
) -> SessionPiece:
    _require_arrays(sequences, results)
    if len(sequences) != len(results):
        raise ValueError(f"{len(sequences)} sequences with {len(results)} results")
    _require_ints(session_id, floor, last_index, *sequences)
    _require_bytes(*results)
    return SessionPiece(
        session_id=session_id,
        floor=floor,
        last_index=last_index,
        sequences=sequences,
        results=results,
    )


def _require_ints(*values: object) -> None:
    for value in values:
        if type(value) is not int or value < 0:
            raise TypeError(f"expected an integer from 0 on, not {reprlib.repr(value)}")


def _require_flags(*values: object) -> None:
    for value in values:
        if type(value) is not bool:
            raise TypeError(f"expected a truth value, not {reprlib.repr(value)}")


def _require_arrays(*values: object) -> None:
    for value in values:
        if type(value) is not tuple:
            raise TypeError(f"expected an array, not {type(value).__name__}")


def _require_bytes(*values: object) -> None:
    for value in values:
        if type(value) is not bytes:
            raise TypeError(f"expected bytes, not {type(value).__name__}")
