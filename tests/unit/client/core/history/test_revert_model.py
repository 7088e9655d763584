"""Random reverts on the real state machine, compared with a model that keeps every revision."""

import random
from collections import Counter
from types import SimpleNamespace
from typing import NamedTuple

import pytest

from raftpi.client.core.history import revert_calls
from raftpi.command import Delete, Put
from raftpi.coordination import (
    HISTORY_LEVEL,
    ExpireLeases,
    Forget,
    RaiseLevel,
    Transaction,
    Watch,
    Watched,
    pack_watched,
)
from raftpi.errors import PermissionDenied, Refused
from raftpi.history import HISTORY_QUERY_START, unpack_history_query
from raftpi.kv import history_reads
from raftpi.kv.history import USUAL_LIMITS, HistoryLimits
from raftpi.kv.state_machine import KeyValueMachine
from raftpi.transport.client_protocol import WatchRequest
from tests.unit.kv.test_history import Log

KEYS = [b"r/a", b"r/ab", b"r/b", b"r/c/1", b"r/c/2", b"r/d"]
PREFIXES = [b"r/", b"r/a", b"r/c/"]
SMALL_LIMITS = HistoryLimits(created_bytes=500, chains_bytes=3500, gap_count=4)


class Held(NamedTuple):
    """`was_lasting`: the key has been without a TTL since its last creation."""

    value: bytes
    lease: int
    was_lasting: bool


class World(Log):
    """A state machine with its model. It is also the caller of the client's calls."""

    epoch = None

    def __init__(self, limits=USUAL_LIMITS, *, has_buffer=False, writable=b""):
        self.entries, self.has_buffer, self.writable = [], has_buffer, writable
        self.machine = KeyValueMachine(history_limits=limits)
        self.keys, self.states, self.request_count = {}, {}, 0
        self.note(self.lead(RaiseLevel(level=HISTORY_LEVEL)))

    def note(self, revision):
        self.states[revision] = dict(self.keys)
        return revision

    def write(self, *operations, ttl_ms=0):
        revision = self.run(Transaction(operations=operations, ttl_ms=ttl_ms))
        for one in operations:
            before = self.keys.pop(one.key, None)
            if isinstance(one, Put):
                was_lasting = not ttl_ms or bool(before and before.was_lasting)
                self.keys[one.key] = Held(one.value, revision if ttl_ms else 0, was_lasting)
        return self.note(revision)

    def expire(self, lease):
        self.keys = {key: held for key, held in self.keys.items() if held.lease != lease}
        self.note(self.lead(ExpireLeases(term=1, leases=(lease,))))

    def forget(self, name, is_prefix=False):
        self.note(self.run(Forget(name=name, is_prefix=is_prefix)))

    def revert(self, name, to, is_prefix):
        with pytest.raises(StopIteration) as done:
            next(revert_calls._plan(self, name, to, is_prefix, 0))
        plan, transaction = done.value.value
        revision = self.run(transaction)
        for change in plan.changes:
            self.keys.pop(change.key, None)
            if change.value is not None:
                self.keys[change.key] = Held(change.value, 0, True)
        self.note(revision)
        return plan

    def now_us(self):
        return 0

    def ask_leader(self, call, _timeout_us):
        yield from ()
        self.request_count += 1
        request, index = call.request(1), len(self.entries)
        if isinstance(request, WatchRequest):
            watch = Watch(
                locks=False, prefix=request.prefix, exact=request.exact, after=request.after
            )
            watched = self.machine.changes_since(watch) or Watched(revision=index)
            reset = Watched(revision=index, is_reset=True)
            body = pack_watched(watched if self.has_buffer else reset)
        else:
            is_history = request.query.startswith(HISTORY_QUERY_START)
            if is_history and not unpack_history_query(request.query).prefix.startswith(
                self.writable
            ):
                raise PermissionDenied("no right")
            body = self.machine.query(request.query)
        return SimpleNamespace(body=body, index=index), None

    def has_lost(self, key):
        history = self.machine._history
        gaps = [last for prefix, last in history.gaps.items() if key.startswith(prefix)]
        return max(history.changes_of(key)[0], *gaps) > 1


def change_something(world, rng, ttl_share, forget_share):
    key, value, draw = rng.choice(KEYS), b"%d" % rng.randrange(4), rng.random()
    leases = sorted({held.lease for held in world.keys.values()} - {0})
    if rng.random() < forget_share:
        world.forget(*rng.choice([(key, False), (rng.choice(PREFIXES), True)]))
    elif leases and rng.random() < 0.3:
        world.expire(rng.choice(leases))
    elif rng.random() < ttl_share:
        world.write(Put(key, value), ttl_ms=9000)
    elif draw < 0.25:
        world.write(Delete(key))
    else:
        world.write(*[Put(one, value) for one in rng.sample(KEYS, 1 if draw < 0.9 else 3)])


def check_a_revert(world, rng):
    """Return the outcome in a word."""
    is_prefix = rng.random() < 0.4
    name = rng.choice(PREFIXES if is_prefix else KEYS)
    keys = [key for key in KEYS if key == name or (is_prefix and key.startswith(name))]
    to = max(1, len(world.entries) - rng.randrange(rng.choice([6, 40])))
    then, now = world.states[to], dict(world.keys)
    try:
        plan = world.revert(name, to, is_prefix)
    except Refused as error:
        return check_refusal(world, str(error), keys, to, world.read(name, is_prefix=is_prefix))
    for key in keys:
        value, _, lease = world.machine._store.get_with_lease(key) or (None, 0, 0)
        wanted = then[key].value if key in then and not then[key].lease else None
        assert (None if lease else value) == wanted
    for change in plan.changes:
        assert change.key in keys
        assert not (change.key in now and now[change.key].lease)
        if change.value is None:
            assert not (change.key in then and then[change.key].was_lasting)
    return "reverted" if plan.changes else "unchanged"


def check_refusal(world, text, keys, to, history):
    def had_ttl(key, begin):
        states = [state for revision, state in world.states.items() if revision >= begin]
        return any(key in state and state[key].lease for state in states)

    named = [key for key in keys if f"'{key.decode()}'" in text]
    if "reaches back only" in text:
        assert to < history.complete_after
        return "too old"
    if "has no change" in text:
        assert not history.changes
        return "no history"
    assert named
    if "may have lost changes" in text:
        assert world.writable or all(map(world.has_lost, named))
        if world.has_buffer and not history.forgotten:
            assert all(had_ttl(key, to) for key in named)
        return "unproven"
    assert "had a TTL at that revision" in text
    assert all(had_ttl(key, 0) for key in named)
    return "TTL"


def outcomes_of(seed_count, step_count, ttl_share, forget_share, **settings):
    outcomes = Counter()
    for seed in range(seed_count):
        world, rng = World(**settings), random.Random(seed)
        for _ in range(step_count):
            change_something(world, rng, ttl_share, forget_share)
            if rng.random() < 0.5:
                outcomes[check_a_revert(world, rng)] += 1
    return outcomes


@pytest.fixture(autouse=True)
def _short_pages(monkeypatch):
    monkeypatch.setattr(history_reads, "PAGE_COUNT", 8)


@pytest.mark.parametrize("has_buffer", [False, True])
@pytest.mark.parametrize(
    ("limits", "forget_share"), [(USUAL_LIMITS, 0.05), (SMALL_LIMITS, 0)], ids=["forget", "evict"]
)
@pytest.mark.slow
def test_a_revert_is_exact_or_refused_for_a_reason(limits, forget_share, has_buffer):
    outcomes = outcomes_of(12, 150, 0.2, forget_share, limits=limits, has_buffer=has_buffer)
    assert outcomes["reverted"] > 100
    assert all(outcomes[word] for word in ("too old", "unproven", "TTL"))


def test_a_client_key_with_limited_rights_takes_no_gap_for_the_beginning_of_the_history():
    world = World(writable=b"r/", has_buffer=True)
    world.write(Put(b"r/a", b"1"))
    lease = world.write(Put(b"r/a", b"2"), ttl_ms=9000)
    world.forget(b"r/a")
    for _ in range(64):  # until the history no longer names that call
        world.forget(b"token")
    to = len(world.entries)
    world.expire(lease)
    world.write(Put(b"r/a", b"3"))
    with pytest.raises(Refused, match=f"a value with a TTL at revision {to}: 'r/a'"):
        world.revert(b"r/a", to, False)


@pytest.mark.parametrize("settings", [{}, {"writable": b"r/", "has_buffer": True}])
def test_nothing_is_refused_while_the_history_or_the_buffer_has_lost_nothing(settings):
    outcomes = outcomes_of(50, 10, 0, 0, **settings)
    assert outcomes["reverted"] > 100
    assert outcomes.keys() <= {"reverted", "unchanged", "no history"}


def drop_by_depth(world):
    for number in range(10):
        world.write(Put(b"r/a", b"%d" % number))


def drop_by_forget(name, is_prefix):
    def drop(world):
        world.forget(name, is_prefix)
        world.write(Put(b"r/a", b"3"))

    return drop


@pytest.mark.parametrize("writable", [b"", b"r/"])
@pytest.mark.parametrize("has_buffer", [False, True])
@pytest.mark.parametrize(("name", "is_prefix"), [(b"r/a", False), (b"r/", True)])
@pytest.mark.parametrize(
    "drop", [drop_by_depth, drop_by_forget(b"r/a", False), drop_by_forget(b"r", True)]
)
def test_a_key_whose_ttl_the_history_has_dropped_is_not_deleted(
    drop, name, is_prefix, has_buffer, writable
):
    world = World(has_buffer=has_buffer, writable=writable)
    world.write(Put(b"r/a", b"1"))
    to = world.write(Put(b"r/a", b"2"), ttl_ms=9000)
    world.expire(to)
    drop(world)
    with pytest.raises(Refused, match=f"a value with a TTL at revision {to}: 'r/a'. If you"):
        world.revert(name, to, is_prefix)


def test_many_new_keys_beside_a_busy_key_need_few_requests(monkeypatch):
    monkeypatch.setattr(history_reads, "PAGE_COUNT", 500)
    world = World()
    drop_by_depth(world)
    to = world.write(Put(b"r/a", b"good"))
    world.write(Put(b"r/a", b"bad"))
    world.write(Put(b"r/0", b""))
    world.write(*[Put(b"r/%d" % number, b"") for number in range(1, 400)])
    assert len(world.revert(b"r/", to, True).changes) == 401
    assert world.request_count < 20
