"""Measure the firmware for microcontrollers, as processes of a 32-bit MicroPython.

    make micropython-environment && python -m bench.firmware [--puts 240] [--kills 9]

The members have the timing of real devices, a full store of the longest keys and values, and flash
that takes 45 ms to erase a block. No datagram is lost but to a full queue. Times are medians. They
leave out the radio, and this machine's processor is far faster than that of a Pico W.
"""

import argparse
import statistics
import tempfile
import time
from pathlib import Path

from firmware.build import build
from firmware.client import Client
from firmware.device.protocol import MAX_KEY_BYTES, MAX_VALUE_BYTES
from firmware.device.store import MAX_KEYS
from firmware.local_cluster import WAIT_S, LocalCluster

SIZES = (5, 7)
ERASE_MS = 45


def put_s(client: Client, number: int) -> float:
    began_s = time.perf_counter()
    client.put(f"{number % MAX_KEYS:0{MAX_KEY_BYTES}}", f"{number:0{MAX_VALUE_BYTES}}")
    return time.perf_counter() - began_s


def erase_counts(cluster: LocalCluster) -> list[int]:
    return [device.report()["erases"] for device in cluster.devices]


def new_leader_s(cluster: LocalCluster) -> float:
    """Return the time from the leader's power cut until another LED is blue."""
    cluster.wait_for_leader().kill()
    began_s = time.perf_counter()
    cluster.wait_for_leader()
    took_s = time.perf_counter() - began_s
    cluster.start()
    cluster.wait_until_whole()
    return took_s


def measure(cluster: LocalCluster, put_count: int, kill_count: int) -> dict[str, str]:
    cluster.start()
    cluster.wait_until_whole()
    with Client(cluster.directory, timeout_s=WAIT_S) as client:
        for number in range(MAX_KEYS):
            put_s(client, number)
        before = erase_counts(cluster)
        times_s = [put_s(client, number) for number in range(put_count)]
        erase_count = max(new - old for old, new in zip(before, erase_counts(cluster), strict=True))
        # The heap fills from one snapshot to the next, and these puts span two.
        free_bytes = []
        for number in range(MAX_KEYS):
            put_s(client, number)
            free_bytes += [status.free_heap_bytes for status in cluster.statuses().values()]
    gaps_s = [new_leader_s(cluster) for _ in range(kill_count)]
    cluster.check()
    return {
        "least free heap": f"{min(free_bytes) / 1024:.0f} KB",
        "time of a put": f"{1000 * statistics.median(times_s):.0f} ms",
        "time to a new leader": f"{statistics.median(gaps_s):.1f} s",
        "erases for a put, on one member": f"{erase_count / put_count:.2f}",
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--puts", type=int, default=240)
    parser.add_argument("--kills", type=int, default=9)
    options = parser.parse_args()
    columns = []
    with tempfile.TemporaryDirectory() as name:
        built = Path(name, "built")
        build(built)
        sizes = [path.stat().st_size for path in built.rglob("*") if path.is_file()]
        print(f"the folder: {sum(sizes) / 1024:.0f} KB in {len(sizes)} files", flush=True)
        build(built, unix=True)
        for size in SIZES:
            with LocalCluster(built, Path(name, str(size)), size, erase_ms=ERASE_MS) as cluster:
                columns.append(measure(cluster, options.puts, options.kills))
    print(f"{'members':32}" + "".join(f"{size:8}" for size in SIZES))
    for row in columns[0]:
        print(f"{row:32}" + "".join(f"{column[row]:>8}" for column in columns))


if __name__ == "__main__":
    main()
