"""Fixtures: a scripted cluster, and a client of it: once a `Client`, and once an `AsyncClient`."""

from collections.abc import Iterator

import pytest

from raftpi.client import Client
from tests.support.clocks import without_stalls
from tests.support.fake_node import FakeCluster
from tests.unit.client.async_adapter import AsyncClientInThread, MakeClient


@pytest.fixture(autouse=True)
def clock_without_stalls() -> Iterator[None]:
    """Many of these tests have leases and timeouts of less than a second."""
    with without_stalls():
        yield


@pytest.fixture
def cluster() -> Iterator[FakeCluster]:
    made = FakeCluster()
    yield made
    made.close()


@pytest.fixture(params=[Client, AsyncClientInThread], ids=["Client", "AsyncClient"])
def make_client(request: pytest.FixtureRequest) -> MakeClient:
    made: MakeClient = request.param
    return made


@pytest.fixture
def client(cluster: FakeCluster, make_client: MakeClient) -> Iterator[Client]:
    with make_client(cluster.endpoints, timeout_s=10.0) as made:
        yield made
