"""Services and jobs start in a full store, and no other program can take their reserve."""

import pytest

from raftpi.command import CompareAndSwap, Delete, Put
from raftpi.coordination import (
    RESERVED_PREFIX,
    Changed,
    Lock,
    LockIsHeld,
    LockRequested,
    Transaction,
    Unlock,
    pack_extended,
)
from raftpi.formats.fixed_texts import DATA_LIMIT
from raftpi.kv.leases import UNIQUE_IDS
from raftpi.kv.reserve import SMALL_KEY_BYTES
from raftpi.node import CommandCommitted, QueryAnswered, RequestRejected
from raftpi.node.requests import reserve
from raftpi.node.requests.reserve import SESSION_LEASE_COUNT, SHORT_TTL_MS
from raftpi.one_board import PREFIX
from tests.unit.node.cluster import outcome
from tests.unit.node.coordination.cluster import TTL_US, Session, new_cluster, renew

HEATER = RESERVED_PREFIX + b"heater"
LEASE = Transaction(ttl_ms=TTL_US // 1000)
LONG_LEASE = Transaction(ttl_ms=SHORT_TTL_MS + 1)
DATA_BYTES = 50_000
PART_BYTES = 10_000
IDLE_LEASE_COUNT = 12


@pytest.fixture(params=[DATA_BYTES, 1_000], ids=["at the limit", "far above it"])
def full(request, monkeypatch):
    """A cluster with a full store and a small reserve."""
    monkeypatch.setattr(reserve, "PART_BYTES", PART_BYTES)
    monkeypatch.setattr(reserve, "IDLE_LEASE_COUNT", IDLE_LEASE_COUNT)
    cluster = new_cluster(1)
    Session(cluster, 1).ask(Put(key=b"readings", value=bytes(DATA_BYTES)))
    set_limit(cluster, request.param)
    return cluster


def set_limit(cluster, limit_bytes):
    cluster.node(cluster.elect()).data_limits.own_bytes = limit_bytes


def is_refused(done):
    return isinstance(done, RequestRejected) and DATA_LIMIT in done.reason


def hold(session, name=HEATER):
    """Take a lock as a holder does. Return its lease and its token."""
    lease = session.grant()
    granted = session.run(Lock(name=name, lease=lease, value=b"pi1"))
    assert isinstance(granted, LockRequested)
    assert granted.token
    return lease, granted.token


def accepted_at_once(cluster, commands):
    """Send each command in a session of its own, all in one turn. Return how many are accepted."""
    leader = cluster.elect()
    cluster.boards[leader].outcomes.clear()
    for number, command in enumerate(commands):
        session = Session(cluster, 1000 * cluster.node(leader).applied_index + number)
        cluster.submit(leader, pack_extended(session.stamp(), command))
    done = [outcome(cluster, leader) for _ in commands]
    accepted_count = sum(isinstance(result, CommandCommitted) for result in done)
    assert sum(map(is_refused, done)) == len(commands) - accepted_count
    return accepted_count


def test_the_prefix_is_that_of_services_and_jobs():
    assert PREFIX.encode() == RESERVED_PREFIX


def test_a_job_gets_its_lock_and_stores_its_run(full):
    job = Session(full)
    lease, token = hold(job)
    begin = Transaction(
        conditions=(LockIsHeld(name=HEATER, token=token),),
        operations=(Put(key=HEATER, value=b"began"),),
    )
    assert job.run(begin).count == 1
    for write in (
        Put(key=HEATER, value=b"has ended"),
        CompareAndSwap(key=HEATER, expected=b"has ended", value=b"has ended well"),
        Put(key=HEATER, value=bytes(SMALL_KEY_BYTES - len(HEATER))),
        Transaction(operations=(Put(key=HEATER + b"/wish", value=b"off"),), ttl_ms=9_000),
    ):
        assert isinstance(job.ask(write), CommandCommitted)
    assert isinstance(renew(full, lease), QueryAnswered)
    assert isinstance(job.run(Unlock(name=HEATER, lease=lease, request=token)), Changed)


def test_nothing_else_may_use_the_reserve(full):
    program = Session(full)
    other = Put(key=b"one-board", value=b"")
    for command in (
        other,
        Put(key=HEATER, value=bytes(SMALL_KEY_BYTES - len(HEATER) + 1)),
        Transaction(operations=(Put(key=HEATER, value=b""), other)),
        Transaction(operations=(other,), ttl_ms=LEASE.ttl_ms),
        Lock(name=b"heater", lease=program.grant()),
    ):
        assert is_refused(program.ask(command))


def test_keys_fill_only_their_own_part(full):
    def puts(name):
        keys = [RESERVED_PREFIX + name + b"%02d" % number for number in range(20)]
        return [Transaction(operations=(Put(key=key, value=bytes(830)),)) for key in keys]

    assert accepted_at_once(full, puts(b"a")) == 10
    assert accepted_at_once(full, puts(b"b")) == 0
    hold(Session(full))
    Session(full, 6).ask(Delete(key=RESERVED_PREFIX + b"a00"))
    assert accepted_at_once(full, puts(b"c")) == 1


def test_locks_fill_only_their_own_part(full):
    program = Session(full)
    lease = program.grant(60_000_000)
    locks = [Lock(name=HEATER + b"%02d" % n, lease=lease, value=bytes(900)) for n in range(20)]
    # Each takes 1,294 bytes, and once it is applied its lease counts too.
    assert 5 <= accepted_at_once(full, locks[:10]) <= 7
    assert accepted_at_once(full, locks[10:]) == 0
    assert isinstance(program.ask(Put(key=HEATER, value=b"run")), CommandCommitted)


def test_a_program_that_takes_leases_without_end_gets_only_a_few(full):
    program = Session(full, 6)
    refused = [is_refused(program.ask(LEASE)) for _ in range(IDLE_LEASE_COUNT)]
    assert refused.count(False) == SESSION_LEASE_COUNT
    hold(Session(full))


def test_the_leases_of_locks_are_not_idle(full):
    program = Session(full)
    for number in range(SESSION_LEASE_COUNT + 1):
        hold(program, HEATER + b"%d" % number)


def test_leases_with_a_long_time_to_live_leave_room_for_the_others(full):
    assert accepted_at_once(full, [LONG_LEASE] * 20) == IDLE_LEASE_COUNT
    assert accepted_at_once(full, [LONG_LEASE]) == 0
    hold(Session(full))


def test_idle_leases_run_out_although_their_owners_renew_them(full):
    leases = [Session(full, 10 + number).grant() for number in range(IDLE_LEASE_COUNT)]
    assert is_refused(Session(full, 6).ask(LEASE))
    for _ in range(3):
        for lease in leases:
            assert isinstance(renew(full, lease), RequestRejected)
        full.run_for_us(TTL_US // 2)
    hold(Session(full))


def test_the_lease_of_a_reserved_key_is_not_taken_for_an_idle_lease(full):
    program = Session(full)
    idle = program.grant()
    of_key = program.run(Transaction(operations=(Put(key=HEATER, value=b""),), ttl_ms=9_000))
    assert of_key.revision < UNIQUE_IDS <= idle
    assert isinstance(renew(full, of_key.revision), QueryAnswered)
    assert "the store is full" in renew(full, idle).reason


def test_an_idle_lease_is_renewed_once_there_is_room(full):
    lease = Session(full).grant(60_000_000)
    assert "the store is full" in renew(full, lease).reason
    set_limit(full, 2 * DATA_BYTES)
    assert isinstance(renew(full, lease), QueryAnswered)


def test_leases_that_have_filled_the_store_are_renewed_and_do_not_count(monkeypatch):
    monkeypatch.setattr(reserve, "IDLE_LEASE_COUNT", IDLE_LEASE_COUNT)
    cluster = new_cluster(2)
    program = Session(cluster, 6)
    leases = [program.grant(60_000_000) for _ in range(2 * IDLE_LEASE_COUNT)]
    set_limit(cluster, 1_000)
    hold(Session(cluster))
    assert isinstance(renew(cluster, leases[-1]), QueryAnswered)


def test_a_service_starts_after_a_restart_of_all_nodes(full):
    hold(Session(full))
    for node_id in full.boards:
        full.crash(node_id)
    for node_id in full.boards:
        full.start(node_id)
    set_limit(full, 1_000)
    full.run_for_us(2 * TTL_US)
    assert is_refused(Session(full, 6).ask(Put(key=b"more", value=b"")))
    hold(Session(full, 7))
