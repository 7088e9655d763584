"""Transactions: all operations or none."""

import pytest

from raftpi.command import Delete, Malformed, Put, SessionExpired, Stamp, unpack_result
from raftpi.coordination import (
    FEATURE_LEVEL,
    TRANSACTION_COUNT,
    Changed,
    ConditionFailed,
    DeletePrefix,
    KeyChange,
    Lock,
    LockIsHeld,
    NoLease,
    RaiseLevel,
    RevisionIs,
    Transaction,
    TransactionCondition,
    ValueIs,
    pack_extended,
)
from raftpi.errors import NewerVersion
from raftpi.kv.state_machine import KeyValueMachine
from tests.unit.kv.extended import TERM, Driver


def put(key: bytes, value: bytes = b"v") -> Put:
    return Put(key=key, value=value)


def test_the_operations_run_in_their_order() -> None:
    driver = Driver()
    driver.put(b"a")
    operations = (put(b"b"), Delete(key=b"b"), put(b"c", b"1"), put(b"c", b"2"), Delete(key=b"a"))
    result = driver.run(Transaction(operations=operations))
    assert result == Changed(revision=driver.index, count=2)
    assert driver.content() == {b"c": b"2"}
    # A key that changed twice is reported once, and one that is as before is not reported.
    assert driver.key_changes(driver.index - 1) == (
        KeyChange(key=b"a", value=None, revision=driver.index),
        KeyChange(key=b"c", value=b"2", revision=driver.index),
    )


@pytest.mark.parametrize(
    ("condition", "holds"),
    [
        (ValueIs(key=b"k", value=b"v"), True),
        (ValueIs(key=b"k", value=b""), False),
        (ValueIs(key=b"k", value=None), False),
        (ValueIs(key=b"no", value=None), True),
        (ValueIs(key=b"no", value=b""), False),
        (RevisionIs(key=b"k", revision=2), True),
        (RevisionIs(key=b"k", revision=0), False),
        (RevisionIs(key=b"no", revision=0), True),
        (LockIsHeld(name=b"lock", token=4), True),
        (LockIsHeld(name=b"lock", token=5), False),
        (LockIsHeld(name=b"no", token=4), False),
        (LockIsHeld(name=b"no", token=0), False),
    ],
)
def test_nothing_changes_if_a_condition_fails(condition: TransactionCondition, holds: bool) -> None:
    driver = Driver()
    assert driver.put(b"k") == 2
    lease = driver.grant()
    driver.run(Lock(name=b"lock", lease=lease))
    always = ValueIs(key=b"other", value=None)
    result = driver.run(
        Transaction(conditions=(always, condition), operations=(put(b"new"),), ttl_ms=1)
    )
    if holds:
        assert result == Changed(revision=5, count=1, ttl_ms=1)
    else:
        assert result == ConditionFailed(position=1)
        assert driver.content() == {b"k": b"v"}
        assert set(driver.machine.lease_ttls()) == {lease}


def test_a_prefix_is_deleted_with_what_the_transaction_has_written_below_it() -> None:
    driver = Driver()
    for key in (b"a", b"b", b"b1", b"b2", b"c"):
        driver.put(key)
    operations = (put(b"b3"), DeletePrefix(prefix=b"b"), put(b"b4"))
    assert driver.run(Transaction(operations=operations)) == Changed(revision=7, count=4)
    assert list(driver.content()) == [b"a", b"b4", b"c"]


def test_too_many_keys_below_a_prefix_change_nothing() -> None:
    driver = Driver()
    for number in range(TRANSACTION_COUNT + 1):
        driver.plain(put(b"k%04d" % number))
    clear = Transaction(operations=(put(b"a"), DeletePrefix(prefix=b"k")))
    reason = "the transaction would change more than 1000 keys"
    before = driver.machine.digest()
    assert driver.run(clear) == Malformed(reason=reason)
    assert b"a" not in driver.content()
    assert driver.machine.digest() != before  # the session remembers the answer
    driver.plain(Delete(key=b"k0500"))
    # With the key that is written there are still too many.
    assert driver.run(clear) == Malformed(reason=reason)
    driver.plain(Delete(key=b"k0501"))
    assert driver.run(clear) == Changed(revision=driver.index, count=TRANSACTION_COUNT)


@pytest.mark.parametrize(
    ("transaction", "reason"),
    [
        (
            Transaction(operations=(put(b"k"),) * (TRANSACTION_COUNT + 1)),
            "has 1001 conditions and operations, but at most 1000",
        ),
        (Transaction(operations=(put(b""),)), "the key is empty"),
        (
            Transaction(conditions=(LockIsHeld(name=b"", token=1),)),
            "the key is empty",
        ),
        (Transaction(lease=2, ttl_ms=1), "use a lease or grant one, but not both"),
        (Transaction(ttl_ms=2**40), "at most 365 days"),
    ],
)
def test_an_invalid_transaction_is_refused_before_and_after_the_log(
    transaction: Transaction, reason: str
) -> None:
    driver = Driver()
    result = driver.run(transaction)
    assert isinstance(result, Malformed)
    assert reason in result.reason
    assert driver.machine.refusal(pack_extended(driver.stamp(), transaction)) == result.reason


def test_a_repeated_transaction_returns_its_first_answer() -> None:
    machine = Driver().machine
    packed = pack_extended(Stamp(1, 1, 1, 0), Transaction(operations=(put(b"k"),), ttl_ms=5_000))
    first = machine.apply_extended(2, TERM, packed)
    assert machine.growth_bytes(packed) == 0
    assert machine.apply_extended(3, TERM, packed) == first
    assert set(machine.lease_ttls()) == {2}
    machine.apply_extended(4, TERM, pack_extended(Stamp(1, 3, 3, 0), Transaction()))
    assert unpack_result(machine.apply_extended(5, TERM, packed)) == SessionExpired()


def test_an_unknown_lease_changes_nothing() -> None:
    driver = Driver()
    assert driver.run(Transaction(operations=(put(b"k"),), lease=1)) == NoLease()
    assert driver.content() == {}


def test_the_level_must_be_in_force_first() -> None:
    machine = KeyValueMachine()
    packed = pack_extended(Stamp(1, 1, 1, 0), Transaction(operations=(put(b"k"),)))
    answer = unpack_result(machine.apply_extended(1, TERM, packed))
    assert answer == Malformed(reason="the feature level of the cluster is too low")
    assert (machine.level, machine.size_bytes) == (1, 0)


def test_an_unknown_level_stops_the_node() -> None:
    machine = KeyValueMachine()
    said = f"feature level {FEATURE_LEVEL + 1}, .* knows only level {FEATURE_LEVEL}: install"
    with pytest.raises(NewerVersion, match=said):
        machine.apply_extended(1, TERM, pack_extended(None, RaiseLevel(level=FEATURE_LEVEL + 1)))


def test_the_level_never_falls() -> None:
    driver = Driver()
    driver.lead(RaiseLevel(level=1))
    assert driver.machine.level == FEATURE_LEVEL
