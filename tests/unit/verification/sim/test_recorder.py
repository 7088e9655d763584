"""The simulator records its runs in the format of docs/FORMAT.md."""

import json

import pytest

from raftpi.command import Put, Stamp, pack_command
from raftpi.verification.recording import Document, to_json
from raftpi.verification.sim.cluster import VirtualCluster
from raftpi.verification.sim.plan import PlanOverrides
from raftpi.verification.sim.recorder import Recorder
from raftpi.verification.sim.run import run_seed
from tests.support.recording_reader import final_state
from tests.support.soak import soak_except
from tests.unit.verification.sim.broken import FALLEN

SHORT = PlanOverrides(clients=2, faults_us=500_000)
PUT = pack_command(
    Stamp(session_id=1, sequence=1, first_pending=1, began_index=0), Put(key=b"k", value=b"v")
)


@pytest.mark.parametrize("seed", soak_except([3], [1, 3, 7]))
def test_a_recorded_run_takes_the_same_course(seed: int) -> None:
    documents: list[Document] = []
    report = run_seed(seed, SHORT, on_recording=documents.append)
    assert run_seed(seed, SHORT) == report
    final_state(json.loads(to_json(documents[0])))


def test_the_last_step_has_the_state_of_the_nodes() -> None:
    recorder = Recorder((1, 2, 3))
    cluster = VirtualCluster(3, 1, trace=recorder)
    leader = cluster.elect()
    cluster.submit(leader, PUT)
    cluster.run_for_us(100_000)
    follower = leader % 3 + 1
    cluster.crash(follower)
    nodes = final_state(recorder.document())
    assert nodes.pop(follower)["condition"] == "off"
    for node_id, node in nodes.items():
        state = cluster.node(node_id).raft.state
        assert node["condition"] == "running"
        assert (node["role"] == "leader") == (node_id == leader)
        assert (node["term"], node["leader"]) == (state.current_term, leader)
        assert node["commit_index"] == node["durable_index"] == node["last_index"] == 4
        assert node["terms"] == [[1, 1], [2, state.current_term]]


def test_faults_and_cut_links_are_recorded() -> None:
    recorder = Recorder((1, 2, 3))
    cluster = VirtualCluster(3, 1, trace=recorder)
    cluster.elect()
    cluster.isolate(3)
    cluster.run_for_us(100_000)
    cluster.heal()
    cluster.suspend(1)
    steps = recorder.document()["steps"]
    assert [step["cut"] for step in steps if "cut" in step] == [
        [[1, 3], [2, 3], [3, 1], [3, 2]],
        [],
    ]
    assert any("lost" in step for step in steps)
    assert steps[-1] | {"time_us": 0} == {
        "time_us": 0,
        "node": 1,
        "fault": "is suspended",
        "nodes": [{"id": 1, "condition": "suspended"}],
    }


def test_of_a_long_run_the_last_steps_are_kept() -> None:
    whole, end = Recorder((1, 2, 3)), Recorder((1, 2, 3), max_step_count=50)
    for recorder in (whole, end):
        VirtualCluster(3, 1, trace=recorder).run_for_us(1_000_000)
    document, last_part = whole.document(), end.document()
    assert last_part["steps"][1:] == document["steps"][-50:]
    assert last_part["omitted"] == len(document["steps"]) - len(last_part["steps"])
    assert final_state(last_part) == final_state(document)


def test_a_violation_is_the_last_step() -> None:
    documents: list[Document] = []
    reports = (run_seed(seed, code=FALLEN, on_recording=documents.append) for seed in range(20))
    failed = next(report for report in reports if report.failed)
    assert documents[-1]["steps"][-1]["violation"] == failed.text


@pytest.mark.slow
def test_some_seconds_of_three_nodes_take_less_than_two_megabytes() -> None:
    documents: list[Document] = []
    overrides = PlanOverrides(boards=3, clients=8, faults_us=5_000_000)
    report = run_seed(7, overrides, on_recording=documents.append)
    assert report.virtual_us > 5_000_000
    assert len(to_json(documents[0])) < 2_000_000
