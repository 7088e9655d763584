"""The member plan on production nodes in virtual time: single cases, and a seeded search."""

from collections import Counter
from dataclasses import replace
from random import Random

import pytest

from raftpi.client.tools.member_steps import carry_out
from raftpi.command import RECOVERED_INDEX_STEP, Put, Stamp, pack_command
from raftpi.errors import PermissionDenied, Refused, Timeout, UsageError
from raftpi.health import member_plan
from raftpi.health.member_plan import Step, next_step
from raftpi.node import CommandCommitted, RequestRejected
from raftpi.node.status import status_of
from raftpi.raft.configuration import is_quorum
from raftpi.verification.sim.cluster import QuorumSets, VirtualCluster
from tests.support.soak import soak_except

S = 1_000_000
LOOK_US = 100_000
NODE_IDS = range(1, 8)


class Lab:
    """Seven boards of which the first `count` are members, and a client for `carry_out`."""

    def __init__(self, count, seed=1):
        self.cluster = cluster = VirtualCluster(
            count, seed, spares=7 - count, start=False, keep_sent=False
        )
        self.quorums = QuorumSets(cluster.boards, cluster.context.commit_history)
        self.write_count = 0
        for node_id in NODE_IDS[:count]:
            cluster.start(node_id)
        cluster.elect()
        for node_id in NODE_IDS[count:]:
            cluster.replace_disk(node_id)
        cluster.run_for_us(S)

    def statuses(self):
        return [
            status_of(board.node, name=board.name, now_us=board.local_us())
            for board in self.cluster.boards.values()
            if board.node is not None
        ]

    def start(self, *node_ids):
        for node_id in node_ids:
            if self.cluster.boards[node_id].node is None:
                self.cluster.start(node_id)

    def crash(self, *node_ids, hint=False):
        for node_id in node_ids:
            if self.cluster.boards[node_id].node is not None:
                self.cluster.crash(node_id, hint=hint)

    def wipe(self, node_id):
        self.crash(node_id)
        self.cluster.replace_disk(node_id)
        self.start(node_id)

    def followers(self):
        return [status.id for status in self.statuses() if status.role == "follower"]

    def transfer(self, node_id, timeout_s=None):
        self._ask(lambda board, request: board.transfer(request, node_id))

    def change_members(self, verb, node_id, timeout_s=None):
        self._ask(lambda board, request: board.change_members(request, verb, node_id, force=False))

    def _ask(self, send):
        board, request = self.cluster.boards.get(self.cluster.leader()), object()
        if board is None:
            raise Timeout("no leader")
        send(board, request)
        for outcome in board.outcomes[-3:]:
            if isinstance(outcome, RequestRejected) and outcome.request is request:
                raise Refused(outcome.reason)

    def write(self):
        if leader := self.cluster.leader():
            self.write_count += 1
            key = b"%d" % self.write_count
            command = pack_command(Stamp(self.write_count, 1, 1, 0), Put(key=key, value=key))
            self.cluster.submit(leader, command, key)

    def has_quorum(self):
        """Whether the nodes that run are a quorum of the configuration of one of them."""
        running = [node.replica_id for node in self.cluster.live()]
        known = [node for node in self.cluster.live() if node.configuration is not None]
        newest = max(known, key=lambda node: node.raft.state.log.configuration_index, default=None)
        return newest is not None and is_quorum(newest.configuration, running)

    def settle(self, wanted):
        """Follow the plan for three seconds. Return the steps taken, and the last answer."""
        self.cluster.run_for_us(S + S // 2)
        taken = []
        for _ in range(3 * S // LOOK_US):
            step = carry_out(self, next_step(wanted, self.statuses()))
            if step.node_id:
                taken.append((step.verb, step.node_id))
            self.cluster.run_for_us(LOOK_US)
        return taken, step


def test_growing_passes_over_an_absent_node():
    lab = Lab(1)
    lab.start(3, 4)
    steps, last = lab.settle({1, 2, 3})
    assert (steps, last) == ([("add", 3)], Step("wait", 0, "node 2 does not answer: start it"))
    lab.start(2)
    assert lab.settle({1, 2, 3}) == ([("add", 2)], Step("done", 0, "the members are pi1, pi2, pi3"))


def test_the_dead_go_first_then_the_cluster_grows_and_the_leader_hands_over():
    lab = Lab(5)
    leader, (dead, emptied, stays, goes) = lab.cluster.leader(), lab.followers()
    lab.crash(dead)
    lab.wipe(emptied)
    steps, last = lab.settle({emptied, stays})
    assert steps[:2] == [("remove", dead), ("replace", emptied)]
    assert steps[2] in (("transfer", emptied), ("transfer", stays))
    assert (sorted(steps[3:]), last.verb) == (
        sorted([("remove", goes), ("remove", leader)]),
        "done",
    )


def test_a_voter_that_the_quorum_needs_stays():
    lab = Lab(3)
    leader, (dead, needed) = lab.cluster.leader(), lab.followers()
    lab.crash(dead)
    reason = f"without pi{needed}, too few voters would work: start pi{dead}"
    assert lab.settle({leader, dead}) == ([], Step("wait", 0, reason))


@pytest.mark.parametrize("is_off", [False, True])
def test_a_voter_stays_although_the_leader_has_not_noticed_the_loss_of_another(is_off):
    lab = Lab(3)
    leader, (emptied, needed) = lab.cluster.leader(), lab.followers()
    if is_off:
        lab.crash(needed)
        lab.cluster.run_for_us(S)
    lab.wipe(emptied)
    assert f"would work: start pi{emptied}" in next_step({leader, emptied}, lab.statuses()).reason


@pytest.mark.parametrize("is_silent", [False, True])
def test_each_voter_stays_until_a_successor_answers(is_silent):
    lab = Lab(3)
    leader, (first, second) = lab.cluster.leader(), lab.followers()
    if is_silent:
        lab.crash(second)
    steps, last = lab.settle({leader, 4, 5})
    assert steps == []
    assert f"pi{second} must stay until a successor has a vote; node 4 does not" in last.reason
    for new, old in ((4, second), (5, first)):
        lab.start(new)
        steps, last = lab.settle({leader, 4, 5})
        assert sorted(steps) == [("add", new), ("remove", old)]
    assert last.verb == "done"


def test_the_last_voter_stays():
    lab = Lab(1)
    for wanted, reason in ((set(), "no node is wanted"), ({2}, "pi1 must stay until")):
        steps, last = lab.settle(wanted)
        assert (steps, reason in last.reason) == ([], True)


def test_no_recovery_is_advised_while_a_node_hears_the_leader():
    follower = next(one for one in Lab(3).statuses() if one.leader not in (0, one.id))
    step = next_step({1, 2, 3}, [follower])
    assert step.verb == "wait"
    assert step.reason.startswith(f"{follower.name} hears the leader pi{follower.leader},")


def test_without_a_quorum_the_missing_members_are_named():
    lab = Lab(3)
    lab.crash(2)
    lab.wipe(3)
    steps, last = lab.settle({1, 3})
    assert (steps, "no quorum: start pi2, pi3 with the data" in last.reason) == ([], True)
    lab.crash(1)
    assert "restore a backup" in next_step({1}, lab.statuses()).reason
    assert "no node answers" in next_step({1}, []).reason


def test_learners_are_promoted_or_removed():
    lab = Lab(1)
    lab.start(2, 3)
    for node_id in (2, 3):
        lab.cluster.run_for_us(S)
        lab.change_members("learn", node_id)
    steps, last = lab.settle({1, 2})
    assert (steps, last.verb) == ([("remove", 3), ("promote", 2)], "done")
    steps, last = lab.settle({1, 2, 3})
    assert (steps, "pi3 has the data of a former member" in last.reason) == ([], True)


def test_a_joining_node_blocks_nothing_while_it_is_off_and_begins_anew_when_it_is_empty():
    lab = Lab(1)
    lab.start(2, 3)
    lab.cluster.run_for_us(S)
    lab.crash(2)
    lab.change_members("add", 2)
    steps, last = lab.settle({1, 2, 3})
    assert (steps, "pi2 has no vote yet" in last.reason) == ([("add", 3)], True)
    lab.wipe(2)
    steps, last = lab.settle({1, 2, 3})
    assert (steps, last.verb) == ([("remove", 2), ("add", 2)], "done")


def test_the_leader_of_another_cluster_does_not_count():
    lab, [stranger] = Lab(3), Lab(1, seed=2).statuses()
    stranger = replace(stranger, id=4, term=99)
    assert next_step({1, 2, 3}, [stranger, *lab.statuses()]).verb == "done"
    followers = [status for status in lab.statuses() if status.role == "follower"]
    assert "no leader at the moment" in next_step({4}, [stranger, *followers]).reason
    restored = replace(stranger, last_index=RECOVERED_INDEX_STEP)
    assert next_step({4}, [restored, *lab.statuses()]).verb == "done"


def test_only_a_missing_right_ends_the_work():
    class Client:
        def change_members(self, *_, **__):
            raise error

    error = UsageError("there is no node 3")
    assert "list it in raftpi.toml" in carry_out(Client(), Step("remove", 3, "")).reason
    error = PermissionDenied("needs an admin key")
    with pytest.raises(PermissionDenied):
        carry_out(Client(), Step("remove", 3, ""))


def swap_boards(lab, random, look):
    """Want other boards, of which some never answer. Return the wanted ones."""
    old = {status.id for status in lab.statuses()}
    wanted = set(random.sample(NODE_IDS, random.choice(NODE_IDS)))
    lab.start(*(node_id for node_id in wanted - old if random.random() < 0.4))
    for _ in range(20):
        look(wanted, 0.3)
        counts = [status.voter_count for status in lab.statuses() if status.role == "leader"]
        fewest = min(len(old), len(wanted))
        assert all(count >= fewest for count in counts), "a voter has left without a successor"
    return wanted


def search(seed, round_count=6):
    """Change the wanted nodes and cause faults, also during changes. Return the verbs taken."""
    random = Random(seed)
    lab = Lab(random.choice(NODE_IDS), seed)
    cluster, seen, verbs = lab.cluster, [], Counter()

    def look(wanted, stale_share):
        seen.append(lab.statuses())
        is_stale = random.random() < stale_share
        statuses = seen[-1]
        if is_stale:  # each status has an age of its own, or is missing
            statuses = [s for i in NODE_IDS for s in random.choice(seen[-30:]) if s.id == i]
        step = carry_out(lab, next_step(wanted, statuses))
        verbs[step.verb] += 1
        lab.write()
        cluster.run_for_us(random.choice((300, 3_000, LOOK_US, LOOK_US)))
        return step

    wanted = swap_boards(lab, random, look)
    for _ in range(round_count):
        size = random.choice(NODE_IDS)
        wanted = set(random.choice((NODE_IDS[:size], random.sample(NODE_IDS, size))))
        lab.start(*(node_id for node_id in wanted if random.random() < 0.9))
        for _ in range(random.randrange(25)):
            node_id, chance = random.choice(NODE_IDS), random.random()
            if chance < 0.1:
                lab.crash(node_id, hint=random.random() < 0.5)
            elif chance < 0.2 and lab.quorums.can_lose(node_id):
                lab.wipe(node_id)
                # Nothing can help if a voter loses its data, and no status shows that yet.
                seen.clear()
            elif chance < 0.3:
                lab.start(node_id)
            look(wanted, 0.3)
        # The leader takes two election timeouts to notice a fault. After that, it has no excuse.
        cluster.run_for_us(S)
        had_quorum = lab.has_quorum()
        for _ in range(15):
            look(wanted, 0.3)
            assert lab.has_quorum() or not had_quorum, "a step has taken the quorum away"

    lab.start(*NODE_IDS)
    until_us = cluster.now_us + 60 * S
    while (step := look(wanted, 0)).verb != "done":
        assert cluster.now_us < until_us, step
        for node_id in wanted:
            is_named = f"pi{node_id} has the data of a former member" in step.reason
            if is_named and lab.quorums.can_lose(node_id):
                lab.wipe(node_id)
    cluster.run_for_us(S)
    leader = cluster.node(cluster.elect())
    assert [(m.node_id, m.replica_id, m.voter) for m in leader.configuration.members] == [
        (node_id, cluster.node(node_id).replica_id, True) for node_id in sorted(wanted)
    ]
    confirmed = [
        outcome.request
        for board in cluster.boards.values()
        for outcome in board.outcomes
        if isinstance(outcome, CommandCommitted)
    ]
    assert confirmed
    assert {item.key for item in leader.machine.lasting_items()} >= set(confirmed)
    cluster.check_everything()
    return verbs


def test_the_plan_converges_and_keeps_the_quorum_and_all_writes():
    search(0)


def test_the_search_finds_a_plan_that_does_not_wait_for_successors(monkeypatch):
    monkeypatch.setattr(member_plan, "_has_surplus", lambda *_: True)
    with pytest.raises(AssertionError, match="without a successor"):
        for seed in range(1, 17):
            search(seed, round_count=0)


@pytest.mark.slow
@pytest.mark.parametrize("count", soak_except([5], [5, 16]))
def test_many_seeds(count):
    verbs = sum(map(search, range(1, count + 1)), Counter())
    assert set(verbs) >= {"add", "replace", "remove", "transfer", "wait", "done"}
