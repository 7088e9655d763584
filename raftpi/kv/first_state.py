"""The state with which a cluster begins that continues another one, as the blocks of a snapshot.

It has the keys of the earlier cluster with their revisions, and none of its client sessions, leases
or locks. Keys that were written with a time to live get new leases, for the time that was left.
Programs may still trust locks that they got from the earlier cluster. So one lease that nobody can
renew holds all locks, until no such lock can be trusted any more.
"""

import zlib
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from itertools import islice

from raftpi.command import Item
from raftpi.coordination import BASE_LEVEL, KeyChange, LeasedKey
from raftpi.errors import ProtocolError
from raftpi.kv.leases import USUAL_TTL_MS, Lease
from raftpi.kv.snapshot import BLOCK_COUNT
from raftpi.kv.snapshot_format import (
    KEY_OVERHEAD_BYTES,
    Block,
    Content,
    ItemsPart,
    LeasesPart,
    StateHeader,
    StateTrailer,
    pack_block,
)
from raftpi.kv.state_machine import TTL_ELECTION_COUNT

BLOCK_BYTES = 64 * 1024
# The clock of the leader may run this much fast.
CLOCK_PERCENT = 95


@dataclass(frozen=True, slots=True, kw_only=True)
class ExpiringItem(Item):
    """A key that was written with a time to live, of which at most `left_ms` is left.

    The keys with the same `lease` end together.
    """

    lease: int
    left_ms: int


def kept_item(found: KeyChange) -> Item | None:
    """Return what a new cluster keeps of a key: nothing if it was written with a lease."""
    key, value, revision = found.key, found.value, found.revision
    if value is None:
        return None
    if not isinstance(found, LeasedKey):
        return Item(key=key, value=value, revision=revision)
    if not found.ttl_ms:
        return None
    return ExpiringItem(
        key=key, value=value, revision=revision, lease=found.lease, left_ms=found.ttl_ms
    )


def leases_of(items: Iterable[Item]) -> dict[int, int]:
    """Return the milliseconds that are left of each lease of these keys."""
    left_ms: dict[int, int] = {}
    for item in items:
        if isinstance(item, ExpiringItem):
            left_ms[item.lease] = max(item.left_ms, left_ms.get(item.lease, 0))
    return left_ms


@dataclass(frozen=True, slots=True, kw_only=True)
class LastingState:
    """What a new cluster takes over from an earlier one.

    - `items`: the keys, in their order
    - `leases`: what `leases_of` returns for them
    - `revision`: the highest known log index of the earlier cluster
    - `longest_ttl_ms`: see `LeaseTable`; 0 if it is unknown
    """

    items: Iterable[Item]
    revision: int
    longest_ttl_ms: int = 0
    leases: Mapping[int, int] = field(default_factory=dict)


def first_blocks(
    state: LastingState, index: int, settings: bytes, election_max_us: int
) -> Iterator[bytes]:
    """Yield the blocks of a snapshot that ends at `index`.

    `settings` and `election_max_us` are those of the new cluster, see `KeyValueMachine.configure`.
    Raise ProtocolError if the keys are not in their order, or one has a revision above
    `state.revision` or an unknown lease.
    """
    number = previous_crc = 0

    def packed(content: Content) -> bytes:
        nonlocal number, previous_crc
        block = pack_block(Block(number=number, previous_crc=previous_crc, content=content))
        number, previous_crc = number + 1, zlib.crc32(block)
        return block

    yield packed(
        StateHeader(
            settings=settings,
            applied_index=index,
            # A command that was sent to the earlier cluster must not run again.
            horizon=index,
            level=BASE_LEVEL,
            longest_ttl_ms=max(state.longest_ttl_ms, USUAL_TTL_MS),
            all_locks_lease=index,
        )
    )
    # With new ids, a program that still renews a lease of the earlier cluster learns of its loss.
    new_ids = dict(zip(state.leases, range(index - len(state.leases), index), strict=True))
    leases = (
        (new_ids[old], Lease(left_ms, ends_with_keys=True)) for old, left_ms in state.leases.items()
    )
    while part := tuple(islice(leases, BLOCK_COUNT)):
        yield packed(LeasesPart(leases=part))
    ttl_ms = locks_held_ms(state.longest_ttl_ms, election_max_us)
    yield packed(LeasesPart(leases=((index, Lease(ttl_ms, is_renewable=False)),)))
    count = 0
    for items in _parts(state):
        count += len(items)
        ids = [new_ids[item.lease] if isinstance(item, ExpiringItem) else 0 for item in items]
        yield packed(
            ItemsPart(
                keys=tuple([item.key for item in items]),
                entries=tuple([(item.value, item.revision) for item in items]),
                leases=tuple(ids) if any(ids) else (),
            )
        )
    lease_count = len(new_ids) + 1
    yield packed(
        StateTrailer(session_count=0, result_count=0, item_count=count, lease_count=lease_count)
    )


def locks_held_ms(longest_ttl_ms: int, election_max_us: int) -> int:
    """Return for how long a new cluster grants no lock, counted by the clock of its leader."""
    # The earlier cluster may have granted its first lock after what is known of it.
    shortest_ttl_ms = TTL_ELECTION_COUNT * election_max_us // 1000
    longest_ttl_ms = max(longest_ttl_ms, shortest_ttl_ms, USUAL_TTL_MS)
    return -(-longest_ttl_ms * 100 // CLOCK_PERCENT)


def _parts(state: LastingState) -> Iterator[list[Item]]:
    """Yield the items in parts that fit into one block."""
    items: list[Item] = []
    size_bytes = 0
    last: bytes | None = None
    for item in state.items:
        if last is not None and item.key <= last:
            raise ProtocolError(f"the key {item.key!r} does not come after {last!r}")
        if not 1 <= item.revision <= state.revision:
            raise ProtocolError(f"the key {item.key!r} has the invalid revision {item.revision}")
        if isinstance(item, ExpiringItem) and item.lease not in state.leases:
            raise ProtocolError(f"the key {item.key!r} has the unknown lease {item.lease}")
        last = item.key
        items.append(item)
        size_bytes += len(item.key) + len(item.value) + KEY_OVERHEAD_BYTES
        if size_bytes >= BLOCK_BYTES or len(items) == BLOCK_COUNT:
            yield items
            items, size_bytes = [], 0
    if items:
        yield items
