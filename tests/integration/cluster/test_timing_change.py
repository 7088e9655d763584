"""The timing of real daemons follows their files, and their journals follow their roles."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from raftpi.client import Client
from raftpi.config.file import load_config
from raftpi.daemon.node_setup import open_storage, with_timing_in_force
from raftpi.raft.configuration import PROFILES
from raftpi.storage.real_disk import RealDisk
from raftpi.system.systemd import Journal
from tests.integration.cluster.waiting import wait_until_whole
from tests.support.waiting import wait_until


def restart_with(cluster, node_id, line):
    """Replace the line with the timing in a node's file, and start the node again."""
    path = Path(cluster.node(node_id).config)
    path.write_text(re.sub(r"(?m)^timing = .*", line, path.read_text()))
    cluster.stop(node_id)
    cluster.start_node(node_id)
    wait_until_whole(cluster)


def notes_of_status(cluster):
    words = [sys.executable, "-m", "raftpi", "status", "--config", cluster.node(1).config]
    return subprocess.run(words, capture_output=True, text=True, check=False).stderr


@pytest.mark.parametrize(
    ("before", "after", "used", "configured"),
    [
        ('timing = "wired"', 'timing = "wifi"', "wifi", "wifi"),
        ('timing = "wired"\nlease_reads = true', 'timing = "wifi"', "wired", "wifi"),
        pytest.param('timing = "wifi"', "", "wifi", "", marks=pytest.mark.slow),
    ],
    ids=["changed", "lease_reads", "not named"],
)
@pytest.mark.slow
def test_the_timing_after_a_restart(make_cluster, before, after, used, configured):
    cluster = make_cluster(1)
    restart_with(cluster, 1, before)
    restart_with(cluster, 1, after)
    [status] = cluster.statuses()
    assert (status.timing, status.configured_timing) == (used, configured)
    assert status.election_max_us == PROFILES[used].election_max_us
    cluster.stop(1)
    config = load_config(cluster.node(1).config)
    store = open_storage(config, RealDisk(), Journal(name="pi1", level="error"))
    store.close()
    assert with_timing_in_force(config, store).cluster.timing == PROFILES[used], "for the sockets"


@pytest.mark.soak
def test_the_timing_changes_both_ways_while_a_lock_is_held(three):
    with Client(three.endpoints()) as client, client.lock("pump", ttl_s=30):
        for timing in ("wifi", "wired"):
            for node_id in (1, 2, 3):
                restart_with(three, node_id, f'timing = "{timing}"')
                client.put("restarted", str(node_id))
                assert ("differ in their timing" in notes_of_status(three)) is (node_id != 3)
            assert [(one.timing, one.lock_count) for one in three.statuses()] == [(timing, 1)] * 3


@pytest.mark.slow
def test_journals_end_with_the_true_role_after_changes_of_the_leader(steady):
    def last_role(node_id):
        pattern = r"pi\d (leads|follows \w+|knows no leader|starts an? )"
        return re.findall(pattern, steady.log(node_id).read_text())[-1]

    with Client(steady.endpoints()) as client:
        for _ in range(4):
            target = wait_until_whole(steady) % 3 + 1
            client.transfer(target)
            wait_until(lambda to=target: wait_until_whole(steady) == to, f"pi{target} leads")
    leader = wait_until_whole(steady)
    follower = leader % 3 + 1
    wait_until(lambda: last_role(leader) == "leads", "the leader's journal says that it leads")
    steady.stop(follower)  # this writes all lines that were held back
    assert last_role(follower) == f"follows pi{leader}"
