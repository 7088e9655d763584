"""A live run depends only on its setup and its actions, and any actions are safe."""

import json
from contextlib import suppress
from random import Random

import pytest

from playground.python.simulation import run as live
from playground.python.simulation.actions import USAGE, ActionError
from playground.python.simulation.run import LiveRun, Setup
from raftpi.raft.state import Limits
from tests.support.recording_reader import final_state
from tests.support.soak import soak_except, soak_size


def random_action(rng, run):
    """Return an action, which need not be possible."""
    verb = rng.choice([*USAGE, "write", "write", "start", "start", "start", "plug", "plug", "join"])
    choices = {
        "NODE": [*range(1, 8), *[run.cluster.leader()] * 3],
        "MESSAGE": [message["id"] for message in run.in_flight()] or [0],
        "KEY": ["x", '"a b"', "%41&_é"],
        "VALUE": ["1", "", "two, 😀. ", '"\\n"'],
        "on|off": ["on", "off"],
    }
    return " ".join([verb, *[str(rng.choice(choices[word])) for word in USAGE[verb].split()]])


def check_random_run(seed, action_count):
    rng = Random(seed)
    snapshots = {"snapshot_entry_count": 4, "limits": Limits(trailing_count=1)}
    run = LiveRun(Setup(rng.randint(1, 7), seed, **rng.choice([{}, snapshots])))
    handed_out = []
    for _ in range(action_count):
        run.run_to(run.now_us + rng.choice([0, 1, 3_000, 10_000, 30_000, 200_000]))
        count = len(run.steps) + rng.randrange(5)
        run.run_until(lambda count=count: len(run.steps) >= count, 50_000)
        with suppress(ActionError):
            run.act(random_action(rng, run))
        handed_out += [json.dumps(step) for step in run.steps[len(handed_out) :]]
    assert not run.is_over, run.steps[-1]
    run.cluster.check_everything()
    final_state(run.document())

    again = LiveRun(run.setup)
    for time_us, text in run.actions:
        again.run_to(time_us)
        again.act(text)
    again.run_to(run.now_us)
    assert again.digest == run.digest
    assert [json.dumps(step) for step in again.steps] == handed_out
    arrivals = {one["id"]: one.get("arrives_us") for s in run.steps for one in s.get("sent", ())}
    assert all(arrivals[s["received"]] == s["time_us"] for s in run.steps if "received" in s)


@pytest.mark.slow
@pytest.mark.parametrize("seed", soak_except([0], range(4)))
def test_random_actions_are_safe_and_give_the_same_run_again(seed):
    check_random_run(seed, 60)


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(4, soak_size(10, full=200)))
def test_many_random_actions_are_safe_and_give_the_same_run_again(seed):
    check_random_run(seed, 250)


def test_the_hash_covers_each_action_and_its_time():
    digests = set()
    for time_us, text in ((1, "cut 1 2"), (2, "cut 1 2"), (1, "cut 2 1")):
        run = LiveRun(Setup(2))
        run.run_to(time_us)
        run.act(text)
        digests.add(run.digest)
    assert len(digests) == 3


def test_a_violation_is_the_last_step():
    run = LiveRun(Setup(3))
    run.run_to(400_000)
    run.cluster.node(1).raft.state.commit_index = 99
    run.run_to(900_000)
    assert run.is_over
    assert "commit index" in run.steps[-1]["violation"]
    run.run_to(1_000_000)
    assert run.now_us == run.steps[-1]["time_us"]
    with pytest.raises(ActionError, match="is over"):
        run.act("kill 1")


def test_a_run_has_a_limit_for_its_length_and_its_actions():
    run = LiveRun(Setup(1))
    for number in range(live.MAX_ACTION_COUNT):
        run.act("pre-vote on" if number % 2 else "pre-vote off")
    with pytest.raises(ActionError, match="at most"):
        run.act("kill 1")
    run.run_to(10**15)
    assert (run.now_us, run.is_over) == (live.MAX_LENGTH_US, True)
