"""Peer sockets on the loopback interface: delivery, full queues and lost connections."""

import socket as plain
import subprocess
import sys

import pytest
import zmq

from raftpi.errors import StorageFailure
from raftpi.transport.peer_sockets import UNKNOWN_SENDER, PeerSockets
from raftpi.transport.sockets import (
    BULK_SNDHWM,
    CONTROL_SNDHWM,
    PEER_RCVHWM,
    AddressNotReady,
    Context,
)
from tests.support.memory import allocated_bytes
from tests.support.ports import closed_endpoint, free_endpoint, free_port
from tests.support.waiting import wait_for

ANY_PORT = "tcp://127.0.0.1:*"


def receiver(context: Context, bind: str = ANY_PORT) -> PeerSockets:
    """Return the sockets of node 2, which only receives."""
    return PeerSockets(context, own_node_id=2, bind=bind, peers={})


def sender(context: Context, endpoint: str) -> PeerSockets:
    return PeerSockets(context, own_node_id=1, bind=ANY_PORT, peers={2: endpoint})


def connect_lanes(one: PeerSockets, two: PeerSockets) -> None:
    """Wait until both connections from `one` to `two` work."""
    wait_for(lambda: one.send(2, b"first", False))
    wait_for(lambda: one.send(2, b"first", True))
    receive_count(two, 2)


def receive_count(sockets: PeerSockets, count: int) -> list[bytes]:
    """Wait for `count` frames and return their data."""
    got: list[bytes] = []

    def enough() -> bool:
        got.extend(frame.data for frame in sockets.receive(100))
        return len(got) >= count

    wait_for(enough, [sockets.receiving_socket, *sockets.monitors()])
    return got


def test_frames_arrive_on_both_connections_and_in_order(context: Context) -> None:
    two = receiver(context)
    one = sender(context, two.endpoint)
    connect_lanes(one, two)
    for number in range(10):
        assert one.send(2, b"c%d" % number, False)
        assert one.send(2, b"b%d" % number, True)
    got = receive_count(two, 20)
    assert [f for f in got if f[:1] == b"c"] == [b"c%d" % n for n in range(10)]
    assert [f for f in got if f[:1] == b"b"] == [b"b%d" % n for n in range(10)]


def test_receive_takes_no_more_than_asked_for(context: Context) -> None:
    two = receiver(context)
    one = sender(context, two.endpoint)
    connect_lanes(one, two)
    for _ in range(3):
        one.send(2, b"x", False)
    [first] = wait_for(lambda: two.receive(1), [two.receiving_socket, *two.monitors()])
    assert first.data == b"x"
    assert first.node_id == UNKNOWN_SENDER
    assert receive_count(two, 2) == [b"x", b"x"]


def test_the_responses_to_a_whole_window_are_sent_at_once(context: Context) -> None:
    two = receiver(context)
    one = sender(context, two.endpoint)
    connect_lanes(one, two)
    assert all(one.send(2, b"answer", False) for _ in range(64))


def test_frames_for_a_peer_that_does_not_run_are_dropped(context: Context) -> None:
    with plain.socket() as reserved:
        reserved.bind(("127.0.0.1", free_port()))
        endpoint = f"tcp://127.0.0.1:{reserved.getsockname()[1]}"
        one = sender(context, endpoint)
        for _ in range(1000):
            assert not one.send(2, b"stale", False)
            assert not one.send(2, b"stale", True)
    assert one.counters()["control frames to peers dropped"] == 1000
    assert one.counters()["bulk frames to peers dropped"] == 1000
    two = receiver(context, endpoint)
    wait_for(lambda: one.send(2, b"fresh", False))
    assert receive_count(two, 1) == [b"fresh"]


def test_frames_for_an_unknown_peer_are_dropped(context: Context) -> None:
    one = sender(context, closed_endpoint())
    assert not one.send(9, b"x", False)


def test_control_frames_overtake_the_bounded_bulk_queue(
    context: Context,
) -> None:
    two = receiver(context)
    one = sender(context, two.endpoint)
    connect_lanes(one, two)
    sent_count = 0
    frame = bytes(256 * 1024)
    while one.send(2, frame, True):
        sent_count += 1
        assert sent_count <= BULK_SNDHWM + PEER_RCVHWM + 200  # kernel buffers
    assert one.send(2, b"vote", False)
    # The vote arrives before most of the megabytes that were sent earlier.
    frames: list[bytes] = []

    def found() -> bool:
        frames.extend(frame.data for frame in two.receive(1))
        return b"vote" in frames

    wait_for(found, [two.receiving_socket, *two.monitors()])
    assert len(frames) < sent_count / 2


def test_the_control_queue_is_bounded(context: Context) -> None:
    two = receiver(context)
    one = sender(context, two.endpoint)
    connect_lanes(one, two)
    frame = bytes(64 * 1024)
    sent_count = 0
    while one.send(2, frame, False):
        sent_count += 1
        assert sent_count <= CONTROL_SNDHWM + PEER_RCVHWM + 400


def test_a_lost_connection_is_reported_once(context: Context) -> None:
    two = receiver(context)
    one = sender(context, two.endpoint)
    connect_lanes(one, two)
    assert one.lost() == []
    assert one.connected() == [2]
    two.close()
    assert wait_for(one.lost, [one.receiving_socket, *one.monitors()]) == [2]
    assert one.lost() == []
    assert one.connected() == []
    assert one.counters()["connections to peers lost"] == 1


def test_a_peer_that_never_ran_is_not_reported_as_lost(context: Context) -> None:
    one = sender(context, closed_endpoint())
    poller = zmq.Poller()
    for socket in [one.receiving_socket, *one.monitors()]:
        poller.register(socket, zmq.POLLIN)
    assert poller.poll(300) == []  # several attempts to connect are refused meanwhile
    assert one.lost() == []


def test_the_connection_to_a_killed_peer_is_reported_as_lost(context: Context) -> None:
    program = (
        "import zmq; s = zmq.Context().socket(zmq.ROUTER); s.bind('tcp://127.0.0.1:*');"
        "print(s.getsockopt_string(zmq.LAST_ENDPOINT), flush=True);"
        "[s.recv_multipart() for _ in iter(int, 1)]"
    )
    with subprocess.Popen([sys.executable, "-c", program], stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        one = sender(context, process.stdout.readline().decode().strip())
        wait_for(lambda: one.send(2, b"x", False))
        one.lost()
        process.kill()
        assert wait_for(one.lost, [one.receiving_socket, *one.monitors()]) == [2]


def test_a_restarted_peer_gets_no_stale_frames(context: Context) -> None:
    endpoint = free_endpoint()
    two = receiver(context, endpoint)
    one = sender(context, endpoint)
    connect_lanes(one, two)
    two.close()
    wait_for(one.lost, [one.receiving_socket, *one.monitors()])
    wait_for(lambda: not one.send(2, b"stale", False))
    again = wait_for(lambda: try_to_bind(context, endpoint))
    wait_for(lambda: one.send(2, b"fresh", False))
    assert b"stale" not in receive_count(again, 1)
    again.close()
    assert wait_for(one.lost, [one.receiving_socket, *one.monitors()]) == [2]


def test_lost_connections_leave_no_memory_behind_although_nothing_is_sent(context: Context) -> None:
    one = sender(context, endpoint := free_endpoint())
    monitors = [connections[2].monitor for connections in one._connections]

    def wait_until_connected(wanted: bool) -> None:
        def is_so() -> bool:
            one.lost()
            return all(monitor.connected == wanted for monitor in monitors)

        wait_for(is_so, one.monitors())

    def bytes_after(loss_count: int) -> int:
        for _ in range(loss_count):
            two = wait_for(lambda: try_to_bind(context, endpoint))
            wait_until_connected(True)
            two.close()
            wait_until_connected(False)
        return allocated_bytes()

    before_bytes = bytes_after(2)
    # The queues of one connection have about 50 KB.
    assert bytes_after(10) - before_bytes < 250_000


def try_to_bind(context: Context, endpoint: str) -> PeerSockets | None:
    try:
        return receiver(context, endpoint)
    except StorageFailure:
        return None


def test_frames_of_several_parts_are_counted_and_dropped(context: Context) -> None:
    two = receiver(context)
    stranger = context.socket(zmq.DEALER)
    stranger.connect(two.endpoint)
    stranger.send_multipart([b"one", b"two"])
    stranger.send_multipart([b"", b"three"])
    stranger.send(b"sound")
    assert receive_count(two, 1) == [b"sound"]
    assert two.counters()["frames of peers malformed"] == 2


def test_a_client_of_another_protocol_does_no_harm(context: Context) -> None:
    two = receiver(context)
    host, port = two.endpoint.removeprefix("tcp://").split(":")
    with plain.create_connection((host, int(port))) as stranger:
        stranger.sendall(b"GET / HTTP/1.1\r\n\r\n" * 100)
        one = sender(context, two.endpoint)
        connect_lanes(one, two)


def test_the_error_for_a_port_in_use_names_a_command_that_finds_the_program(
    context: Context,
) -> None:
    two = receiver(context)
    with pytest.raises(StorageFailure, match=rf"{two.endpoint}.*ss -ltnp") as caught:
        receiver(context, two.endpoint)
    assert not isinstance(caught.value, AddressNotReady)


def test_an_address_that_this_machine_lacks_has_its_own_error(context: Context) -> None:
    with pytest.raises(AddressNotReady, match=r"tcp://192\.0\.2\.1:7101"):
        receiver(context, "tcp://192.0.2.1:7101")


def test_the_error_for_a_bad_socket_path_names_it(context: Context) -> None:
    with pytest.raises(StorageFailure, match="ipc:///nonexistent/raftpi"):
        receiver(context, "ipc:///nonexistent/raftpi")


def test_a_path_that_cannot_be_replaced_by_a_socket_is_named(context: Context, tmp_path) -> None:
    with pytest.raises(StorageFailure, match=rf"^{tmp_path}, for the other nodes, .*delete it$"):
        receiver(context, f"ipc://{tmp_path}")


@pytest.mark.parametrize(("segment_bytes", "is_limited"), [(1460, True), (0, False)])
def test_a_bulk_connection_holds_less_than_half_a_second_of_a_slow_link(
    context, segment_bytes, is_limited
):
    """Ethernet and Wi-Fi have segments of 1460 bytes; 0 leaves those of the loopback interface."""
    with plain.socket() as listener:
        listener.setsockopt(plain.IPPROTO_TCP, plain.TCP_MAXSEG, segment_bytes)
        listener.bind(("127.0.0.1", 0))
        listener.listen()
        one = sender(context, f"tcp://127.0.0.1:{listener.getsockname()[1]}")
        monitor, sizes = one._connections[True][2].monitor, []
        set_options = monitor.on_connected

        def measure(descriptor):
            set_options(descriptor)
            with plain.fromfd(descriptor, plain.AF_INET, plain.SOCK_STREAM) as tcp:
                sizes.append(tcp.getsockopt(plain.SOL_SOCKET, plain.SO_SNDBUF))

        monitor.on_connected = measure
        wait_for(lambda: one.lost() or sizes, one.monitors())
    assert monitor.socket in one.monitors()
    assert (sizes[0] * 8 < 500_000) == is_limited
