"""Status feeds to which libzmq would never connect again by itself."""

import time

from raftpi.errors import StorageFailure
from raftpi.transport.curve import Credentials, ZapAuthenticator
from raftpi.transport.keys import Trust
from raftpi.transport.sockets import Context
from raftpi.transport.status_feed import StatusPublisherSocket, StatusSubscriber
from tests.support.ports import free_endpoint, free_port
from tests.support.waiting import wait_for
from tests.unit.transport.trusted import Keys


class FastClock:
    """Every look at this clock takes 50 ms."""

    def __init__(self) -> None:
        self.ahead_us = 0

    def now_us(self) -> int:
        self.ahead_us += 50_000
        return time.monotonic_ns() // 1000 + self.ahead_us


def receives(feed: StatusPublisherSocket, reader: StatusSubscriber) -> bool:
    # A status of an earlier feed may still be on its way, so each feed sends its own.
    status = f"{id(feed)} at {feed.endpoint}".encode()
    feed.poll_subscriptions()
    feed.publish(status)
    return reader.read() == {1: status} and reader.connected(1)


def listen_again(
    context: Context, endpoint: str, credentials: Credentials | None = None
) -> StatusPublisherSocket:
    """Listen as soon as libzmq has released the port."""

    def attempt() -> StatusPublisherSocket | None:
        try:
            return StatusPublisherSocket(context, bind=endpoint, credentials=credentials)
        except StorageFailure:
            return None

    return wait_for(attempt)


def test_a_subscriber_is_connected_after_its_refused_key_was_accepted(context: Context) -> None:
    keys = Keys()
    trusts = [Trust(nodes=keys.trust().nodes, clients=())]
    zap = ZapAuthenticator(context, lambda: trusts[-1])
    feed = StatusPublisherSocket(context, bind=free_endpoint(), credentials=keys.of(1))
    reader = StatusSubscriber(
        context,
        {1: feed.endpoint},
        credentials=Credentials(own=keys.admin, trust=keys.trust()),
        clock_us=FastClock().now_us,
    )
    wait_for(zap.answer)  # it reports the refused key
    trusts.append(keys.trust())
    wait_for(lambda: (zap.answer(), receives(feed, reader))[1])
    reader.close()


def test_a_subscriber_with_a_key_is_connected_after_the_node_got_keys(context: Context) -> None:
    keys = Keys()
    feed = StatusPublisherSocket(context, bind=free_endpoint())
    reader = StatusSubscriber(
        context,
        {1: feed.endpoint},
        credentials=Credentials(own=keys.admin, trust=keys.trust()),
        clock_us=FastClock().now_us,
    )
    for _ in range(20):
        assert not receives(feed, reader)
    endpoint = feed.endpoint
    feed.close()
    zap = ZapAuthenticator(context, keys.trust)
    feed = listen_again(context, endpoint, keys.of(1))
    wait_for(lambda: (zap.answer(), receives(feed, reader))[1])
    reader.close()


def test_a_feed_is_found_by_name_and_at_its_next_address(context: Context) -> None:
    addresses: dict[str, tuple[str, ...]] = {}
    port = free_port()
    feed = StatusPublisherSocket(context, bind=f"tcp://127.0.0.2:{port}")
    reader = StatusSubscriber(
        context,
        {1: f"tcp://pi1.lan:{port}", 2: f"tcp://dead.lan:{port}"},
        lookup=lambda name: addresses.get(name, ()),
        clock_us=FastClock().now_us,
    )
    assert reader.read() == {}
    assert not reader.connected(1)
    addresses["pi1.lan"] = ("127.0.0.9", "127.0.0.2")
    wait_for(lambda: receives(feed, reader))
    feed.close()
    addresses["pi1.lan"] = ("127.0.0.3",)
    feed = StatusPublisherSocket(context, bind=f"tcp://127.0.0.3:{port}")
    wait_for(lambda: receives(feed, reader))
    assert reader.lost_count(1) == 1
    reader.close()
