"""The path to a fault can be recorded, read as text, and replayed."""

import json

import pytest

from raftpi.verification.recording import Document
from raftpi.verification.search.exhaustive import EventPath, search
from raftpi.verification.search.recording import (
    _cause,
    _describe_cause,
    _sent_messages,
    lines,
    record,
)
from raftpi.verification.search.scenarios import SCENARIOS
from raftpi.verification.search.shorten import replay
from raftpi.verification.search.state_space import ClusterState, StateSpace
from tests.support.recording_reader import final_state
from tests.unit.verification.search import bugs


def path_of(space: StateSpace, start: ClusterState, document: Document) -> EventPath:
    """Return the recorded path. Raises ValueError if one of its steps is not possible here."""
    cluster = start
    path: EventPath = []
    messages = _sent_messages(document)
    for number, step in enumerate(document["steps"][1:], 1):
        cause = {name: step[name] for name in ("node", "event", "fault") if name in step}
        if "received" in step:
            cause["received"] = messages[step["received"]] | {"id": 0}
        for position, event in space.events(cluster):
            if _cause(space, position, event) == cause:
                break
        else:
            raise ValueError(f"step {number} is not possible: {_describe_cause(step, messages)}")
        path.append((position, event))
        after, _ = space.apply(cluster, position, event)
        cluster = after if after is not None else cluster
    return path


def test_a_recording_leads_to_the_same_fault_again(monkeypatch: pytest.MonkeyPatch) -> None:
    bugs.vote_without_request(monkeypatch)
    scenario = SCENARIOS["replacement-transfer"]
    space = StateSpace(scenario.setting)
    start = scenario.start(space)
    found = search(space, start)
    document = json.loads(json.dumps(record(space, start, found.path)))
    assert document["steps"][-1]["violation"] == found.fault
    final_state(document)

    other = StateSpace(scenario.setting)
    other_start = scenario.start(other)
    path = path_of(other, other_start, document)
    assert replay(other, other_start, path)[0] == found.fault


def test_a_recording_tells_each_step_in_words() -> None:
    scenario = SCENARIOS["snapshot"]
    space = StateSpace(scenario.setting)
    start = scenario.start(space)
    cluster, path = start, []
    for position, event in ((0, ("propose",)), (1, ("election timeout",))):
        path.append((position, event))
        after, fault = space.apply(cluster, position, event)
        assert after is not None and not fault
        cluster = after
    arriving = next(event for position, event in space.events(cluster) if position == 1)
    document = record(space, start, [*path, (1, arriving)], title="a write")
    assert document["title"] == "a write"
    assert lines(document) == [
        "pi1: a client writes -> appends 3/2",
        "pi2: election timeout -> starts a pre-vote in term 2",
        "pi2 receives AppendEntries from pi1: term 2, 3/2 after 2/2, 2 committed"
        " -> appends 3/2; follows pi1 in term 2; 2 committed",
    ]
    first, second = document["steps"][1], document["steps"][3]
    assert [(one["to"], one["kind"]) for one in first["sent"]] == [
        (2, "AppendEntries"),
        (3, "AppendEntries"),
    ]
    assert second["received"] == first["sent"][0]["id"]
    assert final_state(document)[2] == {
        "id": 2,
        "condition": "running",
        "role": "follower",
        "term": 2,
        "voted_for": 1,
        "leader": 1,
        "snapshot_index": 0,
        "terms": [[1, 1], [2, 2]],
        "last_index": 3,
        "durable_index": 3,
        "commit_index": 2,
    }


def test_a_recording_of_another_scenario_is_refused() -> None:
    space = StateSpace(SCENARIOS["snapshot"].setting)
    start = SCENARIOS["snapshot"].start(space)
    document = record(space, start, [(0, ("propose",))])
    other = StateSpace(SCENARIOS["growth"].setting)
    with pytest.raises(ValueError, match="step 1 is not possible: pi1: a client writes"):
        path_of(other, SCENARIOS["growth"].start(other), document)
