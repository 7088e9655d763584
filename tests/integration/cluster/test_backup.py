"""Backups of a cluster while clients write, and what is made from them."""

import json
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from threading import Event, Thread

import pytest

from raftpi.cli.main import main
from raftpi.client import Client
from raftpi.command import RECOVERED_INDEX_STEP
from raftpi.kv.state_machine import KeyValueMachine
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.raft.log import EntryKind
from raftpi.recovery.backup_file import KeyFile
from raftpi.storage.directory import DataDirectory, read_identity
from raftpi.storage.real_disk import RealDisk
from raftpi.storage.recovery import read_contents
from raftpi.system.date import Date
from tests.integration.cluster.acknowledged import AcknowledgedWrites
from tests.integration.cluster.waiting import wait_until_whole
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow

# Several pages of 1,000 keys.
KEY_COUNT = 5_000


def state_at(path: str, revision: int) -> dict[bytes, tuple[bytes, int]]:
    """Return the keys at a revision, from the log of a stopped node."""
    disk = RealDisk()
    directory = DataDirectory(disk, path)
    found = read_identity(disk, directory)
    assert found is not None
    machine = KeyValueMachine()
    for entry in read_contents(disk, directory, found).snapshots.entries:
        if entry.index > revision:
            break
        if entry.configuration is not None:
            configuration = entry.configuration
            machine.configure(
                configuration.machine_settings,
                configuration.timing.election_max_us,
                configuration.cluster_id,
            )
        elif entry.kind is EntryKind.EXTENDED:
            machine.apply_extended(entry.index, entry.term, entry.command)
        elif entry.kind is EntryKind.COMMAND:
            machine.apply_all(entry.index, [entry.command])
    return {item.key: (item.value, item.revision) for item in machine.all_keys()}


def content_of(path: Path) -> tuple[int, dict[bytes, tuple[bytes, int]]]:
    """Return the revision and the keys of a backup."""
    with path.open("rb") as file:
        found = KeyFile(file, str(path))
        assert found.header is not None
        return found.header.revision, {i.key: (i.value, i.revision) for i in found.items()}


@contextmanager
def changing(cluster: LocalCluster) -> Iterator[None]:
    """Write, delete and lease old keys all over the range, one after the other."""
    is_over = Event()

    def change() -> None:
        with Client(cluster.endpoints(), timeout_s=30) as client:
            number = 0
            while not is_over.is_set():
                number += 1
                key = f"k{number * 997 % KEY_COUNT:05}"
                if number % 5 == 0:
                    client.delete(key)
                elif number % 5 == 1:
                    client.put(key, "leased", ttl_s=600)
                else:
                    client.put(key, str(number))

    thread = Thread(target=change)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join(60)


def test_a_backup_is_the_state_at_its_revision_and_a_new_cluster_goes_on_from_it(
    three: LocalCluster, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    where = ("--dir", str(three.directory))
    keys = tmp_path / "keys.jsonl"
    lines = [json.dumps({"key": f"k{n:05}", "value": "v"}) for n in range(KEY_COUNT)]
    keys.write_text("\n".join(lines))
    assert main(["import", str(keys), *where]) == 0

    copies = [tmp_path / "1.jsonl", tmp_path / "2.jsonl.gz"]
    with AcknowledgedWrites(three.endpoints(), 4, 1) as writes, changing(three):
        for copy in copies:
            writes.wait_for_more(100, 60)
            assert main(["backup", str(copy), *where]) == 0
        writes.wait_for_more(10, 60)
    contents = [content_of(copy) for copy in copies]
    assert main(["restore", str(copies[1]), "1", *where]) == 1
    assert "pi2 and pi3 still run" in capsys.readouterr().err
    wait_until_whole(three)
    three.stop_all()
    for revision, found in contents:
        assert found == state_at(three.node(2).data, revision)
    assert contents[0][0] < contents[1][0]

    capsys.readouterr()
    assert main(["restore", str(copies[1]), "1", *where, "--start"]) == 0
    printed = capsys.readouterr().out
    assert "set-aside-1" in printed
    for node_id in (2, 3):
        command = f"raftpi rejoin {node_id} --dir {three.directory} --force --start"
        assert f"then switch on pi{node_id}, and run there: {command}\n" in printed
        assert main(command.split()[1:]) == 0
    with Client(three.endpoints(), timeout_s=30) as client:
        assert {e.key: (e.value, e.revision) for e in client.scan()} == contents[1][1]
        assert client.put("new", "v") > RECOVERED_INDEX_STEP
        assert len(client.status()) == 3


def test_a_survivor_can_be_read(three: LocalCluster, capsys: pytest.CaptureFixture[str]) -> None:
    where = ("--dir", str(three.directory))
    with Client(three.endpoints(), timeout_s=30) as client:
        for number in range(5):
            client.put(f"k{number}", "v")
        client.put("tenant", "4711", ttl_s=3600)
    wait_until_whole(three)
    capsys.readouterr()
    assert main(["export", *where]) == 0
    assert json.loads(capsys.readouterr().out.splitlines()[-1])["left_ms"] <= 3_600_000
    for node_id in (1, 2):
        three.kill(node_id)
    capsys.readouterr()
    assert main(["get", "k0", *where, "--timeout", "2"]) == 4
    assert main(["get", "k0", "--stale", *where]) == 0
    printed = capsys.readouterr()
    assert printed.out == "v"
    assert "STALE: pi3 alone" in printed.err
    assert main(["export", "tenant", "--stale", *where]) == 0
    line = json.loads(capsys.readouterr().out)
    assert (line["value"], line["left_ms"], line["stale"]) == ("4711", 3_600_000, True)

    # After a restart it has applied nothing, but its log has everything.
    three.kill(3)
    data = three.node(3).data
    before = {path: path.read_bytes() for path in Path(data).rglob("*") if path.is_file()}
    assert main(["export", "--directory", data]) == 0
    printed = capsys.readouterr()
    lines = [json.loads(line) for line in printed.out.splitlines()]
    assert [line.get("left_ms") for line in lines] == [*[None] * 5, 3_600_000]
    assert all(line["stale"] for line in lines)
    assert before == {path: path.read_bytes() for path in Path(data).rglob("*") if path.is_file()}


@pytest.mark.soak
@pytest.mark.parametrize("way", ["restore", "recover"])
def test_a_new_cluster_has_the_keys_with_the_time_that_was_left(three, tmp_path, capsys, way):
    where, copy, ttl_s = ("--dir", str(three.directory)), str(tmp_path / "keys.jsonl"), 300 * 86_400
    with Client(three.endpoints(), timeout_s=30) as client, client.lease(60) as lease:
        began_s = time.monotonic()
        client.put("tenant", "4711", ttl_s=ttl_s)
        client.put("here", "pi1", lease=lease)
        wait_until_whole(three)
        wait_until(lambda: client.ttl("tenant").left_s < ttl_s - 2, "the key is 2 s old", 30)
        assert main(["backup", copy, *where]) == 0
        three.stop_all()
        if way == "recover":
            capsys.readouterr()
            words = ["recover", "1", "--new-cluster", "--lost", "pi2", "pi3"]
        else:
            words = ["restore", copy, "1"]
        assert main([*words, *where, "--start"]) == 0
    assert "keys that were written with a lease are left out: 1" in capsys.readouterr().err
    with Client(three.endpoints(), timeout_s=30) as client:
        assert [(entry.key, entry.value) for entry in client.list()] == [(b"tenant", b"4711")]
        assert ttl_s - (time.monotonic() - began_s) < client.ttl("tenant").ttl_s < ttl_s - 1


@pytest.mark.parametrize("is_synchronised", [True, False])
def test_a_restored_key_with_the_same_value_gets_its_time_to_live_back(
    three, tmp_path, capsys, monkeypatch, is_synchronised
):
    made = Date(time.time() - 60, is_synchronised)
    monkeypatch.setattr("raftpi.cli.commands.backup.current_date", lambda: made)
    monkeypatch.setattr(
        "raftpi.cli.commands.import_keys.current_date", lambda: Date(time.time(), is_synchronised)
    )
    where, copy, ttl_s = ("--dir", str(three.directory)), str(tmp_path / "keys.jsonl"), 300 * 86_400
    names = ("a/lasting", "a/longer", "a/same", "a/shorter")
    with Client(three.endpoints(), timeout_s=30) as client:
        for name in names:
            client.put(name, "1", ttl_s=ttl_s)
        assert main(["backup", copy, *where]) == 0
        client.put("a/lasting", "1")
        client.put("a/longer", "1", ttl_s=ttl_s + 86_400)
        client.put("a/shorter", "1", ttl_s=600)
        capsys.readouterr()
        for result in ("2 keys written\n", "nothing to do: all keys are there already\n"):
            assert main(["restore", copy, "--prefix", "a/", *where]) == 0
            assert capsys.readouterr().out == result
        assert [round(client.ttl(name).left_s / 86_400) for name in names] == [300, 301, 300, 300]
