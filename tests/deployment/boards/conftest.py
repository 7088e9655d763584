"""The cluster on virtual boards that all these tests share, and the table of measurements."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.deployment.boards.bench.bench import Bench
from tests.deployment.boards.board_cluster import BoardCluster
from tests.deployment.boards.clock import now_us
from tests.deployment.boards.deployment import Deployment
from tests.deployment.boards.measurements import Measurements

TABLE_VARIABLE = "RAFTPI_SHOW_TABLE"
# It measures the memory of the processes before anything is stored.
FIRST = "test_deploy.py"
# If one of these fails, it may leave a board that `BoardCluster.restore` cannot repair. After the
# last one, the status poller does not know the new key of a board.
LAST = ("test_damaged_log.py", "test_empty_data_directory.py")
CLUSTER = pytest.StashKey[BoardCluster]()
TABLE = pytest.StashKey[Measurements]()


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Sort the tests: first the one that needs a new cluster, last those that change members."""
    here = Path(__file__).parent
    ours = [item for item in items if item.path.parent == here]
    order = {FIRST: -1, **{name: place for place, name in enumerate(LAST, 1)}}
    ours.sort(key=lambda item: order.get(item.path.name, 0))
    others = [item for item in items if item.path.parent != here]
    items[:] = [*others, *ours]


def pytest_terminal_summary(
    terminalreporter: pytest.TerminalReporter, config: pytest.Config
) -> None:
    """Print the table, and write it to the file in RAFTPI_SHOW_TABLE."""
    cluster = config.stash.get(CLUSTER, None)
    lines = cluster.table.lines() if cluster is not None else []
    lines += config.stash.get(TABLE, Measurements()).lines()
    if not lines:
        return
    terminalreporter.section("measured on virtual boards")
    for line in lines:
        terminalreporter.write_line(line)
    file = os.environ.get(TABLE_VARIABLE)
    if file:
        Path(file).write_text("\n".join([*lines, ""]))


@pytest.fixture(scope="session")
def bench() -> Iterator[Bench]:
    """Return a bench with three running boards, without raftpi."""
    bench = Bench()
    bench.down()
    try:
        bench.up(3)
        yield bench
    finally:
        bench.down()


@pytest.fixture(scope="session")
def cluster(
    bench: Bench, tmp_path_factory: pytest.TempPathFactory, pytestconfig: pytest.Config
) -> Iterator[BoardCluster]:
    """Install a cluster with the playbook over ssh, and poll its statuses."""
    directory = tmp_path_factory.mktemp("cluster")
    deployment = Deployment(bench, directory)
    deployment.add_sensor()
    deployment.add_strip()
    cluster = BoardCluster(bench, deployment, directory)
    pytestconfig.stash[CLUSTER] = cluster
    for board in bench.boards():
        deployment.install_recording_pins(board)
    began_us = now_us()
    first = deployment.run_playbook()
    assert first.exit_code == 0, first.printed[-6000:]
    cluster.table.add("site.yml on three fresh boards", [(now_us() - began_us) / 1e6], unit="s")
    deployment.copy_public_keys(bench.boards()[0])
    with cluster.watching():
        yield cluster


@pytest.fixture
def table(pytestconfig: pytest.Config) -> Measurements:
    """Return the table for tests that do not use the shared cluster."""
    return pytestconfig.stash.setdefault(TABLE, Measurements())


@pytest.fixture
def leader(cluster: BoardCluster) -> int:
    """Repair the cluster after the previous test, and return the number of its leader."""
    return cluster.restore()
