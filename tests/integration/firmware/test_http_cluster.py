"""The HTTP client on MicroPython, against real daemons and gateways with tokens."""

import re
import subprocess
import sys

import pytest

from raftpi.client import Client
from tests.integration.firmware.http_rig import PROMPT, Device, cluster_with_gateways, running
from tests.project.docs.blocks import blocks
from tests.support.soak import soak_size
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def gateways(tmp_path_factory):
    with cluster_with_gateways(tmp_path_factory.mktemp("http") / "c", 3) as made:
        yield made


@pytest.fixture
def store(gateways):
    with Client(gateways.cluster.endpoints(), timeout_s=20) as client:
        yield client


@pytest.fixture
def device(micropython):
    with running(micropython, "-c", PROMPT) as process:
        yield Device(process)


def connect(device, gateways, first_id=1, token=None):
    urls = ", ".join(gateways.urls[first_id - 1 :] + gateways.urls[: first_id - 1])
    line = f"{token or gateways.token}\r\n"  # as it is read from a file
    device.run(f"client = Client({urls!r}, token={line!r}, timeout_s=30)")


def begin_waiting(device):
    file_count = device.file_count()
    device.begin("shown(watch.wait())")
    wait_until(lambda: device.file_count() > file_count, "the device has connected")


def test_the_example_of_the_manual(micropython, gateways, store):
    (code,) = blocks("docs/MICROCONTROLLERS.md", "python")
    code = re.sub(r'"192[^"]*"', repr(",".join(gateways.urls)), code)
    code = code.replace("the-printed-token", gateways.sensor_token)
    store.delete("set-points/attic")
    with running(micropython, "-c", code) as process:
        assert process.stdout.readline() == "the set-point is None\n"
        assert store.get("sensors/attic/temperature").text == "21.5"
        store.put("set-points/attic", "19")
        assert process.stdout.readline() == "the set-point is 19\n"


def test_keys_and_values_arrive_unchanged(device, gateways, store):
    connect(device, gateways)
    keys = ["a b", "/a//b/", "..", "a/../b", "%2F", "a?b=c&d#e+", "Küche/温度", b"\xff\0\r\n"]
    values = [b"", bytes(range(256)), b"\r\n\r\n", "21 °C".encode()] * 2
    for key, value in zip(keys, values, strict=True):
        revision = device(f"client.put({key!r}, {value!r})")
        assert (store.get(key).value, store.get(key).revision) == (value, revision)
        assert device(f"shown(client.get({key!r}))") == (value, revision)
        assert device(f"shown(client.watch_key({key!r}).wait())") == (value, revision)
        assert device(f"client.delete({key!r}), client.delete({key!r})") == (True, False)
        assert device(f"client.get({key!r})") is None
    assert device("client.put('text', '21 °C') and client.get('text').text") == "21 °C"
    for call in ("get('')", "put('', 'v')", "watch_key('').wait()", "get('k' * 2000)"):
        assert device(f"client.{call}").startswith("Refused: "), call


def test_a_write_can_depend_on_the_revision_and_expire(device, gateways, store):
    connect(device, gateways)
    for ttl_s in (None, 90, 90.5):
        revision = device(f"client.put('c', 'first', revision=0, ttl_s={ttl_s})")
        assert store.ttl("c").ttl_s == ttl_s
        for wrong in (0, revision + 1):
            assert device(f"client.put('c', 'no', revision={wrong}, ttl_s={ttl_s})") == 0
            assert device(f"client.delete('c', revision={wrong})") is False
        newer = device(f"client.put('c', 'second', revision={revision}, ttl_s={ttl_s})")
        assert device(f"client.delete('c', revision={newer})") is True


def test_a_refusal_names_its_cause(device, gateways, store):
    connect(device, gateways, token="wrong")
    error = device("client.put('k', 'v')")
    assert error.startswith("PermissionDenied: ") and "token" in error
    connect(device, gateways, token=gateways.sensor_token)
    error = device("client.put('set-points/attic', '30')")
    assert error.startswith("PermissionDenied: ") and "no right to write" in error
    store.put("set-points/large", bytes(100_000))
    device.run("watch = client.watch_key('set-points/large')")
    for call in ("client.get('set-points/large')", "watch.wait()"):
        assert device(call).startswith("Refused: the answer is too large")
    store.put("set-points/large", "small")
    assert device("watch.wait().text") == "small"


@pytest.mark.parametrize(
    "round_count", [30, pytest.param(soak_size(500, full=2500), marks=pytest.mark.soak)]
)
def test_many_calls_leave_no_socket_and_use_no_memory(device, gateways, round_count):
    connect(device, gateways)
    device.run("watch = client.watch_key('n')")
    calls = "client.put('n', str(n)) == watch.wait().revision == client.get('n').revision"
    device.run(f"def work(count): return all({calls} for n in range(count))")
    measured = []
    for count in (2, 2, round_count):
        assert device(f"work({count})") is True
        measured.append((device.file_count(), device("gc.collect() and gc.mem_alloc()")))
    assert measured[2][0] == measured[1][0]
    # The collector is conservative, so a few dead blocks may stay. A leak is 16 bytes a call.
    assert measured[2][1] - measured[1][1] < 1000


def test_gateways_are_killed_in_turn(device, gateways, store):
    connect(device, gateways)
    device.run("watch = client.watch_key('killed')")
    assert device("watch.wait().value") is None
    writes = store.watch("count")
    revisions = []
    for node_id in (1, 2, 3):
        connect(device, gateways, node_id)
        device.run("watch._client = client")
        begin_waiting(device)
        gateways.kill(node_id)
        revision = store.put("killed", str(node_id))
        assert device.result() == (b"%d" % node_id, revision)
        connect(device, gateways, node_id)
        revisions.append(device("client.put('count', 'x')"))
        if node_id > 1:
            gateways.start()
    assert [writes.wait(20).revision for _ in revisions] == revisions


def test_gateways_are_stopped_in_turn(device, gateways, store):
    device.run("raftpi_http._SILENT_S = raftpi_http._POLL_S = 1")
    connect(device, gateways, 1)
    with gateways.stopped(1):
        revision = device("client.put('stopped', 'on')")
    connect(device, gateways, 2)
    with gateways.stopped(2):
        assert device("shown(client.get('stopped'))") == (b"on", revision)
    connect(device, gateways, 3)
    device.run("watch = client.watch_key('stopped')")
    assert device("shown(watch.wait())") == (b"on", revision), "no gateway wrote it once more"
    assert device("client.put('stopped', 'brief', ttl_s=0.001)") > revision
    if device("watch.wait().value") is not None:  # on a busy machine it has expired already
        begin_waiting(device)
        with gateways.stopped(3):
            assert device.result() == (None, 0)


@pytest.mark.soak
def test_without_a_majority_nothing_is_written_and_a_watch_says_so(device, tmp_path):
    with cluster_with_gateways(tmp_path / "c", 3) as gateways:
        connect(device, gateways)
        device.run("client.put('k', 'old'); watch = client.watch_key('k'); watch.wait()")
        device.run("client._timeout_s = 2")
        for node_id in (2, 3):
            gateways.cluster.kill(node_id)
        for call in ("watch.wait()", "client.get('k')", "client.put('k', 'new')"):
            assert device(call).startswith("Unavailable: "), call
        gateways.cluster.start()
        device.run("client._timeout_s = 30")
        assert device("client.get('k').text, watch.wait(0)") == ("old", None)


@pytest.mark.soak
def test_a_watch_goes_on_after_a_restore(device, tmp_path):
    """The new cluster has neither the history nor the revisions of the old one."""
    with cluster_with_gateways(tmp_path / "c", 1) as gateways:
        cluster, backup = gateways.cluster, tmp_path / "backup.gz"
        command = [sys.executable, "-m", "raftpi"]
        config = ["--config", cluster.node(1).config]
        connect(device, gateways)
        device.run("client.put('changed', 'old')")
        subprocess.run([*command, "backup", backup, *config], check=True)
        device.run("client.put('changed', 'new'); client.put('added', 'new')")
        device.run("watches = [client.watch_key(key) for key in ('changed', 'added')]")
        assert device("[watch.wait().text for watch in watches]") == ["new", "new"]
        cluster.kill(1)
        subprocess.run([*command, "restore", backup, *config], check=True)
        cluster.start()
        device.run("raftpi_http._POLL_S = 1")
        assert device("[watch.wait(20).text for watch in watches]") == ["old", None]
        assert device("client.put('changed', 'newest') == watches[0].wait().revision") is True
