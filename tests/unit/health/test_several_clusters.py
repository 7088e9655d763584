"""In a split, all commands prefer the cluster that clients prefer."""

from raftpi.cli.main import main
from raftpi.cli.node_read import statuses_with_data
from raftpi.command import RECOVERED_INDEX_STEP as STEP
from raftpi.health.leader import newest_leader
from raftpi.health.several_clusters import main_cluster_id
from raftpi.recovery.rejoin import why_left_running
from raftpi.recovery.target import Target
from tests.support.fake_client import FakeClient
from tests.unit.cli.test_rejoin import leading, peer, status

NEW = status(1, cluster_id=8, role="leader", leader=1, term=2, last_index=STEP, commit_index=STEP)
SPLIT = [NEW, leading(peer(3)), status(3)]


def test_the_newer_cluster_counts_before_the_larger_one():
    assert (main_cluster_id(SPLIT), newest_leader(SPLIT)) == (8, NEW)
    assert "runs as a member" in why_left_running(Target(node_id=1, name="pi1", data=""), SPLIT)
    assert main_cluster_id([status(1, cluster_id=8), *SPLIT[1:]]) == 7


def test_status_fails_and_a_backup_reads_the_newer_cluster(monkeypatch, capsys):
    client = FakeClient()
    client.surveyed = SPLIT
    monkeypatch.setattr("raftpi.cli.connection.open_client", client.open)
    assert main(["status", "--endpoints", "127.0.0.1:7201"]) == 4
    said = capsys.readouterr().err
    assert "either cluster may hold confirmed writes" in said
    assert "To keep that of pi1," in said
    assert statuses_with_data(client) == [NEW]
