"""Keep the program under test away from the real cluster of its user."""

import gc
import os

import pytest

from raftpi.client.async_pool import AsyncPool
from raftpi.client.pool import ConnectionPool
from raftpi.testing.nodes import Nodes


def direct_to(nodes: Nodes) -> None:
    """Let `Client()` and the command `raftpi` find these nodes, also in child processes.

    This is never undone, because threads and `atexit` handlers of the program outlive the tests.
    """
    # `find_cluster` prefers this to all files.
    os.environ["RAFTPI_ENDPOINTS"] = nodes.endpoints
    os.environ["RAFTPI_DIR"] = str(nodes.local.directory)
    os.environ.pop("RAFTPI_KEY", None)


def refuse_open_clients() -> None:
    """Fail if a client exists before the test cluster does, since it belongs to another one."""
    gc.collect()
    for thing in gc.get_objects():
        # Not `isinstance`: it would run code of the proxies that other libraries have.
        if type(thing) in (ConnectionPool, AsyncPool) and not thing.is_closed:
            pytest.fail(
                "a raftpi client was created before the test cluster, so it may write to a real "
                "one. Create it in a function that the test calls, not when a module is imported",
                pytrace=False,
            )
