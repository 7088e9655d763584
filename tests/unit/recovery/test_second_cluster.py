"""No second new cluster is made beside one that can be seen."""

from pathlib import Path

import pytest

from raftpi.command import RECOVERED_INDEX_STEP
from raftpi.errors import Refused
from raftpi.kv.first_state import LastingState
from raftpi.raft.configuration import NO_CONFIGURATION, Configuration
from raftpi.recovery.new_cluster import found_cluster
from raftpi.recovery.second_cluster import check_no_new_cluster
from raftpi.recovery.target import Target
from raftpi.storage.real_disk import RealDisk
from tests.support.stand_in import status_of

TARGET = Target(node_id=2, name="pi2", data="unused")


def test_the_directory_of_a_restored_node_is_found(tmp_path: Path) -> None:
    path = str(tmp_path / "pi1")
    check_no_new_cluster(RealDisk(), TARGET, [path], (), override="")
    found_cluster(
        RealDisk(),
        path,
        node_id=1,
        name="pi1",
        state=LastingState(items=(), revision=5),
        before=Configuration(cluster_id=7, members=(), timing=NO_CONFIGURATION.timing),
        term=1,
        new_id=iter(range(10, 20)).__next__,
    )
    with pytest.raises(Refused, match=r"pi1 has a new cluster already.*raftpi rejoin --force"):
        check_no_new_cluster(RealDisk(), TARGET, [path], (), override="")


def test_a_restored_node_that_runs_is_found() -> None:
    check_no_new_cluster(RealDisk(), TARGET, (), [status_of(1, "leader", 1)], override="")
    own = status_of(2, "leader", 2, commit_index=RECOVERED_INDEX_STEP + 1)
    check_no_new_cluster(RealDisk(), TARGET, (), [own], override="")
    restored = status_of(1, "leader", 1, commit_index=RECOVERED_INDEX_STEP + 1)
    with pytest.raises(Refused, match="pi1 has a new cluster already"):
        check_no_new_cluster(RealDisk(), TARGET, (), [restored], override="")
