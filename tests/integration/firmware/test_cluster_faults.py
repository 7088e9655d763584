"""Clusters on MicroPython stay linearizable while members lose power, flash and datagrams."""

import random
import subprocess

import pytest

from firmware.client import Client
from firmware.device import log_file
from firmware.device.replica import LIMITS
from firmware.device.store import MAX_KEYS
from firmware.local_cluster import WAIT_S, LocalCluster
from raftpi.verification.linearizability import OperationKind, SearchResult, check
from tests.integration.firmware.clusters import (
    LOSS_PERCENT,
    TIMING,
    Workload,
    longest_key,
    longest_value,
)
from tests.support.soak import soak_except, soak_size

# After each fault, this many operations of each kind must find or change a key.
DONE_COUNT = 3
# About the operations of the flash from one snapshot to the next.
CUT_WITHIN = 60
# It decides the faults, but not the timing of the processes.
SEED = 1

LIST_FILES = """
import sys, vfs
class Flash:
    image = open(sys.argv[-1], "rb")
    def readblocks(self, block, data, offset):
        self.image.seek(4096 * block + offset)
        self.image.readinto(data)
    def ioctl(self, operation, argument):
        return {4: self.image.seek(0, 2) // 4096, 5: 4096}.get(operation, 0)
for entry in vfs.VfsLfs2(Flash(), progsize=256).ilistdir("/"):
    print(entry[0])
"""


class Faults:
    """Each fault begins and ends with all members on, while the workload goes on."""

    def __init__(self, cluster, workload, client, micropython):
        self.cluster = cluster
        self.workload = workload
        self.client = client
        self.micropython = micropython
        self.random = random.Random(SEED)
        self.quorum = len(cluster.devices) // 2 + 1
        self.cut_count = self.cut_snapshot_count = 0

    def kill_the_leader(self):
        self.cluster.wait_for_leader().kill()
        self.wait_for_work()
        self.cluster.start()

    def cut_power_during_writes(self):
        """Cut every member at least once, and go on until a cut has hit a snapshot."""
        waiting, snapshot_count = self.shuffled(), self.cut_snapshot_count
        while waiting or self.cut_snapshot_count == snapshot_count:
            victims = (waiting or self.shuffled())[: self.quorum - 1]
            waiting = waiting[len(victims) :]
            self.cut_power(victims)
            self.restart(victims)

    def cut_power_of_all(self):
        self.cut_power([self.cluster.wait_for_leader()])
        self.cluster.kill()
        self.restart(self.cluster.devices)

    def catch_up_by_snapshot(self):
        device, *others = self.shuffled()
        device.kill()
        missed_index = self.write()
        self.cluster.wait_for(
            others,
            lambda status: status.snapshot_index > missed_index + LIMITS.trailing_count,
            "no log has the entry that the member has missed",
        )
        device.start()
        self.cluster.wait_for(
            [device], lambda status: status.applied_index > missed_index, "it has caught up"
        )
        self.depend_on(device)

    def wipe(self):
        device, *others = self.shuffled()
        device.wipe()
        # The leader would clear the doubt at once. These are a quorum only with the lost vote.
        self.cluster.kill()
        few = [device, *others[: self.quorum - 1]]
        for one in few:
            one.start()
        self.cluster.wait_for([device], lambda status: status.in_doubt, "it is in doubt")
        statuses = self.cluster.wait_for(
            few, lambda status: status.uptime_s >= 2, "three election timeouts have passed"
        )
        assert statuses[0].in_doubt
        assert [status.leader for status in statuses] == [0] * len(few)
        self.cluster.start()
        self.cluster.wait_for([device], lambda status: not status.in_doubt, "its doubt is cleared")
        self.depend_on(device)

    def depend_on(self, device):
        """Make the device needed for the quorum, and then the only one that has all the data."""
        others = [one for one in self.shuffled() if one is not device]
        stale, current = others[: self.quorum - 1], others[self.quorum - 1 :]
        for one in stale:
            one.kill()
        self.write()
        self.wait_for_work()
        for one in current:
            one.kill()
        for one in stale:
            one.start()
        self.wait_for_work()
        self.client_sees_the_resting_keys()
        self.cluster.start()

    def cut_power(self, victims):
        for device in victims:
            device.cut_power_in(self.random.randint(1, CUT_WITHIN))
        self.cluster.wait_until(lambda: not any(one.is_on for one in victims), "the power fails")
        self.cut_count += len(victims)
        # A snapshot is written under this name, and then renamed.
        self.cut_snapshot_count += sum(f"{log_file.NAME}.new" in self.files(d) for d in victims)

    def restart(self, devices):
        for device in devices:
            device.start()
        statuses = self.cluster.wait_for(devices, lambda _: True, "they have started")
        assert not any(status.in_doubt or status.role == "founding" for status in statuses)

    def files(self, device):
        command = [self.micropython, "-c", LIST_FILES, device.flash]
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout.split()

    def shuffled(self):
        return self.random.sample(self.cluster.devices, len(self.cluster.devices))

    def write(self):
        """Commit an entry that no member has that is off now, and return its index."""
        return self.client.put(longest_key(Workload.KEY_COUNT), "written")

    def wait_for_work(self):
        done = self.workload.done
        wanted = {kind: done[kind] + DONE_COUNT for kind in OperationKind}
        self.cluster.wait_until(
            lambda: all(done[kind] >= wanted[kind] for kind in wanted), "the clients make progress"
        )

    def fill_the_resting_keys(self):
        """The other keys are soon overwritten. These must pass through every snapshot."""
        keys = [f"rest {n}".encode() for n in range(MAX_KEYS - Workload.KEY_COUNT - 1)]
        self.resting = {key: self.client.put(key, longest_value(key)) for key in keys}

    def client_sees_the_resting_keys(self):
        found = {item.key: (item.value, item.revision) for item in self.client.items("rest")}
        assert found == {key: (longest_value(key), at) for key, at in self.resting.items()}


@pytest.mark.parametrize("member_count", soak_except([5], [5, 7]))
@pytest.mark.parametrize(
    "round_count",
    [
        pytest.param(1, id="short", marks=pytest.mark.slow),
        pytest.param(soak_size(2, full=10), id="long", marks=pytest.mark.soak),
    ],
)
def test_the_history_is_linearizable(built, micropython, tmp_path, member_count, round_count):
    options = {"timing": TIMING, "loss_percent": LOSS_PERCENT, "micropython": micropython}
    with (
        LocalCluster(built, tmp_path, member_count, **options) as cluster,
        Client(tmp_path, timeout_s=WAIT_S) as client,
    ):
        cluster.start()
        cluster.wait_until_whole()
        with Workload(tmp_path) as workload:
            faults = Faults(cluster, workload, client, micropython)
            faults.fill_the_resting_keys()
            kinds = [
                faults.kill_the_leader,
                faults.cut_power_during_writes,
                faults.cut_power_of_all,
                faults.catch_up_by_snapshot,
                faults.wipe,
            ]
            for _ in range(round_count):
                for fault in faults.random.sample(kinds, len(kinds)):
                    print(fault.__name__)  # shown if the test fails
                    fault()
                    cluster.wait_until_whole()
                    faults.wait_for_work()
                    faults.client_sees_the_resting_keys()
        cluster.check()

    report = check(workload.history)
    assert report.verdict is SearchResult.LINEARIZABLE, report.text
    unknown_count = sum(operation.output is None for operation in workload.history)
    print(
        f"{report.operation_count} operations, {unknown_count} with an unknown outcome; "
        f"{faults.cut_count} power cuts, {faults.cut_snapshot_count} with an unfinished snapshot"
    )
