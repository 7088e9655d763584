"""The reference state and the product's state machine agree on random commands."""

import pytest

from raftpi.command import CompareAndSwap, Delete, Operation, Put, Stamp, pack_command
from raftpi.coordination import (
    ClientCommand,
    DeletePrefix,
    EndLease,
    ExpireLeases,
    Lock,
    LockIsHeld,
    RaiseLevel,
    RevisionIs,
    StateRead,
    Transaction,
    Unlock,
    ValueIs,
    Watch,
    pack_extended,
)
from raftpi.kv.first_state import LastingState, first_blocks
from raftpi.kv.state_machine import KeyValueMachine
from raftpi.raft.log import EntryKind, LogEntry
from raftpi.verification.sim.coordination_checks import CoordinationChecks
from raftpi.verification.sim.reference_state import LeaseRecord, ReferenceState
from raftpi.verification.sim.virtual_time import SeededRandom

COMMAND_COUNT = 300
ELECTION_MAX_US = 300_000
SHORTEST_TTL_MS = 1_500
TERM = 3


def key(rng: SeededRandom) -> bytes:
    return b"k%d" % rng.below(6)


def draw(rng: SeededRandom, state: ReferenceState) -> Operation | ClientCommand:
    """Draw any command of a client; a lease requests a lock only if it has no claim on it."""
    kind, value = rng.below(10), b"%d" % state.index
    lease = rng.pick([*state.leases, 999])
    name = b"l%d" % rng.below(2)
    lock = state.locks.get(name)
    if kind == 0:
        return Put(key=key(rng), value=value, revision=rng.pick((None, None, 0)))
    if kind == 1:
        return CompareAndSwap(key=key(rng), expected=rng.pick((None, value)), value=value)
    if kind == 2:
        return Delete(key=key(rng))
    if kind == 3 and lock is not None and lock.holder is not None:
        return Unlock(name=name, lease=lock.holder.lease, request=lock.holder.revision)
    if kind in (3, 4):
        claims = [] if lock is None else [*lock.queue, lock.holder]
        has_claim = any(one is not None and one.lease == lease for one in claims)
        return EndLease(lease=lease) if has_claim else Lock(name=name, lease=lease, value=value)
    if kind == 5:
        return EndLease(lease=lease, by_owner=rng.happens(0.5))
    if kind == 6:
        return Transaction(ttl_ms=rng.pick((1, 5_000)))
    condition = rng.pick(
        (
            ValueIs(key=key(rng), value=None),
            RevisionIs(key=key(rng), revision=state.index),
            LockIsHeld(name=name, token=rng.pick((state.index, 0 if lock is None else lock.token))),
        )
    )
    keys = rng.sample([b"k%d" % number for number in range(6)], 3)
    return Transaction(
        conditions=(condition,) * rng.below(2),
        operations=rng.pick(
            (
                (DeletePrefix(prefix=b"k1"),),
                (Put(key=keys[0], value=value), Delete(key=keys[1]), Put(key=keys[2], value=value)),
            )
        ),
        lease=lease if rng.happens(0.3) else 0,
        ttl_ms=0,
    )


def entry(index: int, command: bytes, kind: EntryKind) -> LogEntry:
    return LogEntry(index=index, term=TERM, kind=kind, command=command)


def continuing_machine(index: int) -> KeyValueMachine:
    """Return a machine without keys that has a lease which holds all locks."""
    restorer = KeyValueMachine().restorer()
    for block in first_blocks(LastingState(items=(), revision=1), index, b"", 0):
        restorer.take(block)
    return restorer.machine()


@pytest.mark.parametrize("continues", [False, True])
@pytest.mark.parametrize("seed", range(10))
def test_results_changes_and_states_are_those_of_the_state_machine(
    seed: int, continues: bool
) -> None:
    rng = SeededRandom(f"reference {seed}")
    checks = CoordinationChecks(lambda: 0, shortest_ttl_ms=SHORTEST_TTL_MS, drift_ppm=0, late_us=0)
    checks._check_lifetime = lambda *_: None  # type: ignore[method-assign]  # there is no time here
    reference, machine = checks.reference, KeyValueMachine()
    level = 3 if continues else 2 + seed % 2
    raise_level = pack_extended(None, RaiseLevel(level=level))
    if continues:
        machine = continuing_machine(index=1)
        reference.leases[1] = LeaseRecord(ttl_ms=1, ends_with_keys=False)
        reference.all_locks_lease = 1
        checks._renewed_us[1] = 0
    else:
        machine.apply_extended(1, TERM, raise_level)
    checks.committed(entry(1, raise_level, EntryKind.EXTENDED))
    machine.configure(b"", ELECTION_MAX_US)
    stamped: tuple[Stamp, Operation | ClientCommand] | None = None
    for index in range(2, COMMAND_COUNT):
        if rng.happens(0.1):
            leases = tuple(rng.sample([*reference.leases, 999], 3))
            command = pack_extended(None, ExpireLeases(term=rng.pick((TERM, 2)), leases=leases))
            machine.apply_extended(index, TERM, command)
            checks.committed(entry(index, command, EntryKind.EXTENDED))
        else:
            if stamped is None or rng.happens(0.8):  # otherwise it is sent again
                stamp = Stamp(session_id=1, sequence=index, first_pending=index, began_index=1)
                stamped = stamp, draw(rng, reference)
            stamp, drawn = stamped
            if isinstance(drawn, Put | Delete | CompareAndSwap):
                command = pack_command(stamp, drawn)
                result = machine.apply(index, command)
                checks.committed(entry(index, command, EntryKind.COMMAND))
            else:
                command = pack_extended(stamp, drawn)
                result = machine.apply_extended(index, TERM, command)
                checks.committed(entry(index, command, EntryKind.EXTENDED))
            checks.check_command(stamp, result, called_index=stamp.sequence - 1)
        for locks, prefix in ((False, b""), (False, b"k1"), (True, b"")):
            watch = Watch(locks=locks, prefix=prefix, exact=False, after=max(1, index - 5))
            watched = machine.changes_since(watch)
            if watched is None:
                assert not reference.changes(watch, index)
            else:
                checks.check_watched(watch, watched)
            read = StateRead(
                locks=locks, prefix=prefix, exact=False, after_name=b"", revision=index
            )
            checks.check_state(watch, machine.state_page(read))
