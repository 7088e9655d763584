"""Writes any number of keys into a running cluster, in as few transactions as it allows."""

from collections import deque
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING

from raftpi.command import Delete, Put
from raftpi.coordination import TRANSACTION_COUNT, Changed, Transaction
from raftpi.errors import Refused

if TYPE_CHECKING:
    from concurrent.futures import Future

    from raftpi.client import Client

# The largest transaction that is written. A cluster may allow less.
BATCH_BYTES = 128 * 1024
# Each TTL needs a transaction of its own. Those that are under way together share a sync.
CONCURRENT_COUNT = 16

Batch = list[Put | Delete]


class KeyWriter:
    """Writes and deletes keys. Its methods raise the exceptions of `Client.submit`."""

    def __init__(self, client: "Client") -> None:
        self._client = client
        self._limit_count = TRANSACTION_COUNT
        self._done_counts: list[int] = []  # a list, to which threads can append

    @property
    def done_count(self) -> int:
        """How many operations are known to be done."""
        return sum(self._done_counts)

    def write(self, operations: Iterable[Put | Delete]) -> None:
        """Run the operations in their order. The keys that they write do not expire."""
        for batch in self._batches(operations):
            self._run(batch, ttl_ms=0, lease=0)

    def write_expiring(self, groups: Iterable[tuple[int, Iterable[Put]]]) -> None:
        """Write groups of keys, each with its TTL in milliseconds. A group gets one lease."""
        # Only this needs threads, and their module takes long to import.
        from concurrent.futures import ThreadPoolExecutor

        running: deque[Future[int]] = deque()
        with ThreadPoolExecutor(CONCURRENT_COUNT) as threads:
            for ttl_ms, puts in groups:
                lease = 0
                for number, batch in enumerate(self._batches(puts)):
                    if number:  # the group's batch before this one says which lease it has
                        lease = running.pop().result()
                    elif len(running) == CONCURRENT_COUNT:
                        running.popleft().result()
                    running.append(threads.submit(self._run, batch, ttl_ms=ttl_ms, lease=lease))
            for future in running:
                future.result()

    def _batches(self, operations: Iterable[Put | Delete]) -> Iterator[Batch]:
        batch: Batch = []
        batch_bytes = 0
        for operation in operations:
            value_bytes = len(operation.value) if isinstance(operation, Put) else 0
            size_bytes = len(operation.key) + value_bytes
            is_full = len(batch) >= self._limit_count or batch_bytes + size_bytes > BATCH_BYTES
            if batch and is_full:
                yield batch
                batch, batch_bytes = [], 0
            batch.append(operation)
            batch_bytes += size_bytes
        if batch:
            yield batch

    def _run(self, batch: Batch, *, ttl_ms: int, lease: int) -> int:
        """Run a batch. With `ttl_ms`, its keys get `lease`, or a new lease if that is 0 or over.

        Return the lease that they have got, or 0.
        """
        if len(batch) == 1 and not ttl_ms:
            self._client.submit(batch[0])
            self._done_counts.append(1)
            return 0
        transaction = Transaction(
            operations=tuple(batch), lease=lease, ttl_ms=0 if lease else ttl_ms
        )
        try:
            result = self._client.submit_command(transaction)
        except Refused:
            if len(batch) == 1:
                raise
            # This cluster allows only smaller ones, or none before `raftpi upgrade finish`. If
            # there is another reason, the first single operation says it.
            self._limit_count = half = len(batch) // 2
            lease = self._run(batch[:half], ttl_ms=ttl_ms, lease=lease)
            return self._run(batch[half:], ttl_ms=ttl_ms, lease=lease)
        if not isinstance(result, Changed):
            return self._run(batch, ttl_ms=ttl_ms, lease=0)
        self._done_counts.append(len(batch))
        return (lease or result.revision) if ttl_ms else 0
