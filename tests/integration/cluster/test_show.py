"""`raftpi show` with real daemons."""

import re
import subprocess
import sys

import pytest

from raftpi.client import Client
from tests.integration.cluster.test_priority import prefer
from tests.project.docs.show_picture import picture_of_failover


@pytest.mark.slow
def test_a_transfer_is_no_failover_and_no_key_stays(steady):
    command = [sys.executable, "-m", "raftpi", "show", "--dir", steady.directory]
    with (
        subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as show,
        Client(steady.endpoints()) as client,
    ):
        try:
            who_leads = (line.strip() for line in show.stdout if "lead" in line.lower())
            old = next(who_leads).split()[0]
            new = next(node for node in steady.nodes if node.name != old)
            client.transfer(new.id)
            assert next(who_leads) == f"Leadership moved from {old} to {new.name}."
            steady.kill(new.id)
            assert next(who_leads).startswith(f"Failover: {new.name} has left, ")
            (entry,) = client.list()
            assert client.ttl(entry.key).ttl_s == 600
        finally:
            show.terminate()
        assert re.search(r"All \d+ confirmed writes were read back.\n\Z", show.stdout.read())
        assert (show.wait(), client.list()) == (0, [])


@pytest.mark.slow
def test_the_screen_shows_a_failover_and_stops_no_node(steady):
    processes = [steady.pid(node.id) for node in steady.nodes]
    picture = picture_of_failover(steady, (80, 24)).replace("&#160;", " ")
    assert re.search(r"Failover: pi\d has left, pi\d leads\.", picture)
    assert [steady.pid(node.id) for node in steady.nodes] == processes


@pytest.mark.slow
@pytest.mark.alone
@pytest.mark.soak
def test_a_move_by_priority_is_no_failover(make_cluster):
    cluster = make_cluster(3)
    prefer(cluster, 3)
    cluster.start()
    cluster.kill(3)
    command = [sys.executable, "-m", "raftpi", "show", "--dir", cluster.directory]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as show:
        try:
            assert next(show.stdout).endswith(" leads.\n")
            cluster.start_node(3)
            line = next(one for one in show.stdout if re.search("Failover|to pi3", one))
            assert re.fullmatch(r"Leadership moved from pi[12] to pi3\.\n", line)
        finally:
            show.terminate()
            show.communicate()
