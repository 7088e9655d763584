"""`Driver`: when messages are released, and how the results of several steps are collected."""

from dataclasses import replace

import pytest

from raftpi.raft.driver import Driver
from raftpi.raft.events import (
    DiskCapacity,
    DiskCapacityChanged,
    Persisted,
    Propose,
    WriteRefused,
    Writing,
)
from raftpi.raft.messages import (
    AppendEntries,
    AppendEntriesResponse,
    Heartbeat,
    HeartbeatResponse,
    RequestPreVote,
    RequestVote,
    RequestVoteResponse,
)
from raftpi.raft.ready import NOTHING, ChunkWanted, ReadReady, Ready, Role
from tests.unit.raft.bench import TIMING, Replica, log_of
from tests.unit.raft.test_raft import without_a_log


def driver_of(replica: Replica) -> Driver:
    return Driver(replica.raft)


def append(index: int) -> AppendEntries:
    """Deliver one entry from replica 2, the leader of term 2. `index` must be above 1."""
    return AppendEntries(
        sender=2,
        receiver=1,
        term=2,
        prev_log_index=index - 1,
        prev_log_term=1,
        commit_index=0,
        entries=log_of(3, (1,) * (index - 1))[-1:],
    )


def vote_request() -> RequestVote:
    return RequestVote(
        sender=3,
        receiver=1,
        term=3,
        last_log_index=9,
        last_log_term=2,
        leadership_transfer=True,
    )


def test_an_acknowledgement_is_sent_once_its_entries_are_durable() -> None:
    replica = Replica(3, term=2)
    driver = driver_of(replica)
    for index in (2, 3):
        driver.step(append(index), replica.now_us)
    output = driver.take()
    assert [batch.number for batch in output.batches] == [1, 2]
    assert output.messages == []
    driver.step(Persisted(1), replica.now_us)
    assert [message.match_index for message in driver.take().messages] == [2]
    driver.step(Persisted(2), replica.now_us)
    assert [message.match_index for message in driver.take().messages] == [3]


def test_one_sync_releases_all_messages_of_its_batches_in_order() -> None:
    replica = Replica(3, term=2)
    driver = driver_of(replica)
    for index in (2, 3, 4):
        driver.step(append(index), replica.now_us)
    driver.take()
    driver.step(Persisted(2), replica.now_us)
    assert [message.match_index for message in driver.take().messages] == [2, 3]


def test_messages_that_wait_for_a_failed_write_are_never_sent() -> None:
    replica = Replica(3, term=2)
    driver = driver_of(replica)
    driver.step(append(2), replica.now_us)
    driver.step(WriteRefused(DiskCapacity.VOTES), replica.now_us)
    assert driver.take().messages == []
    driver.step(DiskCapacityChanged(DiskCapacity.ENOUGH), replica.now_us)
    batches = driver.take().batches
    assert batches, "the refused entries are not written again"
    [batch] = batches
    driver.step(Persisted(batch.number), replica.now_us)
    assert driver.take().messages == []


def test_a_durable_vote_releases_no_acknowledgement_of_a_failed_write() -> None:
    replica = Replica(3, term=2)
    driver = driver_of(replica)
    driver.step(append(2), replica.now_us)
    driver.step(WriteRefused(DiskCapacity.VOTES), replica.now_us)
    driver.step(vote_request(), replica.now_us)
    batch = driver.take().batches[-1]
    assert batch.entries == ()
    driver.step(Persisted(batch.number), replica.now_us)
    assert [type(message) for message in driver.take().messages] == [RequestVoteResponse]


@pytest.mark.parametrize("room", [DiskCapacity.VOTES, DiskCapacity.NONE])
def test_messages_that_promise_nothing_new_do_not_wait_for_a_failed_write(
    room: DiskCapacity,
) -> None:
    replica = Replica(3, term=2)
    driver = driver_of(replica)
    driver.step(append(2), replica.now_us)
    driver.step(WriteRefused(room), replica.now_us)
    driver.step(replace(vote_request(), term=2), replica.now_us)
    [answer] = driver.take().messages
    assert answer == RequestVoteResponse(sender=1, receiver=3, term=2, granted=False)


def test_messages_about_durable_entries_do_not_wait_for_unwritten_ones() -> None:
    replica = Replica(3, term=2)
    driver = driver_of(replica)
    driver.step(DiskCapacityChanged(DiskCapacity.VOTES), replica.now_us)
    driver.step(append(2), replica.now_us)
    driver.step(vote_request(), replica.now_us)
    [batch] = driver.take().batches
    driver.step(Persisted(batch.number), replica.now_us)
    assert [type(message) for message in driver.take().messages] == [RequestVoteResponse]
    driver.step(vote_request(), replica.now_us)
    assert [type(message) for message in driver.take().messages] == [RequestVoteResponse]


def test_a_replica_without_a_log_answers_its_leader_though_it_cannot_write_a_term_yet() -> None:
    driver = Driver(without_a_log(3))
    heartbeat = Heartbeat(
        sender=2, receiver=3, term=4, round=1, commit_index=0, leader_commit_index=1
    )
    driver.step(heartbeat, 1)
    output = driver.take()
    assert output.batches == []
    assert [type(message) for message in output.messages] == [HeartbeatResponse]


def test_every_timer_that_is_due_expires() -> None:
    replica = Replica(3)
    replica.win()
    driver = driver_of(replica)
    driver.tick(replica.now_us)
    assert not driver.has_output
    driver.tick(replica.now_us + TIMING.heartbeat_us)
    assert [type(message) for message in driver.take().messages] == [Heartbeat, Heartbeat]
    driver.tick(replica.now_us + TIMING.election_max_us)
    driver.tick(replica.now_us + 3 * TIMING.election_max_us)
    output = driver.take()
    assert [change.role for change in output.role_changes] == [Role.FOLLOWER, Role.PRE_CANDIDATE]
    assert [type(message) for message in output.messages] == [RequestPreVote, RequestPreVote]


def test_a_released_message_is_output_even_if_the_step_has_no_other_result() -> None:
    replica = Replica(3, term=2)
    driver = driver_of(replica)
    driver.step(append(2), replica.now_us)
    driver.take()
    assert driver.step(Persisted(1), replica.now_us) is NOTHING
    assert driver.has_output


def test_the_results_of_several_steps_are_returned_together_in_order() -> None:
    replica = Replica(3)
    driver = driver_of(replica)
    chunk = ChunkWanted(peer=2, snapshot_index=1, offset_bytes=0)
    asked = [
        Ready(reads=(ReadReady(read_id=n, index=1),), reads_lost=(n,), chunks_wanted=(chunk,))
        for n in (1, 2)
    ]
    steps = iter(asked)
    replica.raft.step = lambda event, now_us: next(steps)  # type: ignore[method-assign]
    for _ in asked:
        driver.step(Writing(None), replica.now_us)
    output = driver.take()
    assert [read.read_id for read in output.reads] == [1, 2]
    assert output.reads_lost == [1, 2]
    assert output.chunks_wanted == [chunk, chunk]


def test_results_are_returned_only_once() -> None:
    replica = Replica(3, term=2)
    driver = driver_of(replica)
    assert not driver.has_output
    heartbeat = Heartbeat(
        sender=2, receiver=1, term=2, round=1, commit_index=0, leader_commit_index=0
    )
    driver.step(heartbeat, replica.now_us)
    assert driver.has_output
    assert [type(message) for message in driver.take().messages] == [HeartbeatResponse]
    assert not driver.has_output
    assert driver.take().messages == []


def test_a_step_returns_the_answer_to_its_own_event() -> None:
    replica = Replica(1)
    replica.win()
    driver = driver_of(replica)
    assert driver.step(Propose((b"a", b"b")), replica.now_us).index == 3
    assert driver.step(Propose((b"c",)), replica.now_us).index == 5


def test_a_copy_holds_back_the_same_messages_and_releases_them_independently() -> None:
    replica = Replica(3, term=2)
    driver = driver_of(replica)
    driver.step(append(2), replica.now_us)
    driver.take()
    copy = driver.copy()
    assert copy.key() == driver.key()
    copy.step(Persisted(1), replica.now_us)
    [answer] = copy.take().messages
    assert isinstance(answer, AppendEntriesResponse)
    assert copy.key() != driver.key()
    driver.step(Persisted(1), replica.now_us)
    assert driver.take().messages == [answer]
    assert copy.key() == driver.key()


def test_the_key_contains_the_held_messages_but_not_the_batch_numbers() -> None:
    one, other = (driver_of(Replica(3, term=2)) for _ in range(2))
    now_us = one.raft.state.now_us
    one.step(append(2), now_us)
    one.step(append(3), now_us)
    other.step(append(2), now_us)
    assert one.key() != other.key()
    one.step(Persisted(2), now_us)
    other.step(Persisted(1), now_us)
    other.step(append(3), now_us)
    other.step(Persisted(2), now_us)
    for driver in (one, other):
        driver.take()
    assert one.key() == other.key()
