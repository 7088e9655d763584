"""The rule by which a client chooses its cluster, answer by answer."""

from dataclasses import replace

import pytest

from raftpi.client.core.routing.own_cluster import OwnCluster, Verdict
from raftpi.command import RECOVERED_INDEX_STEP
from raftpi.transport.client_protocol import DiscoverReply

HOME, OTHER = 7, 8


def at(node_id, net=1):
    return f"tcp://10.0.{net}.{node_id}:7201"


def answer(cluster_id, node_id, members=(1, 2, 3), *, net=1, step=0, leads=True, alive=None):
    """Return an endpoint and what its node says. Its raftpi.toml names three boards."""
    return at(node_id, net), DiscoverReply(
        request_id=1,
        node_id=node_id,
        leader=node_id if leads else 0,
        commit_index=step * RECOVERED_INDEX_STEP + 20,
        members=tuple((one, f"pi{one}", at(one, net), "") for one in (1, 2, 3)),
        alive_count=alive or len(members),
        voter_count=len(members),
        condition="running",
        cluster_id=cluster_id,
        member_ids=members if cluster_id else (),
    )


def client_of(first, **options):
    own = OwnCluster(**options)
    assert own.hear(*first) is Verdict.OWN
    return own


FOLLOWS, STAYS = Verdict.OWN, Verdict.OTHER
SITUATIONS = {
    "a restore on an own board": (answer(OTHER, 1, (1,), step=1, leads=False), FOLLOWS),
    "all boards set up again": (answer(OTHER, 2), FOLLOWS),
    "two of three set up again": (answer(OTHER, 2, (2, 3)), FOLLOWS),
    "set up again, and no leader yet": (answer(OTHER, 2, leads=False), STAYS),
    "one board as a cluster of its own": (answer(OTHER, 3, (3,)), STAYS),
    "a restore on a spare board": (answer(OTHER, 1, (1,), net=2, step=1), STAYS),
    "a second cluster": (answer(OTHER, 1, net=2), STAYS),
}


@pytest.mark.parametrize(("heard", "verdict"), SITUATIONS.values(), ids=SITUATIONS)
def test_the_signs_decide(heard, verdict):
    own = client_of(answer(HOME, 1))
    first = own.choice.epoch
    assert own.hear(*heard) is verdict
    assert (first.is_over, first.cluster_id) == (verdict is FOLLOWS, HOME)
    assert own.choice.cluster_id == (HOME if verdict is STAYS else OTHER)


def test_a_board_is_known_by_its_key_at_another_address():
    own = client_of(answer(HOME, 1), keys_at=lambda endpoint: [f"key {endpoint[-6]}"])
    assert own.hear(*answer(OTHER, 2, net=2)) is FOLLOWS


def test_a_removed_board_is_no_own_board_although_the_files_name_it():
    own = client_of(answer(HOME, 1))
    endpoint, reply = answer(HOME, 1, (1, 2))
    own.hear(endpoint, replace(reply, commit_index=30))
    own.hear(*answer(HOME, 3, leads=False))  # it has not learned of its removal
    own.hear(*answer(HOME, 2))  # it lags
    assert own.hear(*answer(OTHER, 3, (3,))) is STAYS


def test_the_cluster_before_a_recovery_is_never_used_again():
    own = client_of(answer(HOME, 1))
    own.hear(*answer(OTHER, 1, step=1))
    assert own.hear(*answer(HOME, 2)) is Verdict.EARLIER


def test_a_wipe_after_a_restore_is_followed():
    assert client_of(answer(HOME, 1, step=1)).hear(*answer(OTHER, 2)) is FOLLOWS


@pytest.mark.parametrize("step", [0, 1])
def test_a_first_answer_without_a_majority_does_not_give_way_to_a_stray_member(step):
    own = client_of(answer(HOME, 2, step=step, leads=False, alive=1))
    assert own.hear(*answer(OTHER, 3, (3,))) is STAYS


@pytest.mark.parametrize(("alive", "verdict"), [(1, FOLLOWS), (2, STAYS)])
def test_a_first_answer_without_a_majority_gives_way_but_an_election_does_not(alive, verdict):
    own = client_of(answer(HOME, 1, leads=False, alive=alive))
    assert own.hear(*answer(OTHER, 1, net=2)) is verdict


def test_a_node_without_data_chooses_nothing():
    own = OwnCluster()
    endpoint, reply = answer(0, 1, (), leads=False)
    assert own.hear(endpoint, reply) is Verdict.EMPTY
    assert own.choice.cluster_id == 0


@pytest.mark.parametrize("was_used", [False, True])
def test_a_change_is_logged_once_unless_nothing_was_sent_before(was_used):
    warnings = []
    own = client_of(answer(HOME, 1), warn=warnings.append)
    own.choice.epoch.was_used = was_used
    for node_id in (1, 2, 3):
        own.hear(*answer(OTHER, node_id))
    assert len(warnings) == was_used


def test_a_node_that_names_no_cluster_is_never_chosen():
    own = OwnCluster()
    endpoint, reply = answer(0, 1)
    assert own.hear(endpoint, reply) is Verdict.UNNAMED
    assert own.choice.cluster_id == 0
