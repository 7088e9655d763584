"""Values of the largest allowed size, on a network like Wi-Fi: the leader stays."""

import random
import subprocess
import sys
from pathlib import Path

import pytest

from raftpi.client import Client
from raftpi.config.schema import keys_of
from raftpi.local_cluster.cluster import LocalCluster

VALUE_BYTES = keys_of("cluster")["value_bytes"].maximum
# All traffic of the cluster shares this rate, in a queue like that of an access point.
NETWORK = "tbf rate 50mbit burst 128kb latency 500ms"


@pytest.mark.slow
@pytest.mark.root
@pytest.mark.soak
def test_the_largest_values_cause_no_election_on_a_slow_network(tmp_path: Path) -> None:
    setup = f"ip link set lo up && tc qdisc add dev lo root {NETWORK}"
    program = f'{setup} && exec "$0" -m {__name__} "$1"'
    command = ["unshare", "--net", "sh", "-c", program, sys.executable, str(tmp_path / "cluster")]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr


def main(directory: Path) -> None:
    """Write and read large values, in the network namespace of this process."""
    cluster = LocalCluster.create(directory, nodes=3, timing="wifi")
    for node in cluster.nodes:
        path = cluster.home(node.id) / "raftpi.toml"
        text = path.read_text().replace("[cluster]", f"[cluster]\nvalue_bytes = {VALUE_BYTES}")
        path.write_text(f"{text}\n[storage]\nsegment_bytes = {4 * VALUE_BYTES}\n")
    try:
        before = cluster.start()
        with Client(cluster.endpoints(), timeout_s=120) as client:
            for number in range(2):
                value = random.randbytes(VALUE_BYTES)
                client.put("large", value)
                entry = client.get("large")
                assert entry is not None
                assert entry.value == value, number
            after = client.status()
        assert {status.term for status in after} == {before.term}
    finally:
        for node in cluster.nodes:
            cluster.kill(node.id)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
