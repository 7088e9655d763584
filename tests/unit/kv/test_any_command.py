"""Any command has a result in any state, and a snapshot of that state changes no later result."""

import msgpack
import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from raftpi.command import CompareAndSwap, Delete, Item, Put, Stamp, pack_command, unpack_result
from raftpi.coordination import (
    COORDINATION_LEVEL,
    FEATURE_LEVEL,
    Changed,
    DeletePrefix,
    EndLease,
    ExpireLeases,
    Forget,
    Lock,
    LockIsHeld,
    NoLease,
    RaiseLevel,
    RevisionIs,
    StateRead,
    Transaction,
    Unlock,
    ValueIs,
    Watch,
    pack_extended,
    pack_watched,
    raised_level,
    unpack_extended_result,
)
from raftpi.errors import NewerVersion, ProtocolError
from raftpi.kv.first_state import LastingState, first_blocks
from raftpi.kv.state_machine import MALFORMED, KeyValueMachine
from raftpi.kv.validation import TTL_LIMIT_MS, MachineSettings, pack_settings
from tests.support.soak import soak_size
from tests.unit.kv.extended import TERM, Driver
from tests.unit.kv.machines import blocks_of, restored_from

# Where the integers of msgpack, and of the formats, change their size or end.
EDGES = (0, 1, -1, 127, 128, 2**32, 2**63 - 1, 2**63, 2**64 - 2, 2**64 - 1, -(2**63))
NAMES = (b"a", b"ab", b"b", b"\xff")
STEP_COUNT = 80


def nested(depth):
    """Return the encoding of arrays inside each other. A packer refuses more than 511."""
    return b"\x91" * depth + b"\x00"


# The encodings of values that no field should have.
ALIENS = (
    *map(msgpack.packb, (None, True, 1.5, "text", b"abcd", [], [1, 2, 3, 4], {"a": 1}, *EDGES)),
    msgpack.packb(msgpack.ExtType(7, b"abcd")),
    msgpack.packb(msgpack.Timestamp(2**62)),
    b"\x81\x90\x00",  # a map whose key is an array
    b"\xa1\xff",  # text that is not UTF-8
    b"\xdd\xff\xff\xff\xff",  # an array that is longer than the command
    b"\xc1",
    *map(nested, (500, 1_000, 1_020, 5_000)),
)


class Commands:
    """Makes commands whose fields mostly name what exists, and otherwise have any value."""

    def __init__(self, random):
        self.random = random
        self.index = 0
        self.leases = [0]
        self.requests = [0]

    def number(self, *usual):
        if self.random.random() < 0.9:
            return self.random.choice(usual)
        return self.random.choice((*EDGES, self.index, self.random.getrandbits(64)))

    def name(self):
        if self.random.random() < 0.95:
            return self.random.choice(NAMES)
        return self.random.choice((b"", b"x" * 2_000, self.random.randbytes(3)))

    def value(self):
        # The last byte but eight of a stored value tells whether its key has a lease.
        return self.random.choice((b"", b"v", b"\xcf" * 20, b"\xd3" * 20, b"v" * 300))

    def lease(self):
        return self.number(0, *self.leases[-3:], *self.leases[-2:])

    def revision(self):
        return self.number(0, self.index - 1, *self.requests[-4:])

    def stamp(self):
        sequence = self.number(*[self.index] * 9, self.index - 1)
        first_pending = self.number(0, sequence)
        return Stamp(self.number(1, 2, 3, 4), sequence, first_pending, self.number(self.index - 1))

    def some(self, most_count, *makers):
        count = self.random.randint(0, most_count)
        return tuple(self.random.choice(makers)() for _ in range(count))

    def transaction(self, lease, ttl_ms):
        conditions = self.some(
            self.random.choice((0, 0, 2)),
            lambda: ValueIs(key=self.name(), value=self.random.choice((None, self.value()))),
            lambda: RevisionIs(key=self.name(), revision=self.revision()),
            lambda: LockIsHeld(name=self.name(), token=self.revision()),
        )
        operations = self.some(
            3,
            lambda: Put(key=self.name(), value=self.value()),
            lambda: Put(key=self.name(), value=self.value()),
            lambda: Delete(key=self.name()),
            lambda: DeletePrefix(self.name()[: self.random.randint(0, 2)], allow_empty=True),
        )
        return Transaction(conditions=conditions, operations=operations, lease=lease, ttl_ms=ttl_ms)

    def packed(self):
        """Return whether the command is an extended one, and its bytes."""
        choice = self.random.choice
        kind = self.random.randrange(13)
        if kind < 3:
            revision = choice((None, None, self.revision()))
            operations = (
                Put(key=self.name(), value=self.value(), revision=revision),
                Delete(key=self.name(), revision=revision),
                CompareAndSwap(key=self.name(), expected=choice((None, b"v")), value=self.value()),
            )
            return False, pack_command(self.stamp(), operations[kind])
        if kind == 3:
            expire = ExpireLeases(term=self.number(TERM), leases=self.some(3, self.lease))
            return True, pack_extended(
                None, choice((expire, RaiseLevel(level=self.number(1, 2, 3))))
            )
        makers = (
            lambda: self.transaction(self.number(0), self.number(1, TTL_LIMIT_MS)),
            lambda: self.transaction(self.number(0), self.number(20_000)),
            lambda: self.transaction(self.lease(), self.number(0)),
            lambda: Lock(name=self.name(), lease=self.lease(), value=self.value()),
            lambda: Lock(name=b"a", lease=self.lease(), value=self.value()),
            lambda: Lock(name=b"a", lease=self.lease()),
            lambda: Unlock(name=b"a", lease=self.lease(), request=self.revision()),
            lambda: EndLease(lease=self.lease(), by_owner=choice((True, False))),
            lambda: Forget(name=self.name(), is_prefix=choice((True, False))),
        )
        return True, pack_extended(self.stamp(), makers[kind - 4]())

    def with_alien(self, value):
        """Return the encoding of a value of which one part is replaced."""
        if not isinstance(value, list) or not value or self.random.random() < 0.1:
            return self.random.choice(ALIENS)
        parts = [msgpack.packb(part) for part in value]
        position = self.random.randrange(len(value))
        parts[position] = self.with_alien(value[position])
        return msgpack.Packer().pack_array_header(len(parts)) + b"".join(parts)

    def next(self):
        """Return the next entry: whether its kind is EXTENDED, and its command."""
        self.index += 1
        is_extended, command = self.packed()
        chance = self.random.random()
        if chance < 0.1:
            command = self.with_alien(msgpack.unpackb(command))
        elif chance < 0.15:
            at = self.random.randrange(len(command))
            end = self.random.choice((at, at + 1, len(command)))
            command = command[:at] + self.random.randbytes(1) + command[end:]
        elif chance < 0.17:
            is_extended = not is_extended
        return is_extended, command

    def learn(self, machine):
        """Note the leases and the requests for locks that the last entry has made."""
        self.leases += {self.index, machine.lease_id(self.index)} & machine.lease_ttls().keys()
        locks = machine._leases.locks.values()
        if any(claim.request == self.index for lock in locks for claim in lock.claims):
            self.requests.append(self.index)


def first_machine(commands):
    """Return a new cluster of any level, or one that continues another one."""
    random = commands.random
    limits = MachineSettings(
        session_limit=random.choice((1, 3, 100)), session_window=random.choice((1, 2, 100))
    )
    packed = pack_settings(limits)
    machine = KeyValueMachine()
    start = random.choice(("first level", "raised", "raised", "raised", "recovered"))
    level = random.choice((COORDINATION_LEVEL, FEATURE_LEVEL))
    if start == "raised":
        commands.index = 1
        machine.apply_extended(1, TERM, pack_extended(None, RaiseLevel(level=level)))
    elif start == "recovered":
        commands.index = 1 << 40
        commands.leases.append(commands.index)
        items = [Item(key=b"a", value=b"v", revision=3)]
        state = LastingState(items=items, revision=3)
        machine = restored_from(list(first_blocks(state, commands.index, packed, 0)))
    machine.configure(packed)
    return machine


def applied(machine, index, is_extended, command):
    """Return the result of an entry, or None if it asks for a later release."""
    try:
        if is_extended:
            return machine.apply_extended(index, TERM, command)
        return machine.apply_all(index, [command])[0]
    except NewerVersion:
        assert raised_level(msgpack.packb(msgpack.unpackb(command))) > FEATURE_LEVEL
        assert machine.refusal(command), "a client must not be able to send this"
        return None


def decoded(result):
    try:
        return unpack_extended_result(result)
    except ProtocolError:
        return unpack_result(result)


def observed(machine):
    reads = [
        StateRead(locks=locks, prefix=b"", exact=False, after_name=b"", revision=0, lasting=True)
        for locks in (False, True)
    ]
    pages = [pack_watched(machine.state_page(read)) for read in reads]
    return machine.digest(), machine.size_bytes, pages, blocks_of(machine.view())


def check_any_commands(random):
    commands = Commands(random)
    machine = first_machine(commands)
    copy = restored_from(blocks_of(machine.view()))
    for _ in range(STEP_COUNT):
        is_extended, command = commands.next()
        if not machine.refusals([command]):
            machine.growth_bytes(command)
        # A snapshot is written while commands go on.
        before = blocks_of(copy.view())
        view = machine.view()
        result = applied(machine, commands.index, is_extended, command)
        assert blocks_of(view) == before
        assert applied(copy, commands.index, is_extended, command) == result
        if result:
            decoded(result)
        for locks in (False, True):
            watch = Watch(locks=locks, prefix=b"", exact=False, after=commands.index - 1)
            watched = machine.changes_since(watch)
            assert watched == copy.changes_since(watch)
            if watched is not None:
                pack_watched(watched)
        commands.learn(machine)
        copy = restored_from(blocks_of(copy.view(), random.choice((1, 200, 65_536))))
        assert observed(copy) == observed(machine)


RANDOMS = st.randoms(use_true_random=True)
SEEDED = settings(derandomize=True, database=None, suppress_health_check=list(HealthCheck))


@given(random=RANDOMS)
@settings(SEEDED, max_examples=10)
@pytest.mark.slow
def test_any_command_has_a_result_and_the_same_one_after_a_snapshot(random):
    check_any_commands(random)


@pytest.mark.soak
@given(random=RANDOMS)
@settings(SEEDED, max_examples=soak_size(250, full=2_000))
def test_the_same_for_many_more_commands(random):
    check_any_commands(random)


@pytest.mark.parametrize(
    ("command", "result"),
    [
        (Lock(name=b"l", lease=0), NoLease()),
        (EndLease(lease=0, by_owner=False), NoLease()),
        # Version 0.1.0 with feature level 2 could apply these, so their results must stay.
        (EndLease(lease=0), Changed(revision=2)),
        (Unlock(name=b"l", lease=0, request=0), Changed(revision=2)),
    ],
)
def test_the_lease_0(command, result):
    assert Driver().run(command) == result


@pytest.mark.parametrize("depth", [500, 1_000, 1_020, 5_000])
@pytest.mark.parametrize(
    "head",
    [b"\x91", b"\x93", b"\x93\x0b\xc0", b"\x94\x09\x94\x01\x01\x01", b"\x94\x01\x94\x01\x01"],
)
def test_a_deeply_nested_value_is_malformed(head, depth):
    machine = Driver().machine
    for count in range(4):
        command = head + nested(depth) + b"\x00" * count
        assert 0 < len(machine.refusal(command)) < 200
        assert 0 < len(machine.query_refusal(command)) < 200
        assert machine.apply_extended(2 + 2 * count, TERM, command) == MALFORMED
        assert machine.apply_all(3 + 2 * count, [command]) == [MALFORMED]
