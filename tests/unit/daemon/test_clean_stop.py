"""A clean stop stores the ages of long leases, and succeeds also if it cannot."""

import errno
import logging
import threading

import pytest

from raftpi.command import Put, Stamp
from raftpi.coordination import Transaction, pack_extended
from raftpi.daemon.disk_thread import DiskThread
from raftpi.storage.real_disk import storage_error
from raftpi.system import clock
from tests.unit.daemon.one_daemon import OneDaemon

MINUTE_US = 60_000_000


class NoClient:
    def send(self, _replies):
        return ()


@pytest.fixture
def daemon(tmp_path):
    return OneDaemon(tmp_path)


def put(daemon, minutes):
    stamp = Stamp(session_id=1, sequence=1, first_pending=1, began_index=0)
    command = Transaction(operations=(Put("code", "1234"),), ttl_ms=minutes * 60_000)
    daemon.node.submit([((NoClient(), b"", 1), pack_extended(stamp, command))], clock.now_us())
    yield lambda: daemon.node.machine.lease_count


def test_the_time_before_each_stop_counts_and_the_time_after_it_does_not(daemon):
    left = []

    def twenty_minutes():
        if not left:
            yield from put(daemon, 100)
        node = daemon.node
        yield lambda: node._ages.term == node.raft.current_term and node._ages._is_announced
        left.append(node._leases.left_us(node.machine.newest_long_lease, clock.now_us()))
        daemon.skip(20 * MINUTE_US)

    for _ in range(3):
        daemon.run(twenty_minutes)
        daemon.skip(7 * MINUTE_US)
    assert [one // MINUTE_US for one in left] == [99, 79, 59]


def test_nothing_is_written_without_a_long_lease(daemon):
    daemon.run(lambda: put(daemon, 10))
    assert not list(daemon.config.node.data.glob("lease-ages*"))


@pytest.mark.parametrize(("number", "warning_count"), [(errno.ENOSPC, 0), (errno.EIO, 1)])
def test_a_full_or_failing_disk_does_not_fail_the_stop(daemon, monkeypatch, number, warning_count):
    errors = [storage_error("write", "lease-ages", OSError(number, "no"))]

    def fail(*_):
        raise errors.pop()

    monkeypatch.setattr("raftpi.storage.ages_file.replace_file", fail)
    daemon.run(lambda: put(daemon, 11))
    assert (errors, daemon.lines()[-1]) == ([], "pi1 stopped")
    assert sum("expire later" in line for line in daemon.lines(logging.WARNING)) == warning_count


def test_a_hanging_disk_does_not_fail_the_stop_and_the_directory_stays_locked(daemon, monkeypatch):
    gate, close = threading.Event(), DiskThread.close
    monkeypatch.setattr("raftpi.storage.ages_file.replace_file", lambda *_: gate.wait())
    daemon.close_timeout_s = 0.05
    monkeypatch.setattr(DiskThread, "close", lambda self, _timeout_s: close(self, 60))
    daemon.run(lambda: put(daemon, 11))
    gate.set()
    disk_thread = daemon.loop._disk_thread
    assert disk_thread.close(60) and disk_thread._log._lock is not None
    disk_thread._log.close()
    assert daemon.lines()[-2].endswith("expire later: the disk does not respond")
