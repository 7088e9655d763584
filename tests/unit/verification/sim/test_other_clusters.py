"""The last part of a run with `--recovery`, here behind a cluster that was just founded."""

import re

import pytest

from raftpi.coordination import FEATURE_LEVEL
from raftpi.kv.leases import granting_index
from raftpi.verification.sim.cluster import VirtualCluster
from raftpi.verification.sim.other_clusters import OtherClusters
from raftpi.verification.sim.plan import with_recovery
from raftpi.verification.sim.reference_state import ReferenceState
from raftpi.verification.sim.trace import Trace, Verbosity
from raftpi.verification.sim.virtual_time import Violation
from tests.correctness.mutants import details
from tests.correctness.mutants.catalogue import CATALOGUE

CASES = (
    "wipes 3 of 3 boards",
    "wipes 2 of 3 boards",
    "starts one alone",
    "a cluster of its own",
    "removes pi",
    "gives the programs the endpoints",
    "repeats the tokens",
    r"client \d+ leaves cluster",
)
SEEDS = range(30)


def run_part(seed):
    plan, lines = with_recovery(seed), []
    trace = Trace(lines.append, Verbosity.ALL)
    cluster = VirtualCluster(3, seed, timing=plan.timing, trace=trace)
    reference = ReferenceState(plan.shortest_ttl_us // 1_000)
    cluster.context.commit_history.on_commit = reference.apply
    assert cluster.run_until(lambda: reference.level == FEATURE_LEVEL)
    OtherClusters(cluster, plan, reference).run()
    return "\n".join(lines)


@pytest.mark.slow
def test_programs_keep_the_rule_in_every_case():
    missing = list(CASES)
    for seed in SEEDS:
        trace = run_part(seed)
        missing = [case for case in missing if not re.search(case, trace)]
        if not missing:
            break
    assert missing == []


def test_a_new_cluster_repeats_the_tokens_of_the_old_one_but_no_lease_id(monkeypatch):
    repeat_numbers, found = OtherClusters._repeat_numbers, []

    def holders(state):
        return {
            (name, one.token, granting_index(state.cluster_id, one.holder.lease))
            for name, one in state.locks.items()
        }

    def compare(self, old, cluster):
        before = holders(old)
        repeat_numbers(self, old, cluster)
        assert not old.leases.keys() & cluster.reference.leases.keys()
        found.extend(before & holders(cluster.reference))

    monkeypatch.setattr(OtherClusters, "_repeat_numbers", compare)
    assert any(run_part(seed) and found for seed in SEEDS)


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("node_serves_all", "serves its|has left a cluster, but not its lock"),
        ("one_board_suffices", r"uses cluster \d, but cluster \d serves its"),
        ("watch_ignores_change", "and no reset"),
        ("lease_ignores_change", "has left a cluster, but not its lock"),
        ("numbers_follow_change", r"uses a (lease|token or revision) of cluster \d"),
    ],
)
def test_a_client_that_breaks_the_rule_is_noticed(name, text, monkeypatch):
    function, *texts = details.CHANGES[CATALOGUE[name].name]
    monkeypatch.setattr(function, "__code__", details.changed_code(function, *texts))
    with pytest.raises(Violation, match=text):
        list(map(run_part, SEEDS))
