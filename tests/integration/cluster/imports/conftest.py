"""One real node for all tests of `import`."""

import shlex

import pytest

from raftpi.cli.main import main
from raftpi.client import Client
from raftpi.local_cluster.cluster import LocalCluster
from tests.integration.cluster.waiting import wait_until_whole


@pytest.fixture(scope="package")
def cluster(tmp_path_factory):
    made = LocalCluster.create(tmp_path_factory.mktemp("import") / "my cluster", nodes=1)
    try:
        made.start()
        wait_until_whole(made)
        yield made
    finally:
        made.kill(1)


@pytest.fixture
def client(cluster):
    with Client(cluster.endpoints(), timeout_s=30) as opened:
        opened.delete_prefix("", allow_empty=True)
        yield opened


@pytest.fixture
def run(cluster, client, capsys, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def call(line):
        capsys.readouterr()
        code = main([*shlex.split(line), "--dir", str(cluster.directory), "--timeout", "30"])
        return code, *capsys.readouterr()

    return call
