"""The bytes in which a node keeps one change of a key, in memory and in snapshots.

A record has the revision, the kind of the change, the attribution, and the entry of the store that
the change has replaced, if that had no lease. The new value is the old one of the key's next
record, or the present value. So no value is held twice. Records sort by their revisions.
"""

from struct import Struct
from typing import NamedTuple

from raftpi.attribution import attribution_length
from raftpi.history import KINDS, ChangeKind
from raftpi.kv.snapshot_format import ENTRY_TAIL_BYTES, REVISION_BYTES

CREATED = KINDS.index(ChangeKind.CREATED)
CHANGED = KINDS.index(ChangeKind.CHANGED)
DELETED = KINDS.index(ChangeKind.DELETED)
GOT_TTL = KINDS.index(ChangeKind.GOT_TTL)
LOST_TTL = KINDS.index(ChangeKind.LOST_TTL)

_HEAD = Struct(">QB")
# Takes the revision and the kind.
pack_head = _HEAD.pack


class Record(NamedTuple):
    """A decoded record. Without an old value, `old_revision` is 0."""

    revision: int
    kind: int
    attribution: bytes
    old_value: bytes | None
    old_revision: int


def revision_of(record: bytes) -> int:
    """Return the revision of a record."""
    return int.from_bytes(record[:REVISION_BYTES], "big")


def check_record(record: bytes) -> None:
    """Raise ValueError unless `unpack_record` can decode these bytes."""
    length = attribution_length(record, _HEAD.size)
    if not length or record[REVISION_BYTES] >= len(KINDS):
        raise ValueError("a change has no valid beginning")
    entry_bytes = len(record) - _HEAD.size - length
    has_old_value = record[REVISION_BYTES] not in (CREATED, LOST_TTL)
    if entry_bytes < ENTRY_TAIL_BYTES if has_old_value else entry_bytes > 0:
        raise ValueError("the old value of a change does not fit its kind")


def unpack_record(record: bytes) -> Record:
    """Decode a valid record."""
    revision, kind = _HEAD.unpack_from(record)
    end = _HEAD.size + attribution_length(record, _HEAD.size)
    attribution = record[_HEAD.size : end]
    if end == len(record):
        return Record(revision, kind, attribution, None, 0)
    old_revision = int.from_bytes(record[-REVISION_BYTES:], "big")
    return Record(revision, kind, attribution, record[end:-ENTRY_TAIL_BYTES], old_revision)
