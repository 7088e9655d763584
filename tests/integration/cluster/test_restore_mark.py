"""A real daemon on a board that has the mark of an unfinished restore."""

import shutil
import signal
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest

from raftpi.cli.main import main
from raftpi.config import restore_mark
from raftpi.doctor.restore import check_restore
from raftpi.health.cluster_health import assess
from tests.integration.cluster.waiting import status_of, wait_for_journal
from tests.support.waiting import wait_until


@contextmanager
def started_by_hand(node, root):
    """Run the node with its configuration in the place that it has on a board."""
    directory = root / "etc/raftpi"
    directory.mkdir(parents=True, exist_ok=True)
    shutil.copy(node.config, directory)
    command = [sys.executable, "-m", "raftpi", "node", "--config", "raftpi.toml"]
    with subprocess.Popen(command, cwd=directory) as daemon:
        try:
            yield daemon
        finally:
            daemon.kill()


@pytest.mark.slow
def test_a_marked_board_founds_no_cluster_but_joins_the_restored_one(make_cluster, tmp_path):
    cluster, mark = make_cluster(2), Path(f"{tmp_path}{restore_mark.MARK}")
    first, second = cluster.nodes
    place = ["--dir", str(cluster.directory)]
    backup = str(tmp_path / "backup")
    cluster.start()
    assert (main(["put", "heat", "21", *place]), main(["backup", backup, *place])) == (0, 0)
    for node in cluster.nodes:
        cluster.kill(node.id)
        shutil.rmtree(node.data)
    mark.mkdir(parents=True)

    def status():
        return status_of(cluster, second.id)

    with started_by_hand(second, tmp_path) as daemon:
        cluster.start_node(first.id)
        wait_for_journal(cluster, first.id, "cannot create the cluster without pi2")
        wait_until(lambda: status().needs_person == restore_mark.FOUNDING_REFUSAL, "it says why")
        assert (status_of(cluster, first.id).cluster_id, status().cluster_id) == (0, 0)

        cluster.kill(first.id)
        assert main(["restore", backup, "1", "--force", "--start", *place]) == 0
        assert main(["member", "add", second.name, *place]) == 0
        wait_until(lambda: status().committed_voter, "it has a vote")
        health = assess([status_of(cluster, first.id), status()])
        assert [one.id for one in health.problems] == ["restore_unfinished"]

        mark.rmdir()
        daemon.send_signal(signal.SIGHUP)
        wait_until(lambda: status().problems == (), "the problem has ended")


def test_the_mark_counts_only_for_the_configuration_of_the_board(tmp_path):
    config = tmp_path / "etc/raftpi/raftpi.toml"
    assert check_restore(config) == []
    Path(f"{tmp_path}{restore_mark.MARK}").mkdir(parents=True)
    (result,) = check_restore(config)
    assert (result.name, result.severity.value) == ("restore", "problem")
    assert check_restore(tmp_path / "practice/pi1/raftpi.toml") == []
