"""The commands `backup`, `export` and `import`, and `restore` into a running cluster."""

import io
import json
import os
import sys
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from raftpi.cli.commands import import_keys
from raftpi.cli.main import main
from raftpi.client import Entry, TimeToLive
from raftpi.command import Delete, Operation, Put
from raftpi.coordination import Changed, ExtendedResult, Transaction
from raftpi.errors import Refused, Unavailable
from raftpi.local_cluster.files import create_files
from raftpi.recovery.backup_file import KeyFile
from raftpi.system.date import Date
from tests.support.fake_client import FakeClient
from tests.support.stand_in import status_of
from tests.unit.cli.conftest import Run
from tests.unit.recovery.saved_copies import YEAR_S, save_copy


class Store(FakeClient):
    """Also runs transactions, but only those with at most `limit_count` operations."""

    limit_count = 1000
    value_bytes = 100

    def submit_command(self, command: Transaction, timeout_s=None) -> ExtendedResult:
        self.transaction_timeout_s = timeout_s
        self._fail()
        if len(command.operations) > self.limit_count:
            raise Refused("the transaction is too large")
        self.transactions.append(command)
        for operation in command.operations:
            assert isinstance(operation, Put | Delete)
            super().submit(operation)
        return Changed(revision=self.index, count=len(command.operations))

    def submit(self, operation: Operation):  # type: ignore[no-untyped-def]
        if isinstance(operation, Put) and len(operation.value) > self.value_bytes:
            raise Refused(f"the value has {len(operation.value)} bytes")
        if not isinstance(operation, Put | Delete) or operation.revision is None:
            return super().submit(operation)
        return None

    def ttl(self, key):
        ttl_ms = {put.key: one.ttl_ms for one in self.transactions for put in one.operations}[key]
        return TimeToLive(ttl_s=ttl_ms / 1000, left_s=ttl_ms / 1000)


@pytest.fixture
def client(monkeypatch: pytest.MonkeyPatch, client: FakeClient) -> Iterator[Store]:
    store = Store()
    monkeypatch.setattr("raftpi.cli.connection.open_client", store.open)
    leader = replace(status_of(1, "leader", 1), applied_index=57, cluster_id=5, term=3, level=2)
    leader = replace(leader, value_limit_bytes=1 << 20)
    follower = replace(leader, id=2, name="pi2", role="follower", longest_ttl_ms=9_000)
    store.surveyed = [leader, follower]
    for number, key in enumerate((b"a", b"room/1", b"room/2", b"z"), start=5):
        store.items[key] = Entry(key=key, value=b"v%d" % number, revision=number)
    yield store


def saved(path: Path) -> KeyFile:
    return KeyFile(io.BytesIO(path.read_bytes()), str(path))


def values(client: FakeClient) -> dict[bytes, bytes]:
    return {key: entry.value for key, entry in client.items.items()}


# --- backup ------------------------------------------------------------------------------------


@pytest.mark.parametrize("words", [["backup", "-"], ["export"]])
def test_output_that_goes_to_a_file_is_synced(
    client: Store, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, words: list[str]
) -> None:
    path = tmp_path / "keys.jsonl"
    synced: list[bytes] = []
    with path.open("w") as file, monkeypatch.context() as patch:
        patch.setattr(sys, "stdout", file)
        patch.setattr(
            "raftpi.cli.output_file.sync_file", lambda _: synced.append(path.read_bytes())
        )
        assert main(words) == 0
    assert synced == [path.read_bytes()]


def test_the_deletion_of_a_copy_is_synced(
    client: Store, run: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    save_copy(tmp_path, YEAR_S)
    counts: list[int] = []
    monkeypatch.setattr(
        "raftpi.system.durable_file.sync_directory",
        lambda path: counts.append(len(list(path.glob("*.gz")))),
    )
    assert run("backup", str(tmp_path), "--keep", "1")[0] == 0
    assert counts == [2, 1]


def test_a_backup_is_read_from_a_follower(client: Store, run: Run, tmp_path: Path) -> None:
    client.leased = {b"a"}
    path = tmp_path / "keys.jsonl"
    code, out, err = run("backup", str(path))
    assert code == 0
    assert err.startswith("raftpi: keys that were written with a lease are left out: 1. Such a key")
    assert json.loads(path.read_text().splitlines()[0])["version"] == 2
    assert out == f"{path}: 3 keys of revision 47, {path.stat().st_size} B\n"
    assert client.read_nodes == [(2, False)]
    found = saved(path)
    assert found.header is not None
    assert (found.header.cluster_id, found.header.revision, found.header.term) == (5, 47, 3)
    assert (found.header.level, found.header.longest_ttl_ms) == (2, 9_000)
    assert [item.key for item in found.items()] == [b"room/1", b"room/2", b"z"]
    assert path.stat().st_mode & 0o777 == 0o600


def test_the_leader_is_read_if_no_follower_can_be(client: Store, run: Run, tmp_path: Path) -> None:
    client.unreadable = {2}
    code, _, err = run("backup", str(tmp_path / "keys.jsonl.gz"))
    assert (code, err) == (0, "raftpi: pi2: it does not answer\n")
    assert saved(tmp_path / "keys.jsonl.gz").count == 4
    client.unreadable = {1, 2}
    before = (tmp_path / "keys.jsonl.gz").read_bytes()
    assert run("backup", str(tmp_path / "keys.jsonl.gz"))[0] == 4
    assert [path.read_bytes() for path in tmp_path.iterdir()] == [before]


def test_a_backup_to_standard_output(
    client: Store, capsysbinary: pytest.CaptureFixture[bytes]
) -> None:
    assert main(["backup", "-"]) == 0
    assert KeyFile(io.BytesIO(capsysbinary.readouterr().out), "-").count == 4


def test_the_oldest_copies_are_deleted_after_the_new_one_was_made(
    client: Store, run: Run, tmp_path: Path
) -> None:
    old = [save_copy(tmp_path, year * YEAR_S, year).name for year in range(5)]
    others = ["raftpi.toml", "raftpi-old.jsonl.gz", ".raftpi-20200101T000000Z.jsonl.gz.0123"]
    for name in others:
        (tmp_path / name).touch()
    os.utime(tmp_path / others[2], (0, 0))
    client.error = Unavailable("no leader")
    assert run("backup", str(tmp_path), "--keep", "3")[0] == 4
    assert {path.name for path in tmp_path.iterdir()} == {*old, *others}

    client.error = None
    code, out, _ = run("backup", str(tmp_path), "--keep", "3", "--json")
    document = json.loads(out)
    assert code == 0
    assert document["keys"] == 4
    assert document["deleted"] == [str(tmp_path / name) for name in old[:3]]
    left = {path.name for path in tmp_path.iterdir()}
    assert left == {*old[3:], *others[:2], Path(document["file"]).name}


def test_the_new_copy_stays_if_the_clock_is_wrong(client: Store, run: Run, tmp_path: Path) -> None:
    save_copy(tmp_path, 120 * YEAR_S)
    assert run("backup", str(tmp_path), "--keep", "1")[0] == 0
    [path] = tmp_path.iterdir()
    assert saved(path).count == 4


def test_the_directory_can_come_from_the_configuration(
    client: Store, run: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("RAFTPI_ENDPOINTS")
    config = tmp_path / "raftpi.toml"
    text = """
[node]
id = 1
[[member]]
id = 1
name = "pi1"
peer = "tcp://127.0.0.1:7101"
client = "tcp://127.0.0.1:7201"
status = "tcp://127.0.0.1:7301"
"""
    config.write_text(text)
    code, _, err = run("backup", "--config", str(config))
    assert (code, "set `directory` in the section [backup]" in err) == (2, True)
    copies = tmp_path / "copies"
    config.write_text(f'{text}[backup]\ndirectory = "{copies}"\nkeep = 2\n')
    code, _, err = run("backup", "--config", str(config))
    assert (code, "does not exist" in err) == (2, True)
    copies.mkdir()
    for year in range(3):
        save_copy(copies, year * YEAR_S)
    assert run("backup", "--config", str(config))[0] == 0
    assert len(list(copies.iterdir())) == 2
    older = min(copies.iterdir())
    now_s = time.time()
    monkeypatch.setattr(time, "time", lambda: now_s)  # midnight must not come between the boots
    max(copies.iterdir()).unlink()
    for _ in range(4):
        assert run("backup", "--config", str(config))[0] == 0
    assert older.exists()
    assert run("backup", "--config", str(config), "--keep", "2")[0] == 0
    assert not older.exists()


@pytest.mark.parametrize(
    ("words", "problem"),
    [
        (("keys.jsonl", "--keep", "3"), "--keep needs a directory"),
        (("none/",), "the directory none/ does not exist"),
        (("/dev/null",), "/dev/null is no file; - writes to standard output"),
        (("",), "FILE must not be empty"),
    ],
)
def test_a_wrong_place_is_refused(
    words: tuple[str, ...], problem: str, client: Store, run: Run
) -> None:
    code, _, err = run("backup", *words)
    assert (code, problem in err, client.read_nodes) == (2, True, [])


# --- export and --stale ------------------------------------------------------------------------


def test_export_prints_lines_that_import_reads(
    client: Store, capsysbinary: pytest.CaptureFixture[bytes], tmp_path: Path
) -> None:
    client.items[b"room/\xff"] = Entry(key=b"room/\xff", value=b"\x00", revision=9)
    client.leased = {b"room/1"}
    assert main(["export", "room/"]) == 0
    lines = capsysbinary.readouterr().out
    assert [json.loads(line) for line in lines.splitlines()] == [
        {"key": "room/2", "value": "v7", "revision": 7},
        {"key": None, "key_base64": "cm9vbS//", "value": "\x00", "revision": 9},
    ]
    (tmp_path / "room.jsonl").write_bytes(lines)
    assert main(["import", str(tmp_path / "room.jsonl")]) == 0
    assert capsysbinary.readouterr().out == b"nothing to do: all keys are there already\n"


@pytest.mark.parametrize("options", [(), ("--stale",)])
def test_export_says_how_many_keys_it_leaves_out(client, run, options):
    client.leased = {b"a", b"room/1", b"room/2"}
    code, out, err = run("export", "room/", *options)
    assert (code, out) == (0, "")
    assert "keys that were written with a lease are left out: 2." in err
    assert "left out" not in run("export", "z", *options)[2]


def test_a_file_name_as_the_prefix_gets_a_note_on_a_terminal(client, run, monkeypatch):
    assert run("export", "keys.jsonl") == (0, "", "")
    monkeypatch.setattr("sys.stdout.isatty", lambda: True)
    note = "raftpi: no key starts with keys.jsonl. To write a file: raftpi export > NEW_FILE\n"
    assert run("export", "keys.jsonl") == (0, "", note)
    assert run("export", "room/")[2] == ""


def test_a_long_export_has_each_key_once(client: Store, run: Run) -> None:
    keys = [f"long/{number:03}" for number in range(200)]
    for key in map(str.encode, keys):
        client.items[key] = Entry(key=key, value=b"v" * 1000, revision=9)
    assert [json.loads(line)["key"] for line in run("export", "long/")[1].splitlines()] == keys


def test_a_survivor_is_read_with_a_warning(client: Store, run: Run) -> None:
    warning = (
        "raftpi: STALE: pi1 alone says what it knew at revision 47. Newer writes may be missing\n"
    )
    marks = {"stale": True, "node": "pi1", "applied": 47}
    assert run("get", "a", "--stale") == (0, "v5", warning)
    assert run("get", "b", "--stale") == (1, "", f"{warning}raftpi: no such key: b\n")
    assert run("list", "room/", "--stale") == (0, "room/1\tv6\nroom/2\tv7\n", warning)
    assert json.loads(run("get", "a", "--stale", "--json")[1]) == {
        **{"key": "a", "value": "v5", "revision": 5},
        **marks,
    }
    document = json.loads(run("list", "z", "--stale", "--json")[1])
    assert document == {"entries": [{"key": "z", "value": "v8", "revision": 8}], **marks}
    assert json.loads(run("list", "none", "--stale", "--json")[1]) == {"entries": [], **marks}
    assert set(client.read_nodes) == {(1, True)}


def test_a_survivor_that_was_restarted_says_how_to_read_its_log(client: Store, run: Run) -> None:
    client.surveyed = [replace(status_of(1), applied_index=40, last_index=57)]
    code, out, err = run("export", "--stale")
    assert code == 0
    assert json.loads(out.splitlines()[0])["stale"] is True
    assert "pi1 has log entries up to 57, perhaps confirmed ones" in err
    assert "raftpi export --directory" in err
    client.surveyed = [replace(status_of(1), applied_index=0, last_index=57)]
    code, _, err = run("export", "--stale")
    assert (code, "pi1 has no keys in memory" in err) == (4, True)


# --- import and restore --prefix ---------------------------------------------------------------


def lines_of(keys: dict[str, str]) -> str:
    return "".join(json.dumps({"key": key, "value": value}) + "\n" for key, value in keys.items())


@pytest.mark.parametrize("kept_bytes", [0, 3, 1000], ids=["none fits", "one fits", "all fit"])
def test_import_writes_only_what_differs(
    client: Store, run: Run, monkeypatch: pytest.MonkeyPatch, kept_bytes: int
) -> None:
    monkeypatch.setattr("raftpi.cli.key_import.spooled_values.KEPT_BYTES", kept_bytes)
    keys = {"room/1": "new", "room/2": "v7", "added": "1"}
    for expected in (
        (0, "2 keys written\n", "raftpi: writes 2 keys of 3\n"),
        (0, "nothing to do: all keys are there already\n", ""),
    ):
        stream = io.TextIOWrapper(io.BytesIO(lines_of(keys).encode()))
        monkeypatch.setattr(sys, "stdin", stream)
        assert run("import") == expected
    assert values(client)[b"room/1"] == b"new"
    assert values(client)[b"added"] == b"1"
    assert len(client.transactions) == 1


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        (lines_of({"b": "1"}) + '{"key": "c"}\n', "line 2: it needs value as text"),
        (lines_of({"b": "1"}) * 2, "line 2: the key b is there twice"),
        (lines_of({"b": "1", "big": "v" * 101}), "the key big: the value has 101 bytes"),
    ],
)
def test_a_mistake_is_found_before_anything_is_written(
    text: str, problem: str, client: Store, run: Run, tmp_path: Path
) -> None:
    before = values(client)
    (tmp_path / "keys.jsonl").write_text(text)
    code, _, err = run("import", str(tmp_path / "keys.jsonl"))
    assert code in (1, 2)
    assert problem in err
    assert values(client) == before


def test_transactions_become_smaller_until_the_cluster_allows_them(
    client: Store, run: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("raftpi.cli.key_import.writer.BATCH_BYTES", 200)
    keys = {f"k{number:03}": "v" for number in range(200)}
    (tmp_path / "keys.jsonl").write_text(lines_of(keys))
    for limit_count in (1000, 7, 0):
        client.limit_count = limit_count
        client.items.clear()
        assert run("import", str(tmp_path / "keys.jsonl"))[0] == 0
        assert len(client.items) == 200


@pytest.mark.parametrize(("size_bytes", "timeout_s"), [(10, 5), (64 * 1024 - 2, 25)])
def test_a_large_transaction_gets_the_time_for_a_weak_link(
    client, run, tmp_path, size_bytes, timeout_s
):
    client.value_bytes = size_bytes
    keys = {f"k{number}": "v" * size_bytes for number in range(10)}
    (tmp_path / "keys.jsonl").write_text(lines_of(keys))
    assert run("import", str(tmp_path / "keys.jsonl"))[0] == 0
    assert client.transaction_timeout_s == timeout_s


def test_restore_writes_the_keys_below_prefixes(client: Store, run: Run, tmp_path: Path) -> None:
    path = str(tmp_path / "keys.jsonl.gz")
    assert run("backup", path)[0] == 0
    before = values(client)
    run("put", "room/1", "wrong")
    run("put", "room/3", "new")
    run("put", "room/here", "pi1")
    run("delete", "room/2")
    run("put", "a", "later")
    client.leased = {b"room/here"}
    code, out, err = run("restore", path, "--prefix", "room/")
    assert (code, out, err) == (0, "2 keys written\n", "raftpi: writes 2 keys of 2\n")
    words = ("restore", path, "--prefix", "room/", "--delete")
    assert run(*words)[1] == "0 keys written, 1 deleted\n"
    counts = {"written": 0, "deleted": 0, "unchanged": 2}
    assert json.loads(run(*words, "--json")[1]) == {**counts, "spared": [{"key": "room/here"}]}
    assert values(client) == {**before, b"a": b"later", b"room/here": b"pi1"}


def test_a_prefix_without_keys_in_the_backup_is_refused(
    client: Store, run: Run, tmp_path: Path
) -> None:
    path = str(tmp_path / "keys.jsonl.gz")
    run("backup", path)
    run("put", "rom/new", "1")
    run("put", "room/1", "later")
    before = values(client)
    note = "raftpi: the backup has no key that begins with rom/. Nothing was changed\n"
    for more in ((), ("--delete",), ("--prefix", "room/")):
        assert run("restore", path, "--prefix", "rom/", *more) == (2, "", note)
    assert values(client) == before


def test_the_directory_of_a_backup_must_exist(client: Store, run: Run, tmp_path: Path) -> None:
    code, _, err = run("backup", str(tmp_path / "usb" / "keys.jsonl"))
    assert (code, err) == (2, f"raftpi: the directory {tmp_path}/usb does not exist\n")


def test_restore_on_this_computer_names_its_two_uses(client, run, tmp_path):
    path, directory = str(tmp_path / "keys.jsonl.gz"), tmp_path / "cluster"
    run("backup", path)
    create_files(directory, 3, None, chaos=False, timing="wired")
    code, _, err = run("restore", path, "--dir", str(directory))
    assert code == 2
    assert "add --prefix P. To make a new cluster from the backup, name a node" in err


def test_restore_refuses_what_may_be_a_mistake(client: Store, run: Run, tmp_path: Path) -> None:
    path = str(tmp_path / "keys.jsonl.gz")
    run("backup", path)
    (tmp_path / "lines").write_text(lines_of({"a": "1"}))
    (tmp_path / "empty").touch()
    for words, problem in (
        ((path, "--prefix", ""), "--prefix must not be empty"),
        ((path, "--delete"), "--delete needs --prefix"),
        # The new cluster would be made on this machine.
        ((path, "--endpoints", "127.0.0.1:7201"), "--endpoints needs --prefix"),
        ((str(tmp_path / "lines"), "--prefix", "a"), 'is no backup, which begins with {"format": '),
        ((str(tmp_path / "empty"),), "is empty: use another copy of the backup"),
    ):
        code, _, err = run("restore", *words)
        assert (code, problem in err) == (2, True)
    assert client.transactions == []


def test_a_damaged_backup_is_read_only_with_the_flag(
    client: Store, run: Run, tmp_path: Path
) -> None:
    path = tmp_path / "keys.jsonl"
    run("backup", str(path))
    path.write_bytes(path.read_bytes().replace(b"v6", b"\0\0"))
    client.items.clear()
    code, _, err = run("import", str(path))
    assert (code, "--skip-damaged" in err, values(client)) == (1, True, {})
    code, _, err = run("restore", str(path), "--prefix", "room/", "--skip-damaged", "--delete")
    assert (code, "it would delete skipped keys" in err) == (2, True)
    code, _, err = run("restore", str(path), "--prefix", "room/", "--skip-damaged")
    assert (code, values(client)) == (0, {b"room/2": b"v7"})
    assert "skips line 3, after the key 'a' and before the key 'room/2'" in err
    document = json.loads(run("import", str(path), "--skip-damaged", "--json")[1])
    assert (document["written"], "3 of 4" in document["damage"][-1]) == (2, True)


def test_a_plain_object_is_imported_from_a_pipe(
    client: Store, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    reading, writing = os.pipe()
    os.write(writing, json.dumps({f"k{number}": number for number in range(99)}).encode())
    os.close(writing)
    with os.fdopen(reading) as pipe:
        monkeypatch.setattr(sys, "stdin", pipe)
        assert run("import", "--object")[:2] == (0, "99 keys written\n")
    assert values(client)[b"k98"] == b"98"


class EndlessZeros(io.RawIOBase):
    read_bytes = 0

    def readable(self) -> bool:
        return True

    def readinto(self, buffer) -> int:
        self.read_bytes += len(buffer)
        assert self.read_bytes < 20_000_000
        buffer[:] = bytes(len(buffer))
        return len(buffer)


@pytest.mark.parametrize("words", ["import", "restore - --prefix a", "txn", "put a -"])
def test_endless_input_is_refused(
    words: str, client: Store, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("raftpi.formats.json_input.MAX_JSON_BYTES", 1 << 20)
    monkeypatch.setattr("raftpi.formats.json_input.MAX_DOCUMENT_BYTES", 1 << 20)
    client.surveyed = [replace(status, value_limit_bytes=1000) for status in client.surveyed]
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BufferedReader(EndlessZeros())))
    code, _, err = run(*words.split())
    assert (code, err.count("\n")) == (1 if words == "put a -" else 2, 1)


def test_separate_clusters_are_named(client: Store, run: Run, tmp_path: Path) -> None:
    client.surveyed[0] = replace(client.surveyed[0], cluster_id=12345)
    code, _, err = run("backup", str(tmp_path / "keys.jsonl"))
    assert (code, "separate clusters" in err) == (0, True)


@pytest.mark.parametrize("change", [{"cluster_id": 6}, {"revision": 48}, b"notes", b"\x1f\x8bcut"])
def test_a_file_that_is_no_older_backup_of_this_cluster_is_kept(client, run, tmp_path, change):
    path = tmp_path / "v1.2.jsonl.gz"
    for number in (1, 2):
        if isinstance(change, bytes):
            path.write_bytes(change)
        else:
            save_copy(tmp_path, YEAR_S, **change).rename(path)
        before, earlier = path.read_bytes(), tmp_path / f"v1.2.earlier-{number}.jsonl.gz"
        code, out, err = run("backup", str(path), "--json")
        assert (code, json.loads(out)["earlier"]) == (0, str(earlier))
        assert f"the earlier file is now {earlier}" in err
        assert (earlier.read_bytes(), saved(path).count) == (before, 4)


def test_an_empty_file_and_an_older_backup_of_this_cluster_are_replaced(client, run, tmp_path):
    path = tmp_path / "keys.jsonl"
    path.touch()
    for key in ("b", "c"):
        run("put", key, "1")
        assert run("backup", str(path))[::2] == (0, "")
    assert (list(tmp_path.iterdir()), saved(path).count) == ([path], 6)


def test_a_backup_without_keys_keeps_the_one_with_keys(client, run, tmp_path):
    path, earlier = tmp_path / "keys.jsonl", tmp_path / "keys.earlier-1.jsonl"
    run("backup", str(path))
    run("delete", "--prefix", "", "--allow-empty")
    assert "the new one has no keys" in run("backup", str(path))[2]
    run("backup", str(path))
    assert {one: saved(one).count for one in tmp_path.iterdir()} == {path: 0, earlier: 4}


@pytest.mark.parametrize(
    ("is_synchronised", "ttls_ms", "note"),
    [
        (True, {b"room/2": 40_000}, "keys that have expired since the backup are left out: 1"),
        (False, {b"room/1": 50_000, b"room/2": 100_000}, "the whole time that was left then"),
    ],
)
def test_keys_are_written_back_with_the_time_that_is_left(
    client, run, tmp_path, monkeypatch, is_synchronised, ttls_ms, note
):
    path = str(tmp_path / "keys.jsonl")
    client.left_ms = {b"room/1": 50_000, b"room/2": 100_000}
    client.leased = set(client.left_ms)
    monkeypatch.setattr("raftpi.cli.commands.backup.current_date", lambda: Date(YEAR_S, True))
    assert run("backup", path)[0] == 0
    client.items.clear()
    monkeypatch.setattr(import_keys, "current_date", lambda: Date(YEAR_S + 62, is_synchronised))
    code, _, err = run("import", path)
    assert (code, note in err) == (0, True)
    written = {put.key: one.ttl_ms for one in client.transactions for put in one.operations}
    assert written == {b"a": 0, b"z": 0, **ttls_ms}
    client.left_ms = ttls_ms
    assert run("import", path)[:2] == (0, "nothing to do: all keys are there already\n")
    assert run("restore", path, "--prefix", "room/1")[0] == 0


def test_only_a_backup_makes_an_unchanged_key_lasting(client, run, tmp_path):
    backup, lines = str(tmp_path / "backup"), tmp_path / "lines"
    run("backup", backup)
    lines.write_text(lines_of({"a": "v5"}))
    client.leased = {b"a"}
    assert run("import", str(lines)) == (0, "nothing to do: all keys are there already\n", "")
    assert run("restore", backup, "--prefix", "a")[:2] == (0, "1 key written\n")


def test_the_options_of_import_say_what_the_file_does_not(client, run, tmp_path):
    path = tmp_path / "keys.json"
    leased = {"key": "eA==", "mod_revision": 1, "value": "", "lease": 5}
    path.write_text(json.dumps([{"key": "password", "value": "aHVudGVyMg=="}, leased]))
    before = values(client)
    for words in ((), ("--values", "base64"), ("--skip-leased",)):
        assert (run("import", str(path), *words)[0], values(client)) == (2, before)
    assert run("import", str(path), "--values", "base64", "--skip-leased")[0] == 0
    assert values(client) == {**before, b"password": b"hunter2"}


@pytest.mark.parametrize(("cluster_id", "file_count"), [(5, 1), (6, 2)])
def test_boards_that_back_up_to_one_file_at_the_same_time_leave_one_file(
    client, run, tmp_path, monkeypatch, cluster_id, file_count
):
    path = tmp_path / "keys.jsonl.gz"
    run("backup", str(path))
    read = client._read_with_leases

    def read_before_a_faster_board(*arguments, **options):
        revision = read(*arguments, **options)
        save_copy(tmp_path, YEAR_S, cluster_id=cluster_id, revision=revision + 1).rename(path)
        return revision

    monkeypatch.setattr(client, "_read_with_leases", read_before_a_faster_board)
    assert run("backup", str(path))[0] == 0
    assert (len(list(tmp_path.iterdir())), saved(path).count) == (file_count, 4)


@pytest.mark.parametrize("words", [("keys.jsonl",), (".", "--keep", "1")])
def test_the_records_of_raftpi_do_not_count_as_keys(client, run, tmp_path, words):
    backup = ("backup", str(tmp_path / words[0]), *words[1:])
    run(*backup)
    run("delete", "--prefix", "", "--allow-empty")
    run("put", "raftpi/devices/pi1/etc/x", "{}")
    for _ in range(2):
        assert run(*backup)[0] == 0
    assert sorted(saved(one).count for one in tmp_path.iterdir()) == [1, 4]


def test_backups_without_keys_push_out_no_copy_with_keys(client, run, tmp_path):
    run("backup", str(tmp_path), "--keep", "1")
    run("delete", "--prefix", "", "--allow-empty")
    for _ in range(3):
        assert run("backup", str(tmp_path), "--keep", "1")[0] == 0
    assert sorted(saved(one).count for one in tmp_path.iterdir()) == [0, 4]
