"""The history of keys: what is recorded, what is evicted, and that all replicas agree."""

import random
import uuid
from itertools import pairwise

import pytest

from raftpi.attribution import Author, pack_attribution, pack_date, pack_key
from raftpi.command import (
    RECOVERED_INDEX_STEP,
    CompareAndSwap,
    Delete,
    Item,
    Operation,
    Put,
    Stamp,
    pack_command,
)
from raftpi.coordination import (
    COORDINATION_LEVEL,
    HISTORY_LEVEL,
    DeletePrefix,
    ExpireLeases,
    Forget,
    RaiseLevel,
    Transaction,
    Watch,
    pack_extended,
)
from raftpi.history import (
    ChangeKind,
    History,
    ReadChangedKeys,
    ReadHistory,
    pack_history_query,
    unpack_changed_keys,
    unpack_history_page,
)
from raftpi.kv import history_reads, watch_buffer
from raftpi.kv.first_state import LastingState, first_blocks
from raftpi.kv.history import USUAL_LIMITS, HistoryLimits
from raftpi.kv.state_machine import WRONG_LEVEL, KeyValueMachine
from raftpi.raft.log import EntryKind, LogEntry
from raftpi.verification.sim.history_checks import check_history
from raftpi.verification.sim.reference_state import ReferenceState

ANNA = Author(key="pi1", is_admin=True, acts_for="user anna")
NOON_S = 1_799_409_600


class Log:
    """Gives commands an attribution, and applies them one by one. The level is raised at 1."""

    def __init__(self, limits=USUAL_LIMITS, level=HISTORY_LEVEL):
        self.entries = []
        self.machine = KeyValueMachine(history_limits=limits)
        self.lead(RaiseLevel(level=level))

    def lead(self, command):
        return self._apply(EntryKind.EXTENDED, pack_extended(None, command))

    def run(self, command):
        index = len(self.entries) + 1
        stamp, logged = Stamp(1, index, index, 0), b""
        if self.machine.level >= HISTORY_LEVEL:
            date = pack_date(NOON_S + index, is_synchronised=True)
            logged = pack_attribution(date, pack_key("pi1", is_admin=True), b"user anna")
        if isinstance(command, Operation):
            return self._apply(EntryKind.COMMAND, logged + pack_command(stamp, command))
        return self._apply(EntryKind.EXTENDED, logged + pack_extended(stamp, command))

    def write_all(self, pairs):
        pairs = list(pairs)
        for start in range(0, len(pairs), 500):
            self.run(Transaction(operations=tuple(Put(*one) for one in pairs[start : start + 500])))

    def read(self, name, *, is_prefix=False):
        pages = []
        while not pages or pages[-1].has_more:
            after_key = pages[-1].keys[-1].key if pages else b""
            query = ReadHistory(prefix=name, exact=not is_prefix, after_key=after_key)
            pages.append(unpack_history_page(self.machine.query(pack_history_query(query))))
        return History(
            revision=pages[0].revision,
            complete_after=max(page.complete_after for page in pages),
            changes=tuple(one for page in pages for key in page.keys for one in key.changes),
            forgotten=pages[0].forgotten,
        )

    def values(self, key):
        return [(one.old_value, one.value) for one in self.read(key).changes]

    def watched(self, prefix, after):
        return self.machine.changes_since(
            Watch(locks=False, prefix=prefix, exact=False, after=after)
        )

    def _apply(self, kind, command):
        entry = LogEntry(index=len(self.entries) + 1, term=1, kind=kind, command=command)
        self.entries.append(entry)
        if kind is EntryKind.COMMAND:
            [self.result] = self.machine.apply_all(entry.index, [command])
        else:
            self.result = self.machine.apply_extended(entry.index, 1, command)
        return entry.index


def with_ttl(key, value):
    return Transaction(operations=(Put(key, value),), ttl_ms=9000)


def test_a_change_has_its_revision_time_author_and_both_values():
    log = Log()
    log.run(Put("heating", "21"))
    log.run(CompareAndSwap("heating", "21", ""))
    log.run(CompareAndSwap("heating", "wrong", "30"))
    log.run(Delete("heating"))
    found = log.read(b"heating")
    assert [(one.revision, one.kind, one.old_value, one.value) for one in found.changes] == [
        (2, ChangeKind.CREATED, None, b"21"),
        (3, ChangeKind.CHANGED, b"21", b""),
        (5, ChangeKind.DELETED, b"", None),
    ]
    assert [one.time_s - NOON_S for one in found.changes] == [2, 3, 5]
    assert {(one.author, one.time_is_synchronised) for one in found.changes} == {(ANNA, True)}
    assert (found.revision, found.complete_after) == (5, 1)


@pytest.mark.parametrize(("count", "complete_after"), [(10, 1), (11, 2), (25, 16)])
def test_ten_changes_are_kept(count, complete_after):
    log = Log()
    revisions = [log.run(Put("k", str(number))) for number in range(count)]
    for found in (log.read(b"k"), log.read(b"", is_prefix=True)):
        assert [one.revision for one in found.changes] == revisions[-10:]
        assert found.complete_after == complete_after


def test_a_write_of_the_same_value_erases_nothing():
    log = Log()
    log.run(Put("k", "2"))
    for _ in range(20):
        log.run(Put("k", "21"))
        log.write_all([("k", "21")])
    log.run(Put("k", "2"))
    assert log.values(b"k") == [(None, b"2"), (b"2", b"21"), (b"21", b"2")]


def test_a_key_that_gets_or_loses_a_ttl_is_recorded_without_those_values():
    log = Log()
    log.run(Put("door", "1111"))
    log.run(with_ttl("door", "secret"))
    log.run(with_ttl("door", "secret too"))
    assert [one.kind for one in log.read(b"door").changes][1:] == [ChangeKind.GOT_TTL]
    log.run(Put("door", "2222"))
    log.lead(ExpireLeases(term=1, leases=(log.run(with_ttl("door", "secret")),)))
    log.run(Put("door", "3333"))
    assert [(one.kind.value, one.old_value, one.value) for one in log.read(b"door").changes] == [
        ("created", None, b"1111"),
        ("got_ttl", b"1111", None),
        ("lost_ttl", None, b"2222"),
        ("got_ttl", b"2222", None),
        ("created", None, b"3333"),
    ]


def test_the_history_begins_with_its_level_and_is_no_data():
    old, new = Log(level=COORDINATION_LEVEL), Log(level=COORDINATION_LEVEL)
    for log in (old, new):
        written = log.run(Put("k", "old"))
        log.run(Forget(name=b"k"))
        assert log.result == WRONG_LEVEL
    begin = new.lead(RaiseLevel(level=HISTORY_LEVEL))
    assert (new.read(b"k").changes, new.read(b"k").complete_after) == ((), begin)
    for log in (old, new):
        log.run(Put("k", "new"))
    assert new.values(b"k") == [(b"old", b"new")]
    assert new.read(b"k").complete_after == written
    assert new.read(b"k", is_prefix=True).complete_after == begin
    assert new.machine.size_bytes == old.machine.size_bytes


def test_after_a_restore_no_answer_is_complete_for_the_earlier_cluster():
    begin = 3 * RECOVERED_INDEX_STEP // 2
    state = LastingState(items=[Item(key=b"k", value=b"21", revision=10)], revision=15)
    restorer = KeyValueMachine().restorer()
    for block in first_blocks(state, begin, b"", 300_000):
        restorer.take(block)
    machine = restorer.machine()
    machine.apply_all(begin + 2, [pack_command(Stamp(1, 1, 1, begin + 1), Put("k", "18"))])
    query = pack_history_query(ReadHistory(prefix=b"k", exact=True))
    assert unpack_history_page(machine.query(query)).complete_after == begin


FLOODS = {
    "one sensor": lambda number: "site/attic",
    "sensors": lambda number: f"site/sensors/{number % 3000}",
    "sensors beside the set-point": lambda number: f"site/heating{number % 600}/temperature",
    "an import": lambda number: f"site/data/{number:06}",
    "an import beside the set-point": lambda number: f"site/{number}",
    "random names": lambda number: f"site/{uuid.UUID(int=random.Random(number).getrandbits(128))}",
}


@pytest.mark.parametrize("name", FLOODS.values(), ids=FLOODS)
def test_a_flood_leaves_the_history_of_a_set_point(name):
    log = Log()
    values = [b"%d" % number for number in range(12)]
    for value in values:
        log.run(Put("site/heating", value))
    log.write_all((name(number), f"{number:0300}") for number in range(20_000))
    log.write_all((name(number), f"{-number:0300}") for number in range(10_000))
    assert log.values(b"site/heating") == list(pairwise(values[1:]))
    kept = log.read(b"", is_prefix=True)
    assert sum(len(one.old_value or b"") for one in kept.changes) < USUAL_LIMITS.chains_bytes


ROOMS = [b"home/%b/" % room for room in b"attic bath cellar garage hall kitchen office".split()]


@pytest.mark.parametrize("change_count", [1, 10])
@pytest.mark.parametrize("order", [sorted, list])
def test_an_import_among_the_set_points_leaves_their_history(order, change_count):
    log = Log()
    for number in range(change_count + 1):
        for room in ROOMS:
            log.run(Put(room + b"setpoint", str(number)))
    keys = order(room + b"sensor%d" % number for number in range(1000) for room in ROOMS)
    for value in "123":
        log.write_all((key, value) for key in keys)
    for room in ROOMS:
        changed = [old for old, _ in log.values(room + b"setpoint") if old is not None]
        assert changed == [b"%d" % number for number in range(change_count)]


def test_a_large_key_that_changes_often_shortens_no_set_point():
    log = Log()
    keys = [b"room/%d" % number for number in range(250)]
    for number in range(10):
        log.write_all((key, str(number)) for key in keys)
    for number in range(6):
        log.run(Put("camera", bytes([number]) * 1_000_000))
    assert {len(log.values(key)) for key in keys} == {10}


@pytest.mark.parametrize("write_count", range(12_000, 20_000, 2000))
def test_busy_sensors_leave_the_undo_of_a_large_key_that_changes_rarely(write_count):
    log = Log()
    log.run(Put("site/floorplan", bytes(300_000)))
    for number in range(write_count):
        log.run(Put(f"sensors/{number % 1500}", str(number)))
    log.run(Put("site/floorplan", "oops"))
    assert log.values(b"site/floorplan")[-1] == (bytes(300_000), b"oops")


def test_a_large_value_keeps_its_last_change():
    log = Log()
    log.run(Put("heating", "20"))
    log.run(Put("heating", "21"))
    for number in range(12):
        last = log.run(Put("plan", bytes([number]) * 600_000))
        assert log.read(b"plan").changes[-1].revision == last
    assert log.values(b"heating") == [(None, b"20"), (b"20", b"21")]


def test_a_deletion_of_more_than_fits_keeps_the_small_values_and_says_what_is_missing():
    log = Log()
    for number in range(4):
        log.run(Put(f"site/photo{number}", bytes(900_000)))
    log.run(Put("site/heating", "20"))
    deleted = log.run(Transaction(operations=(DeletePrefix("site/"),)))
    assert log.values(b"site/heating") == [(None, b"20"), (b"20", None)]
    found = log.read(b"site/photo1")
    assert (found.changes, found.complete_after) == ((), deleted)


def test_forget_drops_only_its_keys_and_names_nothing_outside_a_query():
    log = Log()
    for value in ("old", "new"):
        log.write_all([("wifi", value), ("wifi2", value), ("home/a", value), ("house", value)])
    changed = log.read(b"wifi").revision
    log.run(Forget(name=b"wifi"))
    wide = log.run(Forget(name=b"hom", is_prefix=True))
    assert [len(log.values(key)) for key in (b"wifi", b"wifi2", b"home/a", b"house")] == [
        0,
        2,
        0,
        2,
    ]

    def calls(name, **options):
        found = log.read(name, **options)
        named = [(one.name, one.is_prefix, one.author) for one in found.forgotten]
        return named, found.complete_after

    assert calls(b"wifi") == ([(b"wifi", False, ANNA)], changed)
    assert calls(b"wifi2") == ([], 1)
    assert calls(b"home/a") == ([(b"home/a", False, ANNA)], changed)
    assert calls(b"home/", is_prefix=True) == ([(b"home/", True, ANNA)], changed)
    assert calls(b"h", is_prefix=True) == ([(b"hom", True, ANNA)], changed)
    assert log.machine.forgotten_revision == wide


def test_forget_resets_only_a_watch_that_would_get_a_forgotten_value():
    log = Log()
    door = log.run(Put("door", "open"))
    old = log.run(Put("wifi", "old"))
    new = log.run(Put("wifi", "new"))
    log.run(Forget(name=b"wifi"))
    assert log.watched(b"wifi", door).is_reset
    assert [one.value for one in log.watched(b"wifi", old).keys] == [b"new"]
    assert log.watched(b"wifi", new) is None
    assert [one.value for one in log.watched(b"door", 1).keys] == [b"open"]
    log.run(Put("wifi", "later"))
    log.run(Put("wifi", "last"))
    assert [one.value for one in log.watched(b"", new).keys] == [b"later", b"last"]


def test_no_watch_gets_a_value_whose_forget_is_no_longer_remembered():
    log = Log()
    log.run(Put("wifi", "old"))
    log.run(Put("wifi", "new"))
    log.run(Forget(name=b"wifi"))
    for number in range(watch_buffer.FORGET_COUNT):
        log.run(Forget(name=b"other%d" % number))
    assert log.watched(b"wifi", 1).is_reset
    assert log.read(b"wifi").complete_after == 3


def test_the_keys_of_a_transaction_are_found_within_prefixes():
    log = Log()
    log.run(Put("a/1", "0"))
    log.write_all([("a/1", "1"), ("a/2", "1"), ("b/1", "1")])
    log.run(Put("a/1", "2"))
    query = ReadChangedKeys(revision=3, prefixes=(b"a/", b"c/"))
    assert unpack_changed_keys(log.machine.query(pack_history_query(query))) == (b"a/1", b"a/2")


def any_write(rng):
    def key():
        return bytes(rng.choices(b"ab/\xff", k=rng.choice([1, 1, 2, 4])))

    def put():
        return Put(key(), rng.randbytes(rng.choice([0, 1, 9, 300, 300, 2000])))

    def several():
        return tuple({one.key: one for one in (put(), put(), Delete(key()))}.values())

    writes = [
        put(),
        Delete(key()),
        Transaction(operations=several()),
        Transaction(operations=(put(),), ttl_ms=9000),
        Transaction(operations=(DeletePrefix(key()),)),
        Forget(name=key(), is_prefix=rng.random() < 0.5),
    ]
    return rng.choices(writes, [60, 15, 10, 6, 2, 1])[0]


def replica_of(entries, limits, rng):
    """Apply the entries in batches, and go on from snapshots that were written meanwhile."""
    machine, position, view = KeyValueMachine(history_limits=limits), 0, None
    while position < len(entries):
        if view is None and rng.random() < 0.1:
            view, view_position = machine.view(), position
        elif view is not None and rng.random() < 0.3:
            restorer = machine.restorer()
            while block := view.next_block(700):
                restorer.take(block)
            machine, position, view = restorer.machine(), view_position, None
        batch = []
        for entry in entries[position : position + rng.randint(1, 9)]:
            if entry.kind is not EntryKind.COMMAND:
                break
            batch.append(entry.command)
        if batch:
            machine.apply_all(position + 1, batch)
        else:
            machine.apply_extended(position + 1, 1, entries[position].command)
        position += len(batch) or 1
    return machine


@pytest.mark.parametrize("seed", range(9))
def test_answers_are_true_and_replicas_agree(seed, monkeypatch):
    monkeypatch.setattr(history_reads, "PAGE_COUNT", 7)
    rng, size_bytes = random.Random(seed), [3000, 16_000, 60_000][seed % 3]
    limits = HistoryLimits(size_bytes // 4, size_bytes, gap_count=6, forget_count=2)
    log, reference, complete_count = Log(limits), ReferenceState(0), 0
    reference.apply(log.entries[0])
    for _ in range(500):
        index = log.run(any_write(rng))
        reference.apply(log.entries[-1])
        name, is_prefix = bytes(rng.choices(b"ab/\xff", k=rng.randint(1, 2))), rng.random() < 0.5
        found = log.read(name, is_prefix=is_prefix)
        check_history(
            reference, name, found, is_prefix=is_prefix, called_index=index, may_evict=True
        )
        complete_count += any(one.revision > found.complete_after for one in found.changes)
    assert complete_count > 50
    assert replica_of(log.entries, limits, rng).digest() == log.machine.digest()
