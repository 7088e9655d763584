"""Keep the program under test away from the real cluster of its user."""

import gc
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from raftpi.client.async_pool import AsyncPool
from raftpi.client.pool import ConnectionPool
from raftpi.testing.nodes import Nodes


@contextmanager
def directed_to(nodes: Nodes) -> Iterator[None]:
    """Let `Client()` and the command `raftpi` find these nodes, also in child processes."""
    with pytest.MonkeyPatch.context() as patch:
        # `find_cluster` prefers this to all files.
        patch.setenv("RAFTPI_ENDPOINTS", nodes.endpoints)
        patch.setenv("RAFTPI_DIR", str(nodes.local.directory))
        patch.delenv("RAFTPI_KEY", raising=False)
        yield


def refuse_open_clients() -> None:
    """Fail if a client exists before the test cluster does, since it belongs to another one."""
    gc.collect()
    for thing in gc.get_objects():
        # Not `isinstance`: it would run code of the proxies that other libraries have.
        if type(thing) in (ConnectionPool, AsyncPool) and not thing.is_closed:
            pytest.fail(
                "a raftpi client was created before the test cluster, so it may write to a real "
                "one. Create it in a function that the test calls, not when a module is imported; "
                "let every test that creates one use the fixture raftpi_cluster",
                pytrace=False,
            )
