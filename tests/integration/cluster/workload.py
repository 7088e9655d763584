"""Clients that read and write unique values, and the history of their operations."""

import random
import threading
from collections.abc import Sequence

from raftpi.chaos.workload import HistoryRecorder, outcome_of_get
from raftpi.client import Client
from raftpi.errors import Timeout, Unavailable
from raftpi.system import clock
from raftpi.verification.linearizability import OperationKind, OperationOutcome

KEY_COUNT = 16


class Workload:
    """Threads with one client each, which use 16 keys."""

    def __init__(self, endpoints: Sequence[str], client_count: int, seed: int, others=()) -> None:
        """The clients take turns with `endpoints` and the lists of endpoints in `others`."""
        self.recorder = HistoryRecorder(clock.now_us)
        self.done_count = 0
        self.unknown_count = 0
        self.failures: list[BaseException] = []
        self._endpoints = [endpoints, *others]
        self._stop = threading.Event()
        self._progress = threading.Condition()
        self._threads = [
            threading.Thread(target=self._run, args=(number, random.Random(seed + number)))
            for number in range(client_count)
        ]

    def __enter__(self) -> "Workload":
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        for thread in self._threads:
            thread.join(60)
            assert not thread.is_alive(), "a client hangs"

    def wait_for_progress(self, operation_count: int, timeout_s: float) -> None:
        """Wait until this many more operations are answered. The cluster must have a quorum."""
        with self._progress:
            wanted = self.done_count + operation_count
            assert self._progress.wait_for(
                lambda: self.done_count >= wanted or bool(self.failures), timeout_s
            ), f"no progress within {timeout_s} s though a quorum is up"
        assert not self.failures, self.failures

    def _run(self, number: int, chance: random.Random) -> None:
        try:
            with Client(self._endpoints[number % len(self._endpoints)], timeout_s=10) as client:
                turn = 0
                while not self._stop.is_set():
                    turn += 1
                    self._operate(client, number, b"%d.%d" % (number, turn), chance)
        except BaseException as error:  # noqa: BLE001  # shown by the thread that waits
            self.failures.append(error)

    def _operate(self, client: Client, number: int, unique: bytes, chance: random.Random) -> None:
        key = b"key%d" % chance.randrange(KEY_COUNT)
        kind = chance.random()
        try:
            if kind < 0.4:
                with self.recorder.operation(number, key, OperationKind.PUT, unique) as finish:
                    finish(OperationOutcome(done=True, revision=client.put(key, unique)))
            else:
                with self.recorder.operation(number, key, OperationKind.GET) as finish:
                    found = client.get(key)
                    finish(outcome_of_get(found))
            if 0.4 <= kind < 0.6:
                old = found.value if found else None
                with self.recorder.operation(number, key, OperationKind.CAS, old, unique) as finish:
                    finish(OperationOutcome(done=client.cas(key, old, unique)))
        except Timeout:
            self.unknown_count += 1
            return
        except Unavailable:
            return
        with self._progress:
            self.done_count += 1
            self._progress.notify_all()
