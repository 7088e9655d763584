"""`raftpi ready`, `/readyz/node` and `initial_state`, with real daemons."""

import json
import shutil
from pathlib import Path

import pytest

from raftpi.cli.main import main
from raftpi.local_cluster.cluster import spawn_gateways, wait_for_gateways
from tests.integration.cluster.test_gateways import ask
from tests.integration.cluster.waiting import status_of, wait_for_journal
from tests.support.waiting import wait_until


def ready(node, *more):
    return main(["ready", "--config", node.config, *more])


def edit(node, old, new):
    path = Path(node.config)
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new))


def test_a_wrong_configuration_is_exit_code_1(tmp_path, capsys):
    assert main(["ready", "--config", str(tmp_path / "none.toml"), "--json"]) == 1
    document = json.loads(capsys.readouterr().out)
    assert (document["ready"], "no such file" in document["reason"]) == (False, True)


@pytest.mark.slow
def test_command_and_gateway_follow_their_own_daemon(make_cluster, capsys):
    cluster = make_cluster(3, web=True)
    node = cluster.node(1)
    assert ready(node) == 1
    assert "the daemon does not run" in capsys.readouterr().out

    def wait_for(code, status):
        wait_until(lambda: ready(node) == code, f"the command says {code}")
        wait_until(lambda: ask(f"{node.http}/readyz/node")[0] == status, f"HTTP says {status}")

    try:
        cluster.start()
        assert wait_for_gateways(cluster.directory, spawn_gateways(cluster.directory)) == ()
        wait_for(0, 200)
        assert capsys.readouterr().out.splitlines()[-1] == "ready"
        assert ready(node, "--timeout", "30d") == 0
        for fail, repair in ((cluster.pause, cluster.resume), (cluster.kill, cluster.start_node)):
            fail(1)
            wait_for(1, 503)
            wait_until(lambda: ask(f"{node.http}/readyz")[0] == 200, "the others go on")
            repair(1)
            wait_for(0, 200)
    finally:
        cluster.resume(1)
        cluster.clean()


@pytest.mark.slow
def test_a_node_that_hears_the_leader_but_cannot_answer_is_not_ready(steady, capsys):
    leader = steady.node(steady.wait_for_leader().id)
    node = next(one for one in steady.nodes if one.id != leader.id)
    steady.kill(node.id)
    edit(node, leader.peer, leader.peer.replace("127.0.0.1", "127.0.0.2"))
    steady.start_node(node.id)
    wait_until(
        lambda: ready(node) == 1 and "no connection to the leader" in capsys.readouterr().out,
        "it says why",
    )


@pytest.mark.slow
def test_existing_nodes_rejoin_but_found_no_second_cluster(steady):
    def wipe(node):
        steady.kill(node.id)
        shutil.rmtree(node.data)

    for node in steady.nodes:
        edit(node, "[cluster]\n", '[cluster]\ninitial_state = "existing"\n')
    node = next(one for one in steady.nodes if one.id != steady.wait_for_leader().id)
    wipe(node)
    steady.start_node(node.id)
    wait_for_journal(steady, node.id, "although the cluster exists")
    assert ready(node) == 1
    assert main(["member", "replace", node.name, "--dir", str(steady.directory)]) == 0
    wait_until(lambda: ready(node) == 0, "it is a voter again")

    for node in steady.nodes:
        wipe(node)
    for node in steady.nodes:
        steady.start_node(node.id)
    for node in steady.nodes:
        wait_for_journal(steady, node.id, "no cluster was found")
        status = status_of(steady, node.id)
        assert (status.cluster_id, "restore a backup" in status.needs_person) == (0, True)
