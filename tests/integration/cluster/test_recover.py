"""`raftpi recover`: a cluster that has lost its majority continues from one node."""

import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from raftpi.cli.main import main
from raftpi.client import Client
from raftpi.errors import DirectoryRefused, LockLost, RaftpiError
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.one_board.wishes import wish_text
from tests.integration.cluster.waiting import status_of, wait_until_whole
from tests.support.calendars import just_due
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow


def run(cluster: LocalCluster, *words: str) -> int:
    return main([*words, "--dir", str(cluster.directory)])


def recovered(cluster: LocalCluster) -> None:
    """Lose the nodes 2 and 3, and start node 1 as a new cluster."""
    for node_id in (2, 3):
        cluster.kill(node_id)
    cluster.stop(1)
    assert run(cluster, "recover", "1", "--new-cluster", "--lost", "pi2", "pi3") == 0
    cluster.start_node(1)


def test_all_keys_are_there_and_revisions_and_locks_are_safe(three: LocalCluster) -> None:
    with Client(three.endpoints(), timeout_s=20) as client:
        revisions = {f"key{number}": client.put(f"key{number}", "old") for number in range(200)}
        revisions["expiring"] = client.put("expiring", "kept", ttl_s=600)
        with pytest.raises(LockLost), client.lock("job", ttl_s=5) as held:
            token = held.token
            wait_until_whole(three)
            recovered(three)
            with Client(three.endpoints(), timeout_s=30) as other:
                assert {item.key.decode(): item.revision for item in other.scan("")} == revisions
                assert other.put("key0", "new") > 1 << 40
                assert other.locks() == []
                lock = other.lock("job", ttl_s=5)
                lock.acquire()
                assert held.left_s == 0, "both hold the lock"
                assert lock.token > token
                lock.release()
    for node_id in (2, 3):
        assert run(three, "rejoin", str(node_id), "--force", "--start") == 0
        # Nothing happens if it is repeated.
        assert run(three, "rejoin", str(node_id), "--force", "--start") == 0
    wait_until_whole(three)
    three.kill(1)
    with Client(three.endpoints(), timeout_s=20) as client:
        assert len(list(client.scan("key"))) == 200


def test_an_old_member_that_is_started_again_stops_and_can_join(three: LocalCluster) -> None:
    with Client(three.endpoints(), timeout_s=20) as client:
        client.put("key", "value")
    wait_until_whole(three)
    recovered(three)
    three.spawn(2)
    wait_until(lambda: not three.is_running(2), "the old member has stopped")
    assert three.exit_code(2) == DirectoryRefused.exit_code
    assert "raftpi rejoin --force --start" in Path(three.log(2)).read_text()
    wait_until(lambda: getattr(status_of(three, 1), "role", "") == "leader", "pi1 leads")
    assert run(three, "rejoin", "2", "--force", "--start") == 0
    with Client(three.endpoints(), timeout_s=20) as client:
        assert client.get("key") is not None


def test_an_interrupted_recovery_is_not_started(three: LocalCluster) -> None:
    """The daemon refuses a directory in which only some files are replaced."""
    for node_id in (1, 2, 3):
        three.stop(node_id)
    data = Path(three.node(1).data)
    (data / "identity.new-cluster").write_bytes(b"")
    with pytest.raises(RaftpiError):
        three.start_node(1)
    assert "To finish it, run `sudo raftpi recover --new-cluster`" in Path(three.log(1)).read_text()


def test_an_operator_ends_the_pause_that_another_directory_has_made_long(
    three: LocalCluster, tmp_path, capfd
) -> None:
    backup = str(tmp_path / "keys.jsonl")
    assert run(three, "backup", backup) == 0
    with Client(three.endpoints(), timeout_s=20) as client, client.lock("job", ttl_s=86_400):
        assert not client.end_lock_pause()
    wait_until_whole(three)
    for node_id in (1, 2, 3):
        three.kill(node_id)
    shutil.rmtree(three.node(1).data)
    assert run(three, "restore", backup, "1") == 0
    assert "grants locks 25.3 h after its start" in capfd.readouterr().out
    three.start_node(1)
    with Client(three.endpoints(), timeout_s=20) as client:
        assert 25 * 3600 < client.lock_pause_s() < 26 * 3600
        # The command forks, which is not safe in this process with its threads.
        words = ["lock", "--dir", str(three.directory), "--wait", "0", "job", "true"]
        assert subprocess.call([sys.executable, "-m", "raftpi", *words]) == 4
        assert "no lock is granted for another 25.3 h" in capfd.readouterr().err
        words = ["once", "--dir", str(three.directory), "--calendar", just_due(), "job", "true"]
        command = [sys.executable, "-m", "raftpi", *words]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as once:
            wait_until(lambda: client.locks("one-board/"), "the job waits")
            once.terminate()
            assert "no lock is granted for another 25.3 h" in once.communicate()[1]
        with ThreadPoolExecutor() as pool:
            run(three, "status", "--check")
            assert "waits" not in capfd.readouterr().out
            lock = client.lock("one-board/heater", wait_s=60)
            waiting = pool.submit(lock.acquire)
            wait_until(lambda: client.locks("one-board/heater"), "the service waits")
            waits = "heater runs on no board, and waits for the pause of locks to end in 25.3 h"
            assert run(three, "status", "--check") == 1
            assert f"- {waits}: " in capfd.readouterr().out
            assert [run(three, "status"), run(three, "locks")] == [0, 0]
            shown = "".join(capfd.readouterr())
            assert (shown.count(waits), "perhaps" in shown) == (1, False)
            client.put("one-board/heater/wish", wish_text(is_stopped=True))
            assert client.status()[0].problems == ()
            assert run(three, "locks", "--end-pause") == 0
            assert capfd.readouterr().out == "locks are granted again\n"
            waiting.result()
        assert lock.token > 1 << 40
        assert client.lock_pause_s() == 0
        assert client.status()[0].problems == ()
        lock.release()
