"""What a program sees when other clusters answer at the endpoints of its client."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from dataclasses import replace
from itertools import count

import pytest

from raftpi.client import Client, LockIsHeld, Put
from raftpi.client.core.cluster import cluster_calls
from raftpi.client.core.routing import caller, known_nodes
from raftpi.client.core.watching import watch_search
from raftpi.command import RECOVERED_INDEX_STEP
from raftpi.coordination import Transaction
from raftpi.errors import LeaseLost, Timeout, Unavailable
from raftpi.status import NodeStatus
from raftpi.transport.client_protocol import (
    CommandRequest,
    DiscoverRequest,
    StatusRequest,
    WatchRequest,
)
from tests.support.fake_node import SILENCE, FakeCluster
from tests.support.waiting import wait_until


@pytest.fixture
def make_cluster(cluster):
    """Return a function that makes another cluster: of new nodes, or of some of `cluster`."""
    ids = count(100)
    with ExitStack() as stack:

        def make(*node_ids, index=30):
            made = stack.enter_context(closing(FakeCluster(0 if node_ids else 1)))
            made.cluster_id, made.index = next(ids), index
            made.put(b"site", b"other")
            if node_ids:
                made.nodes = {one: cluster.nodes[one] for one in node_ids}
                made.leader, made.alive_count = node_ids[0], len(node_ids)
                for node in made.nodes.values():
                    node.stop()
                for node in made.nodes.values():
                    node.restart(made)
            return made

        cluster.index = 30
        cluster.put(b"site", b"home")
        yield make


def warnings_in(caplog):
    return [one.getMessage() for one in caplog.records if one.levelname == "WARNING"]


def got_only_questions(cluster):
    requests = [one for node in cluster.nodes.values() for one in node.requests]
    return all(isinstance(one, DiscoverRequest | StatusRequest) for one in requests)


def serves_a_watch(node):
    """The search for a node asks all of them, but lets none wait."""
    return any(isinstance(one, WatchRequest) and one.wait_ms for one in node.requests)


def next_current(watch):
    while (event := watch.wait(10)).is_stale:
        pass
    return event


def has_seen_the_connections_end(client):
    """Return whether the next request is certainly not sent on a connection from before."""
    if isinstance(client, Client):
        [caller] = client._pool._idle
        connections = caller._connections._connections.values()
        return all(one.monitor.socket.poll(0) for one in connections)
    return not client._client._pool._connections._connections._connections._connections


@pytest.mark.parametrize(
    "index", [10, 30, 50, RECOVERED_INDEX_STEP], ids=["lower", "equal", "higher", "restored"]
)
def test_a_new_cluster_on_the_same_boards_is_one_event(client, make_cluster, index, caplog):
    lost = []
    watch = client.watch("site", after=0)
    assert watch.wait(10).changes[0].text == "home"
    lease = client.lease(600, on_lost=lost.append)
    lock = client.lock("heater", ttl_s=600)
    lock.acquire()
    new = make_cluster(1, 2, 3, index=index)
    assert client.get("site").text == "other"
    assert not lock.is_held
    with pytest.raises(LeaseLost, match="the cluster that granted it was replaced"):
        lease.check()
    wait_until(lambda: lost)
    event = next_current(watch)
    assert (event.is_reset, event.changes[0].text) == (True, "other")
    lease.close()
    assert new.applied == []  # neither that nor the lock is ended there
    assert client.put("a", "1") == new.index
    [warning] = warnings_in(caplog)
    assert "the cluster was replaced" in warning


def test_a_watch_alone_notices_a_new_cluster_with_the_same_revision(client, make_cluster):
    watch = client.watch("site")
    assert watch.wait(0) is None
    make_cluster(1, 2, 3)
    event = next_current(watch)
    assert (event.is_reset, event.changes[0].text) == (True, "other")


def test_a_watch_after_a_revision_gets_its_reset_before_its_first_answer(client, make_cluster):
    watch = client.watch("site", after=client.get("site").revision)
    make_cluster(1, 2, 3).put(b"site", b"newer")
    assert next_current(watch).is_reset


def test_a_watch_gives_nothing_of_the_old_cluster_after_the_change(cluster, client, make_cluster):
    cluster.leader = 2
    watch = client.watch("site")
    with ThreadPoolExecutor() as threads:
        waiting = threads.submit(next_current, watch)
        wait_until(lambda: any(map(serves_a_watch, cluster.nodes.values())))
        unused = next(one for one, node in cluster.nodes.items() if not serves_a_watch(node))
        make_cluster(unused, index=RECOVERED_INDEX_STEP)
        wait_until(lambda: client.survey(others_s=10) and client.get("site").text == "other")
        cluster.put(b"site", b"too late")
        assert waiting.result().changes[0].text == "other"


def test_an_update_does_not_use_the_id_of_a_lost_lease(cluster, make_cluster):
    with Client(cluster.endpoints, timeout_s=10) as client:
        lease = client.lease(600)

        def replace_cluster(entry):
            if entry.text == "home":
                make_cluster(1, 2, 3).run(Transaction(ttl_ms=60_000))
                client.get("site")
            return "mine"

        with pytest.raises(LeaseLost):
            client.update("site", replace_cluster, lease=lease)


def test_the_condition_of_a_lost_lock_fails_beside_an_equal_token(
    cluster, client, make_cluster, make_client
):
    old = client.lock("heater", ttl_s=600)
    old.acquire()
    make_cluster(1, 2, 3)
    with make_client(cluster.endpoints) as other, other.lock("heater", ttl_s=600) as new:
        client.get("site")
        assert new.token == old.token
        assert client.transaction([Put("site", "mine")], conditions=[old.condition]) == 0


def test_a_new_lease_with_the_id_of_a_lost_one_is_kept(client, make_cluster):
    lost = []
    old = client.lease(600, on_lost=lost.append)
    make_cluster(1, 2, 3)
    new = client.lease(600)
    assert new.id == old.id
    wait_until(lambda: lost)
    old.close()
    assert client.put("a", "1", lease=new)


@pytest.mark.parametrize("kind", ["revision", "token", "lease"])
def test_a_call_that_finds_a_new_cluster_uses_no_number_of_the_old(
    cluster, client, make_cluster, make_client, kind
):
    revision = client.get("site").revision
    new = make_cluster(1, 2, 3)
    wait_until(lambda: has_seen_the_connections_end(client))
    with make_client(cluster.endpoints) as other, other.lock("heater", ttl_s=600) as lock:
        if kind == "revision":
            assert other.get("site").revision == revision
            assert client.put("site", "mine", revision=revision) == 0
        elif kind == "token":
            held = LockIsHeld("heater", lock.token)
            assert client.transaction([Put("site", "mine")], conditions=[held]) == 0
        else:
            new.run(Transaction(ttl_ms=60_000))
            with pytest.raises(LeaseLost):
                client.put("site", "mine", lease=new.machine.lease_id(new.index))
    assert client.get("site").text == "other"


def test_an_update_reads_again_in_the_new_cluster(cluster, make_cluster):
    def append(entry):
        if entry.text == "home":
            make_cluster(1, 2, 3)
            assert client.get("site").revision == entry.revision
        return entry.text + "!"

    with Client(cluster.endpoints, timeout_s=10) as client:
        assert client.update("site", append).text == "other!"


def test_a_write_that_may_have_run_is_not_repeated_in_the_new_cluster(
    cluster, client, make_cluster
):
    made = []

    def recover(_node, request):
        if isinstance(request, CommandRequest) and not made:
            made.append(make_cluster(2, index=RECOVERED_INDEX_STEP))
        return SILENCE if made else None

    client.put("a", "0")
    cluster.nodes[1].script = recover
    with pytest.raises(Timeout, match="replaced since"):
        client.put("a", "1")
    assert made[0].applied == []


def test_a_member_that_has_become_a_cluster_gets_nothing(cluster, client, make_cluster):
    client.put("a", "1")
    stray = make_cluster(3)
    cluster.nodes[1].stop()
    cluster.leader = 0
    client.survey(others_s=10)
    with pytest.raises(Unavailable):
        client.submit(Put("a", "2"), timeout_s=0.5)
    cluster.leader = 2
    assert client.get("site").text == "home"
    assert [one.node_id for one in client.members()] == [1, 2, 3]
    shown = [one for one in client.survey(others_s=10) if isinstance(one, NodeStatus)]
    assert [one.cluster_id for one in shown] == [cluster.cluster_id, stray.cluster_id]
    with pytest.raises(Unavailable, match="belongs to another cluster"):
        client.read_node(3, print, stale=True)
    assert got_only_questions(stray)


def test_one_board_is_not_followed_although_no_other_answers(cluster, make_client, make_cluster):
    with make_client(cluster.endpoints, timeout_s=2) as client:
        client.put("a", "0")
        for node in cluster.nodes.values():
            node.stop()
        stray = make_cluster(1)
        wait_until(lambda: has_seen_the_connections_end(client))
        with pytest.raises(Unavailable, match="restart this program"):
            client.put("a", "1")
    assert got_only_questions(stray)


def test_a_write_behind_the_question_that_finds_a_new_cluster_is_made_there(
    client, make_cluster, monkeypatch, caplog
):
    def answer_late(request):
        if request not in new.nodes[1].requests:  # it is for the refusal of the write
            wait_until(lambda: warnings_in(caplog))
        return reply(request)

    monkeypatch.setattr(known_nodes, "REFRESH_PERIOD_US", 1)
    monkeypatch.setattr(caller, "REQUEST_TIMEOUT_US", 60_000_000)  # for a busy machine
    client.put("a", "0")
    new = make_cluster(1, 2, 3)
    reply = new.nodes[1].reply
    new.nodes[1].reply = answer_late
    wait_until(lambda: has_seen_the_connections_end(client))
    assert client.put("a", "1") == new.index
    assert len(new.applied) == 1


def test_one_node_is_read_although_only_a_node_without_data_was_given(cluster, make_client):
    def answer_without_data(node, request):
        return replace(node.reply(request), cluster_id=0, voter_count=0, leader=0, member_ids=())

    cluster.put(b"site", b"home")
    cluster.nodes[3].script = answer_without_data
    with make_client(cluster.endpoints[2:]) as client:
        found = []
        client.read_node(1, found.append, stale=True)
    assert [one.key for one in found] == [b"site"]


def test_a_first_survey_with_little_time_asks_every_endpoint(cluster, make_client, monkeypatch):
    monkeypatch.setattr("raftpi.client.core.cluster.cluster_calls.HEDGE_US", 60_000_000)
    for node_id in (1, 2):
        cluster.nodes[node_id].script = lambda *_: SILENCE
    with make_client(cluster.endpoints) as client:
        assert isinstance(client.survey(silence_s=2, others_s=0)[2], NodeStatus)


def test_it_is_said_if_only_a_second_cluster_answers(cluster, make_cluster, make_client, caplog):
    second = make_cluster()
    second.nodes[1].stop()
    with make_client([*cluster.endpoints, *second.endpoints], timeout_s=1) as client:
        wait_until(lambda: len(client.status()) == 3)
        watch = client.watch("site", after=0)
        next_current(watch)
        second.nodes[1].restart(second)
        for node in cluster.nodes.values():
            node.stop()
        assert watch.wait(10).is_stale
        wait_until(lambda: watch.wait(0.1) or watch.stale_reason == "only another cluster answers")
        [warning] = warnings_in(caplog)
        assert f"only the node at {second.endpoints[0]} answers" in warning
        for call in (client.members, lambda: client.get("site"), lambda: client.put("a", "1")):
            with pytest.raises(Unavailable, match="belongs to another cluster"):
                call()
        assert client.status() == []
    assert got_only_questions(second)


def test_the_boards_from_before_a_recovery_are_not_used_again(cluster, make_client, make_cluster):
    with make_client(cluster.endpoints, timeout_s=10) as client:
        old = client.lease(600)
        make_cluster(1, index=RECOVERED_INDEX_STEP)
        cluster.leader = 2
        client.survey(others_s=10)
        assert client.get("site").text == "other"
        with pytest.raises(LeaseLost):
            old.check()
        applied_count = len(cluster.applied)
        cluster.nodes[1].stop()
        assert client.watch("site", after=0).wait(10).is_stale
        with pytest.raises(Unavailable, match="the cluster before the recovery"):
            client.submit(Put("a", "1"), timeout_s=1)
        assert len(cluster.applied) == applied_count


def test_a_watch_chooses_the_cluster_that_a_call_would_choose(
    cluster, make_client, make_cluster, monkeypatch
):
    monkeypatch.setattr(watch_search, "HEDGE_US", 5_000_000)  # for a busy machine
    second = make_cluster()
    for _ in range(10):
        with make_client([cluster.endpoints[0], *second.endpoints], timeout_s=10) as client:
            assert next_current(client.watch("site", after=0)).changes[0].text == "home"
            assert client.get("site").text == "home"


def test_boards_that_are_set_up_again_cause_one_warning_despite_their_election(
    cluster, make_client, make_cluster, caplog
):
    with make_client(cluster.endpoints, timeout_s=10) as client:
        watch = client.watch("site", after=0)
        next_current(watch)
        new = make_cluster(1, 2, 3)
        new.leader = 0
        assert watch.wait(10).is_stale
        asked_count = new.nodes[1].asked(DiscoverRequest)
        wait_until(lambda: watch.wait(0.1) or new.nodes[1].asked(DiscoverRequest) > asked_count + 1)
        new.leader = 1
        assert next_current(watch).changes[0].text == "other"
    [warning] = warnings_in(caplog)
    assert "the cluster was replaced" in warning


def test_a_survey_chooses_the_cluster_that_a_call_would_choose(
    cluster, make_client, make_cluster, monkeypatch
):
    monkeypatch.setattr(cluster_calls, "HEDGE_US", 5_000_000)  # for a busy machine
    second = make_cluster()
    for _ in range(10):
        with make_client([cluster.endpoints[0], *second.endpoints], timeout_s=10) as client:
            client.survey()
            assert client.get("site").text == "home"


def test_a_node_gets_a_request_after_only_a_node_without_data_has_answered(cluster):
    def answer_without_data(node, request):
        if isinstance(request, DiscoverRequest):
            empty = {"leader": 0, "commit_index": 0, "voter_count": 0, "member_ids": ()}
            return replace(node.reply(request), cluster_id=0, **empty)
        return None

    cluster.nodes[3].script = answer_without_data
    with Client([cluster.nodes[3].endpoint], timeout_s=30) as client:
        assert client._run(cluster_calls.refusal, 1, timeout_us=30_000_000) == ""


def test_the_lack_of_a_quorum_names_a_board_of_another_cluster(cluster):
    cluster.leader, cluster.alive_count = 0, 1
    other = FakeCluster(0)
    other.close()
    other.cluster_id, other.nodes, other.alive_count = 9, {1: cluster.nodes[1]}, 1
    cluster.nodes[2].stop()
    cluster.nodes[1].restart(other)
    with (
        Client([cluster.nodes[3].endpoint], timeout_s=1) as client,
        pytest.raises(Unavailable, match=r"no quorum .* answers for another cluster"),
    ):
        client.put("a", "b")
