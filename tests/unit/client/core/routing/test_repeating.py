"""When a request is sent again: soon if it was lost, but not while it is sent or written."""

from heapq import heappop, heappush
from itertools import count

import pytest

from raftpi.client.core.routing.leader_requests import ClientCall, ClientSession, WriteCall
from raftpi.command import Put
from raftpi.transport.client_protocol import CommandRequest, QueryRequest, Reply
from tests.unit.client.harness import CallHarness, at, done, read

MB = 1_000_000
SECOND_US = 1_000_000


def write(size_bytes: int) -> WriteCall:
    operation = Put(key=b"k", value=bytes(size_bytes))
    return WriteCall(operation, ClientSession(7, 0), lambda: 99)


def run(
    call: ClientCall,
    *,
    link_bytes_per_s: int = 100 * MB,
    disk_us: int = 1000,
    reply_bytes: int = 0,
    lost_count: int = 0,
) -> tuple[int, int]:
    """Run a call whose leader has a slow link or disk, and loses the first `lost_count` requests.

    Return how often the call was sent, and how long it took in microseconds. Requests and replies
    keep their order on the link, as they do with TCP.
    """
    harness = CallHarness(call, leader=1, timeout_us=600 * SECOND_US)
    began_us = there_us = back_us = harness.now_us
    numbers, seen_count, call_count = count(), 0, 0
    # The replies that the nodes will have at a time, and those that will then reach the client.
    ready: list[tuple[int, int, str, Reply, int]] = []
    arriving: list[tuple[int, int, str, Reply]] = []
    while harness.call.answer is None:
        assert harness.call.failure is None
        for send in harness.sent[seen_count:]:
            seen_count += 1
            request, node_id = send.request, int(send.endpoint[-1])
            reply: Reply = harness.discovery(request.request_id, node_id, 1)
            ready_us, size_bytes = harness.now_us + 500, 0
            if isinstance(request, CommandRequest | QueryRequest):
                call_count += 1
                reply, size_bytes = done(request.request_id), reply_bytes
                ready_us += disk_us
            if send.endpoint == at(1):
                sent_bytes = len(request.command) if isinstance(request, CommandRequest) else 50
                delay_us = sent_bytes * SECOND_US // link_bytes_per_s
                there_us = max(there_us, harness.now_us) + delay_us
                ready_us += there_us - harness.now_us
            if size_bytes or call_count > lost_count or not isinstance(request, CommandRequest):
                heappush(ready, (ready_us, next(numbers), send.endpoint, reply, size_bytes))
        times = [
            harness.call.next_deadline_us(),
            *(queue[0][0] for queue in (ready, arriving) if queue),
        ]
        harness.now_us = max(harness.now_us + 1, min(times))
        while ready and ready[0][0] <= harness.now_us:
            ready_us, number, endpoint, reply, size_bytes = heappop(ready)
            if endpoint == at(1):
                back_us = max(back_us, ready_us) + size_bytes * SECOND_US // link_bytes_per_s
                ready_us = back_us
            heappush(arriving, (ready_us, number, endpoint, reply))
        while arriving and arriving[0][0] <= harness.now_us:
            _, _, endpoint, reply = heappop(arriving)
            harness.call.received(endpoint, reply, harness.now_us)
        harness.run()
    return call_count, harness.now_us - began_us


@pytest.mark.parametrize(
    ("size_bytes", "link_bytes_per_s", "disk_us"),
    [
        (MB, 125_000, 1000),
        (MB, 30_000, 1000),
        (MB, 10 * MB, 8 * SECOND_US),
        (16 * MB, MB, 60 * SECOND_US),
        (100, 1000, 900_000),
    ],
)
def test_a_write_is_sent_once_however_slow_the_link_or_the_disk_is(
    size_bytes: int, link_bytes_per_s: int, disk_us: int
) -> None:
    sent_count, _ = run(write(size_bytes), link_bytes_per_s=link_bytes_per_s, disk_us=disk_us)
    assert sent_count == 1


def test_a_read_is_sent_once_while_its_large_reply_is_on_the_way() -> None:
    assert run(read(), link_bytes_per_s=125_000, reply_bytes=4 * MB)[0] == 1


@pytest.mark.parametrize("size_bytes", [10, 10_000])
def test_a_lost_write_is_sent_again_soon(size_bytes: int) -> None:
    sent_count, duration_us = run(write(size_bytes), lost_count=1)
    assert sent_count == 2
    assert duration_us < 1.5 * SECOND_US


def test_a_write_that_is_lost_several_times_succeeds() -> None:
    assert run(write(10), lost_count=3)[0] == 4
