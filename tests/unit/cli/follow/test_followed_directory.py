"""`raftpi watch PREFIX/ --file DIR/`. test_followed_file.py tests the timing, which both share."""

import errno
import json
import os
import random
import shutil
import subprocess
import sys
from contextlib import closing, suppress
from pathlib import Path
from unittest.mock import Mock

import pytest

from raftpi.cli.follow import directory as followed_directory
from raftpi.cli.follow import loop as followed_loop
from raftpi.cli.follow import plan as followed_plan
from raftpi.cli.follow import store as followed_store
from raftpi.cli.follow import tree as followed_tree
from raftpi.cli.follow.directory import FollowedDirectory
from raftpi.cli.follow.file import FollowedFile
from raftpi.cli.follow.loop import TRY_LIMIT_COUNT, Options
from raftpi.cli.follow.store import HIDDEN
from raftpi.client import WatchEvent
from raftpi.errors import NewerVersion, Refused, Unavailable
from raftpi.system.permissions import ACL_ATTRIBUTE
from tests.support.soak import soak_except, soak_size
from tests.support.waiting import wait_until
from tests.unit.cli.follow.following import NoQuorum, Site, files_in
from tests.unit.cli.follow.test_followed_file import ACL, OTHER_ID, mode, set_acl

LOAD = 'echo $(cat "$1"/*) >> loaded'


@pytest.fixture
def site(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(followed_tree, "sync_file", lambda _descriptor: None)
    monkeypatch.setattr(followed_loop, "can_preview", lambda: False)
    with closing(Site(tmp_path / "site")) as site:
        site.start()
        yield site


def loaded():
    return Path("loaded").read_text().splitlines()


def ignoring_case(function):
    """Let a function of `os` treat the names of keys as macOS and FAT do."""

    def call(*arguments, **options):
        return function(*(a.lower() if isinstance(a, bytes) else a for a in arguments), **options)

    return call


def test_names_and_contents_are_exact(site):
    values = {
        "with space/Küche.conf": b"a\r\nb\r\n",
        "two\nlines": b"",
        "-rf \\ \x1b[2J": bytes(range(256)) * 1024,
        "x" * 255: b"no newline",
    }
    if sys.platform == "linux":
        values[os.fsdecode(b"latin-\xe4")] = b"1"
    site.cluster.put(b"site", b"not of the prefix")
    site.follow(values)
    assert site.files() == values
    site.start()
    site.follow(dict.fromkeys(values))
    assert [path.name for path in site.path.iterdir()] == [HIDDEN]


def test_one_reload_follows_all_files_of_a_revision(site, capsys):
    site.start(reload=LOAD)
    site.follow({"a": b"a1 ", "b": b"b1 ", "c": b"c1 "})
    untouched = (site.path / "c").stat().st_ino
    capsys.readouterr()
    site.follow({"a": b"a2 ", "b": None})
    assert capsys.readouterr().out == (
        f"{site.path}/b is removed\n{site.path}/a has the value of revision {site.cluster.index}\n"
    )
    site.follow({"a": b"a2 "})
    assert loaded() == ["a1 b1 c1", "a2 c1"]
    assert (site.path / "c").stat().st_ino == untouched


def test_a_restart_without_a_change_writes_nothing(site):
    def stamps():
        return {path: path.stat().st_ctime_ns for path in site.path.rglob("*")}

    site.follow({"a": b"1", "b/c": b"2"})
    before = stamps()
    site.start(reload="false", check="false")
    assert (site.turn(), stamps(), site.follower._examine()) == ("", before, False)


def test_nothing_changes_without_a_quorum(site):
    site.follow({"a": b"1", "b": b"1"})
    site.write({"a": b"2", "b": None})
    site.start(reload="false")
    assert site.turn(NoQuorum()) == f"{site.path} stays as it is: no quorum"
    assert site.files() == {"a": b"1", "b": b"1"}
    site.start()
    assert (site.turn(), site.files()) == ("", {"a": b"2"})


@pytest.mark.parametrize("undoes_edits", [False, True])
def test_edited_files_and_those_of_others_are_never_removed(site, undoes_edits, capsys):
    (site.path / "local").write_bytes(b"own")
    site.start(undoes_edits=undoes_edits)
    site.follow({"edited": b"1", "written": b"1"})
    (site.path / "edited").write_bytes(b"2")
    site.follow({"edited": None, "written": None})
    assert site.files() == {"local": b"own", "edited": b"2"}
    assert "edited has no key, but stays: it was edited" in capsys.readouterr().err


def test_a_file_that_was_found_is_kept_before_it_is_first_replaced_or_removed(site, capsys):
    found = {"equal": b"1", "d/equal": b"1", "d/other": b"own"}
    (site.path / "d").mkdir()
    for name, content in found.items():
        (site.path / name).write_bytes(content)
        (site.path / name).chmod(0o640)
    site.follow(dict.fromkeys([*found, "new"], b"1"))
    site.start()
    site.follow({"equal": None, "d/equal": b"2", "d/other": b"2", "new": b"2"})
    site.follow(dict.fromkeys([*found, "new"]))
    copies = site.path / HIDDEN / "original/1"
    assert (site.files(), files_in(copies), (site.path / "d").is_dir()) == ({}, found, True)
    assert {mode(copies / name) for name in found} == {0o640}
    assert capsys.readouterr().err.count(f"keeps a copy as {copies}/") == 3
    (site.path / "equal").write_bytes(b"own again")
    site.follow({"equal": b"3"})
    assert files_in(copies.with_name("2")) == {"equal": b"own again"}


@pytest.mark.parametrize("is_wiped_first", [False, True])
def test_a_restored_cluster_is_the_same_source(site, is_wiped_first):
    site.follow({"backed-up": b"1", "later": b"1"})
    if is_wiped_first:
        site.replace_cluster()
        assert (site.turn(), len(site.files())) == ("", 2)
    site.replace_cluster(step=1)
    site.follow({"backed-up": b"1"})
    assert site.files() == {"backed-up": b"1"}
    site.follow({"later": b"2"})
    site.replace_cluster(step=1)  # the same backup again
    site.follow({"backed-up": b"1"})
    assert site.files() == {"backed-up": b"1"}
    site.replace_cluster()
    site.follow({"after-a-wipe": b"1"})
    assert len(site.files()) == 2


def test_a_change_opens_no_other_file(site, monkeypatch):
    site.follow({"a": b"1", "b": b"1"})
    monkeypatch.setattr(os, "open", opened := Mock(wraps=os.open))
    site.follow({"a": b"2"})
    assert {b"a", b"b"} & {call.args[0] for call in opened.call_args_list} == {b"a"}


def test_a_change_lists_no_keys_and_reads_no_record(site, monkeypatch):
    site.follow({"d/a": b"1", "e/b": b"1", "edited": b"1", ".no-file": b"1"})
    (site.path / "edited").write_bytes(b"2")
    assert site.turn() == ""
    monkeypatch.setattr(followed_directory, "list_into", None)
    monkeypatch.setattr(followed_store, "unpack_record", None)
    site.follow({"d/a": b"2"})
    site.follow({"e/b": None, "e": b"2", "f/c": b"2"})
    assert site.files() == {"d/a": b"2", "e": b"2", "f/c": b"2", "edited": b"2"}


@pytest.mark.parametrize("is_reset", [None, False, True])
def test_all_keys_are_listed_after_a_reset_or_if_the_changes_are_gone(site, monkeypatch, is_reset):
    site.follow({"a": b"1", "b": b"1"})
    for _ in range(0 if is_reset else 11):  # more than the watch buffer holds
        site.cluster.put(b"other", bytes(400_000))
    site.write({"a": b"2", "b": None})
    if is_reset is not None:
        event = WatchEvent(revision=site.cluster.index, changes=(Mock(),), is_reset=is_reset)
        site.follower._note_unread(event)
    listing = Mock(wraps=followed_directory.list_into)
    monkeypatch.setattr(followed_directory, "list_into", listing)
    assert (site.turn(), site.files(), listing.called) == ("", {"a": b"2"}, is_reset is not False)


def test_changes_that_need_all_keys_are_not_reported_before_those_were_read(site, monkeypatch):
    site.follow({"a": b"1"})
    reading = site.follower._reading
    site.write({"a/b": b"2"})
    with monkeypatch.context() as patch:
        patch.setattr(followed_directory, "list_into", Mock(side_effect=Unavailable("no quorum")))
        assert (site.turn().endswith("no quorum"), site.follower._reading) == (True, reading)
    assert (site.turn(), site.files()) == ("", {"a/b": b"2"})


@pytest.mark.parametrize("seed", soak_except({1}, range(1, soak_size(5, full=100))))
def test_the_changed_keys_give_the_same_result_as_all_keys(site, seed):
    def result(path, follower):
        failure, record = follower._update(site.client), follower._store.record()
        names = {one.relative_to(path) for one in path.rglob("*")}
        return failure, follower._lack, files_in(path), names, record, follower._applied.writes

    chance, other = random.Random(seed), site.path.with_name("other")
    names = ["a", "a/b", "a/b/c", "d/e", "d/f", "d/g/h", "i", "j", ".k"]
    with closing(FollowedDirectory(str(other), b"site/", Options(timeout_us=60 * 10**6))) as full:
        for _ in range(60):
            for _ in range(chance.randint(1, 2)):
                site.write(
                    {
                        one: chance.choice([b"1", b"2", None, None])
                        for one in chance.sample(names, 2)
                    }
                )
            name, action = chance.choice(names), chance.random()
            for file in (site.path / name, other / name) if action < 0.3 else ():
                with suppress(OSError):
                    file.unlink() if action < 0.15 else file.write_bytes(b"by hand")
            full._settled = None
            assert result(site.path, site.follower) == result(other, full)


def test_a_file_that_is_edited_during_the_check_is_not_removed(site, capsys):
    site.follow({"a": b"1"})
    site.start(check="printf edited > site/a")
    site.follow({"a": None})
    assert site.files() == {"a": b"edited"}
    assert capsys.readouterr().out.endswith("a stays: it was edited\n")


def test_an_edit_stays_until_its_own_key_is_written_or_the_command_starts(site, capsys):
    site.follow({"a": b"1", "b": b"1"})
    (site.path / "a").write_bytes(b"edited")
    site.follow({"b": b"2"})
    site.follow({"b": b"3"})
    assert site.files() == {"a": b"edited", "b": b"3"}
    assert capsys.readouterr().err.count("a differs from revision") == 1
    site.follow({"a": b"1"})
    assert site.files()["a"] == b"1"
    (site.path / "a").write_bytes(b"edited")
    site.start()
    assert (site.turn(), site.files()["a"]) == ("", b"1")


@pytest.mark.parametrize(
    ("edit", "undoes_edits"),
    [
        (lambda path: path.write_text("edited"), True),
        (Path.unlink, False),
        (lambda path: shutil.rmtree(path.parent), False),
        (lambda path: (shutil.rmtree(path.parents[1]), path.parents[1].mkdir()), False),
        (lambda path: shutil.rmtree(path.parents[1]), False),
    ],
    ids=["edit", "file deleted", "subdirectory deleted", "directory replaced", "directory deleted"],
)
def test_a_change_by_hand_is_noticed_and_undone(site, edit, undoes_edits):
    site.start(undoes_edits=undoes_edits)
    site.follow({"d/a": b"1"})
    assert not site.follower._examine()
    edit(site.path / "d/a")
    assert site.follower._examine()
    assert (site.turn(), site.files(), site.follower._examine()) == ("", {"d/a": b"1"}, False)


def test_a_private_directory_that_was_deleted_comes_back_private(site):
    site.path.chmod(0o750)
    shutil.rmtree(site.path)
    site.follow({"a": b"1"})
    assert (site.files(), mode(site.path)) == ({"a": b"1"}, 0o750)


def test_a_deleted_directory_does_not_stay_with_wrong_permissions(site, monkeypatch):
    site.follow({"a": b"1"})
    site.path.chmod(0o750)
    site.follow({"a": b"2"})
    shutil.rmtree(site.path)
    with monkeypatch.context() as patch:
        patch.setattr(followed_directory, "set_permissions", Mock(side_effect=PermissionError))
        site.write({"a": b"3"})
        assert site.turn() != ""
    assert not site.path.exists()
    site.follow({"a": b"4"})
    assert (site.files(), mode(site.path)) == ({"a": b"4"}, 0o750)


def test_what_the_reload_does_to_a_file_causes_no_further_reload(site):
    site.start(undoes_edits=True, reload='echo more >> "$1"/a')
    site.follow({"a": b"1"})
    assert (site.files(), site.follower._examine()) == ({"a": b"1more\n"}, False)


@pytest.mark.parametrize("change", ["cluster", "prefix"])
def test_another_cluster_or_prefix_removes_nothing(site, change, capsys):
    site.follow({"left": b"1", "kept": b"1"})
    if change == "cluster":
        site.replace_cluster()
    prefix = b"site/" if change == "cluster" else b"site/other/"
    for _ in range(2):
        site.start(prefix)
        assert (site.turn(), site.files()) == ("", {"left": b"1", "kept": b"1"})
        assert capsys.readouterr().err.count("left over from another cluster or prefix") == 2
    name = "kept" if change == "cluster" else "other/kept"
    site.follow({name: b"1"})
    site.follow({name: None})
    assert site.files() == {"left": b"1"}


@pytest.mark.parametrize(
    ("name", "fault"),
    [
        ("", "a part of it is empty"),
        ("/absolute", "a part of it is empty"),
        ("d//a", "a part of it is empty"),
        ("d/", "a part of it is empty"),
        ("../outside", "a part of it begins with a dot"),
        ("d/./a", "a part of it begins with a dot"),
        (f"{HIDDEN}/record.json", "a part of it begins with a dot"),
        ("a\0b", "it has a zero byte"),
        ("ä" * 128, "a part of it has more than 255 bytes"),
        ("d/" * 64 + "a", "it has more than 64 parts"),
        ("good", "other keys need it as a directory"),
    ],
    ids=range(11),
)
def test_a_key_that_cannot_be_a_file_is_told_once_and_stops_no_other(site, name, fault, capsys):
    site.follow({name: b"bad", "good/a": b"1"})
    site.follow({"good/a": b"2"})
    assert files_in(site.path.parent) == {"site/good/a": b"2"}
    (note,) = capsys.readouterr().err.splitlines()
    assert note.endswith(f" gets no file: {fault}")


def test_a_name_that_is_too_long_for_a_path_gets_no_file():
    assert followed_tree.name_fault(b"/".join([b"x" * 255] * 4)) is None
    assert followed_tree.name_fault(b"/".join([b"x" * 255] * 17)) == "it has more than 1023 bytes"


def test_keys_that_the_file_system_takes_for_one_name_stop_no_other(site, monkeypatch, capsys):
    for name in ("open", "lstat", "replace"):
        monkeypatch.setattr(os, name, ignoring_case(getattr(os, name)))
    site.write({"README": b"1", "Readme": b"2", "good": b"1"})
    site.turn()
    assert (site.turn(), site.files()) == ("", {"readme": b"1", "good": b"1"})
    assert "site/Readme gets no file: the file system refuses its name" in capsys.readouterr().err
    site.start(check="true")
    site.follow({"good": b"2"})
    assert site.files()["good"] == b"2"


def test_a_name_that_the_file_system_refuses_stops_no_other(site, monkeypatch, capsys):
    monkeypatch.setattr(followed_tree, "PART_BYTES", 1000)
    site.write({"x" * 300: b"1", "d/" + "x" * 300: b"1", "good": b"1"})
    site.turn()
    assert (site.turn(), site.files()) == ("", {"good": b"1"})
    assert capsys.readouterr().err.count("the file system refuses its name") == 2


def test_symbolic_links_and_special_files_are_left_alone(site, tmp_path, capsys):
    site.follow({"was/a": b"1"})
    outside = (site.path / "was").rename(tmp_path / "outside")
    for name in ("was", "directory"):
        (site.path / name).symlink_to(outside)
    (site.path / "file").symlink_to(outside / "a")
    os.mkfifo(site.path / "pipe")
    site.follow({"was/a": None, "directory/b": b"2", "file": b"2", "pipe": b"2", "good": b"2"})
    assert (files_in(outside), site.files()["good"]) == ({"a": b"1"}, b"2")
    assert (site.path / "file").is_symlink()
    assert capsys.readouterr().err.count("is a symbolic link or a special file") == 3
    (site.path / "directory").unlink()
    assert site.follower._examine()
    assert (site.turn(), site.files()["directory/b"]) == ("", b"2")


def test_a_link_that_appears_during_the_check_is_not_followed(site, tmp_path):
    (tmp_path / "outside").mkdir()
    site.start(check="ln -s ../outside site/d")
    site.write({"d/a": b"1"})
    assert site.turn().endswith("a cannot be changed (d is a symbolic link or a special file)")
    assert files_in(tmp_path / "outside") == {}


def test_a_file_becomes_a_directory_and_back(site):
    site.follow({"a": b"file"})
    site.follow({"a": None, "a/b/c": b"below"})
    assert site.files() == {"a/b/c": b"below"}
    (site.path / "a/empty").mkdir()
    site.follow({"a": b"file", "a/b/c": None})
    assert site.follower._lack.endswith("the directory a, so remove it by hand")
    (site.path / "a/empty").rmdir()
    assert (site.turn(), site.follower._lack) == ("", "")
    assert site.files() == {"a": b"file"}


def test_files_of_others_are_not_removed_to_make_room(site, capsys):
    site.follow({"a/b": b"1", "c": b"1"})
    (site.path / "a/own").write_bytes(b"own")
    (site.path / "c").write_bytes(b"edited")
    site.follow({"a/b": None, "a": b"2", "c": None, "c/d": b"2"})
    assert site.files() == {"a/own": b"own", "c": b"edited"}
    notes = capsys.readouterr().err
    assert "site/a gets no file: a is a directory with other files" in notes
    assert "site/c/d gets no file: c is a file" in notes


def test_permissions_outlast_a_write_and_a_deletion(site, tmp_path):
    site.follow({"d/secret": b"1", "usual": b"1"})
    (tmp_path / "new").touch()
    assert mode(site.path / "usual") == mode(tmp_path / "new")
    secret = site.path / "d/secret"
    owner = (OTHER_ID, OTHER_ID + 1) if os.geteuid() == 0 else (os.geteuid(), secret.stat().st_gid)
    os.chown(secret, *owner)
    secret.chmod(0o600)
    secret.parent.chmod(0o710)
    site.follow({"d/secret": b"2"})
    site.follow({"d/secret": None})
    site.start()
    site.follow({"d/secret": b"3"})
    secret.unlink()
    assert site.turn() == ""
    assert (mode(secret), mode(secret.parent), mode(site.path / HIDDEN)) == (0o600, 0o710, 0o700)
    assert (secret.stat().st_uid, secret.stat().st_gid, secret.read_bytes()) == (*owner, b"3")


def test_an_acl_is_kept_also_after_a_deletion(site):
    site.follow({"a": b"1"})
    set_acl(site.path / "a")
    site.follow({"a": None})
    site.follow({"a": b"2"})
    assert os.getxattr(site.path / "a", ACL_ATTRIBUTE) == ACL


def test_a_new_file_inherits_from_its_real_directory(site, tmp_path):
    (shared := site.path / "shared").mkdir()
    set_acl(shared, "system.posix_acl_default")
    if os.geteuid() == 0:
        os.chown(shared, 0, OTHER_ID)
    shared.chmod(0o2750)
    (shared / "usual").touch()
    site.follow({"shared/a": b"1", "shared/d/b": b"1", "script": b"#!/bin/sh"})
    found = {
        (path.stat().st_gid, mode(path), os.getxattr(path, ACL_ATTRIBUTE))
        for path in (shared / "usual", shared / "a", shared / "d/b")
    }
    assert len(found) == 1
    (tmp_path / "program").touch(0o777)
    assert mode(site.path / "script") == mode(tmp_path / "program")
    site.follow({"shared/d/b": None})
    assert sorted(path.name for path in shared.iterdir()) == ["a", "usual"]


def test_the_record_keeps_only_the_latest_files_that_are_gone(site, monkeypatch):
    monkeypatch.setattr(followed_plan, "GONE_COUNT", 2)
    for number in range(1, 7):
        site.follow({str(number - 1): None, str(number): b""})
    record = json.loads((site.path / HIDDEN / "record.json").read_bytes())
    assert sorted(record["permissions"]) == ["3", "4", "5", "6"]


def test_the_check_sees_all_files_under_their_names_before_any_is_installed(site):
    site.follow({"same": b"1", "d/changed": b"1", "removed": b"1"})
    site.start(check='cp -R "$1" seen; cp -R site before; echo "$1" > place; echo >> "$1"/same')
    site.follow({"d/changed": b"2", "removed": None, "added": b"2"})
    assert files_in("seen") == site.files() == {"same": b"1", "d/changed": b"2", "added": b"2"}
    assert files_in("before") == {"same": b"1", "d/changed": b"1", "removed": b"1"}
    assert Path("place").read_text() == f"{site.path}/{HIDDEN}/new\n"


@pytest.mark.parametrize("edit", ["echo more >>", "rm"])
def test_what_the_check_does_to_a_file_is_not_installed(site, edit):
    site.start(check=f'{edit} "$1"/a')
    site.follow({"a": b"1"})
    assert site.files() == {"a": b"1"}


def test_a_refused_revision_changes_no_file_and_is_checked_again_without_new_copies(
    site, monkeypatch
):
    site.follow({"a": b"1", "b": b"1"})
    site.start(check='echo >> checked; ! grep -rq bad "$1"', reload=LOAD)
    site.write({"a": b"bad", "b": None, "c": b"2"})
    assert site.turn() == f"{site.path} stays as it is: the check ended with exit code 1"
    with monkeypatch.context() as patch:
        patch.setattr(followed_tree.Tree, "_new", Mock(side_effect=AssertionError))
        for _ in range(TRY_LIMIT_COUNT + 1):
            site.turn()
    assert (site.files(), Path("checked").stat().st_size) == ({"a": b"1", "b": b"1"}, 12)
    site.follow({"a": b"1", "b": b"1", "c": None})
    assert not (site.path / HIDDEN / "new").exists()
    site.follow({"a": b"2"})
    assert loaded() == ["21"]


def test_what_a_failed_check_does_to_a_copy_is_not_checked_next(site):
    site.start(check='grep -q more "$1"/a || { echo more >> "$1"/a; false; }')
    site.write({"a": b"1"})
    assert site.turn() == site.turn() != ""


def test_a_file_that_is_changed_after_each_try_is_a_failure(site):
    site.start(undoes_edits=True)
    site.write({"a": b"1"})
    for _ in range(TRY_LIMIT_COUNT + 1):
        assert site.follower._lack == ""
        site.turn()
        (site.path / "a").write_bytes(b"edited")
    assert site.follower._lack == "something else has changed a file after each of 10 tries"


def test_a_revision_is_there_only_after_the_first_was_accepted(site):
    site.start(check='! grep -rq bad "$1"')
    found = []
    for value in (b"bad", b"good", b"bad"):
        site.write({"a": value})
        site.turn()
        found.append(site.follower._has_revision())
    assert found == [False, True, True]


@pytest.mark.parametrize("value", [b"2", None])
def test_a_blocked_file_stops_no_other_and_causes_no_further_reload(site, monkeypatch, value):
    site.start(reload=LOAD, check="echo >> checked")
    site.follow({"a": b"1", "b": b"1"})

    def blocking(function):
        def call(name, *arguments, **directories):
            if name == b"b":
                raise OSError(errno.EBUSY, "busy")
            function(name, *arguments, **directories)

        return call

    with monkeypatch.context() as patch:
        for name in ("replace", "unlink"):
            patch.setattr(os, name, blocking(getattr(os, name)))
        site.write({"a": b"2", "b": value})
        failures = {site.turn() for _ in range(TRY_LIMIT_COUNT + 2)}
        assert failures == {f"{site.path}/b cannot be changed ({os.strerror(errno.EBUSY)})"}
    assert (site.turn(), loaded()) == ("", ["11", "21", "22" if value else "2"])
    assert Path("checked").stat().st_size == 3


def test_a_failed_reload_is_repeated_after_a_restart_and_without_a_quorum(site):
    site.start(reload="exit 3")
    site.write({"a": b"1"})
    assert site.turn() == "the reload ended with exit code 3"
    site.start(reload=LOAD)
    site.turn(NoQuorum())
    assert (site.turn(), loaded()) == ("", ["1"])


def test_no_reload_runs_while_the_disk_fails(site, monkeypatch):
    site.start(reload=LOAD)
    site.follow({"a": b"1", "b": b"1"})
    replace = os.replace

    def fail(source, target, **directories):
        if target == b"b":
            raise OSError(errno.EIO, "failed")
        replace(source, target, **directories)

    with monkeypatch.context() as patch:
        patch.setattr(os, "replace", fail)
        site.write({"a": b"2", "b": b"2"})
        assert site.turn().endswith("does not have all new files yet: [Errno 5] failed: 'b'")
    assert (site.turn(), loaded()) == ("", ["11", "22"])


def test_a_second_command_on_the_directory_is_refused(site):
    with pytest.raises(Refused, match=r"follows .* already"):
        FollowedDirectory(str(site.path), b"other/", Options())


def test_no_file_changes_under_the_reload_of_a_killed_command(site):
    site.stop()
    site.write({"a": b"1"})
    os.mkfifo("go")
    os.mkfifo("daemon")
    reload = f"cat daemon & touch began; cat go; {LOAD}"
    words = ["watch", "site/", "--file", "site/", "--endpoints", site.cluster.endpoints[0]]
    with subprocess.Popen([sys.executable, "-m", "raftpi", *words, "--reload", reload]) as command:
        try:
            wait_until(Path("began").exists, "the reload")
        finally:
            command.kill()
    try:
        site.write({"a": b"2"})
        site.start(reload=LOAD)
        assert "the reload of an earlier `raftpi watch` still runs" in site.turn()
    finally:
        Path("go").write_text("")
        try:
            wait_until(lambda: site.turn() == "", "the end of the reload")
        finally:
            Path("daemon").write_text("")
    assert loaded() == ["1", "2"]


@pytest.mark.parametrize(
    ("change", "error"),
    [
        ({"version": 2}, NewerVersion),
        ({"files": None}, Refused),
        ({"removals": {"a": [1e999, 0]}}, Refused),
        ({"permissions": {"a": [2**64, 0, 0, None]}}, Refused),
        ({"removals": {"../outside": [0, 0]}}, Refused),
    ],
)
def test_a_record_that_cannot_be_used_is_refused_by_name(site, change, error):
    site.follow({"a": b"1"})
    record = site.path / HIDDEN / "record.json"
    record.write_text(json.dumps(json.loads(record.read_text()) | change))
    with pytest.raises(error, match=r"record\.json"):
        site.start()
    record.unlink()
    site.start()
    assert (site.turn(), site.files()) == ("", {"a": b"1"})


@pytest.mark.parametrize(
    ("words", "text"),
    [
        (["site", "--file", "site/"], "a prefix that ends with /"),
        (["site/", "--exact", "--file", "site/"], "without --exact"),
        (["site/", "--file", "site"], "end both with /"),
        (["site/", "--file", "missing/site/"], "is no directory"),
    ],
)
def test_wrong_arguments_are_explained(site, run, words, text):
    code, _, note = run("watch", *words, "--endpoints", site.cluster.endpoints[0])
    assert code == 2
    assert text in note


@pytest.mark.parametrize(("key", "has_hint"), [(b"site/", True), (b"site", False)])
def test_a_forgotten_slash_after_a_new_directory_gets_a_hint(site, key, has_hint, capsys):
    FollowedFile("new", key, Options())._update(site.client)
    assert ("end both with /" in capsys.readouterr().err) == has_hint
