"""The first state of a cluster that continues another one."""

import pytest

from raftpi.command import Item, Put, SessionExpired, Stamp, pack_command, unpack_result
from raftpi.coordination import Changed, EndLease, Lock, LockRequested, NoLease, Transaction, Unlock
from raftpi.errors import ProtocolError
from raftpi.kv.first_state import LastingState, first_blocks, locks_held_ms
from raftpi.kv.leases import UNKNOWN_HOLDER
from raftpi.kv.state_machine import KeyValueMachine
from tests.unit.kv.extended import Driver
from tests.unit.kv.machines import blocks_of, restored_from

INDEX = 1 << 40
ELECTION_MAX_US = 300_000
ITEMS = (Item(key=b"a", value=b"1", revision=3), Item(key=b"b", value=b"2" * 70_000, revision=9))


def state(*items: Item, longest_ttl_ms: int = 0) -> LastingState:
    return LastingState(items=items, revision=9, longest_ttl_ms=longest_ttl_ms)


class LaterDriver(Driver):
    """A client whose session began in the new cluster."""

    def stamp(self) -> Stamp:
        return Stamp(1, self.index, self.index, INDEX)


def driver(lasting: LastingState) -> Driver:
    """Return a machine that begins with this state."""
    one = LaterDriver()
    one.machine = restored_from(list(first_blocks(lasting, INDEX, b"", ELECTION_MAX_US)))
    one.machine.configure(b"", ELECTION_MAX_US)
    one.index = INDEX
    return one


def test_keys_keep_their_values_and_revisions() -> None:
    many = [Item(key=b"k%04d" % n, value=b"v", revision=n % 9 + 1) for n in range(1500)]
    machine = driver(state(*ITEMS, *many)).machine
    assert tuple(machine.lasting_items()) == (*ITEMS, *many)
    assert machine.level == 3
    assert machine.lease_count == 1


def test_commands_that_the_earlier_cluster_may_have_run_do_not_run_again() -> None:
    machine = driver(state()).machine

    def put(began_index: int) -> object:
        stamp = Stamp(began_index, 1, 1, began_index)
        return unpack_result(
            machine.apply(machine_index(), pack_command(stamp, Put(key=b"k", value=b"v")))
        )

    indexes = iter((INDEX + 1, INDEX + 2))

    def machine_index() -> int:
        return next(indexes)

    assert put(began_index=9) == SessionExpired()
    assert put(began_index=INDEX) != SessionExpired()


def test_every_lock_is_held_until_the_time_of_lost_locks_is_over() -> None:
    one = driver(state(longest_ttl_ms=60_000))
    assert one.machine.lease_ttls() == {INDEX: 63_158_000}
    lease = one.grant()
    asked = one.run(Lock(name=b"l", lease=lease, value=b"me"))
    assert asked == LockRequested(revision=one.index, token=0)
    held = one.lock(b"l")
    assert held is not None
    assert (held.value, held.lease, held.waiting_count) == (UNKNOWN_HOLDER, INDEX, 1)
    given_up = one.run(Lock(name=b"m", lease=lease, value=b"me"))
    assert isinstance(given_up, LockRequested)
    one.run(Unlock(name=b"m", lease=lease, request=given_up.revision))
    one.machine = restored_from(blocks_of(one.machine.view()))
    one.expire(INDEX)
    got = one.lock(b"l")
    assert got is not None
    assert (got.token, got.lease, got.value) == (one.index, lease, b"me")
    assert one.lock(b"m") is None
    free = one.run(Lock(name=b"n", lease=lease, value=b"me"))
    assert free == LockRequested(revision=one.index, token=one.index)


def test_no_client_can_use_the_lease_that_holds_all_locks() -> None:
    one = driver(state())
    assert one.run(EndLease(lease=INDEX)) == NoLease()
    assert one.run(Lock(name=b"l", lease=INDEX, value=b"")) == NoLease()
    assert one.run(Transaction(operations=(Put(key=b"k", value=b""),), lease=INDEX)) == NoLease()
    assert not one.machine.is_renewable(INDEX)


def test_the_longest_time_to_live_is_that_of_leases_with_locks() -> None:
    one = Driver()
    short, long = one.grant(5_000), one.grant(90_000)
    one.grant(1_000_000)
    assert one.machine.longest_ttl_ms == 10_000
    for lease in (long, short):
        one.run(Lock(name=b"l", lease=lease, value=b""))
    one.run(EndLease(lease=long))
    restored = restored_from(blocks_of(one.machine.view()))
    assert (one.machine.longest_ttl_ms, restored.longest_ttl_ms) == (90_000, 90_000)


def test_the_longest_time_to_live_includes_leases_that_wait_for_a_lock() -> None:
    """A waiter may have got the lock in entries that a recovery loses."""
    cluster = Driver()
    for ttl_ms in (5_000, 90_000):
        cluster.run(Lock(name=b"l", lease=cluster.grant(ttl_ms), value=b""))
    restored = restored_from(blocks_of(cluster.machine.view()))
    assert (cluster.machine.longest_ttl_ms, restored.longest_ttl_ms) == (90_000, 90_000)


def test_the_longest_time_to_live_does_not_grow_with_each_recovery() -> None:
    one = driver(state(longest_ttl_ms=60_000))
    one.run(Lock(name=b"l", lease=one.grant(5_000), value=b""))
    assert one.machine.longest_ttl_ms == 60_000


@pytest.mark.parametrize(
    ("longest_ttl_ms", "election_max_us", "expected_ms"),
    [(0, 300_000, 10_527), (60_000, 300_000, 63_158), (0, 6_000_000, 31_579)],
)
def test_how_long_no_lock_is_granted(
    longest_ttl_ms: int, election_max_us: int, expected_ms: int
) -> None:
    assert locks_held_ms(longest_ttl_ms, election_max_us) == expected_ms


@pytest.mark.parametrize(
    "items",
    [
        (ITEMS[1], ITEMS[0]),
        (ITEMS[0], ITEMS[0]),
        (Item(key=b"a", value=b"", revision=10),),
        (Item(key=b"a", value=b"", revision=0),),
    ],
)
def test_malformed_keys_are_refused(items: tuple[Item, ...]) -> None:
    with pytest.raises(ProtocolError, match="the key b'a'"):
        list(first_blocks(state(*items), INDEX, b"", ELECTION_MAX_US))


def test_keys_of_leases_do_not_last() -> None:
    one = Driver()
    one.put(b"gone", ttl_ms=5_000)
    one.put(b"stays")
    assert [item.key for item in one.machine.lasting_items()] == [b"stays"]
    assert isinstance(one.machine, KeyValueMachine)
    assert isinstance(one.run(Transaction(ttl_ms=1)), Changed)
