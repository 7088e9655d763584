"""Clients that write, read and swap values during a drill, and a record of what they saw.

The record shows afterwards whether acknowledged writes are lost and whether the history is
linearizable.
"""

import asyncio
import random
from array import array
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from itertools import count
from typing import TYPE_CHECKING

from raftpi.errors import RaftpiError, Refused, Timeout, Unavailable, UsageError
from raftpi.verification.linearizability import (
    Operation,
    OperationKind,
    OperationOutcome,
    check_in_parts,
)

if TYPE_CHECKING:
    from raftpi.client import AsyncClient, Entry

# At most two hundred operations per second, so that a Raspberry Pi has time for other work. The
# longest drill has about fifteen thousand, which also limits the memory.
CLIENT_COUNT = 4
INTERVAL_S = 0.02
SHARED_KEY_COUNT = 8
# The checker usually needs one step for each operation; this limits difficult histories to seconds.
BUDGET_STEPS = 30_000
# How many numbers one value of a client's own log contains.
NUMBERS_PER_KEY = 64


class HistoryRecorder:
    """Collects the operations of concurrent clients; threads may share it."""

    def __init__(self, clock_us: Callable[[], int]) -> None:
        """Create an empty record; `clock_us` is a monotonic clock."""
        self._clock_us = clock_us
        self._operations: dict[int, Operation] = {}
        self._numbers = count(1)

    @contextmanager
    def operation(
        self, client: int, key: bytes, kind: OperationKind, *inputs: bytes | None
    ) -> Iterator[Callable[[OperationOutcome], None]]:
        """Record an operation, which the `with` block sends to the cluster.

        The block receives a function, and calls it with the outcome. If the block raises instead,
        the outcome is unknown, or the operation is removed from the record because it certainly did
        not take effect.
        """
        number = next(self._numbers)
        begun = Operation(
            client=client, key=key, kind=kind, inputs=inputs, called_at=self._clock_us() / 1e6
        )
        self._operations[number] = begun

        def finish(outcome: OperationOutcome) -> None:
            self._operations[number] = replace(
                begun, output=outcome, returned_at=self._clock_us() / 1e6
            )

        try:
            yield finish
        except (Refused, Timeout, Unavailable) as error:
            if kind is OperationKind.GET or not isinstance(error, Timeout):
                del self._operations[number]
            raise

    def clear(self) -> None:
        """Remove all operations."""
        self._operations.clear()

    def operations(self) -> list[Operation]:
        """Return all recorded operations in the order in which they began."""
        return list(self._operations.values())


def outcome_of_get(entry: "Entry | None") -> OperationOutcome:
    """Return the outcome of a get that has returned this entry."""
    if entry is None:
        return OperationOutcome(done=False)
    return OperationOutcome(done=True, value=entry.value, revision=entry.revision)


class RecordingClient:
    """A client that records its puts, gets and swaps; they raise the same errors as the client."""

    def __init__(self, client: "AsyncClient", recorder: HistoryRecorder, number: int) -> None:
        """Use `number` to identify this client in the record; it runs one operation at a time."""
        self._client = client
        self._recorder = recorder
        self._number = number

    async def put(self, key: bytes, value: bytes) -> None:
        with self._recorder.operation(self._number, key, OperationKind.PUT, value) as finish:
            revision = await self._client.put(key, value)
            finish(OperationOutcome(done=True, revision=revision))

    async def get(self, key: bytes) -> bytes | None:
        with self._recorder.operation(self._number, key, OperationKind.GET) as finish:
            entry = await self._client.get(key)
            finish(outcome_of_get(entry))
        return None if entry is None else entry.value

    async def swap(self, key: bytes, expected: bytes | None, value: bytes) -> bool:
        """Set `key` if its value is `expected`; return whether it was."""
        with self._recorder.operation(
            self._number, key, OperationKind.CAS, expected, value
        ) as finish:
            swapped = await self._client.cas(key, expected, value)
            finish(OperationOutcome(done=swapped))
        return swapped


class DrillWorkload:
    """Clients that work on keys with `prefix`, of which there must be none yet.

    Half of the operations are for the linearizability checker: puts, gets and swaps of unique
    values of shared keys. With the other half each client appends consecutive numbers to a log of
    its own, so that reading all keys at the end shows which acknowledged numbers are lost. Times
    are those of `clock_us`.
    """

    def __init__(self, client: "AsyncClient", prefix: bytes, clock_us: Callable[[], int]) -> None:
        self._client = client
        self._prefix = prefix
        self._recorder = HistoryRecorder(clock_us)
        self._writers = [
            _Writer(client, prefix, self._recorder, number, clock_us)
            for number in range(CLIENT_COUNT)
        ]
        self._tasks: list[asyncio.Task[None]] = []

    def start(self) -> None:
        """Start the clients, as tasks of the running event loop."""
        self._tasks = [asyncio.create_task(writer.run()) for writer in self._writers]

    async def stop(self) -> None:
        """Stop the clients; an operation under way may take as long as the client's timeout."""
        for writer in self._writers:
            writer.is_stopped = True
        await asyncio.gather(*self._tasks)

    def counts(self) -> tuple[int, int, int]:
        """Return the number of acknowledged writes, failed operations and unknown outcomes."""
        return (
            sum(len(writer.acknowledged_us) for writer in self._writers),
            sum(writer.failed_count for writer in self._writers),
            sum(writer.unknown_count for writer in self._writers),
        )

    def acknowledged_us(self) -> list[int]:
        """Return the times at which writes were acknowledged, in order."""
        return sorted(at_us for writer in self._writers for at_us in writer.acknowledged_us)

    async def lost_count(self) -> int:
        """Return how many acknowledged numbers are missing. Raises RaftpiError."""
        entries = await self._client.list(self._prefix)
        found = {entry.key: entry.value.split() for entry in entries}
        return sum(
            b"%d" % number not in found.get(writer.key_of(number), ())
            for writer in self._writers
            for number in writer.appended
        )

    async def linearizable(self) -> str:
        """Read each shared key once more; return "yes", "no" or "undecided".

        Raises RaftpiError.
        """
        recording_client = RecordingClient(self._client, self._recorder, CLIENT_COUNT)
        for number in range(SHARED_KEY_COUNT):
            await recording_client.get(_shared_key(self._prefix, number))
        verdict = ""
        for report in check_in_parts(self._recorder.operations(), BUDGET_STEPS):
            verdict = report.verdict.value if report else ""
            await asyncio.sleep(0)
        return {"linearizable": "yes", "violation": "no"}.get(verdict, verdict)

    async def remove(self) -> None:
        """Delete the record and every key with the prefix. Raises RaftpiError."""
        self._recorder.clear()
        for entry in await self._client.list(self._prefix):
            await self._client.delete(entry.key)


class _Writer:
    """One client, with its counters."""

    def __init__(
        self,
        client: "AsyncClient",
        prefix: bytes,
        recorder: HistoryRecorder,
        number: int,
        clock_us: Callable[[], int],
    ) -> None:
        self.acknowledged_us = array("q")
        self.appended = array("q")
        self.failed_count = 0
        self.unknown_count = 0
        self.is_stopped = False
        self._client = client
        self._prefix = prefix
        self._recording_client = RecordingClient(client, recorder, number)
        self._number = number
        self._clock_us = clock_us
        self._chance = random.Random(number)
        self._turn = 0
        # The last known value of the client's own log; it must be read again if it is uncertain.
        self._log_value: bytes | None = None
        self._is_uncertain = False

    async def run(self) -> None:
        """Run one operation after the other with pauses, until `is_stopped` is set.

        It also continues while the cluster has faults.
        """
        await asyncio.sleep(INTERVAL_S * self._number / CLIENT_COUNT)
        for operation in self._operations():
            if self.is_stopped:
                return
            begun_us = self._clock_us()
            try:
                if await operation():
                    self.acknowledged_us.append(self._clock_us())
            except Timeout:
                self.unknown_count += 1
            except UsageError:
                return  # the client was closed
            except RaftpiError:
                self.failed_count += 1
            await asyncio.sleep(max(0.001, INTERVAL_S - (self._clock_us() - begun_us) / 1e6))

    def key_of(self, number: int) -> bytes:
        """Return the key of the own log that contains this number."""
        return self._prefix + b"log%d/%d" % (self._number, number // NUMBERS_PER_KEY)

    def _operations(self) -> Iterator[Callable[[], Awaitable[bool]]]:
        while True:
            yield self._append
            yield self._use_shared_key

    async def _append(self) -> bool:
        number = self._turn
        self._turn += 1
        key = self.key_of(number)
        if number % NUMBERS_PER_KEY == 0:
            self._log_value, self._is_uncertain = None, False
        if self._is_uncertain:
            entry = await self._client.get(key)
            self._log_value = entry.value if entry else None
        self._is_uncertain = True
        value = (self._log_value or b"") + b"%d " % number
        if not await self._client.cas(key, self._log_value, value):
            return False
        self._log_value, self._is_uncertain = value, False
        self.appended.append(number)
        return True

    async def _use_shared_key(self) -> bool:
        key = _shared_key(self._prefix, self._chance.randrange(SHARED_KEY_COUNT))
        unique = b"%d.%d" % (self._number, self._turn)
        kind = self._chance.random()
        if kind < 0.4:
            await self._recording_client.put(key, unique)
            return True
        found = await self._recording_client.get(key)
        return kind < 0.6 and await self._recording_client.swap(key, found, unique)


def _shared_key(prefix: bytes, number: int) -> bytes:
    return prefix + b"key%d" % number
