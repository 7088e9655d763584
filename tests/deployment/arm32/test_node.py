"""A node and a client on 32-bit ARM work with those of this machine."""

from pathlib import Path

import pytest

from raftpi.client import Client
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.local_cluster.processes import daemon_command
from tests import ROOT
from tests.deployment.arm32.python import arm_python
from tests.deployment.boards.bench.shell import run
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.slow, pytest.mark.soak]

PATIENCE_S = 120
LARGE = bytes(range(256)) * 3500
PROGRAM = """
import sys
from raftpi.client import Client

assert sys.maxsize == 2**31 - 1
with Client(sys.argv[1], timeout_s=120) as client, client.lock("heater", ttl_s=60):
    client.put("copy", client.get("large").value)
    client.put("guest", "1234", ttl_s=3600)
"""


def test_a_32_bit_node_joins_leads_and_leaves_data_that_others_open(tmp_path):
    python = str(arm_python())
    cluster = LocalCluster.create(tmp_path / "cluster", timing="wifi")
    on_arm = LocalCluster.open(
        cluster.directory, command=lambda config: (python, *daemon_command(config)[1:])
    )
    try:
        on_arm.start_node(3, PATIENCE_S)
        assert Path(f"/proc/{on_arm.pid(3)}/exe").readlink().name == "qemu-arm"
        cluster.start(PATIENCE_S)
        with Client(cluster.endpoints(), timeout_s=PATIENCE_S) as client:
            client.put("large", LARGE)
            client.transfer(3)
            wait_for(lambda: cluster.wait_for_leader(PATIENCE_S).id == 3)
            program = [python, "-c", PROGRAM, cluster.node(3).client]
            run(["env", f"PYTHONPATH={ROOT}", *program], timeout_s=3 * PATIENCE_S)
            assert client.get("copy").value == LARGE
            assert client.ttl("guest").ttl_s == 3600

            # pi2 misses the last write, and pi1 stays off, so it must come from the files of pi3.
            cluster.stop(2)
            client.put("last", "from ARM")
            cluster.stop_all()
            for node in (2, 3):
                cluster.spawn(node)
            assert client.get("last").text == "from ARM"
            assert client.get("copy").value == LARGE
    finally:
        cluster.stop_all()
