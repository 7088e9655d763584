"""Where a client on a board sends its gets, and when a question follows a late call."""

import heapq
from dataclasses import replace
from itertools import count
from random import Random

import pytest

from raftpi.client.core.routing.call_times import COMPARE_AFTER_COUNT, CallTimes
from raftpi.client.core.routing.caller import Caller
from raftpi.client.core.routing.connection_events import EndpointLost, ReplyReceived
from raftpi.client.core.routing.known_nodes import LatestCluster
from raftpi.client.core.routing.own_node import GetCall
from raftpi.command import RECOVERED_INDEX_STEP, Get
from raftpi.errors import Timeout
from raftpi.transport.client_protocol import DiscoverRequest, RejectedReply, unpack_request
from tests.unit.client.harness import CallHarness, at, done, read, redirect, unknown_outcome, write

OWN, LEADER, NEVER = "ipc:///run/raftpi/client.sock", at(1), 10**9
OTHER_CLUSTER = {
    "members": tuple((i, f"pi{i}", f"tcp://other{i}:7201", "") for i in (1, 2, 3)),
    "commit_index": RECOVERED_INDEX_STEP + 1,
}


class Program(Caller):
    """A caller on board 2 in virtual time. Node 1 leads, and questions are answered in 1 ms."""

    def __init__(self, latest=None):
        super().__init__([LEADER, OWN, at(3)], lambda: False, latest, Random(1))
        self.leader = 1
        self.own_report, self.own_report_ms = {}, 1
        self.takes_ms = {OWN: 20, LEADER: 40}
        self.reply = {OWN: done, LEADER: done}
        self.calls, self.questions_ms = [], []
        self._now_us, self._began_us, self._ids, self._due = 1, 0, count(1), []

    def now_us(self):
        return self._now_us

    def wake(self):
        pass

    def next_id(self):
        return next(self._ids)

    def send_frame(self, endpoint, request_id, frame, now_us):
        if isinstance(unpack_request(frame), DiscoverRequest):
            node_id = 2 if endpoint == OWN else int(endpoint[-1])
            reply, delay_ms = CallHarness.discovery(request_id, node_id, self.leader), 1
            if endpoint == OWN:
                reply, delay_ms = replace(reply, **self.own_report), self.own_report_ms
            self.questions_ms += [(now_us - self._began_us) // 1000] * (endpoint == LEADER)
        else:
            reply, delay_ms = self.reply[endpoint](request_id), self.takes_ms[endpoint]
            self.calls.append(endpoint)
        event = ReplyReceived(endpoint=endpoint, reply=reply)
        event = event if reply else EndpointLost(endpoint=endpoint)
        heapq.heappush(self._due, (now_us + 1000 * delay_ms, request_id, event))
        return True

    def call_ms(self, call=None, timeout_ms=5000):
        """Make a call, by default a get, and return how long it took."""
        self._began_us = self._now_us
        steps = self.ask_leader(call or GetCall(Get(key=b"k")), 1000 * timeout_ms)
        until_us = next(steps)
        for _ in range(1000):
            if self._due and self._due[0][0] <= until_us:
                self._now_us, _, *events = heapq.heappop(self._due)
            else:
                self._now_us, events = max(self._now_us, until_us), []
            try:
                until_us = steps.send(events)
            except StopIteration:
                return (self._now_us - self._began_us) // 1000
        raise AssertionError("the call spins")

    def gets_ms(self, get_count):
        self.calls.clear()
        return [self.call_ms() for _ in range(get_count)]


@pytest.fixture
def program():
    program = Program()
    assert (program.call_ms(), program.calls) == (41, [LEADER])
    assert (program.gets_ms(1), program.calls) == ([20], [OWN, LEADER])
    assert program.call_ms() == 20
    return program


def test_gets_go_to_the_own_node_and_seldom_to_the_leader_too(program):
    assert set(program.gets_ms(200)) == {20}
    assert program.calls.count(LEADER) == 3
    assert program.call_ms(read()) == program.call_ms(write()) == 40


def test_a_frozen_own_node_costs_one_wait_for_all_threads_and_is_used_again(program):
    other = Program(program.nodes.latest)
    program.takes_ms[OWN] = other.takes_ms[OWN] = NEVER
    assert program.gets_ms(300) == [30 + 40] + [40] * 299
    assert program.calls.count(OWN) == 10
    assert other.call_ms() == 41
    program.takes_ms[OWN] = 20
    assert program.gets_ms(COMPARE_AFTER_COUNT + 1)[-1] == 20


def test_a_new_program_does_not_wait_for_a_frozen_own_node():
    program = Program()
    program.takes_ms[OWN] = NEVER
    assert program.gets_ms(2) == [41, 40]


def test_copies_of_a_large_value_do_not_fill_the_link_to_the_leader(program):
    program.reply[OWN] = lambda number: replace(done(number), body=bytes(1_000_000))
    program.takes_ms = {OWN: 50, LEADER: 2000}
    assert sum(program.gets_ms(200)) == 10_000
    assert program.calls.count(LEADER) == 1
    program.takes_ms = {OWN: NEVER, LEADER: 40}
    assert program.call_ms(timeout_ms=60_000) == 540


def test_a_program_that_only_reads_learns_of_a_new_leader(program):
    program.leader = 3
    program.gets_ms(51)
    assert program.nodes.leader == 3


def test_an_own_node_that_is_cut_off_is_not_asked_who_leads(program):
    program.takes_ms[OWN], program.leader = NEVER, 3
    program.gets_ms(100)
    assert program.nodes.leader == 1


def test_each_lost_packet_delays_only_one_get(program):
    for _ in range(3):
        program.takes_ms[OWN] = 220
        assert program.call_ms() == 70
        program.takes_ms[OWN] = 20
        assert program.gets_ms(3) == [20] * 3


def test_a_faster_leader_gets_the_reads(program):
    program.takes_ms[LEADER] = 15
    program.gets_ms(200)
    assert set(program.gets_ms(200)) == {15}
    assert program.calls.count(OWN) == 3


@pytest.mark.parametrize(
    "reply",
    [
        redirect(0, "no quorum", alive=1),
        unknown_outcome(3),
        lambda request_id: RejectedReply(request_id=request_id, reason="too long"),
        lambda _: None,
    ],
    ids=["cut off", "election", "rejected", "stopped"],
)
def test_the_leader_is_asked_as_soon_as_the_own_node_fails(program, reply):
    program.reply[OWN], program.takes_ms[OWN] = reply, 1
    assert program.gets_ms(2) == [41, 40]


@pytest.mark.parametrize("has_key", [False, True])
@pytest.mark.parametrize("leader", [1, 2])
@pytest.mark.parametrize("report_ms", [1, 50])
def test_a_socket_of_another_cluster_gets_no_call(has_key, leader, report_ms):
    program = Program(LatestCluster(has_key=has_key))
    program.own_report, program.own_report_ms = OTHER_CLUSTER | {"leader": leader}, report_ms
    program.gets_ms(100)
    program.call_ms(write())
    assert program.calls == [LEADER] * 101


def test_an_own_node_that_has_moved_to_another_cluster_is_left(program):
    program.own_report, program.nodes.leader_due_us = OTHER_CLUSTER, 0
    assert program.gets_ms(100) == [41] + [40] * 99


def test_a_search_for_the_leader_sends_no_gets_to_another_cluster():
    program = Program()
    program.own_report, program.takes_ms[LEADER] = {"members": OTHER_CLUSTER["members"]}, 170
    program.call_ms(write())
    program.takes_ms[LEADER] = 40
    assert program.gets_ms(100) == [40] * 100


@pytest.mark.parametrize(("report", "get_ms"), [({}, 20), (OTHER_CLUSTER, 40)])
def test_an_own_node_that_has_stopped_is_checked_before_it_is_used_again(program, report, get_ms):
    program.reply[OWN] = lambda _: None
    program.call_ms()
    program.reply[OWN], program.own_report = done, report
    assert min(program.gets_ms(100)) == get_ms


def test_the_wait_ends_also_if_another_thread_has_seen_the_own_node_stop_first(program):
    other = Program(program.nodes.latest)
    program.reply[OWN], program.takes_ms[OWN] = lambda _: other.nodes.mark_silent(OWN), 1
    assert program.call_ms() == 41


def test_a_short_timeout_is_left_to_the_leader(program):
    program.takes_ms[OWN] = NEVER
    assert program.call_ms(timeout_ms=45) == 42
    with pytest.raises(Timeout, match=LEADER):
        program.call_ms(timeout_ms=30)


def test_a_client_with_a_key_reads_at_the_port_of_its_own_node():
    program = Program(LatestCluster(has_key=True))
    program.takes_ms[at(2)], program.reply[at(2)] = 20, done
    assert program.gets_ms(100)[1:] == [20] * 99
    assert set(program.calls) == {LEADER, at(2)}
    program.takes_ms[at(2)], program.reply[at(2)] = 1, lambda _: None
    assert program.gets_ms(2) == [41, 40]


def test_the_port_is_used_only_after_another_node_has_told_its_address():
    program = Program(LatestCluster(has_key=True))
    program.takes_ms[at(2)], program.reply[at(2)] = 20, done
    program.nodes.learn(OWN, CallHarness.discovery(0, 2, 1))
    program.nodes.set_leader(1)
    assert (program.gets_ms(2), program.questions_ms) == ([40, 20], [0])


def test_a_question_follows_only_a_late_call(program):
    program.questions_ms.clear()
    assert [program.call_ms(write()) for _ in range(3)] == [40] * 3
    program.takes_ms[LEADER] = 240
    program.call_ms(write())
    assert program.questions_ms == [60, 150]
    for _ in range(20):  # under overload, this becomes the usual time
        program.call_ms(write())
    assert set(program.questions_ms[-10:]) == {150}


def test_many_late_calls_share_their_early_questions():
    times = CallTimes()
    assert sum(times.take_early_question(1000 * ms) for ms in range(1000)) == 7
