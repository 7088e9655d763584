"""Leases and the history, exactly at their boundaries."""

import pytest

from raftpi.command import Delete
from raftpi.coordination import Lock, LockState, Watch
from raftpi.kv.watch_buffer import BUFFER_COUNT, WatchBuffer
from tests.unit.kv.extended import Driver


def test_a_lease_that_waits_for_a_lock_outlives_its_last_key() -> None:
    driver = Driver()
    holder, waiter = driver.grant(), driver.put(b"key", ttl_ms=5_000)
    for lease in (holder, waiter):
        driver.run(Lock(name=b"heater", lease=lease))
    driver.plain(Delete(key=b"key"))
    driver.expire(holder)
    lock = driver.lock(b"heater")
    assert lock is not None
    assert lock.lease == waiter


def overflowed(taken_count: int) -> WatchBuffer:
    """Return a history of one key in each revision, whose names were taken up to a revision."""
    history = WatchBuffer(0)
    for revision in range(1, BUFFER_COUNT + 2):
        history.add([(revision, b"%d" % revision, b"")])
        if revision == taken_count:
            history.take_changed_names()
    return history


@pytest.mark.parametrize("lost_count", [0, 1])
def test_changed_names_are_only_told_if_not_one_revision_is_lost(lost_count: int) -> None:
    begin = overflowed(0).begin
    kept = [b"%d" % revision for revision in range(begin + 1, BUFFER_COUNT + 2)]
    names = overflowed(begin - lost_count).take_changed_names()
    assert names == (None if lost_count else (kept, []))


def test_changes_of_locks_alone_fill_the_buffer() -> None:
    history = WatchBuffer(0)
    watch = Watch(locks=True, prefix=b"other", exact=False, after=0)
    for revision in range(1, BUFFER_COUNT + 2):
        assert history.begin == 0
        history.add((), [LockState(name=b"heater", revision=revision)])
    watched = history.changes_since(watch, BUFFER_COUNT + 1)
    assert watched is not None
    assert watched.is_reset
