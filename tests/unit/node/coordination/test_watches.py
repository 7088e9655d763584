"""Watches and reads of the state, on any node."""

from operator import methodcaller

import pytest

from raftpi.command import Delete, Put
from raftpi.coordination import (
    FEATURE_LEVEL,
    KeyChange,
    Lock,
    Transaction,
    Unlock,
    Watch,
    pack_extended,
    unpack_state_page,
    unpack_watched,
)
from raftpi.kv import watch_buffer
from raftpi.node import NotLeader, QueryAnswered
from raftpi.node.budget import PIECE_COUNT
from raftpi.node.coordination.watches import WAITING_LIMIT_COUNT
from raftpi.raft.messages import AppendEntries
from raftpi.raft.read_index import SERVES_READS_US
from raftpi.raft.state import Limits
from raftpi.verification.sim.cluster import VirtualCluster
from tests.unit.node.cluster import followers
from tests.unit.node.coordination.cluster import Session, call, keys, new_cluster, read_keys
from tests.unit.node.disk.test_disk_full import empty, fill, write_until

WAIT_US = 5_000_000


def watch(cluster, node_id, wanted, wait_us=WAIT_US):
    """Return the answer to a watch, and after which time it came."""
    began_us = cluster.now_us
    outcome = call(cluster, node_id, lambda board: board.watch("watch", wanted, wait_us))
    assert isinstance(outcome, QueryAnswered), outcome
    watched = unpack_watched(outcome.body)
    assert watched.revision == outcome.index
    return watched, cluster.now_us - began_us


def put(cluster, key, value=b"v", session_id=5):
    return Session(cluster, session_id).ask(Put(key=key, value=value)).index


def test_every_node_answers_a_watch_as_soon_as_it_has_applied_the_change():
    cluster = new_cluster(1)
    leader = cluster.leader()
    after = cluster.node(leader).applied_index
    cluster.run_for_us(200_000)
    for node_id in cluster.boards:
        cluster.boards[node_id].outcomes.clear()
        cluster.boards[node_id].watch("watch", keys(b"te", after), WAIT_US)
    put(cluster, b"other")
    assert not any(board.outcomes for board in cluster.boards.values())
    revision = put(cluster, b"temperature", session_id=6)
    cluster.run_for_us(100_000)
    for node_id in cluster.boards:
        [outcome] = cluster.boards[node_id].outcomes or [None]
        if node_id != leader:  # `ask` has taken the leader's outcomes
            watched = unpack_watched(outcome.body)
            change = KeyChange(key=b"temperature", value=b"v", revision=revision)
            assert watched.keys == (change,)


@pytest.mark.parametrize("are_others_slow", [False, True])
def test_a_follower_does_not_wait_for_a_heartbeat_to_answer_a_watch(are_others_slow):
    cluster = new_cluster(1)
    leader = cluster.leader()
    [follower, other] = followers(cluster, leader)
    session = Session(cluster)
    heartbeat_us = cluster.node(follower).raft.state.timing.heartbeat_us
    if are_others_slow:  # the entry is on the follower's disk long before it is committed
        for node_id in (leader, other):
            cluster.boards[node_id].device.sync_us = heartbeat_us // 5
    board = cluster.boards[follower]
    # Often at first, then for longer than the leader remembers a request, then after that time.
    for pause_us in [heartbeat_us // 3] * 5 + [SERVES_READS_US // 3] * 5 + [2 * SERVES_READS_US]:
        cluster.run_for_us(pause_us)
        board.outcomes.clear()
        board.watch("watch", keys(b"", cluster.node(follower).applied_index), WAIT_US)
        revision = session.ask(Put(key=b"a", value=b"v")).index
        committed_us = cluster.now_us
        assert cluster.run_until(lambda: bool(board.outcomes))
        assert board.outcomes[0].index == revision
        assert cluster.now_us - committed_us < heartbeat_us // 5


def test_a_watch_for_an_earlier_revision_is_answered_at_once_with_all_changes_in_order():
    cluster = new_cluster(2)
    leader = cluster.leader()
    after = cluster.node(leader).applied_index
    session = Session(cluster)
    revisions = [session.ask(Put(key=b"a", value=b"%d" % n)).index for n in range(3)]
    revisions.append(session.ask(Delete(key=b"a")).index)
    watched, took_us = watch(cluster, leader, keys(b"a", after, exact=True))
    assert [change.revision for change in watched.keys] == revisions
    assert watched.keys[-1].value is None
    assert took_us < 1_000
    watched, _ = watch(cluster, leader, keys(b"a", revisions[1]))
    assert [change.revision for change in watched.keys] == revisions[2:]


def test_without_changes_the_answer_comes_after_the_given_time():
    cluster = new_cluster(3)
    put(cluster, b"a")
    leader = cluster.leader()
    after = cluster.node(leader).applied_index
    watched, took_us = watch(cluster, leader, keys(b"", after), 700_000)
    assert not watched.keys
    assert not watched.is_stale
    assert 700_000 <= took_us < 710_000
    assert watched.revision == after


def test_a_watch_goes_on_although_the_history_of_its_quiet_time_is_gone():
    cluster = new_cluster(4)
    leader = cluster.leader()
    node, board = cluster.node(leader), cluster.boards[leader]
    board.outcomes.clear()
    board.watch("watch", keys(b"quiet", node.applied_index), WAIT_US)
    session = Session(cluster, 6)
    for _ in range(6):
        commands = [(None, session.put_or_transaction(2 * number)) for number in range(2_000)]
        node.submit(commands, board.local_us())
        cluster.advance(board)
        cluster.run_for_us(100_000)
    assert node.machine._watch_buffer.begin > 1_000
    revision = node.applied_index + 1
    node.submit([(None, session.put(b"quiet"))], board.local_us())
    cluster.advance(board)
    assert cluster.run_until(lambda: bool(board.outcomes))
    watched = unpack_watched(board.outcomes[0].body)
    assert not watched.is_reset
    assert [change.revision for change in watched.keys] == [revision]


def test_a_watch_without_changes_is_not_reset_at_its_end():
    cluster = new_cluster(18)
    leader = cluster.leader()
    node, board = cluster.node(leader), cluster.boards[leader]
    board.outcomes.clear()
    board.watch("watch", keys(b"quiet", node.applied_index), 1_000_000)
    session = Session(cluster, 6)
    for _ in range(6):
        commands = [(None, session.put_or_transaction(2 * number)) for number in range(2_000)]
        node.submit(commands, board.local_us())
        cluster.advance(board)
        cluster.run_for_us(100_000)
    assert node.machine._watch_buffer.begin > 1_000
    assert cluster.run_until(lambda: bool(board.outcomes))
    watched = unpack_watched(board.outcomes[0].body)
    assert not watched.is_reset
    assert watched.revision == node.applied_index


def test_a_released_lock_wakes_up_only_the_next_holder():
    cluster = new_cluster(5)
    session = Session(cluster)
    leases = [session.grant() for _ in range(3)]
    requests = [session.run(Lock(name=b"heater", lease=lease)).revision for lease in leases]
    board = cluster.boards[followers(cluster, cluster.leader())[0]]
    for lease, request in zip(leases[1:], requests[1:], strict=True):
        wanted = Watch(locks=True, prefix=b"heater", exact=True, after=request, lease=lease)
        board.watch(lease, wanted, 1_000_000)
    for holder, request in zip(leases[:2], requests[:2], strict=True):
        session.run(Unlock(name=b"heater", lease=holder, request=request))
        next_lease = leases[leases.index(holder) + 1]
        assert cluster.run_until(lambda: bool(board.outcomes), 500_000)
        [outcome], board.outcomes = board.outcomes, []
        assert outcome.request == next_lease
        [lock] = unpack_watched(outcome.body).locks
        assert lock.lease == next_lease


def test_locks_are_watched_apart_from_keys_of_the_same_name():
    cluster = new_cluster(5)
    session = Session(cluster)
    lease = session.grant()
    leader = cluster.leader()
    after = cluster.node(leader).applied_index
    put(cluster, b"heater", session_id=6)
    token = session.run(Lock(name=b"heater", lease=lease)).token
    wanted = Watch(locks=True, prefix=b"heater", exact=True, after=after)
    watched, _ = watch(cluster, leader, wanted)
    assert [lock.token for lock in watched.locks] == [token]
    assert not watched.keys


def test_a_node_that_is_behind_the_revision_waits():
    cluster = new_cluster(6)
    leader = cluster.leader()
    cluster.run_for_us(200_000)
    late = followers(cluster, leader)[0]
    cluster.isolate(late)
    after = put(cluster, b"a")
    watched, _ = watch(cluster, late, keys(b"", after), 100_000)
    assert watched.revision < after
    assert not watched.is_reset
    cluster.heal()
    last = put(cluster, b"b", session_id=6)
    watched, _ = watch(cluster, late, keys(b"", after))
    if not watched.keys:  # it had told that it is not stale any more
        watched, _ = watch(cluster, late, keys(b"", after))
    assert [change.revision for change in watched.keys] == [last]


@pytest.mark.parametrize("wait_us", [0, WAIT_US])
def test_a_revision_of_another_cluster_is_reset_by_the_leader(wait_us):
    cluster = new_cluster(7)
    leader = cluster.leader()
    watched, took_us = watch(cluster, leader, keys(b"", 1_000_000), wait_us)
    assert watched.is_reset
    assert watched.revision == cluster.node(leader).applied_index
    assert took_us < 50_000


def test_a_leader_that_was_replaced_does_not_reset_a_newer_revision():
    cluster = new_cluster(8)
    old = cluster.leader()
    cluster.isolate(old)
    cluster.boards[old].outcomes.clear()
    cluster.boards[old].watch("watch", keys(b"", 1_000), WAIT_US)
    cluster.run_for_us(2_000_000)
    assert not any(unpack_watched(one.body).is_reset for one in cluster.boards[old].outcomes)


def test_without_contact_to_a_leader_watches_are_answered_as_stale_once():
    cluster = new_cluster(9)
    leader = cluster.leader()
    lonely = followers(cluster, leader)[0]
    cluster.run_for_us(200_000)
    after = cluster.node(lonely).applied_index
    cluster.isolate(lonely)
    watched, took_us = watch(cluster, lonely, keys(b"", after))
    assert watched.is_stale
    assert 200_000 <= took_us <= 310_000
    watched, took_us = watch(cluster, lonely, keys(b"", after), 0)
    assert watched.is_stale
    assert took_us < 1_000
    watched, took_us = watch(cluster, lonely, keys(b"", after), 1_000_000)
    assert watched.is_stale
    assert took_us >= 1_000_000
    cluster.boards[lonely].outcomes.clear()
    cluster.boards[lonely].watch("watch", keys(b"", after), WAIT_US)
    cluster.heal()
    assert cluster.run_until(lambda: bool(cluster.boards[lonely].outcomes), 500_000)
    assert not unpack_watched(cluster.boards[lonely].outcomes[0].body).is_stale


def test_a_follower_with_a_full_disk_answers_as_stale_until_it_has_caught_up():
    cluster = new_cluster(9)
    full = followers(cluster, cluster.leader())[0]
    fill(cluster, full)
    write_until(cluster, full)
    for session_id in range(100, 200):  # the first ones still reach its memory
        put(cluster, b"missed", session_id=session_id)
    cluster.run_for_us(200_000)
    after = cluster.node(full).applied_index
    assert after < cluster.node(cluster.leader()).applied_index
    assert watch(cluster, full, keys(b"none", after), 0)[0].is_stale
    empty(cluster, full)
    watched, took_us = watch(cluster, full, keys(b"none", after))
    assert (watched.is_stale, took_us < WAIT_US) == (False, True)


def test_a_follower_that_gets_heartbeats_but_no_entries_answers_as_stale(monkeypatch):
    cluster = new_cluster(9)
    behind = followers(cluster, cluster.leader())[0]
    node = cluster.node(behind)
    receive = node.receive
    monkeypatch.setattr(
        node,
        "receive",
        lambda *args: None if isinstance(args[1], AppendEntries) else receive(*args),
    )
    put(cluster, b"missed")
    watched, took_us = watch(cluster, behind, keys(b"", node.applied_index))
    assert (watched.is_stale, watched.keys) == (True, ())
    assert 300_000 <= took_us <= 450_000


def test_a_restarted_follower_answers_as_stale_until_it_has_what_it_missed():
    cluster = new_cluster(9)
    late = followers(cluster, cluster.leader())[0]
    cluster.crash(late)
    missed = put(cluster, b"missed")
    cluster.start(late)
    watched, _ = watch(cluster, late, keys(b"none", 1), 0)
    assert watched.is_stale
    watched, _ = watch(cluster, late, keys(b"none", 1))
    assert (watched.is_stale, watched.revision) == (False, missed)


def test_after_a_snapshot_of_the_leader_watches_are_reset():
    limits = Limits(trailing_count=0)
    cluster = VirtualCluster(
        3, seed=10, feature_level=FEATURE_LEVEL, snapshot_entry_count=50, limits=limits
    )
    leader = cluster.elect()
    cluster.run_for_us(200_000)
    late = followers(cluster, leader)[0]
    node, board = cluster.node(late), cluster.boards[late]
    after = node.applied_index
    cluster.isolate(late)
    session = Session(cluster)
    for number in range(200):
        session.ask(Put(key=b"%d" % number, value=b"v"))
    board.outcomes.clear()
    board.watch("watch", keys(b"", after), WAIT_US)
    cluster.heal()
    assert cluster.run_until(lambda: "continues from a snapshot" in "".join(board.journal))
    if not node.watches.count:  # it had told that it is not stale any more
        board.outcomes.clear()
        board.watch("watch", keys(b"", after), WAIT_US)
    cluster.run_for_us(1_000)
    assert unpack_watched(board.outcomes[-1].body).is_reset


def test_the_state_is_read_at_one_revision_which_a_late_node_waits_for():
    cluster = new_cluster(11)
    leader = cluster.leader()
    late = followers(cluster, leader)[0]
    cluster.run_for_us(200_000)
    cluster.isolate(late)
    revision = put(cluster, b"a")
    cluster.boards[late].outcomes.clear()
    cluster.boards[late].read_state("read", read_keys(revision))
    cluster.run_for_us(100_000)
    assert not cluster.boards[late].outcomes
    cluster.heal()
    assert cluster.run_until(lambda: bool(cluster.boards[late].outcomes))
    page = unpack_state_page(cluster.boards[late].outcomes[0].body)
    assert page.revision >= revision
    assert page.keys == (KeyChange(key=b"a", value=b"v", revision=revision),)


def test_a_node_that_stays_behind_sends_readers_to_the_leader():
    cluster = new_cluster(12)
    leader = cluster.leader()
    late = followers(cluster, leader)[0]
    outcome = call(cluster, late, lambda board: board.read_state("read", read_keys(1_000)))
    assert isinstance(outcome, NotLeader)
    assert outcome.leader == leader


def test_waiting_watches_cost_nothing_while_other_keys_change():
    cluster = new_cluster(13)
    leader = cluster.leader()
    node, board = cluster.node(leader), cluster.boards[leader]
    for number in range(500):
        node.watch(None, keys(b"w%d" % number, node.applied_index), WAIT_US, board.local_us())
    cluster.advance(board)
    cluster.run_for_us(100_000)
    asked = []
    changes_since = node.machine.changes_since
    object.__setattr__(node.watches, "answer", count_calls(node.watches.answer, asked))
    for number in range(20):
        put(cluster, b"x%d" % number, session_id=100 + number)
    assert len(asked) < 10
    assert node.machine.changes_since == changes_since


def count_calls(function, calls):
    def counting(*arguments):
        calls.append(arguments)
        function(*arguments)

    return counting


def test_many_watches_are_answered_in_rounds_with_pauses():
    cluster = new_cluster(14, count=1)
    node, board = cluster.node(1), cluster.boards[1]
    for number in range(600):
        node.watch(number, keys(b"", node.applied_index), WAIT_US, board.local_us())
    cluster.advance(board)
    cluster.run_for_us(100_000)
    watches, machine = node.watches, node.machine
    put(cluster, b"a")
    cluster.run_for_us(100_000)
    assert sum(outcome.request != "asked" for outcome in board.outcomes) == 600
    assert watches.count == 0
    now_us = board.local_us()
    for number in range(400):
        node.watch(number, keys(b"", 0), WAIT_US, now_us)
    watches.answer(machine, node.applied_index, now_us)
    left_count = watches.count
    assert 100 < left_count <= 200
    node.budget.end_turn()
    # The driver needed 7 ms for it, so the next round begins 7 ms later.
    watches.answer(machine, node.applied_index, now_us + 7_000)
    assert watches.count == left_count
    assert watches.due_us == now_us + 14_000
    watches.answer(machine, node.applied_index, now_us + 14_000)
    assert watches.count == 0


def test_a_node_accepts_a_limited_number_of_watches():
    cluster = new_cluster(15, count=1)
    node, board = cluster.node(1), cluster.boards[1]
    for number in range(WAITING_LIMIT_COUNT):
        node.watch(number, keys(b"", node.applied_index), WAIT_US, board.local_us())
    outcome = call(cluster, 1, lambda board: board.watch("watch", keys(), WAIT_US))
    assert isinstance(outcome, NotLeader)
    assert outcome.reason == "overloaded"


def test_answered_watches_leave_nothing_behind():
    cluster = new_cluster(16, count=1)
    node, board = cluster.node(1), cluster.boards[1]
    put(cluster, b"a")
    for _ in range(3_000):
        node.watch(None, keys(b"", 0), WAIT_US, board.local_us())
        cluster.advance(board)
        cluster.run_for_us(10)
    assert node.watches.count == 0
    assert len(node.watches._deadlines) <= 1_002


def test_a_node_without_a_cluster_rejects_watches():
    cluster = VirtualCluster(3, seed=17, start=False)
    cluster.start(1)
    for ask in (
        lambda board: board.watch("watch", keys(), WAIT_US),
        lambda board: board.read_state("read", read_keys()),
    ):
        outcome = call(cluster, 1, ask)
        assert isinstance(outcome, NotLeader)
        assert outcome.reason == "founding"


def apply_at_once(cluster, commands):
    """Let the leader apply these commands in one step."""
    leader = cluster.leader()
    node, board = cluster.node(leader), cluster.boards[leader]
    node.submit([(None, command) for command in commands], board.local_us())
    cluster.advance(board)
    last_index = node.raft.state.log.last_index
    assert cluster.run_until(lambda: node.applied_index == last_index)


@pytest.mark.parametrize("wanted", ["key", "prefix", "lock", "lock of a lease"])
def test_a_waiting_watch_is_reset_if_one_step_applies_more_than_the_history_holds(
    wanted, monkeypatch
):
    monkeypatch.setattr("raftpi.node.budget.TURN_COST", 1_000_000)
    cluster = new_cluster(30, count=1)
    session = Session(cluster)
    holder, waiter = session.grant(60_000_000), session.grant(60_000_000)
    held = session.run(Lock(name=b"name", lease=holder))
    session.run(Lock(name=b"name", lease=waiter))
    puts = tuple(Put(key=b"%d" % number, value=b"") for number in range(1_000))
    node, board = cluster.node(cluster.leader()), cluster.boards[cluster.leader()]
    asked = Watch(
        locks=wanted.startswith("lock"),
        prefix=b"na" if wanted == "prefix" else b"name",
        exact=wanted != "prefix",
        after=node.applied_index,
        lease=waiter if wanted == "lock of a lease" else 0,
    )
    board.watch("watch", asked, WAIT_US)
    cluster.run_for_us(10_000)
    commands = [
        Unlock(name=b"name", lease=holder, request=held.revision),
        Transaction(operations=(Put(key=b"name", value=b"v"),)),
        *[Transaction(operations=puts)] * 11,
    ]
    apply_at_once(cluster, [pack_extended(session.stamp(), command) for command in commands])
    assert cluster.run_until(lambda: bool(board.outcomes), WAIT_US // 2)
    assert unpack_watched(board.outcomes[0].body).is_reset


def test_a_large_transaction_wakes_only_its_watches_among_many_prefixes():
    cluster = new_cluster(31, count=1)
    node, board = cluster.node(1), cluster.boards[1]
    wanted = [(b"", False), (b"key/", False), (b"key/999", False), (b"key/5", True)]
    others = [(b"key/", True), (b"key/9999", False), (b"a", False), (b"zz", False)]
    for prefix, exact in wanted + others:
        board.watch((prefix, exact), keys(prefix, node.applied_index, exact=exact), WAIT_US)
    cluster.run_for_us(10_000)
    puts = tuple(Put(b"key/%d" % number, b"") for number in range(1_000))
    apply_at_once(cluster, [pack_extended(Session(cluster).stamp(), Transaction(operations=puts))])
    cluster.run_for_us(100_000)
    assert sorted(outcome.request for outcome in board.outcomes) == sorted(wanted)


@pytest.mark.parametrize("is_repeated", [False, True], ids=["plain", "with repeated commands"])
@pytest.mark.parametrize("search_cost", [1, watch_buffer.SEARCH_COST])
def test_a_watch_resumes_at_every_revision_inside_a_step(is_repeated, search_cost, monkeypatch):
    monkeypatch.setattr(watch_buffer, "SEARCH_COST", search_cost)
    cluster = new_cluster(32, count=1)
    node, session = cluster.node(1), Session(cluster)
    names = [b"key/%03d" % number for number in range(2 * PIECE_COUNT + 9)]
    commands = [session.put(name) for name in names]
    if is_repeated:  # inside a step, as its last command, and as the first of the next
        for place in (5, PIECE_COUNT - 1, PIECE_COUNT):
            commands.insert(place, commands[place - 1])
            names.insert(place, None)
    begin = node.applied_index
    written = [(revision, name) for revision, name in enumerate(names, begin + 1) if name]
    apply_at_once(cluster, commands)

    def changes_after(after, prefix):
        found = []
        while after < node.applied_index:
            asked = keys(prefix, after)
            watched = unpack_watched(call(cluster, 1, methodcaller("watch", "w", asked, 0)).body)
            assert not watched.is_reset
            found += [(change.revision, change.key) for change in watched.keys]
            after = watched.revision
        return found

    for after in range(begin, node.applied_index):
        assert changes_after(after, b"") == [one for one in written if one[0] > after]
        assert changes_after(after, names[-1]) == written[-1:]


@pytest.mark.parametrize("node_id", [1, 2, 3])
def test_after_a_restart_of_all_nodes_no_old_state_counts_as_current(node_id):
    cluster = new_cluster(9)
    confirmed = put(cluster, b"confirmed")
    for step in cluster.crash, cluster.start:
        for one in 1, 2, 3:
            step(one)
    while (watched := watch(cluster, node_id, keys(b"none", 1))[0]).is_stale:
        pass
    assert watched.revision >= confirmed
