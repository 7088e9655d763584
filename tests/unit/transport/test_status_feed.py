"""The status feed: subscriptions, the newest status, and lost connections."""

import select
import socket
import subprocess
import sys
from contextlib import closing
from itertools import permutations
from pathlib import Path

import pytest
import zmq

from raftpi.errors import StorageFailure
from raftpi.transport.sockets import Context
from raftpi.transport.status_feed import StatusPublisherSocket, StatusSubscriber
from tests.support.ports import free_endpoint
from tests.support.waiting import TIMEOUT_S, wait_for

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


def idle_gateway(context: Context, endpoint: str) -> StatusSubscriber:
    gateway = StatusSubscriber(context, {1: endpoint}, may_idle=True)
    gateway.need_only_changes(True)
    return gateway


@pytest.mark.parametrize("is_gateway_local", [False, True])
def test_a_subscriber_on_either_socket_keeps_the_full_rate(
    context: Context, tmp_path: Path, is_gateway_local: bool
) -> None:
    local = f"ipc://{tmp_path}/feed"
    feed = StatusPublisherSocket(context, bind=ANY_PORT, local=local)
    with closing(idle_gateway(context, local if is_gateway_local else feed.endpoint)):
        wait_for_need(feed, only_changes=True)
        with closing(StatusSubscriber(context, {1: feed.endpoint if is_gateway_local else local})):
            wait_for_need(feed, only_changes=False)
        wait_for_need(feed, only_changes=True)


# The topic of one subscriber, which is the same on all of its connections, as in 0.5.0.
TOPIC = b"only changes 12345678"


def change(feed: StatusPublisherSocket, connection: "zmq.Socket[bytes]", step: str) -> None:
    """Take a step on one connection, and wait until the publisher has seen it."""
    if step == "connect":
        connection.subscribe(b"")
        connection.connect(feed.endpoint)
    elif step == "idle":
        connection.subscribe(TOPIC)
    elif step == "look":
        connection.unsubscribe(TOPIC)
    else:
        connection.close()
    wait_for(feed.poll_subscriptions, feed.pollables())


@pytest.mark.parametrize("old_steps", [("connect", "end"), ("connect", "idle", "end")])
def test_a_dead_connection_may_end_at_any_step_of_its_successor(
    context: Context, old_steps: tuple[str, ...]
) -> None:
    """After an outage, the publisher sees two connections of one subscriber."""
    steps = {"old": old_steps, "new": ("connect", "idle", "look", "idle")}
    turns = [name for name in steps for _ in steps[name]]
    for order in sorted(set(permutations(turns))):
        with closing(StatusPublisherSocket(context, bind=ANY_PORT)) as feed:
            connections = {name: context.socket(zmq.SUB) for name in steps}
            remaining = {name: list(steps[name]) for name in steps}
            last_steps = {}
            for name in order:
                last_steps[name] = remaining[name].pop(0)
                change(feed, connections[name], last_steps[name])
                open_steps = [step for step in last_steps.values() if step != "end"]
                assert feed.has_subscribers == bool(open_steps), order
                assert feed.needs_only_changes == all(step == "idle" for step in open_steps), order
            connections["new"].close()


class Relay:
    """Carries one connection to a feed. Its two halves can end at different times."""

    def __init__(self, listener: socket.socket, feed: StatusPublisherSocket) -> None:
        self.near = listener.accept()[0]
        self.far = socket.create_connection(("127.0.0.1", int(feed.endpoint.rpartition(":")[2])))

    def carry(self) -> None:
        for source in select.select([self.near, self.far], [], [], 0)[0]:
            sink = self.far if source is self.near else self.near
            sink.sendall(source.recv(4096))

    def close(self) -> None:
        self.near.close()
        self.far.close()


def test_a_gateway_stays_idle_after_an_outage_that_the_node_notices_late(context: Context) -> None:
    feed = StatusPublisherSocket(context, bind=ANY_PORT)

    def carry_until(relay: Relay, status: bytes) -> None:
        """Wait until the status has arrived, and changes are enough."""

        def is_done() -> bool:
            relay.carry()
            feed.poll_subscriptions()
            return publish_and_read(feed, status, gateway) and feed.needs_only_changes

        wait_for(is_done)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(TIMEOUT_S)
        gateway = idle_gateway(context, f"tcp://127.0.0.1:{listener.getsockname()[1]}")
        with closing(gateway), closing(Relay(listener, feed)) as dead:
            carry_until(dead, b"before")
            dead.near.close()
            with closing(Relay(listener, feed)) as successor:
                carry_until(successor, b"after")
                dead.far.close()
                wait_for(feed.poll_subscriptions, feed.pollables())
                carry_until(successor, b"later")


@pytest.mark.parametrize("needs", [(), (False,), (False, True)])
def test_a_restarted_node_learns_what_a_gateway_needs_now(
    context: Context, needs: tuple[bool, ...]
) -> None:
    endpoint = free_endpoint()
    feed = StatusPublisherSocket(context, bind=endpoint)
    with closing(idle_gateway(context, endpoint)) as gateway:
        wait_for_need(feed, only_changes=True)
        feed.close()
        wait_for(lambda: gateway.lost_count(1), gateway.pollables())
        only_changes = True
        for only_changes in needs:
            gateway.need_only_changes(only_changes)
        feed = wait_for(lambda: try_to_bind(context, endpoint))
        wait_for(lambda: publish_and_read(feed, b"back", gateway))
        wait_for_need(feed, only_changes=only_changes)
        gateway.need_only_changes(not only_changes)
        wait_for_need(feed, only_changes=not only_changes)
