"""Answers the queries of `raftpi.history` from the kept history and the present keys.

An answer names nothing outside the key or prefix that was asked for, since the caller may have no
right to know it. So it has no gaps, but only the revision after which it is complete.
"""

from collections.abc import Iterator, Sequence

from raftpi.command import RECOVERED_INDEX_STEP
from raftpi.history import (
    ForgetRow,
    KeyRow,
    ReadChangedKeys,
    ReadHistory,
    pack_changed_keys,
    pack_history_page,
)
from raftpi.kv.history import FIRST_RECORD, SCANNED_DIVISOR, KeptHistory
from raftpi.kv.history_records import Record, unpack_record
from raftpi.kv.snapshot_format import REVISION_BYTES
from raftpi.kv.store import ANSWER_BYTES, KeyValueTable

# A page ends after so many changes. To decode and send one costs about as much as to list a key.
PAGE_COUNT = 500


def history_page(
    history: KeptHistory,
    store: KeyValueTable,
    query: ReadHistory,
    *,
    revision: int,
    transaction_bytes: int,
) -> bytes:
    """Return the packed answer. `revision` is the present one. `history.cost` grows by the work."""
    complete_after = _last_gap(history, query)
    rows: list[KeyRow] = []
    count = size_bytes = 0
    has_more = False
    for key in _wanted_keys(history, query):
        if count >= PAGE_COUNT or size_bytes >= ANSWER_BYTES:
            has_more = True
            break
        dropped, packed = history.changes_of(key)
        records = list(map(unpack_record, packed))
        if query.exact and records:
            complete_after = min(complete_after, _unchanged_after(records[0]))
        complete_after = max(complete_after, dropped)
        value, present, lease = store.get_with_lease(key) or (None, 0, 0)
        changes = [(one.revision, one.kind, one.attribution, one.old_value) for one in records]
        rows.append((key, present, lease > 0, None if lease else value, changes))
        count += len(records)
        size_bytes += len(key) + len(value or b"") + sum(map(len, packed))
    history.cost += count + len(rows)
    return pack_history_page(
        revision=revision,
        complete_after=complete_after,
        transaction_bytes=transaction_bytes,
        keys=rows,
        forgets=list(_forgets_for(history.forgets, query)),
        has_more=has_more,
    )


def changed_keys(history: KeptHistory, query: ReadChangedKeys) -> bytes:
    """Return the packed answer. `history.cost` grows by the work."""
    start = query.revision.to_bytes(REVISION_BYTES, "big")
    keys = [key for key, record in history.created.items() if record.startswith(start)]
    for key, chain in history.chains.items():
        if chain[-1] > start and any(one.startswith(start) for one in chain[FIRST_RECORD:]):
            keys.append(key)
    history.cost += (len(history) + len(keys) * len(query.prefixes)) // SCANNED_DIVISOR
    return pack_changed_keys(sorted(key for key in keys if key.startswith(query.prefixes)))


def _unchanged_after(first: Record) -> int:
    """Return a revision since which a key had no change before its first record, whatever gaps say.

    If a restore has brought the old value, the earlier cluster may have changed it afterwards.
    """
    steps = {revision // RECOVERED_INDEX_STEP for revision in (first.old_revision, first.revision)}
    return first.old_revision if first.old_revision and len(steps) == 1 else first.revision - 1


def _wanted_keys(history: KeptHistory, query: ReadHistory) -> list[bytes]:
    """Return the keys in their order. A single key is also wanted if it has no changes."""
    if query.exact:
        return [query.prefix]
    keys = [key for key in history.keys_with_prefix(query.prefix) if key > query.after_key]
    if query.after:
        # Each record of the revision `after` sorts before this, and each later one after it.
        last = query.after.to_bytes(REVISION_BYTES, "big") + b"\xff"
        created, chains = history.created, history.chains
        keys = [key for key in keys if (created.get(key) or chains[key][-1]) > last]
    history.cost += len(keys) // SCANNED_DIVISOR
    return sorted(keys)


def _last_gap(history: KeptHistory, query: ReadHistory) -> int:
    """Return the last revision at which a wanted key may have lost all its changes."""
    return max(
        revision
        for prefix, revision in history.gaps.items()
        if query.prefix.startswith(prefix) or (not query.exact and prefix.startswith(query.prefix))
    )


def _forgets_for(forgets: Sequence[ForgetRow], query: ReadHistory) -> Iterator[ForgetRow]:
    """Yield the forgets that concern a wanted key. A wider one gets the name of the query."""
    for name, is_prefix, revision, attribution in forgets:
        if is_prefix and query.prefix.startswith(name):
            yield query.prefix, not query.exact, revision, attribution
        elif name == query.prefix or (not query.exact and name.startswith(query.prefix)):
            yield name, is_prefix, revision, attribution
