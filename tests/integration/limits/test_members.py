"""More members than recommended, and two changes of the membership at a time."""

from raftpi.config.file import RECOMMENDED_MEMBER_COUNT, check_text
from raftpi.node import CommandCommitted, MembershipChangeStarted, RequestRejected
from raftpi.verification.sim.cluster import VirtualCluster
from tests.unit.config.test_file import member
from tests.unit.node.cluster import followers, outcome, put

TABLE = {
    "members": f"{RECOMMENDED_MEMBER_COUNT} are recommended",
    "membership changes": "one at a time",
}


def test_more_members_than_recommended_work_and_are_warned_of():
    for count in (RECOMMENDED_MEMBER_COUNT, RECOMMENDED_MEMBER_COUNT + 2):
        members = "".join(member(number) for number in range(1, count + 1))
        warnings = check_text("[node]\nid = 1\n" + members, "raftpi.toml").warnings
        assert len(warnings) == (count > RECOMMENDED_MEMBER_COUNT)
        cluster = VirtualCluster(count, seed=count)
        leader = cluster.elect()
        cluster.submit(leader, put(1))
        assert isinstance(outcome(cluster, leader), CommandCommitted)
    assert "use at most 7" in warnings[0]


def test_a_second_change_of_the_membership_is_rejected():
    cluster = VirtualCluster(5, seed=1)
    leader = cluster.elect()
    cluster.submit(leader, put(1))
    outcome(cluster, leader)
    first, second, *_ = followers(cluster, leader)
    board = cluster.boards[leader]
    board.change_members("first", "remove", first)
    board.change_members("second", "remove", second)
    done, refused = outcome(cluster, leader), outcome(cluster, leader)
    assert isinstance(done, MembershipChangeStarted)
    assert isinstance(refused, RequestRejected)
    assert "another change of the membership is under way" in refused.reason
