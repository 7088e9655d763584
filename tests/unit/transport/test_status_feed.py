"""The status feed: subscriptions, the newest status, and lost connections."""

import socket
import subprocess
import sys

import zmq

from raftpi.errors import StorageFailure
from raftpi.transport.sockets import Context
from raftpi.transport.status_feed import StatusPublisherSocket, StatusSubscriber
from tests.support.ports import free_endpoint
from tests.support.waiting import wait_for

ANY_PORT = "tcp://127.0.0.1:*"


def test_a_publisher_knows_whether_it_has_subscribers(context: Context) -> None:
    feed = StatusPublisherSocket(context, bind=ANY_PORT)
    assert not feed.has_subscribers
    reader = StatusSubscriber(context, {1: feed.endpoint})
    wait_for(lambda: received(feed), feed.pollables())
    reader.close()
    wait_for(lambda: not received(feed), feed.pollables())


def received(feed: StatusPublisherSocket) -> bool:
    feed.poll_subscriptions()
    return feed.has_subscribers


def test_a_subscriber_gets_the_newest_status_of_each_node_once(context: Context) -> None:
    feeds = {node_id: StatusPublisherSocket(context, bind=ANY_PORT) for node_id in (1, 2)}
    reader = StatusSubscriber(context, {node_id: feed.endpoint for node_id, feed in feeds.items()})
    wait_for(lambda: all(received(feed) for feed in feeds.values()))
    assert reader.read() == {}
    feeds[1].publish(b"older")
    feeds[1].publish(b"newest of 1")
    feeds[2].publish(b"newest of 2")
    got: dict[int, bytes] = {}

    def complete() -> bool:
        got.update(reader.read())
        return got == {1: b"newest of 1", 2: b"newest of 2"}

    wait_for(complete, reader.pollables())
    assert reader.read() == {}


def test_a_slow_subscriber_gets_only_the_newest_status(context: Context) -> None:
    feed = StatusPublisherSocket(context, bind=ANY_PORT)
    reader = StatusSubscriber(context, {1: feed.endpoint})
    other_reader = StatusSubscriber(context, {1: feed.endpoint})
    for number in range(100):
        for listener in (reader, other_reader) if number == 0 else (other_reader,):
            wait_for(lambda: publish_and_read(feed, b"%d" % number, listener))  # noqa: B023  # now
    got: list[bytes] = []

    def caught_up() -> bool:
        got.extend(reader.read().values())
        return b"99" in got

    wait_for(caught_up, reader.pollables())
    assert len(got) <= 3


def publish_and_read(feed: StatusPublisherSocket, data: bytes, reader: StatusSubscriber) -> bool:
    feed.publish(data)
    return data in reader.read().values()


def test_a_subscriber_that_does_not_read_does_not_block_the_publisher(context: Context) -> None:
    feed = StatusPublisherSocket(context, bind=ANY_PORT)
    idle_subscriber: zmq.Socket[bytes] = context.socket(zmq.SUB)
    idle_subscriber.setsockopt(zmq.RCVHWM, 1)
    idle_subscriber.setsockopt(zmq.SUBSCRIBE, b"")
    idle_subscriber.connect(feed.endpoint)
    wait_for(lambda: received(feed), feed.pollables())
    for _ in range(2000):
        feed.publish(bytes(4096))


def test_an_endpoint_without_a_publisher_is_not_connected(context: Context) -> None:
    # The port is bound, so that no other program can listen there.
    with socket.socket() as silent:
        silent.bind(("127.0.0.1", 0))
        reader = StatusSubscriber(context, {1: f"tcp://127.0.0.1:{silent.getsockname()[1]}"})
        assert not reader.connected(1)
        assert not reader.connected(7)
        assert reader.read() == {}


def test_the_death_and_the_return_of_a_publisher_are_noticed(context: Context) -> None:
    program = (
        "import sys, zmq; s = zmq.Context().socket(zmq.XPUB); s.bind(sys.argv[1]);"
        "print(s.getsockopt_string(zmq.LAST_ENDPOINT), flush=True);"
        "[s.recv_multipart() for _ in iter(int, 1)]"
    )
    command = [sys.executable, "-c", program]
    with subprocess.Popen([*command, free_endpoint()], stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        endpoint = process.stdout.readline().decode().strip()
        reader = StatusSubscriber(context, {1: endpoint})
        wait_for(lambda: reader.connected(1), reader.pollables())
        process.kill()
        process.wait()
        poller = zmq.Poller()
        for source in reader.pollables():
            poller.register(source, zmq.POLLIN)
        assert poller.poll(200)  # far below the 750 ms of a heartbeat that fails
        assert not reader.connected(1)
    feed = wait_for(lambda: try_to_bind(context, endpoint))
    wait_for(lambda: reader.connected(1), reader.pollables())
    wait_for(lambda: received(feed), feed.pollables())
    feed.publish(b"back")
    assert wait_for(reader.read, reader.pollables()) == {1: b"back"}


def try_to_bind(context: Context, endpoint: str) -> StatusPublisherSocket | None:
    try:
        return StatusPublisherSocket(context, bind=endpoint)
    except StorageFailure:
        return None


def wait_for_need(feed: StatusPublisherSocket, *, only_changes: bool) -> None:
    wait_for(lambda: received(feed) and feed.needs_only_changes == only_changes, feed.pollables())


def test_changes_are_enough_only_while_all_subscribers_say_so(context: Context) -> None:
    feed = StatusPublisherSocket(context, bind=ANY_PORT)
    gateway = StatusSubscriber(context, {}, may_idle=True)
    gateway.need_only_changes(True)
    gateway.follow({1: feed.endpoint})
    wait_for_need(feed, only_changes=True)
    ordinary = StatusSubscriber(context, {1: feed.endpoint})
    wait_for_need(feed, only_changes=False)
    ordinary.close()
    wait_for_need(feed, only_changes=True)
    for only_changes in (False, True):
        gateway.need_only_changes(only_changes)
        wait_for_need(feed, only_changes=only_changes)
    gateway.close()
    wait_for(lambda: not received(feed), feed.pollables())
    ordinary = StatusSubscriber(context, {1: feed.endpoint})
    wait_for(lambda: received(feed), feed.pollables())
    assert not feed.needs_only_changes
