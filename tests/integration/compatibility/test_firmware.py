"""Today's firmware starts from the flash that a release has left, with its settings and keys."""

import json
from contextlib import ExitStack

import pytest

from firmware.client import Client
from firmware.local_cluster import HEAP, Device
from tests.integration.compatibility.versions import folder_of, unpack
from tests.integration.firmware import conftest

built, micropython = conftest.built, conftest.micropython


@pytest.mark.slow
def test_every_key_in_the_flash_is_read_and_new_ones_are_written(built, micropython, tmp_path):
    """Each of the three members has a snapshot, and a log behind it."""
    unpack(folder_of("814cf27c") / "firmware.zip", tmp_path, "pico-cluster/**/*.json")
    expected = json.loads((tmp_path / "expected.json").read_bytes())
    cluster = tmp_path / "pico-cluster"
    program = [str(micropython), "-X", f"heapsize={HEAP}", str(built / "unix" / "run.py")]
    devices = [Device(n, cluster / f"device-{n}" / "settings.json", program, []) for n in (1, 2, 3)]
    with ExitStack() as stack, Client(cluster, timeout_s=60) as client:
        for device in devices:
            stack.callback(device.kill)
            device.start()
        found = [[one.key.hex(), one.value.hex(), one.revision] for one in client.items()]
        assert found == expected
        assert client.put("new", "value") > max(revision for _, _, revision in expected)
    for device in devices:
        device.check()
