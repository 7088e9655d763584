"""The report of `raftpi watch --file`. test_followed_file.py tests when it is due."""

import os
import socket
import subprocess
import sys
import threading
from contextlib import closing
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from raftpi.cli.device_reports import Report, read_reports, report_key
from raftpi.cli.follow import reporter
from raftpi.cli.follow.reporter import Reading, Reporter, ReportWriter
from raftpi.client import WatchEvent
from raftpi.coordination import KeyChange
from raftpi.errors import PermissionDenied, Refused, Timeout
from tests.support.waiting import wait_until
from tests.unit.cli.follow.following import Site

EPOCH = SimpleNamespace(is_over=False)


class Gaps(threading.Event):
    """The gaps between reports. Each lasts until the test ends it."""

    def __init__(self):
        super().__init__()
        self.begun, self.ended = threading.Semaphore(0), threading.Semaphore(0)

    def wait(self, timeout):
        assert timeout == 10
        self.begun.release()
        return not self.ended.acquire(timeout=60)

    def await_one(self):
        assert self.begun.acquire(timeout=60)


@pytest.fixture
def site(tmp_path):
    with closing(Site(tmp_path / "site")) as site:
        yield site


@pytest.fixture
def writer(site):
    writer = ReportWriter(site.client, site.path, 60_000_000)
    writer._closing = Gaps()
    yield writer
    writer._closing.ended.release()
    wait_until(lambda: writer._thread is None, "the end of the thread")


def reported(site):
    return [stored.report.revision for stored in read_reports(site.client)]


def write(writer, revision, epoch=EPOCH):
    writer.write(Report(b"site/", True, revision), epoch)


def test_only_the_newest_report_of_a_gap_is_written(site, writer):
    write(writer, 1)
    writer._closing.await_one()
    write(writer, 2)
    write(writer, 3)
    assert reported(site) == [1]
    writer._closing.ended.release()
    writer._closing.await_one()
    assert (reported(site), len(site.cluster.applied)) == ([3], 2)


def test_a_report_does_not_go_to_the_cluster_that_has_replaced_its_own(site, writer):
    write(writer, 1000, SimpleNamespace(is_over=True))
    writer._closing.await_one()
    assert reported(site) == []


def test_a_report_that_waits_for_a_leader_does_not_follow_its_deletion(site, monkeypatch):
    writer, read = ReportWriter(site.client, site.path, 60_000_000), reporter.current_revision

    def read_and_be_ended(*arguments):
        revision = yield from read(*arguments)
        closing = threading.Thread(target=writer.close, kwargs={"deletes": True})
        closing.start()
        closing.join()
        return revision

    monkeypatch.setattr(reporter, "ENDING_S", 0)
    monkeypatch.setattr(reporter, "current_revision", read_and_be_ended)
    write(writer, 1)
    wait_until(writer._closing.is_set, "the end of the command")
    writer._thread.join()
    assert reported(site) == []


@pytest.mark.parametrize(("error", "note_count"), [(Timeout("late"), 0), (Refused("full"), 1)])
def test_a_report_that_fails_is_repeated(site, writer, monkeypatch, capsys, error, note_count):
    with monkeypatch.context() as patch:
        patch.setattr(reporter, "make_call", Mock(side_effect=error))
        write(writer, 1)
        writer._closing.await_one()
    writer._closing.ended.release()
    writer._closing.await_one()
    assert (reported(site), capsys.readouterr().err.count("\n")) == ([1], note_count)


def test_a_missing_right_is_told_once(writer, monkeypatch, capsys):
    monkeypatch.setattr(reporter, "make_call", Mock(side_effect=PermissionDenied("no")))
    write(writer, 1)
    writer._closing.await_one()
    write(writer, 2)
    writer._closing.ended.release()
    writer._closing.await_one()
    assert capsys.readouterr().err.count("may not write raftpi/devices/") == 1


@pytest.mark.parametrize(("key", "count"), [(b"raftpi/devices/pi2/etc", 1), (b"raftpi/other", 2)])
def test_a_report_causes_no_report(key, count):
    writer = Mock()
    one = Reporter(writer, b"raftpi/", is_prefix=True)
    one.tell(Reading(EPOCH, 1), "")
    one.note(WatchEvent(revision=2, changes=(KeyChange(key=key, value=b"", revision=2),)))
    one.tell(Reading(EPOCH, 2), "")
    assert writer.write.call_count == count


@pytest.mark.parametrize(
    ("started", "stays"), [("$$", True), (str(os.getpid()), False)], ids=[0, 1]
)
def test_the_report_stays_only_if_systemd_has_started_this_very_process(site, started, stays):
    site.write({"a": b"1"})
    revision = site.cluster.index
    words = ["watch", "site/", "--file", f"{site.path}/", "--endpoints", site.cluster.endpoints[0]]
    shell = ["sh", "-c", f'INVOCATION_ID=1 SYSTEMD_EXEC_PID={started} exec "$@"', "sh"]
    with subprocess.Popen([*shell, sys.executable, "-m", "raftpi", *words]) as command:
        try:
            wait_until(lambda: reported(site), "the report")
            (stored,) = read_reports(site.client)
        finally:
            command.terminate()
    assert stored.key == report_key(socket.gethostname(), site.path)
    assert stored.report == Report(b"site/", True, revision, applied=revision)
    assert reported(site) == [revision] * stays
