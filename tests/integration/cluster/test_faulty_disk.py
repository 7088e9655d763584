"""Failing disks: an ext4 whose device reports errors or loses its power (root)."""

import re
import subprocess
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from random import Random

import pytest

from raftpi.client import Client
from raftpi.errors import Timeout, Unavailable
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.local_cluster.processes import daemon_command
from tests.integration.cluster.acknowledged import AcknowledgedWrites
from tests.integration.cluster.faulty_device import MountedDevice
from tests.integration.cluster.waiting import status_of, wait_until_whole
from tests.support.soak import soak_size
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.slow]

CARD_BYTES = 48 * 1024 * 1024
ILL = 1
PROGRESS_S = 30.0
# How long the end of a daemon may take on a busy machine.
STOPPED_S = 10.0


@pytest.fixture
def device(tmp_path: Path) -> Iterator[MountedDevice]:
    made = MountedDevice(tmp_path, CARD_BYTES)
    yield made
    made.content.fails_flushes = made.content.fails_writes = False
    made.close()


@pytest.fixture
def on_device(
    device: MountedDevice, make_cluster: Callable[..., LocalCluster]
) -> Iterator[Callable[[int], LocalCluster]]:
    """Create clusters in which the data of pi1 are on the device. Stop them at the end."""
    made: list[LocalCluster] = []

    def make(node_count: int) -> LocalCluster:
        cluster = make_cluster(node_count)
        node = cluster.node(ILL)
        path = Path(node.config)
        text = path.read_text(encoding="utf-8")
        path.write_text(text.replace(node.data, str(device.mounted / "data")), encoding="utf-8")
        made.append(cluster)
        cluster.start()
        wait_until_whole(cluster)
        return cluster

    yield make
    for cluster in made:
        for node in cluster.nodes:
            cluster.kill(node.id)


def last_words(cluster: LocalCluster) -> str:
    said = cluster.log(ILL).read_text(encoding="utf-8", errors="replace")
    assert "Traceback" not in said, said
    return said.strip().splitlines()[-1]


def lead(cluster: LocalCluster) -> None:
    def leads() -> bool:
        status = status_of(cluster, ILL)
        return status is not None and status.role == "leader"

    if not leads():
        with Client(cluster.endpoints()) as client:
            client.transfer(ILL)
    wait_until(leads, "it leads")
    wait_until_whole(cluster)


@pytest.mark.parametrize(
    ("fault", "is_leader"),
    [
        ("fails_flushes", True),
        ("fails_writes", False),
        pytest.param("fails_flushes", False, marks=pytest.mark.soak),
        pytest.param("fails_writes", True, marks=pytest.mark.soak),
    ],
)
def test_a_failed_sync_stops_the_node_at_once_and_loses_nothing(
    on_device: Callable[[int], LocalCluster], device: MountedDevice, fault: str, is_leader: bool
) -> None:
    cluster = on_device(3)
    if is_leader:
        lead(cluster)
    with AcknowledgedWrites(cluster.endpoints(), client_count=4, seed=1) as writes:
        writes.wait_for_more(100, PROGRESS_S)
        setattr(device.content, fault, True)
        wait_until(lambda: not cluster.is_running(ILL), "the node stops", STOPPED_S)
        assert cluster.exit_code(ILL) == 13
        words = last_words(cluster)
        assert re.search(
            f"stops: cannot (write and )?sync {device.mounted}/data/.*Input/output error", words
        )
        # The other two nodes continue and have all writes.
        writes.wait_for_more(100, PROGRESS_S)
        assert writes.missing() == {}
    setattr(device.content, fault, False)
    # The kernel has dropped the unwritten pages, so read what the device contains.
    device.unmounted_and_again()
    cluster.start_node(ILL)
    wait_until_whole(cluster)
    assert writes.missing() == {}


@pytest.mark.parametrize(
    "fault", ["fails_flushes", pytest.param("fails_writes", marks=pytest.mark.soak)]
)
def test_writes_are_not_acknowledged_after_a_failed_sync(
    on_device: Callable[[int], LocalCluster], device: MountedDevice, fault: str
) -> None:
    cluster = on_device(1)
    with Client(cluster.endpoints(), timeout_s=3) as client:
        client.put("before", "1")
        setattr(device.content, fault, True)
        with pytest.raises((Timeout, Unavailable)):
            client.put("relies on it", "1")
    wait_until(lambda: not cluster.is_running(ILL), "the node stops", STOPPED_S)
    assert cluster.exit_code(ILL) == 13
    setattr(device.content, fault, False)
    device.unmounted_and_again()
    cluster.start_node(ILL)
    with Client(cluster.endpoints(), timeout_s=20) as client:
        assert client.get("before") is not None


def test_a_failed_read_does_not_look_like_missing_data(
    on_device: Callable[[int], LocalCluster], device: MountedDevice
) -> None:
    cluster = on_device(1)
    with Client(cluster.endpoints()) as client:
        for number in range(20):
            client.put(f"key{number}", f"<value {number}>" + "." * 2000)
    cluster.stop(ILL)
    data = device.mounted / "data"
    spoilt = {
        "log/.*[.]wal": b"<value 7>",
        "identity": (data / "identity").read_bytes(),
    }
    for name, content in spoilt.items():
        device.unmounted_and_again()
        device.content.spoil(content)
        done = subprocess.run(
            daemon_command(cluster.node(ILL).config),
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )
        said = done.stdout + done.stderr
        assert done.returncode == 13, (name, said)
        assert re.search(f"stops: cannot read {data}/{name}: Input/output error", said), said
        assert "Traceback" not in said
        device.content.bad.clear()
    device.unmounted_and_again()
    cluster.start_node(ILL)
    with Client(cluster.endpoints(), timeout_s=20) as client:
        assert len(list(client.list("key"))) == 20


def cut_the_power(
    on_device: Callable[[int], LocalCluster], device: MountedDevice, cut_count: int, seed: int
) -> None:
    """Cut the power repeatedly during writes. Acknowledged writes must be on the device."""
    chance = Random(seed)
    cluster = on_device(1)
    pause = threading.Event()
    for turn in range(cut_count):
        endpoints, prefix = cluster.endpoints(), b"cut%d." % turn
        with AcknowledgedWrites(endpoints, 4, seed=100 * turn, prefix=prefix) as writes:
            writes.wait_for_more(chance.randrange(1, 60), PROGRESS_S)
            pause.wait(0.2 * chance.random())
            device.cut_power(chance)
            cluster.kill(ILL)
            # Inside the block, so that the last writes need not wait for their timeout.
            device.power_up()
            cluster.start_node(ILL)
        wait_until_whole(cluster)
        assert writes.missing() == {}
    said = cluster.log(ILL).read_text(encoding="utf-8", errors="replace")
    assert "Traceback" not in said


def test_a_power_cut_loses_nothing_that_was_acknowledged(
    on_device: Callable[[int], LocalCluster], device: MountedDevice
) -> None:
    cut_the_power(on_device, device, cut_count=3, seed=1)


# Each start creates a segment of 256 KB, so the small device is full after some hundred starts.
@pytest.mark.soak
@pytest.mark.parametrize("seed", [2, 3])
def test_many_power_cuts_lose_nothing_that_was_acknowledged(
    on_device: Callable[[int], LocalCluster], device: MountedDevice, seed: int
) -> None:
    cut_the_power(on_device, device, cut_count=soak_size(10, full=50), seed=seed)
