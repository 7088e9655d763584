"""Measure what rights cost a put: `python -m bench.rights`.

Three daemons with keys run in memory, so that no disk hides the cost. The keys take turns in short
rounds. The admin key is checked like the ordinary one, so its ratio shows the noise. The exit code
is 1 if rights cost 3 % or more.
"""

import argparse
import statistics
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from raftpi.client import Client
from tests.cluster.guarded import GuardedCluster

LIMIT_RATIO = 1.03
PUT_COUNT = 50
VALUE = b"v" * 256
# What is shown, and the name of the key.
KEYS = {"ordinary": "bob", "rights": "attic", "admin": "anna"}
RIGHTS = 'read = ["set-points/"]\nwrite = ["alarms/", "sensors/cellar/", "sensors/attic/"]'


def medians_us(cluster: GuardedCluster, round_count: int) -> dict[str, float]:
    """Return the median time of a put with each key. The first round does not count."""
    times_us: dict[str, list[float]] = {kind: [] for kind in KEYS}
    with ExitStack() as stack:
        clients = [
            (kind, stack.enter_context(Client(key=cluster.key_file(name), timeout_s=30)))
            for kind, name in KEYS.items()
        ]
        for _ in range(round_count + 1):
            clients.append(clients.pop(0))
            for kind, client in clients:
                for number in range(PUT_COUNT):
                    began_s = time.perf_counter()
                    client.put(f"sensors/attic/{number}", VALUE)
                    times_us[kind].append((time.perf_counter() - began_s) * 1e6)
    return {kind: statistics.median(found[PUT_COUNT:]) for kind, found in times_us.items()}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=150, help=f"each has {PUT_COUNT} puts a key")
    round_count = max(1, parser.parse_args().rounds)
    with tempfile.TemporaryDirectory(dir="/dev/shm") as directory:
        cluster = GuardedCluster(Path(directory))
        cluster.write_rights(attic=RIGHTS)
        cluster.start()
        try:
            found = medians_us(cluster, round_count)
        finally:
            cluster.stop()
    for kind, median_us in found.items():
        print(f"{kind:9} {median_us:7.1f} µs  ratio {median_us / found['ordinary']:.3f}")
    return int(found["rights"] / found["ordinary"] >= LIMIT_RATIO)


if __name__ == "__main__":
    sys.exit(main())
