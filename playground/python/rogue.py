"""The drill "rogue" in the simulator, once with pre-vote and once without it.

The nodes run the same code as on boards. Without pre-vote, a replica whose election timeout expires
starts an election at once, as in figure 2 of the Raft paper. Each call has the same result.
"""

from contextlib import nullcontext

from playground.python.election_rules import pre_vote_left_out
from raftpi.coordination import FIRST_LEVEL
from raftpi.verification.sim.cluster import VirtualCluster

SEED = 1
AWAY_MS, LENGTH_MS, STEP_MS = 5000, 7000, 5


def compare_terms(node_count: int = 3) -> dict[str, object]:
    """Return how the terms change while a follower is isolated, and after it returns.

    It is isolated from 0 to `away_ms`, and `length_ms` is the end of both runs. Each run has the
    term of this node (`rogue`), the highest term of the others (`others`), and the id of the leader
    (`leader`, 0 while there is none). These are lists of [at_ms, value], one for each change.
    """
    return {
        "away_ms": AWAY_MS,
        "length_ms": LENGTH_MS,
        "with_pre_vote": _run(node_count, has_pre_vote=True),
        "without_pre_vote": _run(node_count, has_pre_vote=False),
    }


def _run(node_count: int, *, has_pre_vote: bool) -> dict[str, list[tuple[int, int]]]:
    # Each further message would change the run that the page shows.
    cluster = VirtualCluster(
        node_count, SEED, keep_sent=False, feature_level=FIRST_LEVEL, sends_probes=False
    )
    leader = cluster.elect()
    rogue = max(node_id for node_id in cluster.boards if node_id != leader)
    cluster.isolate(rogue)
    changes: dict[str, list[tuple[int, int]]] = {"rogue": [], "others": [], "leader": []}
    with nullcontext() if has_pre_vote else pre_vote_left_out():
        for at_ms in range(0, LENGTH_MS, STEP_MS):
            if at_ms == AWAY_MS:
                cluster.heal()
            terms = {node.node_id: node.raft.current_term for node in cluster.live()}
            values = {
                "rogue": terms.pop(rogue),
                "others": max(terms.values()),
                "leader": cluster.leader(),
            }
            for name, value in values.items():
                if not changes[name] or changes[name][-1][1] != value:
                    changes[name].append((at_ms, value))
            cluster.run_for_us(STEP_MS * 1000)
    return changes
