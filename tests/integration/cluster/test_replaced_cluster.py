"""Real daemons with keys: boards of a cluster that was replaced stop when they come back."""

import subprocess
import sys
from pathlib import Path

import pytest

from raftpi.client import Client
from raftpi.config.file import load_config
from raftpi.daemon.crash_count import CrashCount
from raftpi.errors import DirectoryRefused
from raftpi.health.status_led import NEEDS_PERSON, led_state
from tests.integration.cluster.guarded import GuardedCluster
from tests.integration.cluster.waiting import wait_until_whole
from tests.support.waiting import wait_until


@pytest.mark.slow
def test_old_boards_with_keys_stop_beside_the_new_cluster(tmp_path: Path) -> None:
    cluster = GuardedCluster(tmp_path)
    cluster.start()
    try:
        with Client(key=cluster.key_file("anna"), timeout_s=20) as anna:
            anna.put("heating", "on")
        wait_until_whole(cluster)  # the new cluster has only what pi1 has
        for node_id in cluster.nodes:
            cluster.end(node_id)
        command = [sys.executable, "-m", "raftpi", "recover", "--new-cluster", "--lost"]
        files = ("--config", cluster.home(1) / "raftpi.toml", "--key", cluster.key_file("anna"))
        subprocess.run([*command, "pi2", "pi3", *files], check=True)
        cluster.start()
        for node_id in (2, 3):
            assert cluster.wait(node_id, 20) == DirectoryRefused.exit_code
            assert "sudo raftpi rejoin --force --start" in cluster.log(node_id)
            data = load_config(str(cluster.home(node_id) / "raftpi.toml")).node.data
            assert CrashCount(data, 0).count == 0
        with Client(key=cluster.key_file("anna"), timeout_s=20) as anna:
            entry = anna.get("heating")
            assert entry is not None
            assert entry.value == b"on"
            anna.put("heating", "off")
    finally:
        cluster.stop()


@pytest.mark.soak
def test_boards_that_were_all_restored_say_so_and_become_one_again(tmp_path: Path) -> None:
    cluster = GuardedCluster(tmp_path)
    backup = tmp_path / "backup.gz"

    def run(node_id: int, *words: object) -> list[object]:
        config, key = cluster.home(node_id) / "raftpi.toml", cluster.key_file("anna")
        return [sys.executable, "-m", "raftpi", *words, "--config", config, "--key", key]

    def alarmed() -> list[bool]:
        return [led_state(one, age_us=0, connected=True) == NEEDS_PERSON for one in anna.status()]

    cluster.start()
    try:
        with Client(key=cluster.key_file("anna"), timeout_s=20) as anna:
            anna.put("heating", "on")
            subprocess.run(run(1, "backup", backup), check=True)
            for node_id in cluster.nodes:
                cluster.end(node_id)
            for node_id in cluster.nodes:
                subprocess.run(run(node_id, "restore", backup), check=True)
            cluster.start()
            wait_until(lambda: alarmed() == [True] * 3, "all LEDs show it")
            text = "3 separate clusters (pi1; pi2; pi3)"
            wait_until(lambda: all(text in cluster.log(one) for one in cluster.nodes), "all log it")
            for node_id in (2, 3):
                cluster.end(node_id)
            for node_id in (2, 3):
                with subprocess.Popen(
                    run(node_id, "rejoin", "--force"), stderr=subprocess.PIPE
                ) as rejoin:
                    assert b"old data is saved" in rejoin.stderr.readline()
                    cluster.start([node_id])
                    rejoin.communicate()
                assert rejoin.returncode == 0
            wait_until(lambda: alarmed() == [False] * 3, "no LED shows it")
            assert len({one.cluster_id for one in anna.status()}) == 1
    finally:
        cluster.stop()
