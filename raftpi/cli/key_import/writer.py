"""Writes any number of keys into a running cluster, in as few transactions as it allows."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from raftpi.cli.key_import.target import TargetCluster
from raftpi.command import Delete, Put
from raftpi.coordination import TRANSACTION_COUNT, Changed, Transaction
from raftpi.errors import Refused

# The size of the parts, if the keys need several transactions. A cluster may allow less.
BATCH_BYTES = 128 * 1024
# Each TTL needs a transaction of its own, so this many are sent at once, and share a sync. Only
# small ones are: on Wi-Fi, all of them must arrive within the timeout.
CONCURRENT_COUNT = 64
SMALL_BYTES = 8 * 1024

Batch = list[Put | Delete]


class ExpiringKeys(NamedTuple):
    """Keys that expire together, after this time."""

    ttl_ms: int
    keys: list[bytes]


class KeyWriter:
    """Writes and deletes keys. Its methods raise the exceptions of `Client.submit`.

    `done_count` is the number of keys that are known to be written or deleted.
    """

    def __init__(self, target: TargetCluster, values: Mapping[bytes, bytes]) -> None:
        """`values` has those of all keys that will be written."""
        self.done_count = 0
        self._target, self._values = target, values
        self._limit_count = TRANSACTION_COUNT

    def delete_and_write(self, deleted: Sequence[bytes], lasting: Sequence[bytes]) -> None:
        """Delete keys, and write keys without a TTL, in one transaction if they fit into one.

        Otherwise the deletions come first, because those keys may have filled the store. The
        writes that follow are still one transaction if they fit.
        """
        if self._fits(deleted, lasting):
            self._run_whole([*map(Delete, deleted), *self._puts(lasting)])
            return
        self._run_all(map(Delete, deleted), ttl_ms=0)
        if self._fits((), lasting):
            self._run_whole(list(self._puts(lasting)))
        else:
            self._run_all(self._puts(lasting), ttl_ms=0)

    def write_expiring(self, groups: Sequence[ExpiringKeys]) -> None:
        """Write keys with a TTL. Each group gets one lease."""
        if len(groups) > CONCURRENT_COUNT:
            import asyncio  # it would add a tenth to the memory of all other imports

            groups = asyncio.run(self._write_small(groups))
        for group in groups:
            self._run_all(self._puts(group.keys), ttl_ms=group.ttl_ms)

    def _fits(self, deleted: Sequence[bytes], written: Sequence[bytes]) -> bool:
        """Return whether the cluster allows these changes in one transaction."""
        if len(deleted) + len(written) > TRANSACTION_COUNT:
            return False
        size_bytes = sum(map(len, deleted)) + sum(map(_size_bytes, self._puts(written)))
        return size_bytes <= self._target.value_limit_bytes()

    def _run_whole(self, batch: Batch) -> None:
        if batch:
            self._run(batch, ttl_ms=0, lease=0)

    def _puts(self, keys: Iterable[bytes]) -> Iterator[Put]:
        return (Put(key=key, value=self._values[key]) for key in keys)

    async def _write_small(self, groups: Iterable[ExpiringKeys]) -> list[ExpiringKeys]:
        """Write small groups concurrently. Return the others, and those that were refused."""
        import asyncio

        waiting = iter(groups)
        left: list[ExpiringKeys] = []

        async def write_in_turn() -> None:
            for group in waiting:
                if sum(map(_size_bytes, self._puts(group.keys))) > SMALL_BYTES:
                    left.append(group)
                    continue
                puts = tuple(self._puts(group.keys))
                try:
                    await client.submit_command(Transaction(operations=puts, ttl_ms=group.ttl_ms))
                except Refused:
                    left.append(group)
                    return
                self.done_count += len(puts)

        async with self._target.open_async_client() as client:
            await asyncio.gather(*(write_in_turn() for _ in range(CONCURRENT_COUNT)))
        return [*left, *waiting]

    def _run_all(self, operations: Iterable[Put | Delete], *, ttl_ms: int) -> None:
        """Run operations in their order. With `ttl_ms`, the keys that they write share a lease."""
        batch: Batch = []
        batch_bytes = lease = 0
        for operation in operations:
            size_bytes = _size_bytes(operation)
            is_full = len(batch) >= self._limit_count or batch_bytes + size_bytes > BATCH_BYTES
            if batch and is_full:
                lease = self._run(batch, ttl_ms=ttl_ms, lease=lease)
                batch, batch_bytes = [], 0
            batch.append(operation)
            batch_bytes += size_bytes
        if batch:
            self._run(batch, ttl_ms=ttl_ms, lease=lease)

    def _run(self, batch: Batch, *, ttl_ms: int, lease: int) -> int:
        """Run a batch. With `ttl_ms`, its keys get `lease`, or a new lease if that is 0 or over.

        Return the lease that they have got, or 0.
        """
        if len(batch) == 1 and not ttl_ms:
            self._target.client.submit(batch[0])
            self.done_count += 1
            return 0
        transaction = Transaction(
            operations=tuple(batch), lease=lease, ttl_ms=0 if lease else ttl_ms
        )
        try:
            result = self._target.submit(transaction)
        except Refused:
            if len(batch) == 1:
                raise
            # This cluster allows only smaller ones. If there is another reason, the first single
            # operation says it.
            self._limit_count = half = len(batch) // 2
            lease = self._run(batch[:half], ttl_ms=ttl_ms, lease=lease)
            return self._run(batch[half:], ttl_ms=ttl_ms, lease=lease)
        if not isinstance(result, Changed):
            return self._run(batch, ttl_ms=ttl_ms, lease=0)
        self.done_count += len(batch)
        return (lease or result.revision) if ttl_ms else 0


def _size_bytes(operation: Put | Delete) -> int:
    return len(operation.key) + (len(operation.value) if isinstance(operation, Put) else 0)
