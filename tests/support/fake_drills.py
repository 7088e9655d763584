"""Fake statuses of three boards, and a fake client that stores its keys in a dictionary."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any

from raftpi.client import Entry
from raftpi.client.tools.status_changes import LatestStatuses
from raftpi.errors import RaftpiError
from raftpi.status import NodeStatus, PeerStatus

NAMES = {1: "pi1", 2: "pi2", 3: "pi3"}
DELAY_S = 0.003


def make_status(node: int, leader: int = 1, term: int = 4, **changes: Any) -> NodeStatus:
    """Return the status of a healthy member of three."""
    leads = node == leader
    values: dict[str, Any] = {
        "id": node,
        "name": NAMES[node],
        "cluster_id": 9,
        "replica_id": node + 100,
        "condition": "running",
        "role": "leader" if leads else "follower",
        "term": term,
        "leader": leader,
        "voted_for": leader,
        "last_index": 10,
        "commit_index": 10,
        "applied_index": 10,
        "durable_index": 10,
        "lease_us": 120_000 if leads else 0,
        "election_max_us": 300_000,
        "alive_count": 3,
        "voter_count": 3,
        "uptime_us": 3_600_000_000,
        "version": "0.1.0",
        "peers": tuple(
            PeerStatus(
                id=other,
                name=name,
                replica_id=other + 100,
                voter=True,
                heard_us_ago=12_000,
                match_index=10,
                delay_us=300,
            )
            for other, name in NAMES.items()
            if other != node
        ),
    }
    return NodeStatus(**{**values, **changes})


def healthy_statuses(leader: int = 1, term: int = 4, **changes: Any) -> LatestStatuses:
    """Return the statuses of all three boards, received a millisecond ago."""
    return {node: (make_status(node, leader, term, **changes), 1_000, True) for node in NAMES}


class FakeStatusSource:
    """A `StatusSource` with statuses from the test."""

    def __init__(self, statuses: Callable[[], LatestStatuses]) -> None:
        self._statuses = statuses
        self.is_closed = False

    def read(self) -> dict[int, NodeStatus]:
        return {node: status for node, (status, _, _) in self._statuses().items()}

    def connected(self, node_id: int) -> bool:
        return self._statuses()[node_id][2]

    def close(self) -> None:
        self.is_closed = True


class FakeClient:
    """Stands in for `raftpi.client.AsyncClient`, with one dictionary instead of a cluster.

    An operation takes `DELAY_S`, and has its effect in the middle. Values that contain `forgets`
    are acknowledged but not stored. `error` is raised by all fault injection.
    """

    def __init__(self) -> None:
        self.items: dict[bytes, Entry] = {}
        self.told: list[tuple[int, dict[str, Any]]] = []
        self.witnesses: list[tuple[int, dict[str, Any]]] = []  # requests to boards without a fault
        self.forgets = b""
        self.error: RaftpiError | None = None
        self.is_closed = False
        self._index = 0

    def store(self, key: bytes, value: bytes) -> int:
        """Set a key at once."""
        self._index += 1
        if not (self.forgets and self.forgets in value.split()):
            self.items[key] = Entry(key=key, value=value, revision=self._index)
        return self._index

    async def put(self, key: bytes, value: bytes) -> int:
        async with _delay():
            return self.store(key, value)

    async def get(self, key: bytes) -> Entry | None:
        async with _delay():
            return self.items.get(key)

    async def cas(self, key: bytes, old: bytes | None, new: bytes) -> bool:
        async with _delay():
            found = self.items.get(key)
            if (found.value if found else None) != old:
                return False
            self.store(key, new)
            return True

    async def delete(self, key: bytes) -> bool:
        return self.items.pop(key, None) is not None

    async def list(self, prefix: bytes) -> list[Entry]:
        return [entry for key, entry in sorted(self.items.items()) if key.startswith(prefix)]

    async def chaos(self, node: int, **how: Any) -> None:
        if self.error is not None:
            raise self.error
        is_witness = how.keys() == {"duration_ms"} and node not in dict(self.told)
        (self.witnesses if is_witness else self.told).append((node, how))

    async def crash(self, node: int, *, down_ms: int) -> None:
        await self.chaos(node, down_ms=down_ms)

    async def refusal(self, node: int) -> str:
        return "no quorum (1/3)"

    async def close(self) -> None:
        self.is_closed = True


@asynccontextmanager
async def _delay() -> AsyncIterator[None]:
    await asyncio.sleep(DELAY_S / 2)
    yield
    await asyncio.sleep(DELAY_S / 2)
