"""Writes the recordings that the page replay.html offers as examples.

python -m tests.integration.playground.examples
"""

from pathlib import Path

import pytest

from playground.python.election_rules import pre_vote_left_out
from raftpi.verification.recording import Document, to_json
from raftpi.verification.search import recording
from raftpi.verification.search.exhaustive import search
from raftpi.verification.search.scenarios import SCENARIOS
from raftpi.verification.search.state_space import StateSpace
from raftpi.verification.sim.cluster import VirtualCluster
from raftpi.verification.sim.recorder import Recorder
from tests import ROOT
from tests.unit.verification.search import bugs

FOLDER = ROOT / "playground" / "site" / "examples"


def rogue() -> Document:
    """Return the recording of a node that is cut off for a second, without pre-vote."""
    recorder = Recorder((1, 2, 3))
    # The example shows only the messages and entries of Raft.
    cluster = VirtualCluster(3, 1, trace=recorder, feature_level=1, sends_probes=False)
    leader = cluster.elect()
    cluster.run_for_us(100_000)
    away = leader % 3 + 1
    recorder.omit_all()
    with pre_vote_left_out():
        recorder.fault(cluster.now_us, "net", f"pi{away} is cut off")
        cluster.isolate(away)
        cluster.run_for_us(1_000_000)
        recorder.fault(cluster.now_us, "net", f"pi{away} is connected again")
        cluster.heal()
        cluster.run_for_us(500_000)
    return recorder.document("A node without pre-vote") | {"omitted": 0}


def transfer() -> Document:
    """Return the way to a committed entry that is lost because a leader votes without a request."""
    scenario = SCENARIOS["replacement-transfer"]
    space = StateSpace(scenario.setting)
    with pytest.MonkeyPatch.context() as patch:
        bugs.vote_without_request(patch)
        start = scenario.start(space)
        path = search(space, start).path
        return recording.record(space, start, path, title="A committed entry is lost")


EXAMPLES = {"rogue": rogue, "transfer": transfer}


def path_of(name: str) -> Path:
    return FOLDER / f"{name}.json"


if __name__ == "__main__":
    FOLDER.mkdir(exist_ok=True)
    for name, example in EXAMPLES.items():
        path_of(name).write_text(to_json(example()))
