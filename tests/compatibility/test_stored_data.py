"""Today's raftpi starts with the data directory or a backup of a release, and has all its data."""

import base64
import json
import re
import zipfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from raftpi.client import Client
from raftpi.coordination import EndLease
from tests.compatibility.internals import stored_ttls_ms
from tests.compatibility.versions import RELEASED, RELEASES, TODAY, free_ports

# The first release had neither leases nor backups.
level_2 = pytest.mark.parametrize("commit", RELEASES[1:])
TEXTS = ("cluster.json", "pi1/raftpi.toml")


@pytest.fixture
def directory(commit: str, tmp_path: Path) -> Iterator[Path]:
    """A cluster of the release: pi1, and pi2, which was removed and does not run."""
    with zipfile.ZipFile(RELEASED / commit / "cluster.zip") as archive:
        archive.extractall(tmp_path)
    texts = {name: (tmp_path / name).read_text(encoding="utf-8") for name in TEXTS}
    ports = free_ports({port for text in texts.values() for port in re.findall(r":(\d+)\"", text)})
    for name, text in texts.items():
        moved = re.sub(r":(\d+)\"", lambda found: f':{ports[found[1]]}"', text)
        (tmp_path / name).write_text(moved.replace("@DIR@", str(tmp_path)), encoding="utf-8")
    yield tmp_path
    TODAY.raftpi("cluster", "stop", "--dir", str(tmp_path))


def client_of(directory: Path) -> Client:
    nodes = json.loads((directory / "cluster.json").read_text(encoding="utf-8"))["nodes"]
    return Client(nodes[0]["client"], 30)


def test_every_key_of_the_release_is_read_and_new_ones_are_written(directory: Path) -> None:
    data = str(directory / "pi1" / "data")
    found = json.loads(TODAY.raftpi("fsck", data, "--json"))
    assert found["clean"]
    assert len(found["segments"]) > 2
    assert len(found["snapshots"]) == 2

    TODAY.raftpi("cluster", "start", "1", "--no-web", "--dir", str(directory))
    expected = json.loads((directory / "expected.json").read_text(encoding="utf-8"))
    with client_of(directory) as client:
        entries = {one.key.hex(): [one.value.hex(), one.revision] for one in client.list()}
        assert entries == expected
        assert client.put("new", "value") > max(revision for _, revision in expected.values())
        assert [(one.id, one.voter_count) for one in client.status()] == [(1, 1)]


@level_2
def test_leases_have_their_time_to_live_keys_and_places_in_queues(directory: Path) -> None:
    """Half of them are in the snapshot, and half in the log behind it."""
    leases = json.loads((directory / "leases.json").read_text(encoding="utf-8"))
    ttls_ms = stored_ttls_ms(str(directory / "pi1" / "data"))
    assert ttls_ms == {one["id"]: one["ttl_ms"] for one in leases}

    TODAY.raftpi("cluster", "start", "1", "--no-web", "--dir", str(directory))
    with client_of(directory) as client:
        for at, lease in enumerate(leases):
            if lease["request"]:
                [lock] = client.locks(lease["lock"])
                holder = (lease["id"], lease["request"], lease["key"].encode())
                assert (lock.lease, lock.request, lock.value) == holder
                assert lock.token >= lock.request
                assert lock.waiting_count == sum(
                    one["lock"] == lease["lock"] for one in leases[at + 1 :]
                )
            client.renew(lease["id"])
            before = {one.key for one in client.list()}
            client.submit_command(EndLease(lease=lease["id"]))
            assert before - {one.key for one in client.list()} == {lease["key"].encode()}
        assert client.locks() == []


def bytes_in(row: dict[str, str], name: str) -> bytes:
    text = row.get(name)
    return base64.b64decode(row[f"{name}_base64"]) if text is None else text.encode()


@level_2
def test_a_backup_makes_a_new_cluster_and_an_export_is_imported(
    commit: str, directory: Path
) -> None:
    where = ("--dir", str(directory))
    export = RELEASED / commit / "export.jsonl"
    rows = [json.loads(line) for line in export.read_text(encoding="utf-8").splitlines()]
    expected = {bytes_in(row, "key"): bytes_in(row, "value") for row in rows}
    assert len(expected) == 3

    TODAY.raftpi("restore", str(RELEASED / commit / "backup.jsonl.gz"), "1", *where)
    TODAY.raftpi("cluster", "start", "1", "--no-web", *where)
    with client_of(directory) as client:
        assert {one.key: one.value for one in client.list()} == expected
        for key in expected:
            assert client.delete(key)
        TODAY.raftpi("import", str(export), *where)
        assert {one.key: one.value for one in client.list()} == expected


def test_keys_and_tokens_of_the_release_are_accepted(commit: str, tmp_path: Path) -> None:
    with zipfile.ZipFile(RELEASED / commit / "keys.zip") as archive:
        archive.extractall(tmp_path)
    key = tmp_path / "anna.key"
    key.chmod(0o600)
    with Client(key=key) as client:
        assert client.key is not None
        assert client.key.trust.user_of(client.key.pair.public) == "admin:anna"
        assert [node.id for node in client.key.trust.nodes] == [1, 2]
    TODAY.raftpi("keys", "show", str(tmp_path))
    # It is refused where the file has no such name.
    TODAY.raftpi("web-token", "anna", "--remove", "--file", str(tmp_path / "web-tokens.toml"))
