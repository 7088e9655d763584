"""Peers that are known by name, and connections that libzmq would never open again.

No name server is asked: `Names` stands in for it.
"""

import itertools
import select
import socket as plain
import threading
import time
from contextlib import suppress

import pytest
import zmq

from raftpi.errors import StorageFailure
from raftpi.transport.address_hints import AddressHints
from raftpi.transport.curve import Credentials, ZapAuthenticator
from raftpi.transport.keys import Trust, TrustedNode, make_key_pair
from raftpi.transport.peer_sockets import PeerSockets
from raftpi.transport.resolver import LOOKUP_PERIOD_US, AddressBook, Resolver, endpoint_address
from raftpi.transport.sockets import AddressNotReady
from tests.support.ports import free_port
from tests.support.waiting import wait_for


class Names:
    """A resolver whose answers a test can change. It never answers for names that are `silent`."""

    def __init__(self, **addresses):
        self.addresses = addresses
        self.silent = set()
        self.count = 0
        self._end = threading.Event()

    def lookup(self, host):
        self.count += 1
        if host in self.silent:
            self._end.wait()
        return self.addresses.get(host, ())

    def close(self):
        self._end.set()


@pytest.fixture
def names():
    made = Names()
    yield made
    made.close()


class Clock:
    """Runs with the time of the machine, and can be moved forward."""

    def __init__(self):
        self.ahead_us = 0

    def now_us(self):
        return time.monotonic_ns() // 1000 + self.ahead_us


@pytest.fixture
def clock():
    return Clock()


def listen(context, address="127.0.0.1", port=None, credentials=None):
    return PeerSockets(
        context,
        own_node_id=2,
        bind=f"tcp://{address}:{port or free_port()}",
        peers={},
        credentials=credentials,
    )


def port_of(sockets):
    return sockets.endpoint.rpartition(":")[2]


def connect(context, names, clock, peers, credentials=None):
    return PeerSockets(
        context,
        own_node_id=1,
        bind="tcp://127.0.0.1:*",
        peers=peers,
        credentials=credentials,
        lookup=names.lookup,
        clock_us=clock.now_us,
    )


def reaches(one, two, clock, answer_zap=lambda: None):
    """Wait until control and bulk messages arrive. Time runs four times faster."""
    for bulk in (False, True):
        got = []

        def arrives(bulk=bulk, got=got):
            clock.ahead_us += 15_000
            answer_zap()
            one.lost()
            one.refresh()
            one.send(2, b"%d" % bulk, bulk)
            got.extend(frame.data for frame in two.receive(10))
            return b"%d" % bulk in got

        wait_for(arrives)
    return True


def test_a_silent_name_server_stops_no_other_connection(context, names, clock):
    two = listen(context)
    names.silent = {"dead.lan"}
    names.addresses = {"pi2.lan": ("127.0.0.1",)}
    one = connect(
        context, names, clock, {2: f"tcp://pi2.lan:{port_of(two)}", 3: "tcp://dead.lan:7101"}
    )
    assert reaches(one, two, clock)
    assert not one.send(3, b"x", False)


def test_a_name_may_appear_long_after_the_start(context, names, clock):
    two = listen(context)
    one = connect(context, names, clock, {2: f"tcp://pi2.lan:{port_of(two)}"})
    wait_for(lambda: names.count)
    names.addresses = {"pi2.lan": ("127.0.0.1",)}
    clock.ahead_us += LOOKUP_PERIOD_US
    assert reaches(one, two, clock)


def test_a_name_is_not_looked_up_all_the_time(context, names, clock):
    clock.now_us = lambda: 0
    one = connect(context, names, clock, {2: "tcp://pi2.lan:7101"})
    for _ in range(100):
        one.refresh()
    wait_for(lambda: names.count)
    assert names.count == 1


def test_a_peer_is_found_again_at_its_new_address(context, names, clock):
    two = listen(context)
    port = port_of(two)
    names.addresses = {"pi2.lan": ("127.0.0.1",)}
    one = connect(context, names, clock, {2: f"tcp://pi2.lan:{port}"})
    assert reaches(one, two, clock)
    two.close()
    wait_for(one.lost)
    names.addresses = {"pi2.lan": ("127.0.0.9",)}
    clock.ahead_us += LOOKUP_PERIOD_US
    assert reaches(one, listen(context, "127.0.0.9", port), clock)


def test_an_open_connection_stays_when_its_name_changes_or_vanishes(context, names, clock):
    two = listen(context)
    names.addresses = {"pi2.lan": ("127.0.0.1",)}
    one = connect(context, names, clock, {2: f"tcp://pi2.lan:{port_of(two)}"})
    assert reaches(one, two, clock)
    for names.addresses in ({"pi2.lan": ("127.0.0.9",)}, {}):
        for _ in range(3):
            clock.ahead_us += LOOKUP_PERIOD_US
            assert one.refresh() == []
            assert one.send(2, b"x", False)
            assert one.send(2, b"x", True)
    assert one.lost() == []


def test_the_last_address_is_kept_while_the_name_is_unknown(context, names, clock):
    two = listen(context)
    port = port_of(two)
    names.addresses = {"pi2.lan": ("127.0.0.1",)}
    one = connect(context, names, clock, {2: f"tcp://pi2.lan:{port}"})
    assert reaches(one, two, clock)
    names.addresses = {}
    two.close()
    wait_for(one.lost)
    clock.ahead_us += LOOKUP_PERIOD_US
    one.refresh()
    assert reaches(one, listen_again(context, port), clock)


def listen_again(context, port, credentials=None):
    """Wait until the port is free, and listen there."""

    def attempt():
        with suppress(StorageFailure):
            return listen(context, port=port, credentials=credentials)
        return None

    return wait_for(attempt)


def test_all_addresses_of_a_name_are_tried(context, names, clock):
    two = listen(context, "127.0.0.3")
    names.addresses = {"pi2.lan": ("127.0.0.1", "127.0.0.2", "127.0.0.3")}
    one = connect(context, names, clock, {2: f"tcp://pi2.lan:{port_of(two)}"})
    assert reaches(one, two, clock)


def test_a_name_may_only_have_an_ipv6_address(context, names, clock):
    try:
        two = listen(context, "[::1]")
    except AddressNotReady:
        pytest.skip("this machine has no IPv6")
    names.addresses = {"pi2.lan": ("[::1]",)}
    one = connect(context, names, clock, {2: f"tcp://pi2.lan:{port_of(two)}"})
    assert reaches(one, two, clock)


def test_localhost_is_127_0_0_1(context, names, clock):
    two = listen(context)
    one = connect(context, names, clock, {2: f"tcp://localhost:{port_of(two)}"})
    assert reaches(one, two, clock)
    assert names.count == 0


@pytest.mark.parametrize("has_keys", [False, True])
def test_keys_may_be_turned_on_board_by_board(context, names, clock, has_keys):
    """`one` meets a board that has no keys yet, or still has them. libzmq gives up then."""
    pairs = {node_id: make_key_pair() for node_id in (1, 2)}
    trust = Trust(
        nodes=tuple(
            TrustedNode(id=i, name=f"pi{i}", client="", status="", public=pair.public)
            for i, pair in pairs.items()
        ),
        clients=(),
    )
    zap = ZapAuthenticator(context, (lambda: trust) if has_keys else None)
    keys = {i: Credentials(own=pair, trust=trust) for i, pair in pairs.items()}
    before = listen(context, credentials=None if has_keys else keys[2])
    port = port_of(before)
    one = connect(
        context, names, clock, {2: f"tcp://127.0.0.1:{port}"}, keys[1] if has_keys else None
    )

    def refusing():
        clock.ahead_us += 100_000
        assert one.lost() == []
        one.refresh()
        return one.refusing()

    assert wait_for(refusing) == [2]
    clock.ahead_us += LOOKUP_PERIOD_US
    assert refusing() == []  # only told once
    before.close()
    after = listen_again(context, port, keys[2] if has_keys else None)
    assert reaches(one, after, clock, answer_zap=zap.answer)


def test_a_peer_is_reached_after_another_program_had_its_port(context, names, clock):
    stranger = context.socket(zmq.PUB)  # libzmq gives up: a DEALER cannot talk to it
    port = free_port()
    stranger.bind(f"tcp://127.0.0.1:{port}")
    one = connect(context, names, clock, {2: f"tcp://127.0.0.1:{port}"})
    monitor, _ = one.monitors()
    assert monitor.poll(10_000)
    stranger.close()
    assert reaches(one, listen_again(context, port), clock)


def test_a_peer_that_is_off_costs_no_new_connections(context, names, clock):
    with plain.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        one = connect(context, names, clock, {2: f"tcp://127.0.0.1:{reserved.getsockname()[1]}"})
        for _ in range(10):
            clock.ahead_us += LOOKUP_PERIOD_US
            assert one.refresh() == []


# --- changes while the node runs ------------------------------------------------------------


def test_a_peer_that_moves_is_reached_at_both_addresses(context, names, clock):
    before, after = listen(context), listen(context, "127.0.0.9")
    one = connect(context, names, clock, {2: before.endpoint})
    assert reaches(one, before, clock)
    assert one.set_peers({2: after.endpoint}) == []  # the open connection stays
    assert one.is_at_former_endpoint(2)
    assert reaches(one, before, clock)
    port = port_of(before)
    before.close()
    wait_for(one.lost)
    assert not one.is_at_former_endpoint(2)
    assert reaches(one, after, clock)
    assert not one.is_at_former_endpoint(2)
    after.close()
    wait_for(one.lost)
    assert reaches(one, listen_again(context, port), clock)


def test_peers_come_and_go(context, names, clock):
    two = listen(context)
    one = connect(context, names, clock, {})
    assert one.set_peers({1: "tcp://127.0.0.1:9", 2: two.endpoint}) == [2]
    assert reaches(one, two, clock)
    assert one.set_peers({}) == [2]
    assert not one.send(2, b"x", False)
    assert one.monitors() == []


def test_a_peer_with_two_keys_is_reached_with_either_at_once(context, names, clock):
    """The clock stands still, so no pause can end."""
    old, new, own = make_key_pair(), make_key_pair(), make_key_pair()
    rows = [(1, own), (2, old), (2, new)]
    trust = Trust(
        nodes=tuple(
            TrustedNode(id=i, name=f"pi{i}", client="", status="", public=pair.public)
            for i, pair in rows
        ),
        clients=(),
    )
    zap = ZapAuthenticator(context, lambda: trust)
    two = listen(context, credentials=Credentials(own=old, trust=trust))
    port = port_of(two)
    now_us = clock.now_us()
    one = PeerSockets(
        context,
        own_node_id=1,
        bind="tcp://127.0.0.1:*",
        peers={2: f"tcp://127.0.0.1:{port}"},
        credentials=Credentials(own=own, trust=trust),
        clock_us=lambda: now_us,
    )

    def arrives(two):
        got = set()

        def both():
            zap.answer()
            one.lost()
            if one.must_refresh:
                one.refresh()
            for bulk in (False, True):
                one.send(2, b"%d" % bulk, bulk)
            got.update(frame.data for frame in two.receive(10))
            return got == {b"0", b"1"}

        return wait_for(both)

    assert arrives(two)
    for pair in (new, old, new):
        two.close()
        # libzmq closes a connection only after the authenticator has let go of it.
        wait_for(lambda: (zap.answer(), one.lost())[1])
        two = listen_again(context, port, Credentials(own=pair, trust=trust))
        assert arrives(two)
    assert one.refusing() == []


# --- a peer that connects from another address ----------------------------------------------


class Moving:
    """Node 1 with keys, which knows node 2 by name. Its clock stands still: no pause can end."""

    def __init__(self, context, names):
        self.context = context
        self.pairs = {node_id: make_key_pair() for node_id in (1, 2, 3)}
        self.trust = Trust(
            nodes=tuple(
                TrustedNode(id=i, name=f"pi{i}", client="", status="", public=pair.public)
                for i, pair in self.pairs.items()
            ),
            clients=(),
        )
        self.zap = ZapAuthenticator(context, lambda: self.trust)
        self.names = names
        self.listeners = []
        self.hints = AddressHints()

    def listen(self, address, port=None, node_id=2):
        credentials = Credentials(own=self.pairs[node_id], trust=self.trust)
        self.listeners.append(listen(self.context, address, port, credentials))
        return self.listeners[-1]

    def start(self, endpoint, bind="tcp://127.0.0.1:*"):
        self.one = PeerSockets(
            self.context,
            own_node_id=1,
            bind=bind,
            peers={2: endpoint},
            credentials=Credentials(own=self.pairs[1], trust=self.trust, hints=self.hints),
            lookup=self.names.lookup,
            clock_us=lambda: 0,
        )

    def connects_from(self, address):
        self.one.note_source(self.pairs[2].public, address)

    def turn(self):
        """Do what the event loop does, but for the work of each second."""
        self.zap.answer()
        lost = self.one.lost()
        if self.one.must_refresh or select.select([self.one.wake_fd], [], [], 0)[0]:
            self.one.refresh()
        return lost

    def reaches(self, two, meanwhile=lambda: None):
        got = set()

        def both():
            meanwhile()
            self.turn()
            for bulk in (False, True):
                self.one.send(2, b"%d" % bulk, bulk)
            got.update(frame.data for frame in two.receive(10))
            return got == {b"0", b"1"}

        return wait_for(both)


@pytest.fixture
def moving(context, names):
    names.addresses = {"pi2.lan": ("127.0.0.2",)}
    return Moving(context, names)


@pytest.mark.parametrize("addresses", [("127.0.0.2",), ()], ids=["old address", "unknown name"])
@pytest.mark.parametrize("address", ["127.0.0.1", "[::1]"])
def test_a_peer_is_reached_where_it_connects_from(moving, names, address, addresses):
    try:
        two = moving.listen(address)
    except AddressNotReady:
        pytest.skip("this machine has no IPv6")
    names.addresses = {"pi2.lan": addresses}
    moving.start(f"tcp://pi2.lan:{port_of(two)}", bind=f"tcp://{address}:*")
    moving.zap.on_member = moving.one.note_source
    two.set_peers({1: moving.one.endpoint})
    assert moving.reaches(two)
    assert len(moving.one.monitors()) == 2
    assert not moving.one.is_at_former_endpoint(2)


@pytest.mark.parametrize(
    "stored", ["127.0.0.1", "127.0.0.2"], ids=["name is stale", "hint is stale"]
)
def test_the_stored_address_and_that_of_the_name_are_tried_at_once(moving, names, stored):
    two = moving.listen("127.0.0.1")
    moving.listen("127.0.0.2", port_of(two), node_id=3)
    names.addresses = {"pi2.lan": tuple({"127.0.0.1", "127.0.0.2"} - {stored})}
    moving.hints.confirm("pi2.lan", stored)
    moving.start(f"tcp://pi2.lan:{port_of(two)}")
    assert moving.reaches(two)
    moving.turn()
    assert moving.one.last_good_addresses() == (("pi2.lan", "127.0.0.1"),)


def test_without_names_older_addresses_are_tried_too(context, moving, names, clock):
    two = moving.listen("127.0.0.1")
    names.addresses = {}
    for address in ("127.0.0.1", "127.0.0.2"):
        moving.hints.confirm("pi2.lan", address)
    credentials = Credentials(own=moving.pairs[1], trust=moving.trust, hints=moving.hints)
    one = connect(context, names, clock, {2: f"tcp://pi2.lan:{port_of(two)}"}, credentials)
    assert reaches(one, two, clock, moving.zap.answer)


def test_the_address_of_a_former_name_is_not_stored_for_the_new_one(moving):
    two = moving.listen("127.0.0.2")
    moving.start(f"tcp://pi2.lan:{port_of(two)}")
    assert moving.reaches(two)
    for _ in range(2):
        moving.one.set_peers({2: f"tcp://new.lan:{port_of(two)}"})
        assert moving.one.is_at_former_endpoint(2)
    assert moving.hints.addresses("new.lan") == ()


@pytest.mark.parametrize("found_earlier", [{}, {"pi2.lan": ("127.0.0.1",)}])
def test_another_board_at_a_stored_address_is_no_problem_of_keys(
    context, moving, names, clock, monkeypatch, found_earlier
):
    three = moving.listen("127.0.0.1", node_id=3)
    names.addresses = found_earlier
    monkeypatch.setattr("raftpi.transport.resolver._failed", set(found_earlier))
    moving.hints.confirm("pi2.lan", "127.0.0.1")
    credentials = Credentials(own=moving.pairs[1], trust=moving.trust, hints=moving.hints)
    one = connect(context, names, clock, {2: f"tcp://pi2.lan:{port_of(three)}"}, credentials)

    def is_replaced():
        clock.ahead_us += 100_000
        one.lost()
        return one.refresh()

    for _ in range(5):
        wait_for(is_replaced)
    assert one.refusing() == []


def test_an_open_connection_stays_and_the_source_is_tried_when_it_ends(moving):
    before = moving.listen("127.0.0.2")
    after = moving.listen("127.0.0.9", port_of(before))
    moving.start(f"tcp://pi2.lan:{port_of(before)}")
    assert moving.reaches(before)
    moving.connects_from("127.0.0.9")
    assert moving.one.refresh() == []
    before.close()
    assert moving.reaches(after)


def test_a_wrong_source_never_delays_the_configured_address(moving):
    other = moving.listen("127.0.0.9", node_id=3)
    moving.start(f"tcp://pi2.lan:{port_of(other)}")
    sources = itertools.cycle(["127.0.0.9", "127.0.0.10"])
    moving.connects_from(next(sources))
    wait_for(lambda: (moving.turn(), len(moving.one.monitors()) == 3)[1])
    two = moving.listen("127.0.0.2", port_of(other))
    assert moving.reaches(two, meanwhile=lambda: moving.connects_from(next(sources)))
    assert other.receive(10) == []


def test_a_peer_is_reached_while_another_has_its_old_address(moving):
    three = moving.listen("127.0.0.2", node_id=3)
    two = moving.listen("127.0.0.3", port_of(three))
    moving.start(f"tcp://pi2.lan:{port_of(two)}")
    moving.connects_from("127.0.0.3")
    assert moving.reaches(two)
    assert three.receive(10) == []


def test_a_peer_that_returns_to_the_address_of_its_name_is_reached_at_once(moving):
    away = moving.listen("127.0.0.9")
    moving.start(f"tcp://pi2.lan:{port_of(away)}")
    moving.connects_from("127.0.0.9")
    assert moving.reaches(away)
    home = moving.listen("127.0.0.2", port_of(away))
    away.close()
    assert moving.reaches(home)


def test_the_source_of_a_peer_with_an_ip_address_is_ignored(moving):
    two = moving.listen("127.0.0.9")
    moving.start(f"tcp://127.0.0.2:{port_of(two)}")
    moving.connects_from("127.0.0.9")
    assert moving.one.refresh() == []


def test_a_peer_that_is_removed_leaves_no_probe(moving):
    moving.start(f"tcp://pi2.lan:{port_of(moving.listen('127.0.0.3'))}")
    moving.connects_from("127.0.0.9")
    wait_for(lambda: (moving.turn(), len(moving.one.monitors()) == 3)[1])
    assert moving.one.set_peers({}) == [2]
    moving.connects_from("127.0.0.9")
    assert moving.one.refresh() == []
    assert moving.one.monitors() == []


def test_a_name_is_looked_up_at_once_after_a_loss(moving, names):
    before = moving.listen("127.0.0.2")
    after = moving.listen("127.0.0.9", port_of(before))
    moving.start(f"tcp://pi2.lan:{port_of(before)}")
    assert moving.reaches(before)
    names.addresses = {"pi2.lan": ("127.0.0.9",)}
    before.close()
    assert moving.reaches(after)


def test_the_pause_between_lookups_doubles_up_to_five_seconds(monkeypatch):
    book, asked_s = AddressBook(), []
    for now_s in range(18):
        monkeypatch.setattr(Resolver, "request", lambda *_, at_s=now_s: asked_s.append(at_s))
        book.request("tcp://pi2.lan:7101", now_s * 1_000_000)
    book.close()
    assert asked_s == [0, 1, 3, 7, 12, 17]


def test_a_link_local_source_keeps_its_interface():
    assert endpoint_address("fe80::1%lo") == f"[fe80::1%{plain.if_nametoindex('lo')}]"
    assert endpoint_address("fe80::1%gone0") == ""
