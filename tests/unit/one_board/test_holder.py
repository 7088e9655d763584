"""How soon a service moves, what it outlasts, when it pauses, and what the owner is told."""

import statistics
from itertools import pairwise

import pytest

from raftpi.errors import RaftpiError
from raftpi.one_board.entries import Entry
from raftpi.one_board.install import verify
from raftpi.one_board.rules import timing, wish_follower
from raftpi.one_board.rules.failures import FindingKind
from raftpi.verification.sim.client_machine import OWN_SOCKET, VirtualCaller
from tests.unit.one_board.rig import Rig

HEATER = Entry("heater", "heater.service")
BROKER = Entry("broker", "broker.service", address="192.168.1.50", check="true")
NAME_SERVER = Entry("dns", address="192.168.1.53", check="true")
MINUTE_S = 60


def rig_with(entry, timing_name="wifi", **service):
    rig = Rig(entry, timing_name)
    change(rig, **service)
    return rig.start()


def change(rig, **service):
    for board in rig.boards:
        vars(board.service).update(service)


def reasons(rig, kind):
    return [finding.reason for finding in rig.findings() if finding.kind is kind]


# --- moves and gaps -----------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("entry", "timing_name", "limit_s"),
    # 41 s is the old time to live of 38 s, and an election.
    [(BROKER, "wired", 28), (BROKER._replace(stop_s=2), "wired", 18), (BROKER, "wifi", 41)],
)
def test_the_service_moves_in_time_after_the_death_of_its_board(entry, timing_name, limit_s):
    times_s = []
    for seed in range(3):
        rig = Rig(entry, timing_name, seed, has_real_heartbeats=True).start()
        rig.settle().cut_power()
        times_s.append(rig.until(rig.serving, 60))
    assert statistics.median(times_s) <= limit_s


@pytest.mark.parametrize(
    ("entry", "timing_name", "gap_s"),
    [
        (BROKER, "wired", 6),
        (BROKER._replace(stop_s=2), "wired", 6),
        (BROKER, "wifi", 14),
        (NAME_SERVER, "wifi", 7),
    ],
)
@pytest.mark.parametrize("keeps_carrier", [True, False])
def test_the_service_stays_through_a_gap(entry, timing_name, gap_s, keeps_carrier):
    rig = Rig(entry, timing_name, has_real_heartbeats=True).start()
    for _ in range(3):
        holder = rig.settle()
        holder.disconnect(keeps_carrier=keeps_carrier)
        rig.after(gap_s, holder.connect)
        assert rig.share_served(gap_s + 5) == 1
    assert len(rig.starts) == 1


def test_a_standby_notices_at_once_that_a_renewal_was_refused():
    rig = rig_with(HEATER)
    holder = rig.settle()
    standby = next(board for board in rig.boards if board is not holder)
    [lease] = standby._leases.renewed.values()
    lease.give_up("it was revoked")
    standby._leases.wake()
    assert rig.until(lambda: standby.request.silence, 30) < 0.01


def test_a_stop_is_seen_at_once_while_the_watch_tries_an_own_node_that_is_cut_off(monkeypatch):
    monkeypatch.setattr(wish_follower, "RETURN_US", 30_000_000)
    rig = Rig(HEATER)
    for board in rig.boards:
        board.machine.place_on(rig.cluster.boards[board.number], knows_others=True)
    holder = rig.start().settle()
    rig.cluster.isolate(holder.number)
    rig.run(20)
    moves = []
    move_to = holder.follower._watch.move_to
    monkeypatch.setattr(holder.follower._watch, "move_to", lambda to: moves.append(move_to(to)))
    rig.until(lambda: moves, 100)
    rig.run(0.2)
    rig.stop_service()
    rig.until(lambda: holder.follower.wishes.is_stopped, 1)


def test_the_watches_of_a_standby_return_to_the_leader_and_to_its_own_node(monkeypatch):
    monkeypatch.setattr(wish_follower, "RETURN_US", 30_000_000)
    rig = Rig(HEATER)
    for board in rig.boards:
        board.machine.place_on(rig.cluster.boards[board.number], knows_others=True)
    holder = rig.start().settle()
    old = rig.cluster.leader()
    standby = next(one for one in rig.boards if one is not holder and one.number != old)
    [new] = {1, 2, 3} - {old, standby.number}
    standby.follower._watch.node.endpoint = standby.machine.endpoints[1]  # as after a restart
    rig.cluster.boards[old].transfer("asked", new)
    rig.run(90)

    asked = set()
    send = VirtualCaller.send

    def record(caller, endpoint, request, now_us):
        if caller in standby.machine.threads:
            asked.add(standby.machine.boards[endpoint])
        return send(caller, endpoint, request, now_us)

    monkeypatch.setattr(VirtualCaller, "send", record)
    rig.run(60)
    assert asked == {rig.cluster.boards[new], rig.cluster.boards[standby.number]}
    assert standby.follower._watch.node.endpoint == OWN_SOCKET


def test_jobs_and_other_timings_keep_their_time_to_live():
    job = HEATER._replace(calendar="03:00")
    assert [timing.ttl_s(job, name) for name in ("wired", "wifi", "slow")] == [38, 38, 38]
    assert timing.ttl_s(HEATER, "slow") == 38
    assert timing.ttl_s(HEATER, "wifi") <= 38


def test_a_unit_with_a_long_time_to_stop_begins():
    assert Rig(HEATER._replace(stop_s=3600), "wired").start().settle()


def test_an_idle_service_writes_nothing_and_only_its_holder_renews_often(monkeypatch):
    rig = rig_with(BROKER)
    holder = rig.settle()
    before = rig.entry_count()
    trusted = {board: set() for board in rig.boards}
    for _ in range(2 * MINUTE_S):
        rig.run(0.5)
        for board, times_us in trusted.items():
            times_us.add(board.request._claim.lease.trusted_until_us)
    assert rig.entry_count() == before
    assert len(trusted.pop(holder)) > 20
    assert all(len(times_us) <= 6 for times_us in trusted.values())


def test_a_holder_that_lacks_only_the_subnet_gives_way_without_a_pause():
    rig = rig_with(BROKER)
    holder = rig.settle()
    holder.has_carrier = False
    rig.until(lambda: rig.serving() not in (None, holder), 30)
    assert holder.status.startswith("cannot run here: no interface has a link")
    holder.has_carrier = True
    rig.until(lambda: holder.status == "waits for its turn", 2)


def test_a_standby_without_the_subnet_passes_the_lock_on():
    rig = rig_with(BROKER)
    holder = rig.settle()
    for board in rig.boards:
        board.has_carrier = board is holder
    holder.terminate()
    rig.run(20)
    assert [board for _, board in rig.starts] == [holder, holder]


# --- pauses -------------------------------------------------------------------------------------


@pytest.mark.parametrize(("entry", "keeps_carrier"), [(BROKER, True), (NAME_SERVER, False)])
def test_there_is_no_pause_after_lost_links_however_often(entry, keeps_carrier):
    rig = rig_with(entry)
    for _ in range(4):
        rig.settle()
        for board in rig.boards:
            board.disconnect(keeps_carrier=keeps_carrier)
        rig.run(45)
        assert rig.serving() is None
        for board in rig.boards:
            board.connect()
        # An election, and no wait for the leases from before.
        assert rig.until(rig.serving, 60) < 10
    assert not any("is left to" in line for line in rig.lines)
    assert rig.findings() == []


@pytest.mark.slow
@pytest.mark.parametrize("boards", [(), ("pi2",)])
def test_a_script_that_crashes_every_two_minutes_runs_nine_tenths_of_the_time(boards):
    rig = rig_with(HEATER._replace(boards=boards), fails_after_s=2 * MINUTE_S)
    assert rig.share_served(9 * MINUTE_S) >= 0.9
    assert "heater fails again and again" in reasons(rig, FindingKind.FAILS)[0]


@pytest.mark.slow
def test_a_service_that_failed_everywhere_is_tried_slowly_and_returns_by_itself():
    rig = rig_with(HEATER, fails_after_s=0.1)
    rig.run(6 * MINUTE_S)
    before = rig.entry_count()
    start_count = len(rig.starts)
    rig.run(8 * MINUTE_S)
    # Each board tries once in the longest pause, and each try is four writes to all SD cards.
    assert len(rig.starts) - start_count == pytest.approx(3 * 8 * MINUTE_S / 160, abs=1)
    assert (rig.entry_count() - before) / (len(rig.starts) - start_count) == pytest.approx(
        4, abs=0.5
    )
    assert "exit code 1" in reasons(rig, FindingKind.FAILS)[0]
    change(rig, fails_after_s=None)
    rig.until(lambda: all(board.status.startswith("is left to") for board in rig.boards), 5)
    rig.until(rig.serving, 3 * MINUTE_S)
    rig.until(lambda: not rig.findings(), 8 * MINUTE_S)


def test_a_lone_board_returns_within_three_minutes_of_its_last_failure():
    rig = rig_with(HEATER._replace(boards=("pi1",)), fails_after_s=0.1)
    rig.run(11 * MINUTE_S)
    times_s = [at_s for at_s, _ in rig.starts]
    pauses_s = [later - earlier for earlier, later in pairwise(times_s)]
    assert pauses_s[:7] == pytest.approx([5, 10, 20, 40, 80, 160, 160], abs=4)


def test_a_mended_service_runs_when_make_boards_ends():
    rig = rig_with(BROKER, fails_after_s=0.1)
    rig.run(6 * MINUTE_S)
    change(rig, fails_after_s=None)
    rig.verify(30)
    assert rig.serving()
    assert rig.findings() == []


def test_make_boards_does_not_wait_for_a_service_that_works():
    rig = rig_with(BROKER)
    rig.settle()
    rig.run(15)
    assert rig.verify(30) < 0.5
    assert len(rig.starts) == 1


@pytest.mark.parametrize(
    ("fault", "kind", "said"),
    [
        ({"fails_after_s": 0.1}, FindingKind.FAILS, "broker fails again and again: 2 times"),
        ({"passes_check": False}, FindingKind.CHECK, "has never passed on pi"),
        ({"queued_s": None}, FindingKind.FAILS, "has waited 60 s for another unit"),
        ({"start_takes_s": 999, "fails_after_s": 90}, FindingKind.FAILS, "did not start on pi"),
    ],
)
def test_make_boards_learns_that_it_has_broken_a_service(fault, kind, said):
    rig = rig_with(BROKER if "passes_check" in fault else BROKER._replace(check=""))
    holder = rig.settle()
    rig.run(15)
    change(rig, **fault)
    if "passes_check" not in fault:
        holder.unit.crash()
        rig.run(3)
    rig.verify(timing.longest_start_s(BROKER) + verify.FURTHER_S)
    assert any(said in reason for reason in reasons(rig, kind))


def test_a_start_that_stays_queued_gives_way_but_a_slow_one_does_not():
    rig = Rig(HEATER._replace(start_s=20))
    first, second, _ = rig.boards
    first.service.queued_s = None
    second.service.queued_s = 15
    second.service.start_takes_s = 100
    first.start_holder()
    rig.until(first.unit.is_queued, 30)
    second.start_holder()
    assert rig.until(second.unit.is_queued, 60) == pytest.approx(20, abs=3)
    rig.until(second.serves, 120)
    assert len(rig.starts) == 1


# --- checks and findings ------------------------------------------------------------------------


def test_a_check_may_fail_while_the_unit_starts_and_twice_later():
    rig = rig_with(BROKER, passes_check=False)
    holder = rig.settle()
    rig.run(45)
    change(rig, passes_check=True)
    rig.run(30)
    holder.service.passes_check = False
    rig.run(4)
    holder.service.passes_check = True
    rig.run(10)
    assert len(rig.starts) == 1
    holder.service.passes_check = False
    assert rig.until(lambda: rig.serving() not in (None, holder), 20) > 4
    assert holder.status.endswith("the check ended with exit code 5")
    assert rig.findings() == []


def test_an_address_alone_goes_only_to_a_board_whose_check_passes():
    rig = Rig(NAME_SERVER)
    first, second, third = rig.boards
    first.service.passes_check = second.service.passes_check = False
    rig.start().run(20)
    assert [board for _, board in rig.starts] == [third]
    assert "the check of dns has never passed on pi1" in reasons(rig, FindingKind.CHECK)[0]
    first.service.passes_check = True
    third.service.passes_check = False
    rig.until(first.serves, 20)
    rig.run(10)
    assert ["never" in reason for reason in reasons(rig, FindingKind.CHECK)] == [True, False]


def test_a_standby_whose_check_begins_to_fail_leaves_the_queue():
    rig = rig_with(NAME_SERVER)
    holder = rig.settle()
    change(rig, passes_check=False)
    holder.service.passes_check = True
    rig.run(15)
    holder.cut_power()
    rig.run(30)
    assert len(rig.starts) == 1


@pytest.mark.soak
def test_a_service_that_fails_every_twenty_minutes_stays_named():
    rig = rig_with(HEATER, fails_after_s=20 * MINUTE_S)
    rig.run(82 * MINUTE_S)
    assert "last after 20 min" in reasons(rig, FindingKind.FAILS)[0]
    rig.verify(30)
    for _ in range(4):
        assert reasons(rig, FindingKind.FAILS)
        rig.run(9 * MINUTE_S)


def test_a_conflict_is_told_while_it_lasts_and_stops_nothing():
    rig = rig_with(BROKER)
    holder = rig.settle()
    holder.address.other_device = "02:00:00:00:00:07"
    assert rig.share_served(20) == 1
    assert sum("02:00:00:00:00:07" in line for line in rig.lines) == 1
    assert "192.168.1.50" in reasons(rig, FindingKind.ADDRESS_CONFLICT)[0]
    holder.address.other_device = None
    rig.run(2)
    assert rig.findings() == []


# --- boards that must not have it ---------------------------------------------------------------


def test_a_board_that_is_no_member_starts_nothing():
    rig = Rig(HEATER)
    rig.boards[0].start_holder("pi9")
    rig.run(MINUTE_S)
    assert rig.starts == []
    assert "pi9 is no member of the cluster" in rig.lines[0]


def test_a_board_without_the_unit_asks_for_no_lock():
    rig = rig_with(HEATER, obstacle="the unit heater.service is not installed")
    rig.run(5)
    before = rig.entry_count()
    rig.run(20)
    assert (rig.starts, rig.entry_count()) == ([], before)
    change(rig, obstacle=None)
    rig.until(rig.serving, 8)


def test_the_lock_is_not_released_while_a_process_is_left():
    rig = rig_with(HEATER)
    holder = rig.settle()
    holder.unit.is_stopped = lambda: False
    holder.terminate()
    with pytest.raises(RaftpiError, match=r"a process of heater\.service is left"):
        rig.run(MINUTE_S)
    assert holder.request.left_s > 0


def test_make_boards_does_not_wait_for_the_holder_of_a_board_that_is_no_member():
    rig = Rig(Entry("heater", "heater.service"))
    rig.boards[0].start_holder("pi4")
    rig.run(3)
    assert "no member" in rig.boards[0].status
    assert rig.verify(30) < 2
