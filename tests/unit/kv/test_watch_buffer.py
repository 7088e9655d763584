"""The history of changes, and the pages of the state, as watches read them."""

from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftpi.command import Put, Stamp, pack_command
from raftpi.coordination import (
    KeyChange,
    LeasedKey,
    Lock,
    LockState,
    StateRead,
    Transaction,
    Watch,
    Watched,
    pack_watched,
    unpack_state_page,
)
from raftpi.kv import watch_buffer
from raftpi.kv.state_machine import KeyValueMachine
from raftpi.kv.store import ANSWER_BYTES, ANSWER_ITEMS
from tests.unit.kv.extended import Driver
from tests.unit.kv.machines import STEPS_OF_LEVEL_2, Step, blocks_of, do, restored_from


def state(machine: KeyValueMachine, *, locks: bool, prefix: bytes = b"") -> dict[bytes, object]:
    """Return all keys or locks, read in pages."""
    found: dict[bytes, object] = {}
    name, has_more = b"", True
    while has_more:
        page = machine.state_page(
            StateRead(locks=locks, prefix=prefix, exact=False, after_name=name, revision=0)
        )
        for lock in page.locks:
            found[name := lock.name] = (lock.revision, lock.lease, lock.request, lock.value)
        for key in page.keys:
            found[name := key.key] = (key.revision, key.value)
        has_more = page.has_more
    return found


@given(steps=STEPS_OF_LEVEL_2, every=st.integers(1, 7), prefix=st.sampled_from([b"", b"a", b"l"]))
@settings(max_examples=50, deadline=None)
@pytest.mark.slow
def test_the_state_follows_from_the_changes(steps: list[Step], every: int, prefix: bytes) -> None:
    machine = KeyValueMachine()
    keys: dict[bytes, object] = {}
    locks: dict[bytes, object] = {}
    after = 0
    for number, step in enumerate(steps, start=1):
        before = (state(machine, locks=False), state(machine, locks=True))
        do(machine, 2 * number, step)
        names = machine.take_changed_names()
        for is_lock in (False, True):
            now = state(machine, locks=is_lock)
            changed = {name for name, _ in before[is_lock].items() ^ now.items()}
            assert changed <= set(names[is_lock])
        if number % every:
            continue
        revision = 2 * number
        watched = machine.changes_since(Watch(locks=False, prefix=prefix, exact=False, after=after))
        for key in watched.keys if watched else ():
            assert after < key.revision <= revision
            if key.value is None:
                del keys[key.key]
            else:
                keys[key.key] = (key.revision, key.value)
        watched = machine.changes_since(Watch(locks=True, prefix=prefix, exact=False, after=after))
        for lock in watched.locks if watched else ():
            assert after < lock.revision <= revision
            if lock.token:
                locks[lock.name] = (lock.revision, lock.lease, lock.request, lock.value)
            else:
                del locks[lock.name]
        assert keys == state(machine, locks=False, prefix=prefix)
        assert locks == state(machine, locks=True, prefix=prefix)
        after = revision


def test_only_wanted_changes_are_reported() -> None:
    driver = Driver()
    for key in (b"a", b"ab", b"b"):
        driver.plain(Put(key=key, value=b"v"))
    ab = KeyChange(key=b"ab", value=b"v", revision=3)
    a = KeyChange(key=b"a", value=b"v", revision=2)
    assert driver.changes(prefix=b"a") == Watched(revision=4, keys=(a, ab))
    assert driver.changes(prefix=b"a", exact=True) == Watched(revision=4, keys=(a,))
    assert driver.changes(2, prefix=b"a") == Watched(revision=4, keys=(ab,))
    assert driver.changes(3, prefix=b"a") is None
    assert driver.changes(99) is None
    assert driver.changes(locks=True) is None


def test_a_repeated_put_is_no_change() -> None:
    machine = KeyValueMachine()
    one = pack_command(Stamp(1, 1, 1, 0), Put(key=b"a", value=b"1"))
    other = pack_command(Stamp(2, 1, 1, 0), Put(key=b"a", value=b"2"))
    machine.apply_all(1, [one, other, one])
    watched = machine.changes_since(Watch(locks=False, prefix=b"", exact=False, after=0))
    assert watched is not None
    assert [change.revision for change in watched.keys] == [1, 2]


def test_the_oldest_changes_are_forgotten() -> None:
    driver = Driver()
    for _ in range(watch_buffer.BUFFER_COUNT + 5):
        driver.plain(Put(key=b"k", value=b"v"))
    assert driver.changes(1) == Watched(revision=driver.index, is_reset=True)
    begin = driver.machine._watch_buffer.begin
    assert driver.changes(begin - 1) == Watched(revision=driver.index, is_reset=True)
    assert driver.index - begin > watch_buffer.BUFFER_COUNT // 2
    watched = driver.changes(begin)
    assert watched is not None
    assert watched.keys[0].revision == begin + 1


def test_large_values_are_forgotten_earlier_but_never_the_latest() -> None:
    driver = Driver()
    for size_bytes in (3_000_000, 3_000_000, 9_000_000):
        driver.plain(Put(key=b"k", value=b"v" * size_bytes))
        assert len(driver.key_changes(driver.index - 1)) == 1
        watched = driver.changes(driver.index - 2)
        assert watched is not None
        assert watched.is_reset == (driver.index > 2)


def test_the_history_begins_at_a_snapshot() -> None:
    driver = Driver()
    driver.plain(Put(key=b"k", value=b"v"))
    restored = restored_from(blocks_of(driver.machine.view()))
    assert restored.take_changed_names() == ([], [])
    everything = Watch(locks=False, prefix=b"", exact=False, after=driver.index)
    assert restored.changes_since(everything) is None
    earlier = replace(everything, after=driver.index - 1)
    assert restored.changes_since(earlier) == Watched(revision=driver.index, is_reset=True)


def test_a_revision_is_never_divided() -> None:
    driver = Driver()
    together = tuple(Put(key=b"k%d" % number, value=b"") for number in range(ANSWER_ITEMS - 1))
    for _ in range(3):
        driver.run(Transaction(operations=together))
    first = driver.changes()
    assert first is not None
    assert (first.revision, len(first.keys)) == (3, 2 * len(together))
    second = driver.changes(first.revision)
    assert second is not None
    assert (second.revision, len(second.keys)) == (4, len(together))


def test_an_answer_is_not_much_longer_than_its_limit() -> None:
    driver = Driver()
    for _ in range(4):
        driver.plain(Put(key=b"k", value=b"v" * (ANSWER_BYTES * 2 // 3)))
    watched = driver.changes()
    assert watched is not None
    assert (watched.revision, len(watched.keys)) == (3, 2)


def test_pages_of_locks_and_single_names() -> None:
    driver = Driver()
    lease = driver.grant()
    for name in (b"b", b"a", b"ab"):
        driver.put(name)
        driver.run(Lock(name=name, lease=lease))
    assert [lock.name for lock in driver.page(locks=True).locks] == [b"a", b"ab", b"b"]
    assert [lock.name for lock in driver.page(locks=True, after=b"a").locks] == [b"ab", b"b"]
    for is_lock in (False, True):
        for name, count in ((b"a", 1), (b"c", 0)):
            page = driver.machine.state_page(
                StateRead(locks=is_lock, prefix=name, exact=True, after_name=b"", revision=90)
            )
            found: tuple[KeyChange | LockState, ...] = (*page.keys, *page.locks)
            assert (len(found), page.has_more, page.revision) == (count, False, 90)


def test_keys_of_leases_count_as_deleted_if_only_lasting_ones_are_wanted() -> None:
    driver = Driver()
    for key in (b"a", b"b", b"c"):
        driver.plain(Put(key=key, value=b"old"))
    lease = driver.grant()
    after = driver.put(b"b", b"leased", lease=lease)
    driver.put(b"d", b"leased", ttl_ms=5_000)
    driver.put(b"d", b"lasting")
    driver.put(b"c", b"leased", lease=lease)
    driver.plain(Put(key=b"c", value=b"lasting"))
    driver.put(b"a", b"leased", lease=lease)
    lasting = {b"a": None, b"b": None, b"c": b"lasting", b"d": b"lasting"}

    read = StateRead(locks=False, prefix=b"", exact=False, after_name=b"", revision=0, lasting=True)
    assert {key.key: key.value for key in driver.machine.state_page(read).keys} == lasting
    watch = Watch(locks=False, prefix=b"", exact=False, after=after - 1, lasting=True)
    watched = driver.machine.changes_since(watch)
    assert watched is not None
    assert {key.key: key.value for key in watched.keys} == lasting
    assert driver.content()[b"b"] == b"leased"


def test_keys_come_with_their_leases_if_these_are_wanted():
    driver = Driver()
    renewed = driver.grant()
    driver.put(b"a", b"1", lease=renewed)
    timed = driver.put(b"b", b"2", ttl_ms=5_000)
    driver.put(b"c", b"3", lease=timed)
    driver.put(b"d", b"4")
    expected = (
        LeasedKey(key=b"a", value=b"1", revision=timed - 1, lease=renewed, ttl_ms=0),
        LeasedKey(key=b"b", value=b"2", revision=timed, lease=timed, ttl_ms=5_000),
        LeasedKey(key=b"c", value=b"3", revision=timed + 1, lease=timed, ttl_ms=5_000),
        KeyChange(key=b"d", value=b"4", revision=timed + 2),
    )
    names = {"locks": False, "prefix": b"", "exact": False, "with_leases": True}
    page = driver.machine.state_page(StateRead(**names, after_name=b"", revision=0))
    assert unpack_state_page(pack_watched(page)).keys == expected
    driver.expire(timed)
    assert driver.machine.changes_since(Watch(**names, after=timed - 2)).keys[:4] == expected


def test_all_leases_are_listed_in_pages():
    driver = Driver()
    leases = [driver.grant() for _ in range(1100)]
    first = driver.machine.leases_after(0)
    assert (first, driver.machine.leases_after(first[-1])) == (leases[:1000], leases[1000:])
    assert driver.machine.leases_after(leases[-1]) == []
