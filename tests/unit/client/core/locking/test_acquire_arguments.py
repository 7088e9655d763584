"""`acquire(blocking=, timeout=)`, with both clients."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from raftpi.errors import LockTaken, Unavailable, UsageError
from tests.support.waiting import wait_until

LIMITS = ({"blocking": False}, {"timeout": 0}, {"timeout": 0.02})


def test_a_taken_lock_gives_false_and_the_queue_is_left(client) -> None:
    first, second = client.lock("heater", 30), client.lock("heater", 30)
    for limit in LIMITS:
        assert first.acquire(**limit) is True
        assert second.acquire(**limit) is False
        assert first.acquire(**limit) is False
        assert (first.is_held, second.is_held) == (True, False)
        first.release()
        assert client.locks() == []
        first, second = second, first


def test_the_timeout_replaces_wait_s_for_one_call(client) -> None:
    lock = client.lock("heater", 30, wait_s=0)
    with ThreadPoolExecutor(1) as pool:
        with client.lock("heater", 30):
            assert lock.acquire(False) is False
            with pytest.raises(LockTaken):
                lock.acquire()
            waiting = pool.submit(lock.acquire, True, 30)
            wait_until(lambda: client.locks()[0].waiting_count == 1)
        assert waiting.result() is True


def test_a_cluster_without_a_leader_is_not_a_taken_lock(cluster, make_client) -> None:
    cluster.leader = 0
    with make_client(cluster.endpoints, timeout_s=0.05) as client, pytest.raises(Unavailable):
        client.lock("heater").acquire(blocking=False)


def test_wrong_arguments_are_refused(cluster, client) -> None:
    for arguments in ((False, 1), (True, -2), (True, "1"), (5,), (None,)):
        with pytest.raises(UsageError):
            client.lock("heater").acquire(*arguments)
    assert cluster.applied == []
