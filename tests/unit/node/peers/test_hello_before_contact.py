"""When a Hello precedes a message, and how replicas are located."""

from raftpi.node.peers.members import (
    INTRODUCED_LIMIT_COUNT,
    HelloBeforeContact,
    PeerLiveness,
    ReplicaLocations,
)
from raftpi.raft.messages import AppendEntries, Heartbeat, Message, RequestPreVote
from tests.unit.raft.bench import configuration

NOW_US = 10_000_000


def words(receiver: int) -> RequestPreVote:
    return RequestPreVote(sender=3, receiver=receiver, term=2, last_log_index=1, last_log_term=1)


def introduction(
    *, is_founder: bool = False, heard_us_ago: int | None = None
) -> HelloBeforeContact:
    liveness = PeerLiveness(3)
    if heard_us_ago is not None:
        liveness.frame_received(2, NOW_US - heard_us_ago)
    found = HelloBeforeContact(3, 3, liveness, is_founder=is_founder)
    found.follow(configuration(3), NOW_US)
    return found


def test_an_unknown_receiver_is_told_the_node_of_the_sender() -> None:
    hello = introduction().before(words(2))
    assert hello is not None
    assert (hello.sender, hello.receiver, hello.node_id) == (3, 2, 3)
    assert (hello.fresh, hello.is_member) == (False, True)
    assert hello.view == configuration(3).cluster_id
    assert introduction().before(words(9)).is_member is False  # type: ignore[union-attr]


def test_leaders_send_a_hello_only_before_heartbeats() -> None:
    heartbeat = Heartbeat(
        sender=3, receiver=2, term=2, round=1, commit_index=0, leader_commit_index=0
    )
    append: Message = AppendEntries(
        sender=3, receiver=2, term=2, prev_log_index=1, prev_log_term=1, commit_index=1, entries=()
    )
    assert introduction().before(heartbeat) is not None
    assert introduction().before(append) is None


def test_no_hello_to_a_replica_that_was_heard_from_recently() -> None:
    timing = configuration(3).timing
    assert introduction(heard_us_ago=timing.election_min_us - 1).before(words(2)) is None
    assert introduction(heard_us_ago=timing.election_min_us).before(words(2)) is not None


def test_no_hello_from_a_founder_that_is_a_member() -> None:
    founder = introduction(is_founder=True)
    assert founder.before(words(2)) is None
    founder.follow(configuration(2), NOW_US)  # without it
    assert founder.before(words(2)) is not None


def test_no_hello_without_a_cluster() -> None:
    nobody = HelloBeforeContact(3, 3, PeerLiveness(3), is_founder=False)
    assert nobody.before(words(2)) is None


def test_one_introduced_replica_is_kept_per_node() -> None:
    book = ReplicaLocations()
    book.follow(configuration(3))
    book.introduce(77, 2)
    assert (book.node_id_of(77), book.node_id_of(2)) == (2, 2)
    book.introduce(78, 2)
    assert (book.node_id_of(77), book.node_id_of(78)) == (0, 2)


def test_a_hello_does_not_override_the_configuration() -> None:
    book = ReplicaLocations()
    book.follow(configuration(3))
    book.introduce(1, 3)
    assert book.node_id_of(1) == 1


def test_a_former_member_keeps_its_location() -> None:
    book = ReplicaLocations()
    book.follow(configuration(3))
    book.introduce(4, 4)
    book.follow(configuration(4))
    book.introduce(99, 4)
    assert (book.node_id_of(4), book.node_id_of(99)) == (4, 4)


def test_the_number_of_introduced_replicas_is_limited() -> None:
    book = ReplicaLocations()
    for number in range(1, 1_000):
        book.introduce(number, number)
    known = sum(book.node_id_of(number) != 0 for number in range(1, 1_000))
    assert known == INTRODUCED_LIMIT_COUNT
