"""State machines with random histories, and their snapshots."""

from hypothesis import strategies as st

from raftpi.command import CompareAndSwap, Delete, Operation, Put, Stamp
from raftpi.coordination import (
    FEATURE_LEVEL,
    DeletePrefix,
    EndLease,
    ExpireLeases,
    Lock,
    LockIsHeld,
    RaiseLevel,
    RevisionIs,
    Transaction,
    Unlock,
    ValueIs,
    is_extended,
    pack_extended,
)
from raftpi.kv.leases import unique_id
from raftpi.kv.snapshot import StateSnapshot
from raftpi.kv.state_machine import KeyValueMachine
from raftpi.kv.validation import MachineSettings, pack_settings
from tests.unit.kv.test_state_machine import command

KEYS = st.sampled_from([b"a", b"aa", b"ab", b"b", b"c", b"d", b"\x00", b"\xff", b"a\xff"])
VALUES = st.sampled_from([b"", b"1", b"2", b"a longer value, for blocks of several sizes"])
OPERATIONS: st.SearchStrategy[Operation] = st.one_of(
    st.builds(Put, key=KEYS, value=VALUES),
    st.builds(Delete, key=KEYS),
    st.builds(CompareAndSwap, key=KEYS, expected=st.none() | VALUES, value=VALUES),
)


@st.composite
def commands(draw: st.DrawFn) -> bytes:
    """A random command of one of six sessions. Many are sent twice."""
    sequence = draw(st.integers(1, 9))
    return command(
        draw(OPERATIONS),
        session_id=draw(st.integers(1, 6)),
        sequence=sequence,
        first_pending=draw(st.integers(1, sequence)),
        began_index=draw(st.integers(0, 50)),
    )


# The steps have even indexes, so these are the ids of many leases, and requests for many locks.
REVISIONS = st.sampled_from([0, 2, 4, 6, 8, 10, 12, 16, 20, 30, 40])
LEASES = st.sampled_from(
    [lease for index in range(4, 14, 2) for lease in (index, unique_id(0, index))]
)
LOCKS = st.sampled_from([b"l", b"lock"])
CONDITIONS = st.one_of(
    st.builds(ValueIs, key=KEYS, value=st.none() | VALUES),
    st.builds(RevisionIs, key=KEYS, revision=REVISIONS),
    st.builds(LockIsHeld, name=LOCKS, token=REVISIONS),
)
OPERATIONS_TOGETHER = st.lists(
    st.one_of(
        st.builds(Put, key=KEYS, value=VALUES),
        st.builds(Put, key=KEYS, value=VALUES),
        st.builds(Delete, key=KEYS),
        st.builds(
            DeletePrefix, prefix=st.sampled_from([b"", b"a", b"b"]), allow_empty=st.just(True)
        ),
    ),
    max_size=4,
).map(tuple)
EXTENDED = st.one_of(
    st.builds(Transaction, operations=OPERATIONS_TOGETHER, ttl_ms=st.sampled_from([1, 9_000])),
    st.builds(Transaction, operations=OPERATIONS_TOGETHER, lease=st.just(0) | LEASES),
    st.builds(
        Transaction,
        conditions=st.lists(CONDITIONS, min_size=1, max_size=2).map(tuple),
        operations=OPERATIONS_TOGETHER,
    ),
    st.builds(Lock, name=LOCKS, lease=LEASES, value=VALUES),
    st.builds(Lock, name=LOCKS, lease=LEASES, value=VALUES),
    st.builds(Unlock, name=LOCKS, lease=LEASES, request=REVISIONS),
    st.builds(EndLease, lease=LEASES, by_owner=st.booleans()),
)
OF_LEADER = st.one_of(
    st.builds(
        ExpireLeases,
        term=st.sampled_from([1, 1, 2]),
        leases=st.lists(LEASES, max_size=3).map(tuple),
    ),
    st.just(RaiseLevel(level=FEATURE_LEVEL)),
)


@st.composite
def extended_commands(draw: st.DrawFn) -> bytes:
    """A random command of feature level 2 from one of six sessions, or from the leader."""
    if draw(st.integers(0, 4)) == 0:
        return pack_extended(None, draw(OF_LEADER))
    sequence = draw(st.integers(1, 30))
    stamp = Stamp(draw(st.integers(1, 6)), sequence, draw(st.integers(1, sequence)), 0)
    return pack_extended(stamp, draw(EXTENDED))


@st.composite
def configurations(draw: st.DrawFn) -> bytes:
    """Encoded settings with limits so low that sessions are evicted and results forgotten."""
    settings = MachineSettings(
        key_bytes=draw(st.integers(1, 9)),
        value_bytes=draw(st.integers(1, 9)),
        session_limit=draw(st.integers(1, 6)),
        session_window=draw(st.integers(1, 4)),
    )
    return pack_settings(settings)


# A step is (is_configuration, bytes). The log indexes have gaps, because other entries lie between.
Step = tuple[bool, bytes]
STEPS: st.SearchStrategy[list[Step]] = st.lists(
    st.one_of(
        st.tuples(st.just(False), commands()),
        st.tuples(st.just(False), commands()),
        st.tuples(st.just(False), commands()),
        st.tuples(st.just(True), configurations()),
    ),
    max_size=40,
)
# The same with commands of level 2, after the level was raised. A later step may raise it further.
RAISED = st.sampled_from(
    [(False, pack_extended(None, RaiseLevel(level=level))) for level in (2, FEATURE_LEVEL)]
)
STEPS_OF_LEVEL_2: st.SearchStrategy[list[Step]] = st.lists(
    st.one_of(
        st.tuples(st.just(False), commands()),
        st.tuples(st.just(False), extended_commands()),
        st.tuples(st.just(False), extended_commands()),
        st.tuples(st.just(False), extended_commands()),
        st.tuples(st.just(True), configurations()),
    ),
    min_size=10,
    max_size=40,
).flatmap(lambda steps: RAISED.map(lambda raised: [raised, *steps]))


def do(machine: KeyValueMachine, index: int, step: Step) -> bytes:
    """Apply one step at `index` and return its result."""
    is_configuration, data = step
    if not is_configuration and is_extended(data):
        return machine.apply_extended(index, 1, data)
    if not is_configuration:
        return machine.apply(index, data)
    machine.configure(data)
    return b""


def machine_after(steps: list[Step]) -> KeyValueMachine:
    """Return a machine that has applied these steps at the indexes 2, 4, 6, …"""
    machine = KeyValueMachine()
    for number, step in enumerate(steps, start=1):
        do(machine, 2 * number, step)
    return machine


def blocks_of(view: StateSnapshot, max_bytes: int = 65536) -> list[bytes]:
    """Return the remaining blocks."""
    blocks: list[bytes] = []
    while block := view.next_block(max_bytes):
        blocks.append(block)
    return blocks


def restored_from(blocks: list[bytes]) -> KeyValueMachine:
    """Restore a machine from a snapshot. Raise ProtocolError if it is malformed."""
    restoration = KeyValueMachine().restorer()
    for block in blocks:
        restoration.take(block)
    return restoration.machine()


def settled_machine() -> KeyValueMachine:
    """Return a machine with evicted sessions, a session with many results, and some keys."""
    machine = KeyValueMachine()
    machine.configure(pack_settings(MachineSettings(session_limit=3, session_window=500)))
    for index in range(1, 401):
        packed = command(
            Put(key=b"k%02d" % index, value=b"v"),
            session_id=index % 5 + 1 if index <= 40 else 1,
            sequence=index,
            began_index=index - 1,
        )
        machine.apply(index, packed)
    return machine
