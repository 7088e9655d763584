"""Leases with their keys and locks, and what the leader learns of them."""

import pytest

from raftpi.command import Delete, Malformed, Put
from raftpi.coordination import (
    TRANSACTION_COUNT,
    Changed,
    EndLease,
    ExpireLeases,
    KeyChange,
    Lock,
    LockRequested,
    LockState,
    NoLease,
    Transaction,
    Unlock,
)
from tests.unit.kv.extended import TERM, Driver
from tests.unit.kv.machines import blocks_of, restored_from


def test_at_level_2_the_id_of_a_lease_is_the_revision_of_its_grant() -> None:
    driver = Driver(election_max_us=300_001, cluster_id=77, level=2)
    assert driver.run(Transaction(ttl_ms=9_000)) == Changed(revision=2, ttl_ms=9_000)
    # The shortest time to live is five election timeouts.
    assert driver.run(Transaction(ttl_ms=1)) == Changed(revision=3, ttl_ms=1501)
    assert driver.machine.lease_ttls() == {2: 9_000_000, 3: 1_501_000}


def test_the_keys_of_a_lease_are_deleted_when_it_ends() -> None:
    driver = Driver()
    lease = driver.grant()
    for key in (b"b", b"a", b"c", b"d", b"e"):
        driver.put(key, lease=lease)
    driver.put(b"other")
    driver.plain(Put(key=b"c", value=b"plain"))
    driver.put(b"d", b"without a lease")
    driver.plain(Delete(key=b"e"))
    driver.plain(Put(key=b"e", value=b"again"))
    driver.expire(lease)
    assert list(driver.content()) == [b"c", b"d", b"e", b"other"]
    assert driver.key_changes(driver.index - 1) == (
        KeyChange(key=b"a", value=None, revision=driver.index, is_expired=True),
        KeyChange(key=b"b", value=None, revision=driver.index, is_expired=True),
    )


@pytest.mark.parametrize("how", ["put", "delete", "transaction", "other lease"])
def test_a_lease_for_a_key_ends_with_it(how: str) -> None:
    driver = Driver()
    lease = driver.put(b"k", ttl_ms=5_000)
    driver.put(b"k", b"2", lease=lease)
    assert list(driver.machine.lease_ttls()) == [lease]
    if how == "put":
        driver.plain(Put(key=b"k", value=b"plain"))
    elif how == "delete":
        driver.plain(Delete(key=b"k"))
    elif how == "transaction":
        driver.put(b"k")
    else:
        driver.put(b"k", ttl_ms=5_000)
    assert lease not in driver.machine.lease_ttls()
    assert driver.machine.take_lease_changes()[1] == [lease]


def test_a_lease_that_was_granted_alone_outlives_its_keys() -> None:
    driver = Driver()
    lease = driver.grant()
    driver.put(b"k", lease=lease)
    driver.plain(Delete(key=b"k"))
    assert list(driver.machine.lease_ttls()) == [lease]


def test_a_lease_with_a_lock_does_not_end_with_its_key() -> None:
    """Its owner trusts the lock for the whole time to live."""
    driver = Driver()
    lease = driver.put(b"k", ttl_ms=5_000)
    driver.run(Lock(name=b"l", lease=lease))
    driver.plain(Delete(key=b"k"))
    lock = driver.lock(b"l")
    assert lock is not None
    assert lock.lease == lease


def test_only_so_many_keys_belong_to_one_lease() -> None:
    driver = Driver()
    keys = tuple(Put(key=b"%d" % number, value=b"") for number in range(TRANSACTION_COUNT))
    driver.run(Transaction(operations=keys, ttl_ms=5_000))
    lease = driver.index
    assert driver.run(Transaction(operations=keys[:5], lease=lease)) == Changed(
        revision=driver.index, count=5
    )
    one_more = Transaction(operations=(Put(key=b"more", value=b""),), lease=lease)
    reason = "more than 1000 keys would belong to the lease"
    assert driver.run(one_more) == Malformed(reason=reason)


def test_waiters_get_a_lock_in_their_order() -> None:
    driver = Driver()
    leases = [driver.grant() for _ in range(3)]
    answers = [driver.run(Lock(name=b"l", lease=lease, value=b"%d" % lease)) for lease in leases]
    assert answers == [
        LockRequested(revision=5, token=5),
        LockRequested(revision=6, token=0),
        LockRequested(revision=7, token=0),
    ]
    first = LockState(
        name=b"l",
        revision=5,
        token=5,
        lease=leases[0],
        request=5,
        value=b"%d" % leases[0],
        waiting_count=2,
    )
    assert driver.lock(b"l") == first
    assert driver.run(Unlock(name=b"l", lease=leases[0], request=5)) == Changed(revision=8)
    second = LockState(
        name=b"l",
        revision=8,
        token=8,
        lease=leases[1],
        request=6,
        value=b"%d" % leases[1],
        waiting_count=1,
    )
    assert driver.lock(b"l") == second
    driver.run(EndLease(lease=leases[1]))
    driver.run(Unlock(name=b"l", lease=leases[2], request=7))
    assert driver.lock(b"l") is None
    watched = driver.changes(locks=True)
    assert watched is not None
    assert [(lock.revision, lock.lease) for lock in watched.locks] == [
        (5, leases[0]),
        (8, leases[1]),
        (9, leases[2]),
        (10, 0),
    ]


def test_an_old_unlock_does_not_release_a_later_lock() -> None:
    driver = Driver()
    lease = driver.grant()
    driver.run(Lock(name=b"l", lease=lease))
    driver.run(Unlock(name=b"l", lease=lease, request=3))
    driver.run(Lock(name=b"l", lease=lease))
    assert driver.run(Unlock(name=b"l", lease=lease, request=3)) == Changed(revision=6)
    lock = driver.lock(b"l")
    assert lock is not None
    assert lock.token == 5


def test_a_lease_requests_a_lock_only_once() -> None:
    driver = Driver()
    lease = driver.grant()
    driver.run(Lock(name=b"l", lease=lease))
    answer = driver.run(Lock(name=b"l", lease=lease))
    assert answer == Malformed(reason="the lease has requested this lock already")


def test_a_lease_leaves_the_queue_when_it_ends() -> None:
    driver = Driver()
    leases = [driver.grant() for _ in range(3)]
    for lease in leases:
        driver.run(Lock(name=b"l", lease=lease))
    driver.expire(leases[1])
    assert driver.changes(driver.index - 1, locks=True) is None
    driver.run(Unlock(name=b"l", lease=leases[0], request=5))
    lock = driver.lock(b"l")
    assert lock is not None
    assert (lock.lease, lock.waiting_count) == (leases[2], 0)


@pytest.mark.parametrize("order", [(0, 1), (1, 0)])
def test_leases_that_end_together_get_no_lock_from_each_other(order: tuple[int, int]) -> None:
    driver = Driver()
    leases = [driver.grant() for _ in range(3)]
    for lease in leases:
        driver.run(Lock(name=b"l", lease=lease))
    driver.expire(*(leases[place] for place in order), leases[0], 999)
    watched = driver.changes(driver.index - 1, locks=True)
    assert watched is not None
    assert [(lock.token, lock.lease) for lock in watched.locks] == [(driver.index, leases[2])]


def test_the_end_counted_in_another_term_is_ignored() -> None:
    driver = Driver()
    lease = driver.grant()
    driver.lead(ExpireLeases(term=TERM, leases=(lease,)), term=TERM + 1)
    assert driver.machine.is_renewable(lease)


def test_a_lease_ended_by_somebody_else_is_only_renewed_no_more() -> None:
    driver = Driver()
    lease = driver.grant()
    driver.put(b"k", lease=lease)
    assert driver.machine.is_renewable(lease)
    assert driver.run(EndLease(lease=lease, by_owner=False)) == Changed(revision=4)
    assert not driver.machine.is_renewable(lease)
    assert driver.content() == {b"k": b"v"}
    assert driver.run(EndLease(lease=lease)) == Changed(revision=5, count=1)
    assert driver.content() == {}


def test_nothing_works_with_a_lease_that_has_ended() -> None:
    driver = Driver()
    lease = driver.grant()
    driver.expire(lease)
    assert not driver.machine.is_renewable(lease)
    commands = [
        Lock(name=b"l", lease=lease),
        Unlock(name=b"l", lease=lease, request=2),
        EndLease(lease=lease),
        EndLease(lease=lease, by_owner=False),
        Transaction(lease=lease),
    ]
    assert [driver.run(command) for command in commands] == [NoLease()] * len(commands)


def test_the_leader_learns_which_leases_begin_and_end() -> None:
    driver = Driver()
    first, second = driver.grant(), driver.grant(6_000)
    driver.run(EndLease(lease=first))
    assert driver.machine.take_lease_changes() == ([(second, 6_000_000)], [first])
    assert driver.machine.take_lease_changes() == ([], [])


def test_the_size_returns_to_what_it_was() -> None:
    driver = Driver()
    driver.plain(Put(key=b"k", value=b"v"))
    before = driver.machine.size_bytes
    leases = [driver.grant() for _ in range(3)]
    for lease in leases:
        driver.put(b"key of %d" % lease, lease=lease)
        driver.run(Lock(name=b"l", lease=lease, value=b"value"))
    restored = restored_from(blocks_of(driver.machine.view()))
    assert restored.size_bytes == driver.machine.size_bytes > before
    driver.expire(*leases)
    assert driver.machine.size_bytes == before
