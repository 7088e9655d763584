"""`raftpi backup` to shared directories, small and foreign file systems, descriptors and pipes."""

import errno
import io
import json
import os
import stat
import time
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from raftpi.cli import key_spool
from raftpi.cli.commands import backup
from raftpi.cli.output_file import write_output
from raftpi.client import Entry
from raftpi.recovery.backup_file import GZIP_MAGIC, KeyFile
from tests.support.fake_client import FakeClient
from tests.support.stand_in import status_of
from tests.unit.cli.conftest import Run
from tests.unit.recovery.saved_copies import CLUSTER, YEAR_S, save_copy


@pytest.fixture(autouse=True)
def _cluster(client: FakeClient) -> None:
    leader = status_of(1, "leader", 1)
    client.surveyed = [replace(leader, applied_index=57, cluster_id=CLUSTER, term=3, level=2)]
    client.items[b"a"] = Entry(key=b"a", value=b"1", revision=5)


def key_count(data: bytes) -> int:
    return KeyFile(io.BytesIO(data), "backup").count


def failing(code: int):
    def fail(*_arguments):
        raise OSError(code, os.strerror(code))

    return fail


# --- a shared directory ------------------------------------------------------------------------


def test_foreign_and_damaged_copies_stay_and_are_named(run: Run, tmp_path: Path) -> None:
    oldest, whole, damaged = (save_copy(tmp_path, year * YEAR_S, year) for year in (1, 2, 3))
    damaged.write_bytes(damaged.read_bytes()[:-20])
    foreign = save_copy(tmp_path, 0, cluster_id=6)
    code, out, err = run("backup", str(tmp_path), "--keep", "2", "--json")
    document = json.loads(out)
    assert code == 0
    assert [document[name] for name in ("deleted", "damaged", "foreign")] == [
        [str(path)] for path in (oldest, damaged, foreign)
    ]
    assert set(tmp_path.iterdir()) == {whole, damaged, foreign, Path(document["file"])}
    assert f"{damaged} is damaged" in err
    assert f"not deleted: {foreign}" in err


@pytest.mark.parametrize("has_links", [True, False])
def test_copies_of_the_same_second_do_not_replace_each_other(
    has_links: bool, run: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(time, "time", lambda: 58.5)
    if not has_links:
        monkeypatch.setattr(os, "link", failing(errno.EPERM))
    files = [json.loads(run("backup", str(tmp_path), "--json")[1])["file"] for _ in range(3)]
    assert files == [f"{tmp_path}/raftpi-19700101T000{at}Z.jsonl.gz" for at in ("058", "059", 100)]
    assert sorted(map(str, tmp_path.iterdir())) == files


def test_a_copy_that_another_board_makes_meanwhile_stays(
    run: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """That board may delete ours. And it has deleted the old one already."""
    old, read_all = save_copy(tmp_path, 0), backup._read_all

    def read_slowly(*arguments):
        save_copy(tmp_path, YEAR_S)
        old.unlink()
        return read_all(*arguments)

    monkeypatch.setattr(backup, "_read_all", read_slowly)
    assert run("backup", str(tmp_path), "--keep", "1")[0] == 0
    assert len(list(tmp_path.iterdir())) == 2


# --- file systems ------------------------------------------------------------------------------


@pytest.mark.parametrize("roomier", ["stick", "temporary"])
def test_the_raw_keys_are_where_there_is_more_room(
    roomier: str, run: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("stick", "temporary"):
        (tmp_path / name).mkdir()

    def free(path: str):
        return SimpleNamespace(f_bavail=1000 if path.endswith(roomier) else 1, f_frsize=4096)

    def temporary_file(dir: str):
        return io.BytesIO() if dir.endswith(roomier) else failing(errno.ENOSPC)()

    monkeypatch.setattr(key_spool, "spool_directory", lambda: str(tmp_path / "temporary"))
    monkeypatch.setattr(os, "statvfs", free)
    monkeypatch.setattr(key_spool, "TemporaryFile", temporary_file)
    assert run("backup", str(tmp_path / "stick" / "keys.gz"))[0] == 0
    assert key_count((tmp_path / "stick" / "keys.gz").read_bytes()) == 1


@pytest.mark.parametrize("value_bytes", [1, 1_000_000])
def test_a_full_directory_for_temporary_files_is_named(
    value_bytes: int, client: FakeClient, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    client.items[b"a"] = Entry(key=b"a", value=bytes(value_bytes), revision=5)
    monkeypatch.setattr(key_spool, "TemporaryFile", lambda dir: Path("/dev/full").open("w+b"))  # noqa: SIM115
    monkeypatch.setattr(key_spool.KeySpool, "clear", lambda _: None)  # a device has no length
    code, out, err = run("export")
    assert (code, out) == (1, "")
    assert "No space left on device; set TMPDIR" in err


def test_a_file_system_without_permissions_gets_the_copy(
    run: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    fchmod = os.fchmod

    def as_on_fat(descriptor: int, _mode: int) -> None:
        fchmod(descriptor, 0o755)
        failing(errno.EPERM)()

    monkeypatch.setattr(os, "fchmod", as_on_fat)
    code, _, err = run("backup", str(tmp_path / "keys"))
    assert (code, "other users can read" in err) == (0, True)
    assert key_count((tmp_path / "keys").read_bytes()) == 1
    code, _, err = run("keys", "new", str(tmp_path / "anna.key"))
    assert (code, "does not store permissions" in err) == (16, True)
    assert [path.name for path in tmp_path.iterdir()] == ["keys"]


@pytest.mark.parametrize(("problem", "expected"), [(errno.EINVAL, 0), (errno.EIO, 1)])
def test_old_copies_go_if_a_directory_has_no_sync_but_not_if_that_fails(
    problem: int, expected: int, run: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    old, fsync = save_copy(tmp_path, 0), os.fsync

    def sync(descriptor: int) -> None:
        (failing(problem) if stat.S_ISDIR(os.fstat(descriptor).st_mode) else fsync)(descriptor)

    monkeypatch.setattr(os, "fsync", sync)
    assert run("backup", str(tmp_path), "--keep", "1")[0] == expected
    assert old.exists() == bool(expected)


def test_root_gives_a_copy_to_the_owner_of_the_directory(
    run: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    owners = []
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    monkeypatch.setattr(os, "fchown", lambda _descriptor, *owner: owners.append(owner))
    assert run("backup", str(tmp_path))[0] == run("backup", str(tmp_path / "keys"))[0] == 0
    assert owners == [(tmp_path.stat().st_uid, tmp_path.stat().st_gid)]
    monkeypatch.setattr(os, "fchown", failing(errno.EPERM))
    assert run("backup", str(tmp_path))[0] == 0


def test_the_longest_name_is_possible(run: Run, tmp_path: Path) -> None:
    assert run("backup", str(tmp_path / ("k" * 255)))[0] == 0


# --- descriptors, pipes and links --------------------------------------------------------------


@pytest.mark.parametrize("name", ["/dev/fd/{}", "/proc/self/fd/{}", "link"])
def test_the_file_behind_a_descriptor_is_continued(
    name: str, run: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("log").write_bytes(b"old\n")
    with Path("log").open("ab") as log:
        Path("link").symlink_to(f"/dev/fd/{log.fileno()}")  # as /dev/stdout is
        write_output(name.format(log.fileno()), "recording\n")
        code, out, _ = run("backup", name.format(log.fileno()), "--json")
    assert (code, json.loads(out)["keys"]) == (0, 1)
    old, recording, rest = Path("log").read_bytes().split(b"\n", 2)
    assert (old, recording, key_count(rest)) == (b"old", b"recording", 1)


def test_a_named_pipe_gets_the_backup(run: Run, tmp_path: Path) -> None:
    pipe = tmp_path / "pipe.gz"
    os.mkfifo(pipe)
    with os.fdopen(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK), "rb") as reader:
        assert run("backup", str(pipe)) == (0, "", "raftpi: 1 key of revision 47 written\n")
        data = reader.read()
    assert (data[:2], key_count(data), pipe.is_fifo()) == (GZIP_MAGIC, 1, True)


def test_a_link_stays_and_its_file_is_replaced(run: Run, tmp_path: Path) -> None:
    link = tmp_path / "latest.gz"
    link.symlink_to("keys")
    assert run("backup", str(link))[0] == 0
    assert (link.is_symlink(), (tmp_path / "keys").read_bytes()[:2]) == (True, GZIP_MAGIC)


def test_a_loop_of_links_and_a_closed_descriptor_are_named(run: Run, tmp_path: Path) -> None:
    (tmp_path / "loop").symlink_to("loop")
    for name in (f"{tmp_path}/loop", f"{tmp_path}/loop/keys", "/dev/fd/999999"):
        code, _, err = run("backup", name)
        assert (code, err.startswith(f"raftpi: {name}: ")) == (1, True)
