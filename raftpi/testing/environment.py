"""Keep the program under test away from the real cluster of its user."""

import gc
import os

import pytest

from raftpi.client import find_cluster
from raftpi.client.io.async_pool import AsyncPool
from raftpi.client.io.pool import ConnectionPool
from raftpi.testing.child_processes import add_variables
from raftpi.testing.nodes import Nodes


def direct_to(nodes: Nodes) -> None:
    """Let `Client()` and the command `raftpi` find these nodes, also in child processes.

    This is never undone, because threads and `atexit` handlers of the program outlive the tests.
    """
    os.environ.update(_variables(nodes))
    for name in ("RAFTPI_CONFIG", "RAFTPI_KEY"):
        os.environ.pop(name, None)


def make_default(nodes: Nodes) -> None:
    """Let these nodes be found also if a test clears the environment, or that of a subprocess.

    Like `direct_to`, this is never undone.
    """
    find_cluster.BOARD_CONFIG = str(nodes.local.directory / "no-board.toml")
    find_cluster.DEFAULT_DIRECTORY = str(nodes.local.directory)
    variables = _variables(nodes)
    names = set(find_cluster.CLUSTER_VARIABLES)
    add_variables(lambda given: variables if names.isdisjoint(given) else {})


def _variables(nodes: Nodes) -> dict[str, str]:
    # `find_cluster` prefers these to all files.
    return {"RAFTPI_ENDPOINTS": nodes.endpoints, "RAFTPI_DIR": str(nodes.local.directory)}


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
