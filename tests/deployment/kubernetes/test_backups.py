"""The backups of the chart: when they are made, and which one is restored."""

import json
import os
import pty
import subprocess
import sys
import time
from calendar import timegm
from contextlib import ExitStack
from itertools import pairwise

import pytest

from raftpi.cli.main import main
from raftpi.client import Client
from raftpi.command import RECOVERED_INDEX_STEP, Item
from raftpi.errors import Refused
from raftpi.kubernetes.backups import DAY_S, keep_schedule, newest_backup, read_backup
from raftpi.kubernetes.names import Paths
from raftpi.recovery.backup_file import BackupHeader, compressed, write_backup
from raftpi.recovery.copies import copies_in, names_from
from raftpi.transport.keys import format_trust, write_key
from tests.integration.cluster.guarded import GuardedCluster
from tests.integration.cluster.waiting import wait_until_whole

HOUR_S = 3600
MIDNIGHT_S = timegm((2024, 5, 1, 0, 0, 0))
RESTORED = RECOVERED_INDEX_STEP


def save(directory, hour, *, cluster=1, revision=100, count=2, prefix=b""):
    made_s = MIDNIGHT_S + hour * HOUR_S
    made = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(made_s))
    header = BackupHeader(
        cluster_id=cluster, revision=revision, term=1, level=2, longest_ttl_ms=0, made=made
    )
    path = directory / next(names_from(made_s))
    with path.open("wb") as file, compressed(file) as opened:
        items = [Item(key=prefix + b"%d" % n, value=b"value", revision=1) for n in range(count)]
        write_backup(opened, header, items)
    return path


def damage(path):
    path.write_bytes(path.read_bytes()[:-20])


def attempts(directory, start_hour, end_hour, fails=lambda hour: False):
    """Return the hours at which a backup is tried that is due at 03:00."""
    hour, tried = start_hour, []

    def make():
        tried.append(hour)
        return 4 if fails(hour) else save(directory, hour) and 0

    def now_s():
        return MIDNIGHT_S + hour * HOUR_S

    for pause_s in keep_schedule(directory, 3 * HOUR_S, now_s, make, lambda _: None):
        hour += pause_s / HOUR_S
        if hour > end_hour:
            return tried
    raise AssertionError("the schedule has ended")


def test_a_backup_is_made_at_once_then_daily_and_not_again_after_a_restart(tmp_path):
    assert attempts(tmp_path, 1, 30) == pytest.approx([1, 3, 27], abs=0.01)
    assert attempts(tmp_path, 30, 31) == []
    assert attempts(tmp_path, 100, 101) == [100]


def test_a_damaged_backup_and_one_from_the_future_do_not_count(tmp_path):
    damage(save(tmp_path, 4))
    save(tmp_path, 10 * DAY_S / HOUR_S)
    assert attempts(tmp_path, 5, 6) == [5]


def test_a_failed_backup_is_tried_again_soon_and_then_every_five_minutes(tmp_path):
    tried = attempts(tmp_path, 4, 8, fails=lambda hour: hour < 5)
    pauses_s = [round((after - before) * HOUR_S) for before, after in pairwise(tried)]
    assert (pauses_s[:2], pauses_s[-2:]) == ([5, 10], [300, 300])
    assert tried[-2] < 5 <= tried[-1]


def newest(directory):
    notes = []
    return newest_backup(directory, notes.append).path, " ".join(notes)


def test_the_newest_is_the_whole_one_with_the_highest_revision(tmp_path):
    with pytest.raises(Refused, match="no whole backup"):
        newest(tmp_path)
    save(tmp_path, 9, revision=100)
    best = save(tmp_path, 2, revision=200)
    damage(damaged := save(tmp_path, 10, revision=300))
    path, notes = newest(tmp_path)
    assert (path, f"{damaged} is damaged" in notes) == (best, True)


def test_the_cluster_of_the_last_restore_counts_also_with_lower_revisions(tmp_path):
    save(tmp_path, 1)
    save(tmp_path, 2, cluster=2, revision=2 * RESTORED + 900)
    last = save(tmp_path, 3, cluster=3, revision=RESTORED + 5)
    assert newest(tmp_path) == (last, "")


def test_a_cluster_that_was_founded_anew_hides_nothing(tmp_path):
    empty = save(tmp_path, 0, cluster=9, count=0)
    assert newest(tmp_path) == (empty, "")
    good = save(tmp_path, 1)
    assert newest(tmp_path) == (good, "")
    save(tmp_path, 2, cluster=2, revision=2, count=1, prefix=b"raftpi/devices/")
    path, notes = newest(tmp_path)
    assert (path, "founded anew, and is empty" in notes) == (good, True)
    used = save(tmp_path, 3, cluster=2, revision=900, count=1)
    with pytest.raises(Refused, match=rf"{used.name} .*keys: 1.*{good.name} .*keys: 2"):
        newest(tmp_path)
    restored = save(tmp_path, 4, cluster=3, revision=RESTORED + 5)
    assert newest(tmp_path) == (restored, "")


@pytest.fixture
def paths(tmp_path, monkeypatch):
    paths = Paths(secret=tmp_path / "secret", backups=tmp_path / "backups")
    paths.secret.mkdir()
    paths.backups.mkdir()
    monkeypatch.setattr("raftpi.cli.commands.kubernetes_backups.Paths", lambda: paths)
    monkeypatch.setenv("RAFTPI_KUBERNETES_NAME", "kv")
    monkeypatch.setenv("RAFTPI_KUBERNETES_DOMAIN", "default.svc.cluster.local")
    return paths


def test_the_command_writes_the_newest_or_the_named_one_but_not_to_a_terminal(
    paths, capsysbinary, monkeypatch
):
    older, last = save(paths.backups, 1), save(paths.backups, 2, revision=101)
    assert main(["kubernetes", "newest-backup"]) == 0
    out, err = capsysbinary.readouterr()
    assert out == last.read_bytes()
    assert f"{last.name} (made 2024-05-01T02:00:00Z, keys: 2)" in err.decode()
    assert main(["kubernetes", "newest-backup", older.name]) == 0
    assert capsysbinary.readouterr().out == older.read_bytes()
    damage(older)
    assert main(["kubernetes", "newest-backup", older.name]) == 1
    assert capsysbinary.readouterr().out == b""
    other_end, terminal = pty.openpty()
    with os.fdopen(other_end), os.fdopen(terminal, "w") as screen, monkeypatch.context() as patch:
        patch.setattr(sys, "stdout", screen)
        assert main(["kubernetes", "newest-backup"]) == 2
    assert b"not for a terminal" in capsysbinary.readouterr().err


@pytest.mark.parametrize("words", [[], ["--at=24:00"], ["--at=3"], ["--now", "--keep=0"]])
def test_wrong_arguments_are_refused(paths, words):
    assert main(["kubernetes", "backups", *words]) == 2


@pytest.mark.slow
def test_real_backups_with_absent_nodes_and_none_is_deleted_when_the_cluster_is_gone(
    paths, tmp_path
):
    cluster = GuardedCluster(tmp_path)
    program = (
        "import sys; from pathlib import Path; "
        "from raftpi.cli.commands import kubernetes_backups as k; "
        "from raftpi.cli.main import main; P = k.Paths; "
        "k.Paths = lambda: P(secret=Path('secret'), backups=Path('backups')); "
        "sys.exit(main(['kubernetes', 'backups', '--at=03:00', '--keep=1']))"
    )
    with ExitStack() as stack:
        stack.callback(cluster.stop)
        cluster.start()
        wait_until_whole(cluster)
        with Client(key=cluster.key_file("anna")) as client:
            client.put("key", "1")
        cluster.create_nodes(4)  # only the Secret lists it: no daemon is reloaded
        write_key(paths.secret / "admin.key", cluster.clients["anna"], mode=0o440)
        (paths.secret / "trusted.toml").write_text(format_trust(cluster.trust()))
        foreign = save(paths.backups, 1)
        daily = subprocess.Popen(
            [sys.executable, "-c", program],
            cwd=tmp_path,
            env=os.environ | {"RAFTPI_LOG_FORMAT": "json"},
            stderr=subprocess.PIPE,
        )
        stack.enter_context(daily)
        stack.callback(daily.kill)
        _, saved = (json.loads(daily.stderr.readline()) for _ in range(2))
        assert (saved["node"], saved["level"]) == ("kv-backup", "info")
        assert copies_in(paths.backups)[1].path.name in saved["message"]
        daily.terminate()
        assert daily.wait(20) == 0
        assert main(["kubernetes", "backups", "--now", "--keep=1"]) == 0
    before = [copy.path for copy in copies_in(paths.backups)]
    assert (before[0], [read_backup(path).count for path in before]) == (foreign, [2, 1])
    assert main(["kubernetes", "backups", "--now", "--keep=1"]) != 0
    assert [copy.path for copy in copies_in(paths.backups)] == before
