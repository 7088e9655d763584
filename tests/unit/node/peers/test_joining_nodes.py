"""Nodes with an empty data directory that introduce themselves to an existing cluster."""

from dataclasses import replace

import pytest

from raftpi.node.peers.members import JoiningNodes, MemberChange
from raftpi.raft import membership
from raftpi.raft.configuration import Configuration, Member
from raftpi.raft.log import SnapshotMeta
from raftpi.raft.messages import Hello
from tests.unit.raft.bench import Replica, configuration

CLUSTER = configuration(3)


def hello(sender: int, node_id: int) -> Hello:
    return Hello(
        sender=sender,
        receiver=0,
        node_id=node_id,
        name=f"pi{node_id}",
        fresh=True,
        view=0,
        settings_digest=0,
        configuration=None,
    )


def after(
    newcomers: JoiningNodes, verb: str, node_id: int, present: Configuration = CLUSTER
) -> tuple[Member, ...]:
    members, reason = newcomers.members_after(MemberChange(verb=verb, node_id=node_id), present)
    assert reason == ""
    return members


def why_not(newcomers: JoiningNodes, verb: str, node_id: int) -> str:
    members, reason = newcomers.members_after(MemberChange(verb=verb, node_id=node_id), CLUSTER)
    assert members == ()
    return reason


def met(sender: int, node_id: int) -> JoiningNodes:
    newcomers = JoiningNodes(1, 1)
    assert newcomers.note(hello(sender, node_id), CLUSTER) is not None
    return newcomers


def test_a_joining_node_is_reported_once() -> None:
    newcomers = met(44, 4)
    assert newcomers.note(hello(44, 4), CLUSTER) is None
    again = newcomers.note(hello(45, 4), CLUSTER)
    assert again is not None
    assert "raftpi member add pi4" in again.text
    lost = newcomers.note(hello(33, 3), CLUSTER)
    assert lost is not None
    assert "has an empty data directory" in lost.text


def test_a_node_of_an_older_release_is_not_added_above_its_feature_level() -> None:
    present = JoiningNodes(1, 1, level=2)
    old, new = hello(44, 4), replace(hello(44, 4), receiver=2)
    warning = present.note(old, CLUSTER)
    assert warning is not None
    assert "pi4 (node 4) has an empty data directory and runs an older release" in warning.text
    assert why_not(present, "add", 4).startswith("pi4 runs an older release")
    # The same directory, with another release.
    invitation = present.note(new, CLUSTER)
    assert invitation is not None
    assert "raftpi member add pi4" in invitation.text
    assert after(present, "add", 4)[-1].name == "pi4"


def test_a_node_of_an_older_release_is_added_at_the_first_feature_level() -> None:
    assert after(met(44, 4), "add", 4)[-1].name == "pi4"


def test_a_joining_node_is_told_the_cluster_and_whether_it_is_a_member() -> None:
    log = Replica(3).state.log
    answer = JoiningNodes(1, 1).answer(hello(44, 4), CLUSTER, log)
    assert (answer.receiver, answer.view, answer.fresh) == (44, CLUSTER.cluster_id, False)
    assert answer.configuration == CLUSTER
    assert not answer.is_member
    assert JoiningNodes(1, 1).answer(hello(2, 2), CLUSTER, log).is_member


def test_a_compacted_first_entry_is_not_sent() -> None:
    log = Replica(3, terms=(1, 1)).state.log
    log.compact(2)
    assert JoiningNodes(1, 1).answer(hello(2, 2), CLUSTER, log).configuration is None
    behind = type(log)(
        (), SnapshotMeta(index=5, term=1, configuration_index=1, configuration=CLUSTER)
    )
    assert JoiningNodes(1, 1).answer(hello(2, 2), CLUSTER, behind).configuration is None


def test_a_new_node_joins_as_a_learner_first() -> None:
    newcomer = Member(replica_id=44, node_id=4, name="pi4", voter=False, joining=True)
    assert after(met(44, 4), "add", 4) == (*CLUSTER.members, newcomer)
    assert after(met(44, 4), "learn", 4) == (*CLUSTER.members, replace(newcomer, joining=False))


def test_a_node_with_a_new_directory_replaces_its_former_replica() -> None:
    members = after(met(33, 3), "replace", 3)
    assert members[-1] == Member(
        replica_id=33, node_id=3, name="pi3", voter=False, joining=True, replaces=3
    )
    # It loses its data directory again before it has caught up.
    joining = replace(CLUSTER, members=members)
    newcomers = met(34, 3)
    again = after(newcomers, "replace", 3, joining)
    assert [(m.replica_id, m.replaces) for m in again if m.node_id == 3] == [(3, 0), (34, 3)]


def test_a_node_that_has_joined_is_no_new_node() -> None:
    joined = replace(CLUSTER, members=after(met(33, 3), "replace", 3))
    members, reason = met(33, 3).members_after(MemberChange(verb="replace", node_id=3), joined)
    assert members == ()
    assert "no new node with the id 3 was heard of" in reason


def test_members_are_removed_and_promoted_by_node_id() -> None:
    assert [m.node_id for m in after(JoiningNodes(1, 1), "remove", 3)] == [1, 2]
    learner = Member(replica_id=44, node_id=4, name="pi4", voter=False)
    present = replace(CLUSTER, members=membership.with_learner(CLUSTER, learner))
    assert after(JoiningNodes(1, 1), "promote", 4, present)[-1].voter


@pytest.mark.parametrize(
    ("verb", "node_id", "reason"),
    [
        ("add", 3, "pi3 is a member already: use `raftpi member replace`"),
        ("add", 4, "no new node with the id 4 was heard of"),
        ("replace", 4, "node 4 is not a member: use `raftpi member add`"),
        ("replace", 3, "no new node with the id 3 was heard of"),
        ("remove", 9, "node 9 is not a member"),
        ("promote", 2, "pi2 is a voter already"),
        ("dance", 2, "dance is not a membership change"),
    ],
)
def test_an_impossible_change_is_refused_with_advice(verb: str, node_id: int, reason: str) -> None:
    assert reason in why_not(JoiningNodes(1, 1), verb, node_id)
