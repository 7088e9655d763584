"""Real daemons with keys: only trusted nodes and clients can connect."""

import asyncio
import shutil
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest
import zmq

from raftpi.chaos import DrillPlan, DrillState
from raftpi.client import AsyncClient, Client
from raftpi.errors import Refused, Unavailable
from raftpi.raft.messages import Hello
from raftpi.transport.curve import Credentials, ZapAuthenticator
from raftpi.transport.keys import make_key_pair, write_key
from raftpi.transport.peer_protocol import pack_frame
from raftpi.transport.peer_sockets import PeerSockets
from tests.integration.cluster.drills import health_check, run_drill
from tests.integration.cluster.guarded import GuardedCluster
from tests.integration.cluster.waiting import wait_until_whole
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow


@pytest.fixture
def guarded(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[GuardedCluster]:
    """Return three nodes with keys, one of which leads. The parameter is their timing."""
    cluster = GuardedCluster(tmp_path, timing=getattr(request, "param", None))
    cluster.start()
    yield cluster
    cluster.stop()


def follower_term(anna: Client, node_id: int) -> int:
    """Return the term when all nodes follow another leader than this node."""

    def leaders() -> set[tuple[int, int]]:
        return {(status.leader, status.term) for status in anna.status()}

    def is_settled() -> bool:
        found = leaders()
        if {leader for leader, _ in found} == {node_id}:
            anna.transfer()
        return len(found) == 1 and not {leader for leader, _ in found} & {0, node_id}

    wait_until(is_settled, f"node {node_id} follows")
    return next(iter(leaders()))[1]


def test_only_admins_can_inject_faults(guarded: GuardedCluster) -> None:
    def drill_of(name: str) -> DrillState:
        key = guarded.key_file(name)
        plan = DrillPlan(drill="partition", duration_s=1)
        return asyncio.run(run_drill(lambda: AsyncClient(key=key, timeout_s=20), plan))

    with Client(key=guarded.key_file("anna"), timeout_s=20) as anna:
        anna.put("ready", "yes")
        with health_check(anna) as is_healthy:
            wait_until(is_healthy, "all boards are well")
    with pytest.raises(Refused, match="admin key"):
        drill_of("bob")
    verdict = drill_of("anna").verdict
    assert verdict is not None
    assert verdict.passed, verdict


def test_clients_with_keys_can_use_the_cluster(guarded: GuardedCluster) -> None:
    with Client(key=guarded.key_file("anna"), timeout_s=20) as anna:
        revision = anna.put("heating", "on")
        assert [status.id for status in anna.status()] == [1, 2, 3]
    with Client(guarded.endpoint(2, "client"), key=guarded.key_file("bob")) as bob:
        entry = bob.get("heating")
        assert entry is not None
        assert (entry.value, entry.revision) == (b"on", revision)
        with pytest.raises(Refused, match="admin"):
            bob.transfer()
        with pytest.raises(Refused, match="admin"):
            bob.chaos(1, delay_ms=1, duration_ms=1)
        with pytest.raises(Refused, match="admin"):
            bob.crash(1, down_ms=1)


def test_clients_without_a_trusted_key_get_an_error_and_change_nothing(
    guarded: GuardedCluster,
) -> None:
    with Client(key=guarded.key_file("anna"), timeout_s=20) as anna:
        anna.put("heating", "on")
        with (
            Client(guarded.endpoint(1, "client"), timeout_s=1) as nobody,
            # libzmq may close before its own greeting has left. Then the cause is not certain.
            pytest.raises(Unavailable, match=r"(it requires a key|check the key) .*--key FILE"),
        ):
            nobody.put("heating", "off")
        with (
            Client(key=guarded.key_file("mallory"), timeout_s=1) as mallory,
            pytest.raises(Unavailable, match="does not accept this key"),
        ):
            mallory.put("heating", "off")
        entry = anna.get("heating")
        assert entry is not None
        assert entry.value == b"on"
    public = guarded.clients["mallory"].public
    wait_until(lambda: "rejects a connection" in guarded.log(1), "pi1 has logged it")
    assert guarded.log(1).count("rejects a connection from 127.0.0.1") == 1
    assert public not in guarded.log(2) or "rejects a connection" in guarded.log(2)
    secrets = [pair.secret for pair in (*guarded.nodes.values(), *guarded.clients.values())]
    assert not any(secret in guarded.log(i) for secret in secrets for i in (1, 2, 3))


def test_a_unix_socket_needs_no_key(guarded: GuardedCluster) -> None:
    socket = guarded.home(2) / "run" / "client.sock"
    with Client(key=guarded.key_file("anna"), timeout_s=20) as anna:
        anna.put("heating", "on")
        anna.transfer("pi2")
        wait_until(
            lambda: any(s.id == 2 and s.role == "leader" and s.lease_us for s in anna.status()),
            "pi2 leads",
        )
    with Client(f"ipc://{socket}", timeout_s=20) as local:
        local.put("heating", "off")
        local.chaos("pi2", delay_ms=1, duration_ms=1)
        local.identify("pi2", 5)
        [mine] = [status for status in local.status() if status.id == 2]
        assert 0 < mine.identify_us <= 5_000_000
    assert socket.stat().st_mode & 0o777 == 0o660


def test_a_node_cannot_impersonate_another(guarded: GuardedCluster) -> None:
    """A daemon with the key of node 3 claims to be node 2 with an empty directory."""
    with Client(key=guarded.key_file("anna"), timeout_s=20) as anna:
        anna.put("heating", "on")
        context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
        credentials = Credentials(own=guarded.nodes[3], trust=guarded.trust())
        zap = ZapAuthenticator(context, guarded.trust)
        links = PeerSockets(
            context,
            own_node_id=3,
            bind="tcp://127.0.0.1:*",
            peers={1: guarded.endpoint(1, "peer")},
            credentials=credentials,
        )
        hello = Hello(
            sender=4711,
            receiver=0,
            node_id=2,
            name="pi2",
            fresh=True,
            view=0,
            settings_digest=0,
            configuration=None,
        )

        def is_noticed() -> bool:
            links.send(1, pack_frame(0, hello), False)
            [one] = [status for status in anna.status() if status.id == 1]
            return one.counters.get("frames in another board's name", 0) > 0

        wait_until(is_noticed, "the impostor is noticed")
        links.close()
        zap.close()
        context.destroy(linger=0)
    assert "has an empty data directory" not in guarded.log(1)


def test_a_node_of_a_replaced_cluster_ends(guarded: GuardedCluster) -> None:
    """Node 3 says that it belongs to the cluster that was made from this one."""
    with Client(key=guarded.key_file("anna"), timeout_s=20) as anna:
        anna.put("heating", "on")
        wait_until_whole(guarded)
        cluster_id = anna.status()[0].cluster_id
    guarded.end(3)
    context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
    zap = ZapAuthenticator(context, guarded.trust)
    links = PeerSockets(
        context,
        own_node_id=3,
        bind="tcp://127.0.0.1:*",
        peers={1: guarded.endpoint(1, "peer")},
        credentials=Credentials(own=guarded.nodes[3], trust=guarded.trust()),
    )
    hello = Hello(
        sender=4711,
        receiver=0,
        node_id=3,
        name="pi3",
        fresh=False,
        view=cluster_id + 1,
        settings_digest=cluster_id,
        configuration=None,
        is_member=False,
    )
    wait_until(lambda: links.send(1, pack_frame(0, hello), False), "the connection is open")
    assert guarded.wait(1) == 11
    assert "run `sudo raftpi rejoin --force --start`" in guarded.log(1)
    links.close()
    zap.close()
    context.destroy(linger=0)


def test_a_reload_accepts_a_new_key_without_losing_a_write(
    guarded: GuardedCluster,
) -> None:
    with Client(key=guarded.key_file("anna"), timeout_s=20) as anna:
        anna.put("heating", "on")
        fresh = make_key_pair()
        trust = guarded.trust({3: fresh})
        key_path = guarded.home(3) / "keys" / "node.key"
        guarded.end(3)
        key_path.unlink()
        write_key(key_path, fresh)
        guarded.write_trust(3, trust)
        guarded.start([3])
        for node_id in (1, 2):
            guarded.write_trust(node_id, trust)
            guarded.reload(node_id)

        def is_linked() -> bool:
            statuses = [status for status in anna.status() if status.role == "leader"]
            return any(
                peer.id == 3 and 0 <= peer.heard_us_ago < 200_000
                for status in statuses
                for peer in status.peers
            )

        wait_until(is_linked, "the leader hears node 3 again")
        anna.put("heating", "off")
    wait_until(lambda: "new connections to pi3" in guarded.log(1), "the reload")


@pytest.mark.parametrize("guarded", ["wifi"], indirect=True)
def test_a_node_gets_another_address_without_a_restart_of_the_others(
    guarded: GuardedCluster,
) -> None:
    with Client(key=guarded.key_file("anna"), timeout_s=20) as anna:
        anna.put("heating", "on")
        term = follower_term(anna, 3)
        before = guarded.endpoint(3, "client")
        guarded.moved[3] = "127.0.0.3"
        for node_id in (1, 2, 3):
            guarded.write_trust(node_id, guarded.trust())
            guarded.write_config(node_id)
            guarded.reload(node_id)
        wait_until(lambda: "pi3 has another address" in guarded.log(1), "the reload")
        wait_until(lambda: "the [[member]] of this board" in guarded.log(3), "the reload")
        # It has not moved yet, so clients still get the address where it is.
        with Client(key=guarded.key_file("anna")) as other:
            assert [member.endpoint for member in other.members()][2] == before
        guarded.end(3)
        guarded.start([3])

        def is_heard() -> bool:
            return any(
                peer.id == 3 and 0 <= peer.heard_us_ago < 200_000
                for status in anna.status()
                if status.role == "leader"
                for peer in status.peers
            )

        wait_until(is_heard, "the leader hears node 3 at its new address")
        assert [status.id for status in anna.status()] == [1, 2, 3]
        anna.identify("pi3", 1)
        with Client(guarded.endpoint(1, "client"), key=guarded.key_file("anna")) as other:
            assert [member.endpoint for member in other.members()][2] == guarded.endpoint(
                3, "client"
            )
        assert {status.term for status in anna.status()} == {term}


def test_a_fourth_node_joins_without_a_restart_of_the_others(guarded: GuardedCluster) -> None:
    with Client(key=guarded.key_file("anna"), timeout_s=20) as anna:
        anna.put("heating", "on")
        guarded.create_nodes(4)
        guarded.start([4])
        for node_id in (1, 2, 3):
            guarded.reload(node_id)

        def is_added() -> bool:
            try:
                anna.change_members("add", 4)
            except Refused as refusal:
                assert "no new node" in str(refusal)
                return False
            return True

        wait_until(is_added, "node 4 is heard of")
        wait_until(
            lambda: any(status.id == 4 and status.standing == "voter" for status in anna.status()),
            "node 4 votes",
        )
    wait_until(lambda: "has reloaded the members: pi4 is new" in guarded.log(1), "the reload")


def test_a_configuration_with_a_mistake_changes_nothing(guarded: GuardedCluster) -> None:
    with Client(key=guarded.key_file("anna"), timeout_s=20) as anna:
        anna.put("heating", "on")
        path = guarded.home(1) / "raftpi.toml"
        path.write_text(path.read_text() + "[[member]]\nid = 4\n")
        guarded.reload(1)
        wait_until(lambda: "keeps its configuration" in guarded.log(1), "the reload is refused")
        assert "member.name is missing" in guarded.log(1)
        anna.put("heating", "off")


def test_unreadable_trusted_keys_do_not_replace_the_current_ones(guarded: GuardedCluster) -> None:
    with Client(key=guarded.key_file("anna"), timeout_s=20) as anna:
        anna.put("heating", "on")
        path = guarded.home(1) / "trusted.toml"
        path.write_text(path.read_text() + "nonsense")
        guarded.reload(1)
        wait_until(lambda: "keeps the current keys" in guarded.log(1), "the reload is refused")
        anna.put("heating", "off")


@pytest.mark.parametrize("damage", ["missing", "open", "foreign"])
def test_a_daemon_with_an_invalid_key_has_its_own_exit_code(tmp_path: Path, damage: str) -> None:
    cluster = GuardedCluster(tmp_path)
    path = cluster.home(1) / "keys" / "node.key"
    if damage == "open":
        path.chmod(0o644)
    else:
        path.unlink()
        if damage == "foreign":
            write_key(path, make_key_pair())
    cluster.start([1])
    try:
        assert cluster.wait(1) == 16
    finally:
        cluster.stop()
    assert "node.key" in cluster.log(1)


def test_a_node_with_an_empty_directory_and_its_old_key_can_be_replaced(
    guarded: GuardedCluster,
) -> None:
    """An empty directory has no configuration that names the leader, so its key identifies it."""
    with Client(key=guarded.key_file("anna"), timeout_s=20) as anna:
        anna.put("heating", "on")
        wait_until(lambda: all(status.leader for status in anna.status()), "all follow")
        forgetful = next(status.id for status in anna.status() if status.role == "follower")
        guarded.end(forgetful)
        shutil.rmtree(guarded.home(forgetful) / "data")
        guarded.start([forgetful])

        def is_heard_of() -> bool:
            try:
                anna.change_members("replace", forgetful)
            except Refused as refusal:
                assert "no new node" in str(refusal)
                return False
            return True

        wait_until(is_heard_of, "it is heard of")
        wait_until(
            lambda: any(
                status.id == forgetful and status.standing == "voter" for status in anna.status()
            ),
            "it votes again",
        )

        def is_followed_by_all() -> bool:
            if [status.leader for status in anna.status()] == [forgetful] * 3:
                return True
            with suppress(Refused):  # it leads already, or must catch up first
                anna.transfer(forgetful)
            return False

        wait_until(is_followed_by_all, "it leads, and all hear it", poll_s=0.5)
        entry = anna.get("heating")
        assert entry is not None
        assert entry.value == b"on"
