"""The `repr` of a client's objects, and its log."""

import logging
import re
import subprocess
import sys

import pytest

from raftpi import client as package
from raftpi.client import AsyncClient, Client
from raftpi.errors import Unavailable
from raftpi.transport.client_protocol import CommandRequest, UnknownOutcomeReply
from tests.support.fake_node import HANG_UP

KINDS = ("Client", "Election", "Lease", "Lock", "Watch")


def shown(thing) -> str:
    """Return the `repr` without what differs between the two clients, and between runs."""
    text = repr(vars(thing).get("handle", thing)).replace("<Async", "<")
    return re.sub(r"left_s=\d+\.\d\b", "left_s=N", text)


def test_a_lock_shows_its_state_and_not_its_value(client):
    lock = client.lock("heater", 30, value="secret")
    assert shown(lock) == "<Lock 'heater' ttl_s=30 not held>"
    with lock:
        assert shown(lock) == f"<Lock 'heater' ttl_s=30 held token={lock.token} left_s=N>"
    assert shown(lock) == "<Lock 'heater' ttl_s=30 not held>"
    lock.acquire()
    client.close()
    assert shown(lock) == "<Lock 'heater' ttl_s=30 lost (the client is closed)>"


def test_an_election_and_its_lock_show_that_they_wait(cluster, client):
    election, seen = client.election("boss", 30), []
    assert shown(election) == "<Election 'boss' ttl_s=30 not standing>"
    cluster.nodes[1].script = lambda *_: seen.append(
        (shown(election), [package.locks._state_of(one) for one in election._holders])
    )
    election.stand("secret")
    assert seen[0] == ("<Election 'boss' ttl_s=30 waiting>", ["waiting"])
    assert shown(election) == "<Election 'boss' ttl_s=30 leading>"
    election.resign()
    assert shown(election) == "<Election 'boss' ttl_s=30 not standing>"


def test_a_lease_shows_whether_it_is_held_closed_or_lost(client):
    with client.lease(30) as lease:
        assert shown(lease) == f"<Lease id={lease.id} ttl_s=30 held left_s=N>"
    assert shown(lease) == f"<Lease id={lease.id} ttl_s=30 closed>"
    lease = client.lease(30)
    client.close()
    assert shown(lease) == f"<Lease id={lease.id} ttl_s=30 lost (the client is closed)>"
    assert repr(AsyncClient("127.0.0.1:1").lease(30)) == "<AsyncLease not granted>"


def test_a_watch_shows_what_it_follows(client):
    with client.watch("room/", after=7) as watch:
        assert shown(watch) == "<Watch keys prefix='room/' after=7 open>"
    assert shown(watch) == "<Watch keys prefix='room/' after=7 closed>"
    watch = client.watch_locks(b"\n\xff" + b"a" * 999, after=7, exact=True)
    assert shown(watch) == rf"<Watch locks name='\n\\xff{'a' * 98}'... after=7 open>"


def test_a_client_shows_its_endpoints_without_asking_them(cluster):
    endpoints = ",".join(cluster.endpoints)
    with Client(endpoints) as client:
        assert repr(client) == f"<Client {endpoints} open>"
    assert repr(client) == f"<Client {endpoints} closed>"
    assert repr(AsyncClient(endpoints)) == f"<AsyncClient {endpoints} open>"


@pytest.mark.parametrize("name", [*KINDS, *(f"Async{name}" for name in KINDS)])
def test_an_object_whose_constructor_has_failed_has_a_repr(name):
    assert repr(object.__new__(getattr(package, name))).startswith(f"<{name} not ")


@pytest.fixture
def log(caplog):
    """A function that returns the messages of the client since its last call."""

    def take() -> list[str]:
        assert all(record.name.startswith("raftpi.client.") for record in caplog.records)
        assert all(record.levelno == logging.DEBUG for record in caplog.records)
        assert "secret" not in caplog.text
        messages = caplog.messages
        caplog.clear()
        return messages

    caplog.set_level(logging.DEBUG, logger="raftpi.client")
    return take


def test_the_log_shows_a_change_of_the_leader_and_no_usual_call(cluster, client, log):
    first, second, _ = cluster.endpoints
    client.put("k", "secret")
    assert log() == [f"the leader is node 1 at {first} (before: none known)"]
    client.put("k", "secret")
    client.get("k")
    assert log() == []
    cluster.leader = 2
    client.put("k", "secret")
    assert log() == [
        f"trying again: {first} answered 'not leader'",
        f"the leader is node 2 at {second} (before: node 1)",
    ]


@pytest.mark.parametrize("fault", ["failed: ", "lost its leadership"])
def test_the_log_shows_why_a_write_is_sent_again(cluster, client, log, fault):
    def fail(node, request):
        if not isinstance(request, CommandRequest):
            return None
        cluster.leader = 2
        unknown = UnknownOutcomeReply(request_id=request.request_id, leader=2)
        return HANG_UP if fault == "failed: " else unknown

    cluster.nodes[1].script = fail
    client.put("k", "secret")
    assert any(f"{cluster.endpoints[0]} {fault}" in message for message in log())


def test_a_call_logs_once_for_each_node_that_there_is_no_leader(cluster, make_client, log):
    cluster.leader = 0
    with make_client(cluster.endpoints[0], timeout_s=1) as client, pytest.raises(Unavailable):
        client.get("k")
    messages = log()
    assert len(set(messages)) == len(messages)
    assert f"trying again: {cluster.endpoints[0]} knows no leader (3/3 alive)" in messages


@pytest.mark.parametrize("imported", ["", "import logging; "])
def test_nothing_is_printed_or_imported_unless_a_program_asks(imported):
    program = (
        f"{imported}import sys; from raftpi.client.core.debugging import debug;"
        "debug('leader', 'text');"
        "print('logging' in sys.modules)"
    )
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, check=True)
    assert (done.stdout, done.stderr) == (f"{bool(imported)}\n".encode(), b"")
