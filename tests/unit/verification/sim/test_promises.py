"""What replicas promise is compared with their disks, so every broken promise is found."""

from dataclasses import replace

import pytest

from raftpi.command import Put, Stamp, pack_command
from raftpi.node import Node
from raftpi.raft.messages import (
    AppendEntriesResponse,
    HeartbeatResponse,
    InstallSnapshotResponse,
    Message,
    RequestPreVoteResponse,
    RequestVote,
    RequestVoteResponse,
)
from raftpi.raft.ready import HardState, Role
from raftpi.raft.state import Limits
from raftpi.verification.sim.cluster import VirtualCluster
from raftpi.verification.sim.node_driver import CodeUnderTest
from raftpi.verification.sim.promises import find_broken_promise
from raftpi.verification.sim.virtual_time import Violation
from tests.unit.verification.sim.broken import (
    HASTY,
    UNSYNCED,
    BoastfulNode,
    ForgetfulNode,
    ShortNode,
    TrustingNode,
    sending_early,
)


def put(number: int) -> bytes:
    stamp = Stamp(session_id=5, sequence=number, first_pending=number, began_index=0)
    return pack_command(stamp, Put(key=b"k%d" % number, value=b"v"))


def run_scenario(parts: CodeUnderTest) -> None:
    """Let a follower miss a new term and a snapshot, then restart all boards."""
    cluster = VirtualCluster(
        3, seed=5, code=parts, snapshot_entry_count=10, limits=Limits(trailing_count=0)
    )
    leader = cluster.elect()
    follower, other = leader % 3 + 1, (leader + 1) % 3 + 1
    cluster.isolate(follower)
    for number in range(1, 60):
        cluster.submit(leader, put(number))
        cluster.run_for_us(2_000)
    cluster.boards[leader].transfer("asked", other)
    cluster.run_for_us(1_000_000)
    cluster.heal()
    cluster.run_for_us(1_000_000)
    for node_id in cluster.boards:
        cluster.crash(node_id)
        cluster.start(node_id)
    cluster.elect()
    cluster.check_everything()


def test_production_nodes_keep_their_promises() -> None:
    run_scenario(CodeUnderTest())


@pytest.mark.parametrize(
    ("kind", "fault"),
    [
        (RequestVoteResponse, "names term 2, and its disk holds term 1"),
        (AppendEntriesResponse, "acknowledges the log up to"),
        (HeartbeatResponse, "names term 3, and its disk holds term 2"),
        (InstallSnapshotResponse, "acknowledges the log up to"),
    ],
)
def test_a_message_sent_before_its_promise_is_durable_is_found(
    kind: type[Message], fault: str
) -> None:
    with pytest.raises(Violation, match=fault):
        run_scenario(sending_early(kind))


def test_each_promise_is_compared_with_the_disk() -> None:
    cluster = VirtualCluster(3, seed=5)
    board = cluster.boards[cluster.elect()]
    cluster.run_for_us(500_000)
    state, log = cluster.node(board.node_id).raft.state, board.log
    me, last_index = state.replica_id, state.log.last_index
    assert log.hard_state == HardState(term=2, voted_for=me)
    assert last_index == 3
    state.role = Role.CANDIDATE

    def request(*, term: int = 2, index: int = last_index, last_term: int = 2) -> RequestVote:
        return RequestVote(
            sender=me,
            receiver=7,
            term=term,
            last_log_index=index,
            last_log_term=last_term,
            leadership_transfer=False,
        )

    def acknowledgement(term: int, index: int) -> AppendEntriesResponse:
        return AppendEntriesResponse(
            sender=me,
            receiver=7,
            term=term,
            success=True,
            match_index=index,
            rejected_index=0,
            conflict_index=0,
            conflict_term=0,
        )

    def vote(term: int, candidate: int) -> RequestVoteResponse:
        return RequestVoteResponse(sender=me, receiver=candidate, term=term, granted=True)

    pre_vote = RequestPreVoteResponse(sender=me, receiver=7, term=3, granted=True)
    for allowed in (
        request(),
        vote(2, me),
        vote(1, 7),
        replace(vote(2, 7), granted=False),
        pre_vote,
        acknowledgement(2, 3),
        acknowledgement(1, 3),
    ):
        assert find_broken_promise(allowed, state, log) == ""
    for message, fault in (
        (request(term=3), "names term 3"),
        (request(index=4), "asks for votes for a log that ends at 4 of term 2"),
        (request(last_term=1), "asks for votes for a log that ends at 3 of term 1"),
        (vote(2, 7), "votes for 7 in term 2"),
        (replace(pre_vote, granted=False), "names term 3"),
        (acknowledgement(2, 4), "acknowledges the log up to 4"),
        (acknowledgement(1, 4), "acknowledges the log up to 4"),
    ):
        assert find_broken_promise(message, state, log).startswith(fault)
    # It is no candidate any more, so what it claims about its log has no effect.
    state.role = Role.FOLLOWER
    assert find_broken_promise(request(index=4), state, log) == ""


@pytest.mark.parametrize(
    ("node", "fault"),
    [
        (ForgetfulNode, "its disk held term . and a vote for"),
        (ShortNode, "its disk held it up to"),
        (TrustingNode, "was committed, and is on the disks of 1 of 3 voters"),
        (BoastfulNode, "is on the disks of 4 voters, and it is on those of"),
    ],
)
def test_a_node_that_forgets_or_counts_too_much_is_found(node: type[Node], fault: str) -> None:
    with pytest.raises(Violation, match=fault):
        run_scenario(CodeUnderTest(node=node))


def test_a_node_that_assumes_too_early_that_a_batch_is_durable_is_found() -> None:
    with pytest.raises(Violation, match="and its disk holds"):
        run_scenario(HASTY)


def test_a_disk_that_does_not_sync_is_found() -> None:
    with pytest.raises(Violation, match="and its disk holds"):
        run_scenario(UNSYNCED)
