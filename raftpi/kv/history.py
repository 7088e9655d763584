"""The last changes of each key without a lease: when, by whom, and what the key was before.

They are replicated state, so never change a number or a rule here without a feature level. Nothing
may depend on the order of a dict, which differs after a snapshot, or on how entries are batched.

Keys that were created and never changed have a limit of their own, so an import evicts no old
value. When the other keys exceed theirs, either the keys that change fastest keep only their last
change, or `history_eviction.py` chooses prefixes whose keys lose all, except those that look like
set-points. A *gap* then records what is missing.
"""

from bisect import bisect_right
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import accumulate, pairwise
from operator import itemgetter
from typing import Any, Final, NamedTuple

from raftpi.history import ForgetRow
from raftpi.kv.history_eviction import largest_parts
from raftpi.kv.history_records import (
    CHANGED,
    CREATED,
    DELETED,
    GOT_TTL,
    LOST_TTL,
    pack_head,
    revision_of,
    unpack_record,
)
from raftpi.kv.snapshot_format import ENTRY_TAIL_BYTES, REVISION_BYTES, UINT64
from raftpi.text import common_prefix

# How many changes of each key are kept.
DEPTH_COUNT = 10
# What a created key, a chain and each of its records count, besides the key and the record.
CREATED_MEMORY_BYTES = 192
CHAIN_MEMORY_BYTES = 256
RECORD_MEMORY_BYTES = 96
# To look at so many keys costs as much as to write one, see `KeyValueMachine.take_cost`.
SCANNED_DIVISOR = 8
# An eviction spares up to a quarter of each prefix that it has chosen.
SPARED_DIVISOR = 4
# If more keys than this have their last change at one revision, they were written in bulk.
BULK_COUNT = 16
# A key is large if its last change takes more than an eighth of the history.
LARGE_DIVISOR = 8

# The changes of a key: their size in bytes, the revision of the last change that was dropped or 0,
# and then the records, the oldest first. It is a flat tuple, since each write makes a new one, and
# a snapshot can keep it.
Chain = tuple[Any, ...]
SIZE_BYTES: Final = 0
DROPPED: Final = 1
FIRST_RECORD: Final = 2

# A revision, a key and its new value.
WrittenKey = tuple[int, bytes, bytes]


class HistoryLimits(NamedTuple):
    """The sizes of the created keys and of the others. Only the simulator and tests change them.

    Beyond `gap_count`, gaps merge. Beyond `forget_count`, the oldest forget is not shown.
    """

    created_bytes: int = 512 * 1024
    chains_bytes: int = 1536 * 1024
    gap_count: int = 64
    forget_count: int = 64

    @property
    def kept_created_bytes(self) -> int:
        """What remains of the created keys after an eviction."""
        return self.created_bytes // 2

    @property
    def kept_chains_bytes(self) -> int:
        """What remains of the other keys after an eviction."""
        return self.chains_bytes * 3 // 4


USUAL_LIMITS = HistoryLimits()


class KeptHistory:
    """The history as a node keeps it.

    `created` has the record of each key whose only change is its creation, and `chains` the records
    of the others. `gaps` has by prefix the revision up to which keys may have lost all records.
    `forgets` are the last calls of `forget`, the oldest first.

    Invariant: no change is missing between the first record of a key and the present.
    """

    __slots__ = (
        "_chains_bytes",
        "_created_bytes",
        "chains",
        "cost",
        "created",
        "forgets",
        "gaps",
        "limits",
    )

    def __init__(self, begin: int, limits: HistoryLimits = USUAL_LIMITS) -> None:
        """Begin with the changes after this revision."""
        self.created: dict[bytes, bytes] = {}
        self.chains: dict[bytes, Chain] = {}
        self.gaps: dict[bytes, int] = {b"": begin}
        self.forgets: tuple[ForgetRow, ...] = ()
        self.limits = limits
        self.cost = 0
        self._created_bytes = 0
        self._chains_bytes = 0

    def __len__(self) -> int:
        return len(self.created) + len(self.chains)

    def __contains__(self, key: bytes) -> bool:
        return key in self.chains or key in self.created

    # --- changes --------------------------------------------------------------------------------

    def add_puts(
        self,
        written: Sequence[WrittenKey],
        replaced: Sequence[bytes | None],
        attributions: Sequence[bytes],
        first_revision: int,
    ) -> None:
        """Note commands that have each written one key, with the entry that it had before.

        `attributions` are those of all revisions from `first_revision` on.
        """
        created_bytes, chains_bytes = self.limits.created_bytes, self.limits.chains_bytes
        for (revision, key, value), before in zip(written, replaced, strict=True):
            self._add_written(revision, attributions[revision - first_revision], key, value, before)
            if self._chains_bytes > chains_bytes or self._created_bytes > created_bytes:
                self._make_room(revision)

    def add_command(
        self,
        revision: int,
        attribution: bytes,
        changes: Mapping[bytes, bytes | None],
        replaced: Sequence[bytes | None],
        *,
        has_lease: bool,
    ) -> None:
        """Note one command, with the new value of each key or None, and its entry before."""
        if any(replaced) or not self.chains.keys().isdisjoint(changes):
            lost = self._give_up_large(revision, changes, replaced)
            for (key, value), before in zip(changes.items(), replaced, strict=True):
                if key in lost:
                    continue
                if value is not None and not has_lease:
                    self._add_written(revision, attribution, key, value, before)
                elif before is not None and _is_lasting(before):
                    kind = DELETED if value is None else GOT_TTL
                    self._append(key, pack_head(revision, kind) + attribution + before)
        elif not has_lease:  # only new keys, as in an import: the same, but faster
            self.created.update(dict.fromkeys(changes, pack_head(revision, CREATED) + attribution))
            self._created_bytes += _created_bytes(changes)
        self._make_room(revision)

    def forget(self, name: bytes, is_prefix: bool, revision: int, attribution: bytes) -> None:
        """Drop all changes of a key, or of all keys with a prefix, and note who has done so."""
        if lost_revision := self._drop(self.keys_with_prefix(name) if is_prefix else [name]):
            self._add_gap(name, lost_revision)
        forgets = (*self.forgets, (name, is_prefix, revision, attribution))
        self.forgets = forgets[-self.limits.forget_count :]

    def _add_written(
        self, revision: int, attribution: bytes, key: bytes, value: bytes, before: bytes | None
    ) -> None:
        if before is None:
            record = pack_head(revision, CREATED) + attribution
            if key not in self.chains:
                self.created[key] = record
                self._created_bytes += len(key) + CREATED_MEMORY_BYTES
                return
        elif before[-ENTRY_TAIL_BYTES] != UINT64:  # `_is_lasting`, without the call
            record = pack_head(revision, LOST_TTL) + attribution
        elif before.startswith(value) and len(before) - ENTRY_TAIL_BYTES == len(value):
            return
        else:
            record = pack_head(revision, CHANGED) + attribution + before
        self._append(key, record)

    def _append(self, key: bytes, record: bytes) -> None:
        growth_bytes = len(record) + RECORD_MEMORY_BYTES
        chain = self.chains.get(key)
        if chain is None:
            self._begin_chain(key, record, growth_bytes + len(key) + CHAIN_MEMORY_BYTES)
            return
        dropped, records = chain[DROPPED], chain[FIRST_RECORD:]
        if len(records) == DEPTH_COUNT:
            growth_bytes -= len(records[0]) + RECORD_MEMORY_BYTES
            dropped, records = revision_of(records[0]), records[1:]
        self.chains[key] = (chain[SIZE_BYTES] + growth_bytes, dropped, *records, record)
        self._chains_bytes += growth_bytes

    def _begin_chain(self, key: bytes, record: bytes, size_bytes: int) -> None:
        """Add a chain of this size with one record. It also takes over the creation of its key."""
        creation = self.created.pop(key, None)
        if creation is None:
            self.chains[key] = (size_bytes, 0, record)
        else:
            self._created_bytes -= len(key) + CREATED_MEMORY_BYTES
            size_bytes += len(creation) + RECORD_MEMORY_BYTES
            self.chains[key] = (size_bytes, 0, creation, record)
        self._chains_bytes += size_bytes

    # --- eviction -------------------------------------------------------------------------------

    def _make_room(self, revision: int) -> None:
        if self._created_bytes > self.limits.created_bytes:
            self._evict_created()
        if self._chains_bytes > self.limits.chains_bytes:
            self.cost += len(self.chains) // SCANNED_DIVISOR
            if self._older_bytes() >= self._chains_bytes // 2:
                self._shorten_fastest(revision)
        while self._chains_bytes > self.limits.chains_bytes:
            self._evict_chains()

    def _give_up_large(
        self, revision: int, keys: Collection[bytes], replaced: Sequence[bytes | None]
    ) -> set[bytes]:
        """Drop and return the keys with large old values, if those of a command cannot all be kept.

        A short command can delete the whole store, and to copy that would take too long.
        """
        if sum(map(len, filter(None, replaced))) <= self.limits.chains_bytes:
            return set()
        large = [
            key
            for key, before in zip(keys, replaced, strict=True)
            if before
            and _is_lasting(before)
            and len(before) > self.limits.chains_bytes // len(keys)
        ]
        if large:
            self._drop(large)
            self._add_gap(common_prefix(large), revision)
        return set(large)

    def _evict_created(self) -> None:
        self.cost += len(self.created) // SCANNED_DIVISOR
        keys = sorted(self.created)
        sizes = map(CREATED_MEMORY_BYTES.__add__, map(len, keys))
        for part in largest_parts(
            keys, sizes, self._created_bytes - self.limits.kept_created_bytes
        ):
            self._add_gap(common_prefix([part[0], part[-1]]), self._drop_created(part))

    def _evict_chains(self) -> None:
        keys = sorted(self.chains)
        sizes = map(itemgetter(SIZE_BYTES), map(self.chains.__getitem__, keys))
        excess_bytes = self._chains_bytes - self.limits.kept_chains_bytes
        parts = largest_parts(keys, sizes, excess_bytes * SPARED_DIVISOR // (SPARED_DIVISOR - 1))
        for part in self._without_spared(parts):
            self._add_gap(common_prefix([part[0], part[-1]]), self._drop_chains(part))

    def _without_spared(self, parts: Sequence[Sequence[bytes]]) -> Iterator[list[bytes]]:
        """Yield the sorted keys of each part, except those that look most like set-points.

        Keys that were not changed in bulk are spared first, and among them those with most changes.
        """
        chains = self.chains
        last = {key: chains[key][-1][:REVISION_BYTES] for part in parts for key in part}
        counts = Counter(last.values())
        self.cost += len(last) // 2
        for part in parts:
            ranked = sorted(
                part, key=lambda key: (counts[last[key]] > BULK_COUNT, -len(chains[key]))
            )
            ends = list(accumulate(chains[key][SIZE_BYTES] for key in ranked))
            yield sorted(ranked[bisect_right(ends, ends[-1] // SPARED_DIVISOR) :])

    def _older_bytes(self) -> int:
        """Return what would be freed if each key kept only its last change."""
        last_bytes = sum(map(len, map(itemgetter(-1), self.chains.values())))
        fixed_bytes = len(self.chains) * (CHAIN_MEMORY_BYTES + RECORD_MEMORY_BYTES)
        return self._chains_bytes - sum(map(len, self.chains)) - last_bytes - fixed_bytes

    def _shorten_fastest(self, revision: int) -> None:
        """Let the keys that add most bytes for each revision keep only their last change.

        A large key loses that change too if its old value was short-lived, which means that it has
        lasted less than the median age of the chains.
        """
        chains, kept_bytes = self.chains, self.limits.kept_chains_bytes
        large_bytes = self.limits.chains_bytes // LARGE_DIVISOR
        ages = {
            key: revision + 1 - (chain[DROPPED] or revision_of(chain[FIRST_RECORD]))
            for key, chain in chains.items()
            if len(chain) > FIRST_RECORD + 1 or chain[SIZE_BYTES] > large_bytes
        }
        self.cost += len(ages) // 2
        # The quotient of two integers is the same on every machine.
        rates = [(chains[key][SIZE_BYTES] / age, key) for key, age in ages.items()]
        for _, key in sorted(rates, reverse=True):
            if self._chains_bytes <= kept_bytes:
                return
            before = chains[key]
            last = before[-1]
            size_bytes = len(key) + CHAIN_MEMORY_BYTES + len(last) + RECORD_MEMORY_BYTES
            if len(before) > FIRST_RECORD + 1:
                chains[key] = (size_bytes, revision_of(before[-2]), last)
                self._chains_bytes += size_bytes - before[SIZE_BYTES]
            if size_bytes > large_bytes and self._chains_bytes > kept_bytes:
                change = unpack_record(last)
                if change.revision - change.old_revision < sorted(ages.values())[len(ages) // 2]:
                    self._add_gap(key, self._drop_chains([key]))

    def _drop(self, keys: Sequence[bytes]) -> int:
        """Drop these keys. Return the last revision that is lost, or 0."""
        return max(
            self._drop_created([key for key in keys if key in self.created]),
            self._drop_chains([key for key in keys if key in self.chains]),
        )

    def _drop_created(self, keys: Sequence[bytes]) -> int:
        """Drop these keys of `created`. Return the last revision that is lost."""
        self._created_bytes -= _created_bytes(keys)
        return revision_of(max(map(self.created.pop, keys), default=b""))

    def _drop_chains(self, keys: Sequence[bytes]) -> int:
        """Drop these keys of `chains`. Return the last revision that is lost."""
        chains = list(map(self.chains.pop, keys))
        self._chains_bytes -= sum(map(itemgetter(SIZE_BYTES), chains))
        return revision_of(max(map(itemgetter(-1), chains), default=b""))

    def _add_gap(self, prefix: bytes, revision: int) -> None:
        """Add a gap. If there are too many, the most similar ones merge, and so cover more."""
        gaps = self.gaps
        gaps[prefix] = max(revision, gaps.get(prefix, 0))
        if len(gaps) > self.limits.gap_count:
            self.cost += self.limits.gap_count
            common = max(map(common_prefix, pairwise(sorted(gaps))), key=len)
            merged = [name for name in gaps if name.startswith(common)]
            gaps[common] = max([gaps.pop(name) for name in merged])

    # --- reading and snapshots ------------------------------------------------------------------

    def keys_with_prefix(self, prefix: bytes) -> list[bytes]:
        """Return the keys with changes that begin with `prefix`, in any order."""
        self.cost += len(self) // (2 * SCANNED_DIVISOR)
        return [key for key in (*self.created, *self.chains) if key.startswith(prefix)]

    def changes_of(self, key: bytes) -> tuple[int, Sequence[bytes]]:
        """Return the revision of a key's last dropped change or 0, and its records."""
        if chain := self.chains.get(key):
            return chain[DROPPED], chain[FIRST_RECORD:]
        return 0, [self.created[key]] if key in self.created else []

    def frozen_keys(self) -> Iterator[tuple[bytes, int, Sequence[bytes]]]:
        """Return each key with its `changes_of`, as they are now. Commands may go on meanwhile."""
        created, chains = self.created.copy(), self.chains.copy()

        def keys() -> Iterator[tuple[bytes, int, Sequence[bytes]]]:
            for key, record in created.items():
                yield key, 0, (record,)
            for key, chain in chains.items():
                yield key, chain[DROPPED], chain[FIRST_RECORD:]

        return keys()

    def restore(self, key: bytes, dropped: int, records: Sequence[bytes]) -> None:
        """Add a key of `frozen_keys`."""
        if not dropped and len(records) == 1 and unpack_record(records[0]).kind == CREATED:
            self.created[key] = records[0]
            self._created_bytes += _created_bytes([key])
        else:
            chain = self.chains[key] = _chain(key, dropped, records)
            self._chains_bytes += chain[SIZE_BYTES]


def _chain(key: bytes, dropped: int, records: Sequence[bytes]) -> Chain:
    records_bytes = sum(map(len, records)) + len(records) * RECORD_MEMORY_BYTES
    return (len(key) + CHAIN_MEMORY_BYTES + records_bytes, dropped, *records)


def _is_lasting(entry: bytes) -> bool:
    """Return whether an entry of the store belongs to no lease."""
    return entry[-ENTRY_TAIL_BYTES] == UINT64


def _created_bytes(keys: Collection[bytes]) -> int:
    return sum(map(len, keys)) + len(keys) * CREATED_MEMORY_BYTES
