"""The program of `bench.beside_release`: `python -m bench.timed_calls ENDPOINT KEY`.

For each line `SECONDS OPERATION` of its input, it repeats the operation for that time, and prints
the median in ms. It uses only what the libraries of earlier releases have too.
"""

import os
import statistics
import sys
import time
from collections.abc import Callable
from functools import partial

from raftpi.client import Client, Put

KEY, VALUE = "key", b"v" * 100
TIMEOUT_S = 60
PUT, GET, CHANGE, WATCH_START = "put", "get", "from a put to its watcher", "start of a watch"
SHORT_LIST, LONG_LIST = "list of 100 keys", "list of 10,000 keys"
UPDATE, DELETION = "update of a lasting key", "deletion of 50,000 keys"
DELETED_COUNT, BATCH_COUNT = 50_000, 1000


def _new_value() -> bytes:
    # The history skips an unchanged value. An earlier release's tree has no bench/values.py.
    return os.urandom(len(VALUE))


def median_ms(operation: Callable[[], object], duration_s: float) -> float:
    operation()  # opens connections and sessions
    end_s = time.perf_counter() + duration_s
    times_s: list[float] = []
    while not times_s or time.perf_counter() < end_s:
        began_s = time.perf_counter()
        operation()
        times_s.append(time.perf_counter() - began_s)
    return 1000 * statistics.median(times_s)


def put_ms(client: Client, duration_s: float) -> float:
    return median_ms(lambda: client.put(KEY, _new_value()), duration_s)


def get_ms(client: Client, duration_s: float) -> float:
    return median_ms(lambda: client.get(KEY), duration_s)


def change_ms(client: Client, duration_s: float) -> float:
    """Return the time from the start of a put until a watch has its event."""

    def change() -> None:
        revision = client.put(KEY, _new_value())
        next(event for event in watch if event.changes and event.revision == revision)

    with client.watch(KEY) as watch:
        return median_ms(change, duration_s)


def watch_start_ms(client: Client, duration_s: float) -> float:
    """Return the time until a new watch has the existing key."""

    def start() -> None:
        with client.watch(KEY, after=0) as watch:
            first = next(event for event in watch if event.is_reset)
        assert [len(change.value) for change in first.changes] == [len(VALUE)]

    return median_ms(start, duration_s)


def update_ms(client: Client, duration_s: float) -> float:
    return median_ms(lambda: client.update(KEY, lambda _: _new_value()), duration_s)


def fill(client: Client, prefix: str, count: int) -> None:
    for first in range(0, count, BATCH_COUNT):
        numbers = range(first, min(count, first + BATCH_COUNT))
        client.transaction([Put(f"{prefix}{number:06}", VALUE) for number in numbers])


def list_ms(count: int, client: Client, duration_s: float) -> float:
    prefix = f"listed/{count}/"
    if len(client.list(prefix)) != count:
        fill(client, prefix, count)
    return median_ms(lambda: client.list(prefix), duration_s)


def deletion_ms(client: Client, _duration_s: float) -> float:
    """Return the time of one deletion, which outlasts any turn."""
    fill(client, "deleted/", DELETED_COUNT)
    began_s = time.perf_counter()
    assert client.delete_prefix("deleted/") == DELETED_COUNT
    return 1000 * (time.perf_counter() - began_s)


OPERATIONS: dict[str, Callable[[Client, float], float]] = {
    PUT: put_ms,
    GET: get_ms,
    CHANGE: change_ms,
    WATCH_START: watch_start_ms,
    SHORT_LIST: partial(list_ms, 100),
    LONG_LIST: partial(list_ms, 10_000),
    UPDATE: update_ms,
    DELETION: deletion_ms,
}


def main() -> None:
    endpoint, key = sys.argv[1:]
    with Client(endpoint, key=key, timeout_s=TIMEOUT_S) as client:
        client.put(KEY, VALUE)
        for line in sys.stdin:
            seconds, name = line.strip().split(maxsplit=1)
            print(OPERATIONS[name](client, float(seconds)), flush=True)


if __name__ == "__main__":
    main()
