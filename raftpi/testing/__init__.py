"""The pytest plugin: the fixtures `raftpi_cluster` and `raftpi_client`, and the type `Cluster`.

pytest loads this module in every project that has raftpi installed. So it imports the rest only if
a test uses a fixture.
"""

import sys
from collections.abc import Iterator
from contextlib import suppress
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from raftpi.client import Client
    from raftpi.testing.cluster import Cluster
    from raftpi.testing.nodes import Nodes

__all__ = ["Cluster", "raftpi_client", "raftpi_cluster"]


def __getattr__(name: str) -> object:
    if name != "Cluster":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from raftpi.testing.cluster import Cluster

    return Cluster


# The automatic fixtures of a plugin begin before all others of their scope, and end after them.
@pytest.fixture(scope="session", autouse=True)
def _raftpi_nodes_first(request: pytest.FixtureRequest) -> None:
    """Keep all tests and fixtures away from the real cluster, if any test wants a test cluster."""
    if any("raftpi_cluster" in getattr(test, "fixturenames", ()) for test in request.session.items):
        request.getfixturevalue("_raftpi_nodes")


@pytest.fixture(autouse=True)
def _raftpi_cluster_first(request: pytest.FixtureRequest) -> None:
    """Empty the cluster before the user's fixtures write to it."""
    if "raftpi_cluster" in request.fixturenames:
        request.getfixturevalue("raftpi_cluster")


@pytest.fixture(scope="session")
def _raftpi_nodes(tmp_path_factory: pytest.TempPathFactory) -> "Iterator[Nodes]":
    """Return the nodes that all tests of this process share."""
    if sys.platform != "linux":
        pytest.fail("the nodes of raftpi need Linux", pytrace=False)
    from raftpi.errors import RaftpiError
    from raftpi.testing import environment
    from raftpi.testing.nodes import Nodes

    environment.refuse_open_clients()
    nodes = Nodes(tmp_path_factory.mktemp("raftpi"))
    try:
        environment.direct_to(nodes)
        with suppress(RaftpiError):  # `raftpi_cluster` tries again, and shows the journals
            nodes.heal()
        yield nodes
    finally:
        nodes.close()


@pytest.fixture
def raftpi_cluster(request: pytest.FixtureRequest, _raftpi_nodes: "Nodes") -> "Iterator[Cluster]":
    """Return three real nodes without keys and locks. `Client()` connects to them."""
    from raftpi.testing import environment
    from raftpi.testing.cluster import Cluster

    def report_journals(phase: str) -> None:
        for name, text in _raftpi_nodes.take_journals():
            request.node.add_report_section(phase, f"journal of {name}", text)

    environment.direct_to(_raftpi_nodes)
    try:
        _raftpi_nodes.reset()
    except Exception:
        report_journals("setup")
        raise
    yield Cluster(_raftpi_nodes)
    report_journals("teardown")


@pytest.fixture
def raftpi_client(raftpi_cluster: "Cluster") -> "Iterator[Client]":
    """Return a `Client` of `raftpi_cluster`, which is closed after the test."""
    from raftpi.client import Client

    with Client(raftpi_cluster.endpoints) as client:
        yield client
