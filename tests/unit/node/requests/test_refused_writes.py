"""What was refused for its size is never executed, whatever fails and however often it was sent."""

from random import Random

import pytest

from raftpi.command import Delete, Put, Stamp, pack_command
from raftpi.node import CommandCommitted, RequestRejected
from raftpi.verification.sim.cluster import VirtualCluster

LIMIT_BYTES = 60_000
CLIENT_COUNT = 12
STEP_COUNT = 150


class RepeatingClient:
    """Sends one command after the other, each to any node again and again until it is answered."""

    def __init__(self, session_id, random):
        self.session_id = session_id
        self.random = random
        self.sequence = 0
        self.command = None

    def next_command(self):
        if self.command is None:
            self.sequence += 1
            key = b"%d" % self.random.randint(1, 20)
            value = b"v" * self.random.randint(1_000, 15_000)
            operation = Delete(key=key) if self.random.random() < 0.3 else Put(key=key, value=value)
            stamp = Stamp(self.session_id, self.sequence, self.sequence, 0)
            self.command = pack_command(stamp, operation)
        return self.command


def disturb(cluster, random):
    """Cut a node off or switch it off, or bring all of them back."""
    node_id = random.randint(1, 3)
    chance = random.random()
    if chance < 0.05 and len(cluster.live()) == 3:
        cluster.crash(node_id)
    elif chance < 0.1:
        cluster.isolate(node_id)
    elif chance < 0.2:
        repair(cluster)


def repair(cluster):
    cluster.heal()
    for node_id, board in cluster.boards.items():
        if board.node is None:
            cluster.start(node_id)


# In the last two, a command arrives twice, and there is space again for the second one.
@pytest.mark.parametrize("seed", [1, 101, 104])
@pytest.mark.slow
def test_a_refused_command_is_never_in_the_log(seed):
    random = Random(seed)
    cluster = VirtualCluster(3, seed=seed)
    cluster.elect()
    clients = [RepeatingClient(number, random) for number in range(1, CLIENT_COUNT + 1)]
    refused, committed_count = set(), 0
    for _ in range(STEP_COUNT):
        disturb(cluster, random)
        for node in cluster.live():
            node.data_limits.own_bytes = LIMIT_BYTES
        for client in random.sample(clients, 4):
            node_id = cluster.leader() or random.randint(1, 3)
            if random.random() < 0.1:
                node_id = random.randint(1, 3)
            command = client.next_command()
            if cluster.boards[node_id].node is not None:
                cluster.submit(node_id, command, (client, command))
        cluster.run_for_us(random.randint(100, 60_000))
        for board in cluster.boards.values():
            for outcome in board.outcomes:
                client, command = outcome.request
                if client.command is not command:
                    continue  # an answer to an earlier attempt came first
                if isinstance(outcome, CommandCommitted):
                    client.command = None
                    committed_count += 1
                elif isinstance(outcome, RequestRejected):
                    client.command = None
                    refused.add(command)
            board.outcomes.clear()
    repair(cluster)
    log = cluster.node(cluster.elect()).raft.state.log
    committed = {entry.command for entry in log.between(1, log.last_index)}
    assert log.first_index == 1
    assert committed_count > 50
    assert len(refused) > 10
    assert not refused & committed
