"""Members are added, removed and replaced in real clusters while clients write."""

from collections.abc import Callable
from pathlib import Path

import pytest

from raftpi.cli.main import main
from raftpi.client import Client
from raftpi.errors import Refused
from raftpi.local_cluster.cluster import LocalCluster
from tests.integration.cluster.data_loss import delete_data
from tests.integration.cluster.waiting import status_of, wait_for_standing, wait_until_whole
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow

SNAPSHOT_ENTRY_COUNT = 100


def raftpi(cluster: LocalCluster, *words: str) -> int:
    """Run the command for this cluster, and return its exit code."""
    return main([*words, "--endpoints", ",".join(cluster.endpoints())])


def begin_anew(cluster: LocalCluster, node_id: int) -> None:
    """Delete a node's data directory and start its daemon again."""
    cluster.kill(node_id)
    delete_data(cluster, node_id)
    cluster.start_node(node_id)


def followers(cluster: LocalCluster) -> tuple[int, list[int]]:
    leader = wait_until_whole(cluster)
    return leader, [node.id for node in cluster.nodes if node.id != leader]


def write(client: Client, count: int, *, prefix: str = "key") -> None:
    for number in range(count):
        client.put(f"{prefix}{number}", f"value{number}")


def test_a_node_with_an_empty_directory_is_replaced_and_votes(
    three: LocalCluster, capsys: pytest.CaptureFixture[str]
) -> None:
    leader, (forgetful, other) = followers(three)
    with Client(three.endpoints()) as client:
        write(client, 20)
        begin_anew(three, forgetful)
        replace = ("member", "replace", f"pi{forgetful}")
        wait_until(lambda: raftpi(three, *replace) == 0, "it is heard of")
        assert "pi1, pi2, pi3" in capsys.readouterr().out
        wait_for_standing(three, forgetful, "voter")
        wait_until_whole(three)
        # Its vote counts: with the other node stopped, it is needed for a quorum.
        three.kill(other)
        client.put("after", "1")
        entry = client.get("key19")
        assert entry is not None
        assert entry.value == b"value19"
    assert leader


def test_a_removed_member_reports_it_and_the_others_continue(
    three: LocalCluster, capsys: pytest.CaptureFixture[str]
) -> None:
    _, (gone, other) = followers(three)
    assert raftpi(three, "member", "remove", f"pi{gone}") == 0
    assert "removed" in wait_for_standing(three, gone, "none").needs_person
    with Client(three.endpoints()) as client:
        client.put("after", "1")
        begin_anew(three, gone)

        def advises_to_add() -> bool:
            code = raftpi(three, "status", "--check")
            return "no member yet" in capsys.readouterr().out and code != 0

        wait_until(advises_to_add, "the check names the new node")
        add = ("member", "add", f"pi{gone}", "--learner")
        wait_until(lambda: raftpi(three, *add) == 0, "it is heard of")
        assert f"learners: pi{gone}" in capsys.readouterr().out
        wait_for_standing(three, gone, "learner")
        wait_until_whole(three)  # the leader, too, must know that it has caught up
        assert raftpi(three, "member", "promote", f"pi{gone}") == 0
        three.kill(other)
        client.put("again", "2")


def test_a_promotion_does_not_succeed_without_a_majority_of_the_old_voters(
    steady: LocalCluster, capsys: pytest.CaptureFixture[str]
) -> None:
    _, (learner, voter) = followers(steady)
    assert raftpi(steady, "member", "remove", f"pi{learner}") == 0
    begin_anew(steady, learner)
    add = ("member", "add", f"pi{learner}", "--learner")
    wait_until(lambda: raftpi(steady, *add) == 0, "it is heard of")
    wait_for_standing(steady, learner, "learner")
    wait_until_whole(steady)
    steady.pause(voter)
    assert raftpi(steady, "member", "promote", f"pi{learner}", "--timeout", "2") == 3
    assert "not finished after 2 s" in capsys.readouterr().err


def test_a_removed_leader_is_succeeded(three: LocalCluster) -> None:
    leader, others = followers(three)
    with Client(three.endpoints()) as client:
        write(client, 3)
        assert raftpi(three, "member", "remove", f"pi{leader}") == 0
        client.put("after", "1")
    wait_until(lambda: getattr(status_of(three, others[0]), "leader", 0) in others, "another leads")
    wait_until(lambda: _role(three, leader) != "leader", "it leads no more")


def _role(cluster: LocalCluster, node_id: int) -> str:
    status = status_of(cluster, node_id)
    return status.role if status is not None else ""


def test_an_impossible_change_is_refused_with_the_reason(three: LocalCluster) -> None:
    wait_until_whole(three)
    with Client(three.endpoints()) as client:
        with pytest.raises(Refused, match="no new node with the id 1"):
            client.change_members("replace", 1)
        with pytest.raises(Refused, match="pi1 is a voter already"):
            client.change_members("promote", 1)


def test_the_log_stays_short_and_a_slow_node_gets_a_snapshot(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(3)
    for node in cluster.nodes:
        path = Path(node.config)
        storage = f"[storage]\nsnapshot_entries = {SNAPSHOT_ENTRY_COUNT}\n"
        path.write_text(storage + path.read_text())
    cluster.start()
    _, (late, other) = followers(cluster)
    with Client(cluster.endpoints()) as client:
        write(client, 150)
        begin_anew(cluster, late)
        write(client, 3 * SNAPSHOT_ENTRY_COUNT)
        wait_until(lambda: raftpi(cluster, "member", "replace", f"pi{late}") == 0, "taken in")
        wait_until_whole(cluster)
        cluster.kill(other)
        write(client, 30, prefix="more")
        cluster.start_node(other)
        wait_until_whole(cluster)
        for node in cluster.nodes:
            cluster.kill(node.id)
        cluster.start()
        wait_until_whole(cluster)
        assert len(client.list("key")) == 3 * SNAPSHOT_ENTRY_COUNT
        assert len(client.list("more")) == 30
    for node in cluster.nodes:
        log = cluster.log(node.id).read_text()
        assert "has a snapshot up to index" in log


def test_a_removal_that_stops_writes_needs_force(
    three: LocalCluster, capsys: pytest.CaptureFixture[str]
) -> None:
    leader, (healthy, dead) = followers(three)
    three.kill(dead)
    wait_until(lambda: getattr(status_of(three, leader), "spare_count", 1) == 0, "it is missed")
    assert raftpi(three, "member", "remove", f"pi{healthy}") == Refused.exit_code
    assert f"pi{dead} does not answer" in capsys.readouterr().err
    assert raftpi(three, "put", "a", "1") == 0
    assert raftpi(three, "member", "remove", f"pi{healthy}", "--force", "--timeout", "2") == 3
    assert "not finished after 2 s" in capsys.readouterr().err
