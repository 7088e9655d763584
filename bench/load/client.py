"""What a client of each system can do."""

from abc import ABC, abstractmethod
from collections.abc import Generator
from typing import Any

from bench.load.connection import Connection, Failed

KEY_PREFIX, KEY_COUNT = b"key/", 1000
VALUE_BYTES = 256
# Each lease has its own lock, because a row that an election interrupts may leave its lock held.
LOCK_NAME = b"lock%x"
# Longer than any run, so that a lease needs no renewal.
LEASE_TTL_S = 600

# Yields each request, receives its reply, and raises Failed unless that is the right one.
Operation = Generator[Any, Any, None]


class Client(ABC):
    """Sends the requests that the system's own client library sends."""

    def __init__(self, connection: Connection, number: int) -> None:
        """Clients with different numbers begin with different keys."""
        self.connection = connection
        self._key_number = number * 7919
        self._key = b""

    def run(self, operation: Operation) -> None:
        """Run an operation to its end."""
        try:
            request = next(operation)
            while True:
                request = operation.send(self.connection.call(request))
        except StopIteration:
            pass

    def _next_key(self) -> bytes:
        self._key_number += 1
        self._key = b"%s%07d" % (KEY_PREFIX, self._key_number % KEY_COUNT)
        return self._key

    @abstractmethod
    def put(self, value: bytes = b"") -> Operation:
        """Write to the next key, by default a new value.

        The request must fit into one frame of HTTP/2, 16 KiB.
        """

    @abstractmethod
    def get(self) -> Operation:
        """Read the key that was written last, linearizably."""

    @abstractmethod
    def grant_lease(self) -> Operation:
        """Get the lease for `lock_and_release`."""

    @abstractmethod
    def lock_and_release(self) -> Operation:
        """Get a lock that is free, and release it."""

    @abstractmethod
    def watch(self) -> Operation:
        """Begin to watch all keys. From then on, each reply must be passed to `count_events`."""

    @abstractmethod
    def count_events(self, reply: Any) -> int:
        """Return how many keys were written according to this reply. Raises Failed."""


def check(is_right: object, reply: object) -> None:
    """Raise Failed unless the reply is right."""
    if not is_right:
        raise Failed(f"wrong reply: {reply!r:.200}")
