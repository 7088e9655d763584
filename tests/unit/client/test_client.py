"""`Client` and `AsyncClient` with scripted nodes on real sockets."""

import socket as plain
import threading
from contextlib import suppress

import pytest

from raftpi.client import Client, Entry
from raftpi.command import Put, Written, unpack_command
from raftpi.errors import Refused, Timeout, Unavailable, UsageError
from raftpi.transport.client_protocol import (
    CommandRequest,
    DiscoverRequest,
    Reply,
    Request,
    UnknownOutcomeReply,
)
from raftpi.transport.sockets import FRAME_BYTES
from tests.support.clocks import suspend, within_virtual
from tests.support.fake_node import HANG_UP, SILENCE, FakeCluster, FakeNode
from tests.support.ports import closed_endpoint
from tests.unit.client.async_adapter import MakeClient
from tests.unit.client.open_sockets import sockets_of

# --- keys and values ---------------------------------------------------------------------


def test_put_get_list_cas_and_delete(client: Client) -> None:
    revision = client.put("température", "72.5")
    assert client.get("température".encode()) == Entry(
        key="température".encode(), value=b"72.5", revision=revision
    )
    assert client.get("nothing") is None
    client.put(b"b/1", b"x")
    assert [entry.key for entry in client.list("b/")] == [b"b/1"]
    assert len(client.list()) == 2
    assert client.cas("b/1", "x", "y")
    assert not client.cas("b/1", "x", "z")
    assert client.cas("new", None, "1")
    assert not client.cas("new", None, "2")
    assert client.delete("new")
    assert not client.delete("new")


def test_a_write_may_require_a_revision(client: Client) -> None:
    first = client.put("k", "a", revision=0)
    assert client.put("k", "b", revision=0) == 0
    second = client.put("k", "a", revision=first)
    assert client.put("k", "b", revision=first) == 0
    assert not client.delete("k", revision=first)
    assert client.delete("k", revision=second)


def test_a_list_of_several_pages_is_complete(cluster: FakeCluster, client: Client) -> None:
    keys = cluster.fill(2500)
    assert [entry.key for entry in client.list("k")] == keys
    assert [entry.key for entry in client.scan("k")] == keys


def test_submit_returns_index_acks_and_voters(client: Client) -> None:
    committed = client.submit(Put(key=b"k", value=b"v"))
    assert committed.index > 10
    assert (committed.acks, committed.voter_count) == (2, 3)
    assert committed.result == Written(revision=committed.index)


def test_any_node_may_be_asked(cluster: FakeCluster, make_client: MakeClient) -> None:
    cluster.leader = 3
    with make_client(cluster.nodes[2].endpoint.removeprefix("tcp://")) as client:
        client.put("k", "v")
    assert cluster.nodes[3].asked(CommandRequest) == 1


def test_the_next_call_uses_the_same_connections_and_session(
    cluster: FakeCluster, client: Client
) -> None:
    with within_virtual(0):  # a late answer would make it ask other nodes too
        for _ in range(5):
            client.put("k", "v")
    stamps = [unpack_command(command)[0] for command in cluster.applied]
    assert len({stamp.session_id for stamp in stamps}) == 1
    assert [stamp.sequence for stamp in stamps] == [1, 2, 3, 4, 5]
    assert [stamp.first_pending for stamp in stamps] == [1, 2, 3, 4, 5]
    assert sum(node.asked(DiscoverRequest) for node in cluster.nodes.values()) == 1


# --- nodes that crash, hang or send garbage ----------------------------------------------


def test_a_leader_that_dies_after_committing_does_not_make_a_command_run_twice(
    cluster: FakeCluster, client: Client
) -> None:
    def die(node: FakeNode, request: Request) -> Reply | str | None:
        if not isinstance(request, CommandRequest):
            return None
        cluster.apply(request)
        cluster.leader = 2
        return HANG_UP

    client.put("k", "old")
    cluster.nodes[1].script = die
    assert client.cas("k", "old", "new")
    assert cluster.applied[-1] == cluster.applied[-2]
    assert cluster.nodes[2].asked(CommandRequest) == 1


def test_a_dropped_connection_is_noticed_at_once(cluster: FakeCluster, client: Client) -> None:
    client.put("k", "v")
    cluster.nodes[1].stop()
    cluster.leader = 2
    with within_virtual(0):
        client.put("k", "v")


def test_the_next_leader_is_found_while_the_old_one_hangs(
    cluster: FakeCluster, client: Client
) -> None:
    client.put("k", "v")
    cluster.nodes[1].script = lambda node, request: SILENCE
    cluster.leader = 3
    with within_virtual(1.0):
        client.put("k", "v")


def test_time_during_which_the_machine_was_suspended_counts_towards_the_timeout(
    cluster: FakeCluster, client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fall_asleep(_node: FakeNode, request: Request) -> str | None:
        if not isinstance(request, CommandRequest):
            return None
        suspend(monkeypatch)
        return SILENCE

    cluster.nodes[1].script = fall_asleep
    with pytest.raises(Timeout):  # longer than a test may take, and shorter than the sleep
        client.submit(Put(key=b"k", value=b"v"), timeout_s=1800)
    assert cluster.nodes[1].asked(CommandRequest) == 1


def test_closed_ports_are_skipped_at_once(cluster: FakeCluster, make_client: MakeClient) -> None:
    endpoints = [closed_endpoint(), closed_endpoint(), cluster.nodes[2].endpoint]
    with make_client(endpoints) as client, within_virtual(0):
        client.put("k", "v")


def test_a_write_with_an_unknown_outcome_is_sent_to_the_next_leader(
    cluster: FakeCluster, client: Client
) -> None:
    def step_down(node: FakeNode, request: Request) -> Reply | None:
        if not isinstance(request, CommandRequest):
            return None
        cluster.leader = 2
        return UnknownOutcomeReply(request_id=request.request_id, leader=2)

    cluster.nodes[1].script = step_down
    client.put("k", "v")
    assert len(cluster.applied) == 1


def test_a_call_waits_for_a_leader_and_reports_the_reason(
    cluster: FakeCluster, client: Client
) -> None:
    cluster.leader = 0
    reasons: list[str] = []

    def elected(reason: str) -> None:
        reasons.append(reason)
        cluster.leader = 2

    client.submit(Put(key=b"k", value=b"v"), on_pending=elected)
    assert reasons == ["no leader (an election is running)"]


def test_without_a_quorum_a_write_is_unavailable(cluster: FakeCluster, client: Client) -> None:
    cluster.leader = 0
    cluster.alive_count = 1
    with pytest.raises(Unavailable, match=r"^no quorum \(only 1/3 alive\)$"):
        client.submit(Put(key=b"k", value=b"v"), timeout_s=1)
    assert cluster.applied == []


def test_a_write_without_an_answer_has_an_unknown_outcome(
    cluster: FakeCluster, client: Client
) -> None:
    client.put("k", "v")
    for node in cluster.nodes.values():
        node.script = lambda node, request: SILENCE
    with pytest.raises(Timeout, match="outcome unknown"):
        client.submit(Put(key=b"k", value=b"w"), timeout_s=0.3)


def test_without_any_node_a_call_is_unavailable(make_client: MakeClient) -> None:
    endpoint = closed_endpoint()
    with (
        make_client(endpoint, timeout_s=0.2) as client,
        pytest.raises(Unavailable, match=f"no answer from {endpoint}"),
    ):
        client.get("k")


def test_an_endpoint_that_sends_garbage_is_named_and_avoided(
    cluster: FakeCluster, make_client: MakeClient
) -> None:
    cluster.nodes[1].script = lambda node, request: b"\xc1 garbage"
    endpoint = cluster.nodes[1].endpoint
    with (
        make_client(endpoint, timeout_s=1) as client,
        pytest.raises(Unavailable, match=f"the program at {endpoint} is not raftpi"),
    ):
        client.put("k", "v")
    cluster.leader = 2
    with make_client([endpoint, cluster.nodes[2].endpoint]) as client:
        client.put("k", "v")


@pytest.mark.parametrize("says", [b"HTTP/1.1 400 Bad Request\r\n\r\n", b"SSH-2.0-OpenSSH\r\n", b""])
def test_a_server_of_another_protocol_counts_as_no_answer(
    says: bytes, make_client: MakeClient
) -> None:
    listener = plain.create_server(("127.0.0.1", 0))

    def serve() -> None:
        while True:
            try:
                connection, _ = listener.accept()
            except OSError:
                return
            with connection, suppress(ConnectionError):  # the client may close first
                connection.sendall(says)
                connection.recv(1000)

    thread = threading.Thread(target=serve, daemon=True)
    thread.start()
    endpoint = f"tcp://127.0.0.1:{listener.getsockname()[1]}"
    try:
        with (
            make_client(endpoint, timeout_s=0.5) as client,
            pytest.raises(Unavailable, match=endpoint),
        ):
            client.put("k", "v")
    finally:
        listener.shutdown(plain.SHUT_RDWR)
        listener.close()
        thread.join()


# --- sessions ----------------------------------------------------------------------------


def test_after_an_expired_session_a_command_that_was_sent_once_is_sent_again(
    cluster: FakeCluster, client: Client
) -> None:
    client.put("k", "v")
    cluster.machine._sessions.horizon = cluster.index  # as if evicted
    cluster.machine._sessions._sessions.clear()
    cluster.index += 1
    client.put("k", "w")
    stamps = [unpack_command(command)[0] for command in cluster.applied]
    assert stamps[0].session_id == stamps[1].session_id != stamps[2].session_id
    assert stamps[2].began_index > stamps[0].began_index


def test_after_an_expired_session_a_command_that_was_sent_twice_is_unknown(
    cluster: FakeCluster, client: Client
) -> None:
    client.put("k", "v")

    def step_down(node: FakeNode, request: Request) -> Reply | None:
        if not isinstance(request, CommandRequest):
            return None
        cluster.apply(request)
        cluster.machine._sessions.horizon = cluster.index  # as if evicted
        cluster.machine._sessions._sessions.clear()
        cluster.index += 1
        cluster.leader = 2
        return UnknownOutcomeReply(request_id=request.request_id, leader=2)

    cluster.nodes[1].script = step_down
    with pytest.raises(Timeout, match="session"):
        client.put("k", "w")
    cluster.nodes[1].script = None
    client.put("k", "x")


# --- limits ------------------------------------------------------------------------------


def test_a_rejection_has_the_reason_that_the_node_gave(client: Client) -> None:
    with pytest.raises(Refused, match="2000 bytes"):
        client.put("k" * 2000, "v")
    with pytest.raises(Refused, match="the key is empty"):
        client.put("", "v")


def test_a_command_that_is_too_large_for_any_node_is_not_sent(client: Client) -> None:
    with pytest.raises(Refused, match=str(FRAME_BYTES)):
        client.put("k", bytes(FRAME_BYTES))


@pytest.mark.parametrize("value", [5, None, "\udc00"])
def test_a_value_that_is_neither_text_nor_bytes_is_a_usage_error(
    client: Client, value: object
) -> None:
    with pytest.raises(UsageError):
        client.put("k", value)  # type: ignore[arg-type]  # on purpose


def test_a_malformed_endpoint_or_timeout_is_a_usage_error(make_client: MakeClient) -> None:
    with pytest.raises(UsageError):
        make_client("http://pi1")
    with pytest.raises(UsageError):
        make_client("pi1:7201", timeout_s=0)


# --- threads and closing -------------------------------------------------------------------


def test_threads_share_a_client(cluster: FakeCluster, client: Client) -> None:
    def work(number: int) -> None:
        for count in range(20):
            assert client.cas(f"k{number}", None if count == 0 else str(count - 1), str(count))

    threads = [threading.Thread(target=work, args=(number,)) for number in range(6)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert [entry.value for entry in client.list("k")] == [b"19"] * 6


def test_closing_ends_a_call_of_another_thread(cluster: FakeCluster, client: Client) -> None:
    client.put("k", "v")
    waits = threading.Event()

    def hang(node: FakeNode, request: Request) -> str:
        waits.set()
        return SILENCE

    for node in cluster.nodes.values():
        node.script = hang
    caught: list[Exception] = []

    def work() -> None:
        try:
            client.put("k", "w")
        except Timeout as error:
            caught.append(error)

    thread = threading.Thread(target=work)
    thread.start()
    assert waits.wait(5)
    client.close()
    thread.join()
    assert "closed" in str(caught[0])
    with pytest.raises(UsageError, match="closed"):
        client.put("k", "v")


def test_closing_twice_is_allowed_and_leaves_no_socket(cluster: FakeCluster) -> None:
    client = Client(cluster.endpoints)
    client.put("k", "v")
    sockets = sockets_of(client)
    client.close()
    client.close()
    assert len(sockets) > 1
    assert all(socket.closed for socket in sockets)


def test_an_interrupted_call_leaves_the_client_usable(cluster: FakeCluster) -> None:
    cluster.leader = 0

    def interrupt(reason: str) -> None:
        raise KeyboardInterrupt

    with Client(cluster.endpoints) as client:
        with pytest.raises(KeyboardInterrupt):
            client.submit(Put(key=b"k", value=b"v"), on_pending=interrupt)
        cluster.leader = 1
        client.put("k", "v")
