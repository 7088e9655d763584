"""The seeded search over production members, and faults that it must find."""

import inspect
import textwrap

import pytest

from firmware.device import founding, link, member, replica, store
from tests.integration.firmware.simulation import search
from tests.support.soak import soak_except, soak_size


@pytest.mark.parametrize("seed", [0, pytest.param(1, marks=pytest.mark.slow)])
def test_random_faults_break_no_promise(tmp_path, seed):
    assert search(tmp_path, seed).history


@pytest.mark.slow
@pytest.mark.parametrize("seed", soak_except([2], range(2, 15)))
def test_more_seeds(tmp_path, seed):
    search(tmp_path, seed)


@pytest.mark.soak
@pytest.mark.parametrize("first_seed", range(100, soak_size(110, full=500), 10))
def test_long_runs(tmp_path, first_seed):
    for seed in range(first_seed, first_seed + 10):
        print("seed", seed)
        search(tmp_path, seed, fault_count=100)


# A method, a part of its source, what replaces that part, and the check that must then fail.
MUTATIONS = {
    "a wiped member votes": (
        member.Member._found,
        "blank(in_doubt=True)",
        "blank(in_doubt=False)",
        "without proof",
    ),
    "a majority founds": (
        founding.Founding.have_all_reached,
        "return all(",
        "return len(self._link.peers) // 2 <= sum(",
        "without proof|no progress",
    ),
    "numbers are not checked": (link.Link.receive, "number <= peer.number", "False", "twice"),
    "echoes are not checked": (link.Link.receive, "echo != peer.own_challenge", "False", "twice"),
    "entries are not written": (
        replica.Replica._write,
        "append(state.hard_state, entries)",
        "append(state.hard_state, ())",
        "changed|differ|2 leaders|continue a log|no progress",
    ),
    "a snapshot is not loaded": (
        replica.Replica._store_chunk,
        "self._log_file.load_chunks(self.store.image)",
        "pass",
        "stores differ",
    ),
    "repeated writes are not noticed": (store.Store.look, "if at:", "if False:", "applied twice"),
}


# These need many seeds.
RARE = ("a majority founds", "entries are not written")


@pytest.mark.parametrize(
    "name",
    [pytest.param(n, marks=pytest.mark.soak if n in RARE else pytest.mark.slow) for n in MUTATIONS],
)
def test_the_search_finds_a_mutation(tmp_path, monkeypatch, name):
    method, old, new, failure = MUTATIONS[name]
    source = textwrap.dedent(inspect.getsource(method))
    assert source.count(old) == 1
    made = {}
    exec(source.replace(old, new), method.__globals__, made)
    monkeypatch.setattr(method, "__code__", made[method.__name__].__code__)
    with pytest.raises(AssertionError, match=failure):
        for seed in range(300):
            search(tmp_path, seed)
