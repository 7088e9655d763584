"""Log entries, queries and answers of feature level 3, and what a node does with them."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from random import Random

from raftpi import history
from raftpi.attribution import attribution_length, pack_attribution, pack_date, pack_key
from raftpi.command import CompareAndSwap, Delete, Operation, Put, Stamp, pack_command
from raftpi.coordination import (
    HISTORY_LEVEL,
    ClientCommand,
    DeletePrefix,
    Forget,
    RaiseLevel,
    Transaction,
    Watch,
    is_extended,
    pack_extended,
)
from raftpi.errors import RaftpiError
from raftpi.kv.history import HistoryLimits
from raftpi.kv.history_records import check_record, unpack_record
from raftpi.kv.snapshot_format import HistoryHeader, HistoryPart, unpack_block
from raftpi.kv.state_machine import KeyValueMachine
from tests.correctness.fuzz.generator import altered_bytes, altered_msgpack
from tests.unit.kv.machines import blocks_of, restored_from

ATTRIBUTION = pack_attribution(
    pack_date(1_800_000_000, True), pack_key("pi1", is_admin=True), "user jürgen".encode()
)
# COMMANDS exceed each of these.
LIMITS = HistoryLimits(created_bytes=800, chains_bytes=3_600, gap_count=3, forget_count=2)
COMMANDS: list[Operation | ClientCommand] = [
    Transaction(operations=tuple(Put(key=b"new/%d" % n, value=b"") for n in range(5))),
    *[Forget(name=name, is_prefix=name == b"new/") for name in (b"x", b"new/", b"b")],
    *[Put(key=b"fast", value=b"%d" % number) for number in range(12)],
    Put(key=b"a", value=b"1"),
    CompareAndSwap(key=b"a", expected=b"1", value=b"2"),
    Transaction(operations=(Put(key=b"a", value=b"3"),), ttl_ms=9_000),
    Put(key=b"a", value=b"4"),
    Delete(key=b"a"),
    Transaction(operations=(DeletePrefix(prefix=b"new/"), Put(key=b"b", value=b"1"))),
    Put(key=b"created", value=b"\xff"),
]
QUERIES = [
    history.pack_history_query(query)
    for query in (
        history.ReadHistory(prefix=b"", exact=False),
        history.ReadHistory(prefix=b"a", exact=True),
        history.ReadHistory(prefix=b"f", exact=False, after_key=b"f", after=9),
        history.ReadChangedKeys(revision=len(COMMANDS), prefixes=(b"b", b"new/")),
    )
]

# A snapshot may name any index, but no log has entries from here on.
LAST_INDEX = 2**63

# Whether the kind of a log entry is EXTENDED, and its bytes.
Entry = tuple[bool, bytes]


def _entries(session_id: int, began_index: int) -> list[Entry]:
    entries = []
    for sequence, command in enumerate(COMMANDS, start=1):
        pack = pack_command if isinstance(command, Operation) else pack_extended
        packed = pack(Stamp(session_id, sequence, sequence, began_index), command)
        entries.append((is_extended(packed), ATTRIBUTION + packed))
    return entries


def _apply(machine: KeyValueMachine, index: int, entries: Sequence[Entry]) -> None:
    for number, (has_extended_kind, logged) in enumerate(entries, start=index):
        if has_extended_kind:
            machine.apply_extended(number, 1, logged)
        else:
            machine.apply_all(number, [logged])


def _machine_after(entries: Sequence[Entry]) -> KeyValueMachine:
    machine = KeyValueMachine(history_limits=LIMITS)
    _apply(machine, 1, [(True, pack_extended(None, RaiseLevel(level=HISTORY_LEVEL))), *entries])
    return machine


ENTRIES = _entries(7, 0)
_MACHINE = _machine_after(ENTRIES)
STATE = blocks_of(_MACHINE.view())
*PAGES, CHANGED_KEYS = map(_MACHINE.query, QUERIES)
RECORDS = [record for _, _, records in _MACHINE._history.frozen_keys() for record in records]


@contextmanager
def _without_any_error() -> Iterator[None]:
    """Let no error pass for one that a decoder documents."""
    try:
        yield
    except RaftpiError as error:
        raise AssertionError("what was accepted has failed later") from error


def answer(query: bytes, machine: KeyValueMachine = _MACHINE) -> None:
    """Answer a query as a node does. A client must be able to decode the answer."""
    is_page = isinstance(history.unpack_history_query(query), history.ReadHistory)
    if not machine.query_refusals([query]):
        with _without_any_error():
            unpack = history.unpack_history_page if is_page else history.unpack_changed_keys
            unpack(machine.query(query))


def _read(machine: KeyValueMachine, after: int) -> None:
    for query in QUERIES:
        answer(query, machine)
    machine.changes_since(Watch(locks=False, prefix=b"", exact=False, after=after))


def apply_entries(entries: Sequence[Entry]) -> None:
    """Apply log entries. The state must then answer queries, and be the same after a snapshot."""
    machine = _machine_after(entries)
    with _without_any_error():
        _read(machine, 0)
        assert restored_from(blocks_of(machine.view())).digest() == machine.digest()


def use(machine: KeyValueMachine) -> None:
    """Read a restored state, change and evict its keys, and make the next snapshot."""
    index = machine._applied_index
    with _without_any_error():
        _read(machine, index)
        if index < LAST_INDEX:
            _apply(machine, index + 1, _entries(8, index))
        _read(machine, index)
        restored_from(blocks_of(machine.view()))


def read_record(record: bytes) -> None:
    """Decode a change that the check of a snapshot has accepted."""
    check_record(record)
    try:
        unpack_record(record)
    except ValueError as error:
        raise AssertionError("a checked record is invalid") from error


def altered_entry(rng: Random, entry: Entry) -> Entry:
    """Alter the attribution or the command, or leave the attribution out or repeat it."""
    has_extended_kind, logged = entry
    length = attribution_length(logged)
    attribution, command = logged[:length], logged[length:]
    choices = (
        altered_bytes(rng, attribution) + command,
        attribution + altered_msgpack(rng, command),
        altered_bytes(rng, logged),
        attribution * rng.choice((0, 2)) + command,
    )
    return has_extended_kind != (rng.random() < 0.05), rng.choice(choices)


def altered_history(rng: Random, blocks: list[bytes]) -> list[bytes]:
    """Alter a block of the history."""
    positions = [
        position
        for position, block in enumerate(blocks)
        if isinstance(unpack_block(block).content, HistoryHeader | HistoryPart)
    ]
    at = rng.choice(positions)
    return [*blocks[:at], altered_msgpack(rng, blocks[at]), *blocks[at + 1 :]]
