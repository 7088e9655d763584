"""`raftpi watch --file`, with real files and commands, and a simulated clock and key."""

import errno
import os
import struct
import sys
from contextlib import nullcontext
from itertools import pairwise
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from raftpi.cli.follow import file as followed_file
from raftpi.cli.follow import file_record as followed_record
from raftpi.cli.follow import loop as followed_loop
from raftpi.cli.follow.file import FollowedFile
from raftpi.cli.follow.loop import Options
from raftpi.cli.follow.reporter import Reading
from raftpi.errors import Unavailable
from raftpi.system.permissions import ACL_ATTRIBUTE
from raftpi.system.shell_command import failure_of

LOAD = 'cat "$1" >> loaded'
OTHER_ID = 1234
NO_ID = 0xFFFFFFFF
# user::rw- user:1234:r-- group::--- mask::r-- other::--- (linux/posix_acl_xattr.h)
ACL_ROWS = [(1, 6, NO_ID), (2, 4, OTHER_ID), (4, 0, NO_ID), (16, 4, NO_ID), (32, 0, NO_ID)]
ACL = struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *row) for row in ACL_ROWS)


class Killed(BaseException):
    """The watcher ends."""


class World:
    """The clock, the client and its watch."""

    def __init__(self):
        self.now_s = 0.0
        self.calendar_offset_s = 1.8e9
        self.end_s = 0.0
        self.actions = []
        self.events = []
        self.entry = None
        self.revision = 0
        self.error = None
        self.read_count = 0
        self.reload_times_s = []
        self.reports = []

    def follow(self, for_s, check=None, reload=LOAD, **options):
        self.end_s = self.now_s + for_s
        self.events = [SimpleNamespace(revision=self.revision, changes=[], is_reset=True)]
        with pytest.raises(Killed):
            FollowedFile("link", b"key", Options(check, reload, **options)).follow(self)

    def at(self, time_s, action, *arguments):
        self.actions.append((time_s, action, arguments))
        self.actions.sort(key=lambda item: item[0])

    def put(self, value, is_reset=False):
        self.revision += 1
        self.entry = SimpleNamespace(value=value, revision=self.revision)
        changes = [SimpleNamespace(key=b"key")]
        event = SimpleNamespace(revision=self.revision, changes=changes, is_reset=is_reset)
        self.events.append(event)

    def read(self, _call):
        self.read_count += 1
        assert self.read_count < 1000, "it reads without a pause"
        if self.error:
            raise self.error
        return Reading(None, self.revision), self.entry

    def write(self, report, _epoch):
        self.reports.append((self.now_s, report.revision, report.failure))

    def close(self, deletes):
        pass

    def watch(self, *_arguments, **_options):
        return nullcontext(self)

    def wait(self, timeout_s):
        self._advance(timeout_s, until=lambda: self.events)
        return self.events.pop(0) if self.events else None

    def sleep(self, time_s):
        self._advance(time_s, until=lambda: False)

    def now_us(self):
        return self.now_s * 1e6

    def time(self):
        return self.now_s + self.calendar_offset_s

    def run(self, command, *arguments, **options):
        if Path(arguments[1][0]) == Path.cwd() / "file":
            self.reload_times_s.append(self.now_s)
        failure = failure_of(command, *arguments, **options)
        if command.startswith("true slow"):
            self.sleep(20)
        return failure

    def _advance(self, time_s, until):
        target_s = self.now_s + time_s
        while not until() and self.actions and self.actions[0][0] <= min(target_s, self.end_s):
            self.now_s, action, arguments = self.actions.pop(0)
            action(*arguments)
        if not until():
            self.now_s = min(target_s, self.end_s)
            if target_s > self.end_s:
                raise Killed


@pytest.fixture
def file(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "file").write_text("old")
    (tmp_path / "file").chmod(0o640)
    (tmp_path / "link").symlink_to("file")
    return tmp_path / "file"


@pytest.fixture
def world(file, monkeypatch):
    world = World()
    world.put(b"new")
    monkeypatch.setattr(followed_loop, "time", world)
    monkeypatch.setattr(followed_loop, "clock", world)
    monkeypatch.setattr(followed_record, "time", world)
    monkeypatch.setattr(followed_file, "make_call", World.read)
    monkeypatch.setattr(followed_loop, "ReportWriter", lambda *_: world)
    monkeypatch.setattr(followed_loop, "failure_of", world.run)
    monkeypatch.setattr(followed_loop, "can_preview", lambda: False)
    monkeypatch.setattr("raftpi.system.durable_file.sync_file", lambda _descriptor: None)
    return world


def loaded():
    return Path("loaded").read_text()


def mode(path):
    return path.stat().st_mode & 0o777


def before_replacement(monkeypatch, action):
    """Call `action` whenever the followed file is about to be replaced."""
    replace = Path.replace

    def patched(source, target):
        if target.name == "file":
            action()
        return replace(source, target)

    monkeypatch.setattr(Path, "replace", patched)


def be_busy():
    raise OSError(errno.EBUSY, "a mount point")


def set_acl(path, attribute=ACL_ATTRIBUTE):
    if sys.platform != "linux":
        pytest.skip("only Linux has such ACLs")
    try:
        os.setxattr(path, attribute, ACL)
    except OSError as error:
        pytest.skip(f"no ACLs here: {error}")


def test_a_new_value_replaces_the_file_and_is_loaded_once(world, file):
    value = bytes(range(256)) * 4096
    world.put(value)
    world.at(20, world.put, value)
    world.follow(60)
    assert file.read_bytes() == file.with_name("loaded").read_bytes() == value
    assert mode(file) == 0o640


@pytest.mark.parametrize("case", ["no key", "no leader", "old", "bad"])
def test_the_file_is_left_alone(world, file, case):
    inode = file.stat().st_ino
    world.put(case.encode())
    if case == "no key":
        world.entry = None
    if case == "no leader":
        world.error = Unavailable(case)
    world.follow(2, check='! grep -q bad "$1"')
    assert (file.stat().st_ino, file.read_text()) == (inode, "old")
    assert sorted(path.name for path in file.parent.iterdir()) == [".file.follow", "file", "link"]


def test_the_check_sees_the_real_name_where_no_service_loads_it(world, file, capsys):
    world.follow(1, check='{ basename "$1"; cat "$1" file; ls; } > .seen')
    assert Path(".seen").read_text() == "file\nnewoldfile\nlink\n"
    assert (file.read_text(), mode(file)) == ("new", 0o640)
    assert not any(path.is_dir() for path in Path().iterdir())
    assert "the check finds the new content only in $1" in capsys.readouterr().err


def test_an_idle_watcher_reads_no_key_and_writes_nothing_also_after_a_restart(world, file):
    def stamps():
        return {path: (path.stat().st_ino, path.stat().st_ctime_ns) for path in Path().iterdir()}

    world.follow(10)
    before = stamps()
    world.follow(600)
    assert (world.read_count, stamps()) == (2, before)


def test_a_failed_reload_is_repeated_ever_later_and_after_a_restart(world):
    world.follow(70, reload="false")
    assert world.reload_times_s == [0, 5, 10, 15, 23, 39]
    world.follow(60)
    assert loaded() == "new"


def test_a_refused_value_is_checked_for_ever_but_written_once(world, file, monkeypatch):
    monkeypatch.setattr(followed_file, "new_file", writes := Mock(wraps=followed_file.new_file))
    world.follow(2000, check="echo >> checked; false")
    assert (file.with_name("checked").stat().st_size, writes.call_count) == (14, 1)


def test_what_a_failed_check_does_to_the_file_is_not_checked_next(world, file):
    world.follow(10, check='grep -q more "$1" || { echo more >> "$1"; false; }')
    assert file.read_text() == "old"


def test_the_first_change_is_prompt_and_later_ones_are_gathered(world):
    for number in range(8):
        world.at(100.5 + number, world.put, str(number).encode())
    world.follow(200)
    assert world.reload_times_s == [0, 100.5, 105.5, 110.5]
    assert loaded() == "new057"
    assert world.read_count == 4


def test_without_a_reload_nothing_waits(world, file):
    world.follow(1)
    world.at(1.5, world.put, b"second")
    world.at(1.6, world.put, b"third")
    world.follow(1, reload=None)
    assert file.read_text() == "third"


@pytest.mark.parametrize("reload", [LOAD, f"{LOAD}; false"])
@pytest.mark.parametrize("life_s", [0.75, 30])
def test_the_gap_holds_across_failures_and_restarts(world, reload, life_s):
    for number in range(20):
        world.at(number, world.put, f" {number}".encode())
    while world.now_s < 30:
        world.follow(life_s, reload=reload)
    assert min(later - earlier for earlier, later in pairwise(world.reload_times_s)) == 5
    assert loaded().endswith(" 19")


def test_the_gap_begins_at_the_end_of_a_reload_also_for_the_next_watcher(world):
    world.at(1, world.put, b"second")
    world.follow(21, reload="true slow")
    world.follow(10)
    assert world.reload_times_s == [0, 25]


def test_a_watcher_that_is_killed_during_the_reload_repeats_it_after_the_gap(world):
    world.follow(1, reload="true slow")
    world.follow(10)
    assert world.reload_times_s == [0, 5]


def test_a_clock_that_was_set_back_delays_by_one_gap_only(world):
    world.follow(1)
    world.calendar_offset_s -= 86400
    world.put(b"second")
    world.follow(10)
    assert world.reload_times_s == [0, 6]


@pytest.mark.parametrize("revision", [0, 100])
def test_a_new_cluster_with_lower_or_equal_revisions_is_followed(world, file, revision):
    world.revision = 100
    world.put(b"first")
    world.at(10, setattr, world, "revision", revision)
    world.at(11, world.put, b"second", True)
    world.follow(20)
    assert file.read_text() == "second"


def test_a_reload_that_release_0_5_0_has_left_is_done_at_once(world, file):
    file.write_text("new")
    file.with_name(".file.reload").touch()
    world.follow(60)
    assert world.reload_times_s == [0]


def test_the_reload_is_noted_before_the_file_is_replaced(world, file, monkeypatch):
    notes = []
    before_replacement(monkeypatch, lambda: notes.append(Path(".file.reload").exists()))
    world.follow(1)
    assert notes == [True]


def test_a_file_that_cannot_be_replaced_is_not_reloaded(world, monkeypatch, capsys):
    before_replacement(monkeypatch, be_busy)
    world.follow(60)
    assert world.reload_times_s == []
    assert capsys.readouterr().err.count("stays as it is") == 1


def test_the_value_arrives_however_long_the_disk_was_full(world, file, monkeypatch):
    failed_times_s = []

    def be_full_at_first():
        if len(failed_times_s) <= followed_loop.TRY_LIMIT_COUNT:
            failed_times_s.append(world.now_s)
            raise OSError(errno.ENOSPC, "No space left on device")

    before_replacement(monkeypatch, be_full_at_first)
    world.follow(7200)
    assert (file.read_text(), loaded()) == ("new", "new")


def test_a_failed_replacement_keeps_the_reload_of_an_earlier_one(world, monkeypatch):
    world.follow(1, reload="false")
    world.put(b"second")
    before_replacement(monkeypatch, be_busy)
    world.follow(60)
    assert loaded() == "new"


@pytest.mark.parametrize("first_text", ["old", "new"])
def test_edits_stay_and_are_told_once_for_each_write_of_the_key(world, file, first_text, capsys):
    file.write_text(first_text)
    world.at(11, file.write_text, "edited")
    world.at(21, file.write_text, "edited again")
    world.at(31, world.put, b"new")
    world.at(41, file.write_text, "edited")
    world.follow(60)
    assert (file.read_text(), world.reload_times_s[-1], world.read_count) == ("edited", 31, 2)
    assert capsys.readouterr().err.count("differs") == 2
    world.follow(1)
    assert file.read_text() == "new"


@pytest.mark.parametrize("reload", [LOAD, "false"])
def test_an_edit_outlasts_a_reset_of_the_watch_and_a_repeated_reload(world, file, reload):
    reset = SimpleNamespace(revision=9, changes=[], is_reset=True)
    world.at(1, file.write_text, "edited")
    world.at(11, lambda: world.events.append(reset))
    world.follow(20, reload=reload)
    assert file.read_text() == "edited"


def test_a_file_that_was_only_touched_does_not_differ(world, file, capsys):
    world.at(1, os.utime, file, (0, 0))
    world.follow(20)
    assert "differs" not in capsys.readouterr().err


def test_a_refused_value_is_applied_when_the_check_accepts_it(world, file):
    world.at(5, Path("ready").touch)
    world.follow(20, check="test -e ready")
    assert file.read_text() == "new"


@pytest.mark.parametrize(("flags", "text"), [([], "edited"), (["--undo-edits"], "new")])
def test_the_command_undoes_edits_only_with_its_flag(world, file, run, monkeypatch, flags, text):
    monkeypatch.setattr("raftpi.cli.commands.watch.connect", lambda _: nullcontext(world))
    world.end_s = 20
    world.at(1, file.write_text, "edited")
    with pytest.raises(Killed):
        run("watch", "key", "--file", "file", *flags)
    assert file.read_text() == text
    assert "needs --file" in run("watch", "key", "--undo-edits")[2]


@pytest.mark.parametrize(
    ("edit", "undoes_edits"),
    [(lambda path: path.write_text("own"), True), (Path.unlink, True), (Path.unlink, False)],
)
def test_a_change_by_hand_is_undone(world, file, edit, undoes_edits, capsys):
    world.at(1, os.utime, file, (0, 0))  # the simulated time is faster than that of files
    world.at(21, edit, file)
    world.follow(27, undoes_edits=undoes_edits)
    assert (file.read_text(), loaded(), mode(file)) == ("new", "newnew", 0o640)
    assert "something else has changed or deleted" in capsys.readouterr().err


def test_an_edit_just_after_the_replacement_is_undone(world, file, monkeypatch):
    edits = ["by hand"]
    monkeypatch.setattr(
        followed_file, "print_line", lambda _line: edits and file.write_text(edits.pop())
    )
    world.follow(20, undoes_edits=True)
    assert loaded() == "by handnew"


@pytest.mark.parametrize("command", ["check", "reload"])
def test_what_a_command_does_to_the_file_stays(world, file, command):
    world.follow(60, undoes_edits=True, **{command: 'echo more >> "$1"'})
    assert (file.read_text(), world.reload_times_s) == ("newmore\n", [0])


def test_a_service_that_rewrites_its_file_is_not_restarted_for_ever(world, file):
    for number in range(30):
        world.at(1 + 10 * number, file.write_text, f"saved {number}")
    world.at(400, world.put, b"second")
    world.follow(410, undoes_edits=True)
    assert loaded() == "new" * 10 + "second"


def test_a_file_that_was_made_private_just_before_its_deletion_returns_private(world, file):
    world.at(11, file.chmod, 0o600)
    world.at(11, file.unlink)
    world.follow(20)
    assert (file.read_text(), mode(file)) == ("new", 0o600)


def test_a_file_that_was_deleted_while_no_watcher_ran_returns_with_its_mode(world, file):
    file.write_text("new")
    world.at(1, file.chmod, 0o600)
    world.follow(10)
    file.unlink()
    world.follow(1)
    assert (file.read_text(), mode(file)) == ("new", 0o600)


def test_nobody_can_open_the_new_file_before_it_has_its_permissions(world, monkeypatch):
    modes = []
    monkeypatch.setattr(
        followed_file,
        "set_permissions",
        lambda descriptor, _permissions: modes.append(os.fstat(descriptor).st_mode & 0o777),
    )
    world.follow(1)
    assert modes == [0o600, 0o600]  # also the copy of the file that was found


def test_a_record_that_cannot_be_written_stops_nothing(world, file):
    file.with_name(".file.follow").mkdir()
    world.at(11, file.unlink)
    world.follow(20)
    assert (loaded(), mode(file)) == ("newnew", 0o640)


def test_a_new_file_has_the_usual_mode(world, file):
    file.unlink()
    file.with_name("usual").touch()
    world.follow(1)
    assert mode(file) == mode(file.with_name("usual"))


def test_the_owner_is_kept(world, file, monkeypatch):
    owner = (file.stat().st_uid, file.stat().st_gid)
    if os.geteuid() == 0:
        owner = (OTHER_ID, OTHER_ID + 1)
        os.chown(file, *owner)
    # Without root, only the call shows it.
    owners = {}
    fchown = os.fchown

    def noting_fchown(descriptor, *ids):
        owners[os.fstat(descriptor).st_ino] = ids
        fchown(descriptor, *ids)

    monkeypatch.setattr(os, "fchown", noting_fchown)
    world.follow(1)
    status = file.stat()
    assert (status.st_uid, status.st_gid) == owners[status.st_ino] == owner
    assert file.read_text() == "new"


def test_an_acl_is_kept_also_after_a_deletion(world, file):
    set_acl(file)
    world.follow(10)
    assert (file.read_text(), os.getxattr(file, ACL_ATTRIBUTE)) == ("new", ACL)
    file.unlink()
    world.follow(1)
    assert (file.read_text(), os.getxattr(file, ACL_ATTRIBUTE)) == ("new", ACL)


def test_a_file_gets_no_acl_of_its_directory_that_it_did_not_have(world, file):
    set_acl(file.parent, "system.posix_acl_default")
    world.follow(1)
    assert (file.read_text(), mode(file)) == ("new", 0o640)
    assert ACL_ATTRIBUTE not in os.listxattr(file)


def test_each_write_is_reported_after_its_reload_and_an_idle_watcher_reports_nothing(world):
    world.at(100, world.put, b"new")
    world.at(200, world.put, b"second")
    world.follow(3000, reload="true slow")
    assert world.reports == [(20, 1, ""), (100, 2, ""), (220, 3, "")]


@pytest.mark.parametrize(("command", "end_s"), [("check", 63), ("reload", 71)])
def test_a_failure_and_its_end_are_reported_once_and_without_the_output(world, command, end_s):
    world.at(50, Path("ready").touch)
    world.follow(3000, **{command: "echo secret; test -e ready"})
    assert world.reports == [(0, 1, f"the {command} ended with exit code 1"), (end_s, 1, "")]


def test_a_read_that_fails_is_not_reported(world):
    world.at(10, setattr, world, "error", Unavailable("no quorum"))
    world.at(11, world.put, b"second")
    world.at(15, setattr, world, "error", None)
    world.follow(60)
    assert world.reports == [(0, 1, ""), (18, 2, "")]


def test_a_write_is_reported_also_if_it_was_read_before_its_event_came(world, file):
    late = []
    world.at(11, lambda: (world.put(b"second"), late.append(world.events.pop()), file.unlink()))
    world.at(30, lambda: world.events.extend(late))
    world.follow(60)
    assert (world.reports, world.read_count) == ([(0, 1, ""), (30, 2, "")], 2)


def test_a_reset_is_reported(world):
    reset = SimpleNamespace(revision=1, changes=[], is_reset=True)
    world.at(11, lambda: world.events.append(reset))
    world.follow(60)
    assert world.reports == [(0, 1, ""), (11, 1, "")]


def test_a_burst_of_known_events_examines_no_file(world, monkeypatch):
    monkeypatch.setattr(FollowedFile, "_examine", examine := Mock(return_value=False))
    world.at(1, lambda: [world.put(b"burst") for _ in range(200)])
    world.follow(4, reload=None)
    assert (world.read_count, examine.call_count) == (2, 0)


@pytest.mark.parametrize("first_text", ["old", "new"])
def test_a_file_that_was_found_is_kept_once(world, file, first_text, capsys):
    file.write_text(first_text)
    for value in (b"new", b"second", b"third"):
        world.put(value)
        world.follow(10)
    (copy,) = Path.cwd().glob(".file.original*")
    assert (copy.read_text(), mode(copy), file.read_text()) == (first_text, 0o640, "third")
    assert capsys.readouterr().err.count(f"keeps a copy as {copy}\n") == 1


def test_an_earlier_copy_is_not_replaced(world, file):
    Path(".file.original").write_text("earlier")
    world.follow(1)
    assert [Path(f".file.original{end}").read_text() for end in ("", ".2")] == ["earlier", "old"]


def test_a_new_script_is_executable_and_gets_no_copy(world, file):
    file.unlink()
    file.with_name("usual").touch(0o777)
    for value in (b"#!/bin/sh", b"second"):
        world.put(value)
        world.follow(10)
    assert (mode(file), [*Path().glob(".file.original*")]) == (mode(file.with_name("usual")), [])


@pytest.mark.parametrize("trouble", ["none", "refused", "no quorum"])
@pytest.mark.parametrize("earlier", [None, b"old", b"first"])
def test_a_service_is_ready_with_a_whole_revision_and_before_the_reload(
    world, monkeypatch, trouble, earlier
):
    if earlier:
        world.put(earlier)
        world.follow(10, reload=None)
    world.put(b"newest")
    world.error = Unavailable(trouble) if trouble == "no quorum" else None
    sent = []
    monkeypatch.setenv("NOTIFY_SOCKET", "@systemd")
    monkeypatch.setattr(
        "raftpi.system.systemd.send_datagram",
        lambda *message: sent.append((*message, len(world.reload_times_s))),
    )
    check = "false" if trouble == "refused" else None
    world.follow(10, check, reload='echo "$NOTIFY_SOCKET" > loaded', is_service=True)
    assert sent == [("@systemd", "READY=1", 0)] * bool(earlier or trouble == "none")
    assert trouble != "none" or loaded() == "\n"
