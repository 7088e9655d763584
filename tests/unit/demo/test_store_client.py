"""The calls of the client library for the commands of the prompt."""

from typing import Any

import pytest

from raftpi.client import Committed, Entry
from raftpi.client.tools.text_commands import ListKeys
from raftpi.command import Get, Item, Listing, NotWritten, Operation, Put, Written
from raftpi.demo import control
from raftpi.demo.control import DemoStoreClient, NodeFaults
from raftpi.demo.text import ReadResult, WriteResult

ITEM = Item(key=b"a", value=b"1", revision=7)


class FakeClient:
    """Records the calls."""

    def __init__(self, endpoints: list[str], timeout_s: float) -> None:
        self.endpoints = endpoints
        self.calls: list[Any] = []
        self.result: Written | NotWritten = Written(revision=48)

    def submit(self, operation: Operation) -> Committed:
        self.calls.append(operation)
        return Committed(index=48, acks=2, voter_count=3, result=self.result)

    def ask(self, query: Get) -> Listing:
        self.calls.append(query)
        return Listing(items=(ITEM,), more=False)

    def list(self, prefix: bytes) -> list[Entry]:
        self.calls.append(prefix)
        return [Entry(key=b"a", value=b"1", revision=7)]

    def chaos(self, node: int, **faults: object) -> None:
        self.calls.append((node, faults))

    def close(self) -> None:
        self.calls.append("close")


@pytest.fixture
def store(monkeypatch: pytest.MonkeyPatch) -> DemoStoreClient:
    monkeypatch.setattr(control, "Client", FakeClient)
    return DemoStoreClient(["tcp://127.0.0.1:7201"])


def client_of(store: DemoStoreClient) -> FakeClient:
    client: Any = store.client
    assert isinstance(client, FakeClient)
    return client


def test_the_result_of_a_write(store: DemoStoreClient) -> None:
    put = Put(key=b"a", value=b"1")
    assert store.run(put) == WriteResult(changed=True, index=48, acks=2, voter_count=3)
    client_of(store).result = NotWritten(revision=3)
    assert store.run(put) == WriteResult(changed=False, index=48, acks=2, voter_count=3)
    assert client_of(store).calls == [put, put]


def test_the_result_of_a_read(store: DemoStoreClient) -> None:
    assert store.run(Get(key=b"a")) == ReadResult(items=(ITEM,))
    assert store.run(ListKeys(prefix=b"a")) == ReadResult(items=(ITEM,))


def test_a_partition_blocks_messages_in_both_directions(store: DemoStoreClient) -> None:
    store.inject(2, NodeFaults(cut_from=(1, 3), delay_ms=500, duration_ms=9_000))
    node, faults = client_of(store).calls[0]
    assert node == 2
    assert faults == {
        "blocked_in": (1, 3),
        "blocked_out": (1, 3),
        "delay_ms": 500,
        "duration_ms": 9_000,
    }


def test_closing_closes_the_client(store: DemoStoreClient) -> None:
    store.close()
    assert client_of(store).calls == ["close"]
