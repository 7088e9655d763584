"""The benchmark's load generator works with real nodes that have keys, and counts no errors."""

import math
import platform
import subprocess
import sys
from operator import methodcaller

import pytest

from bench import on_a_board, slow_core, wifi
from bench.compare import compare, measure
from bench.load import loop
from bench.load.connection import Failed
from bench.rows import PROFILES, ROWS, event_ms
from bench.systems.etcd import timing_options
from bench.systems.raftpi import Raftpi
from raftpi.formats.fixed_texts import NO_QUORUM
from raftpi.transport.client_protocol import NotLeaderReply, pack_reply
from tests import ROOT

pytestmark = pytest.mark.slow

SLOW_SYNCS = PROFILES["card"]


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    with Raftpi(tmp_path_factory.mktemp("bench"), SLOW_SYNCS.sync_s) as cluster:
        yield cluster


def test_a_new_cluster_accepts_the_first_request(tmp_path) -> None:
    # With such a disk, the leader is known long before it has applied its first entries.
    with Raftpi(tmp_path, sync_s=0.06) as cluster:
        assert measure(cluster, SLOW_SYNCS, ROWS["lock"], scale=0.05)["value"] >= 60


@pytest.mark.parametrize("name", ["put", "get", "grant_lease"])
def test_a_leader_that_was_paused_is_asked_again(nodes, name) -> None:
    client = nodes.connect(nodes.leader)
    client.put().send(None)  # chooses the key
    refusal = NotLeaderReply(request_id=0, leader=0, reason=NO_QUORUM, alive_count=1, voter_count=3)
    operation = getattr(client, name)()
    request = next(operation)
    assert operation.send(pack_reply(refusal)) == request


@pytest.mark.parametrize("row", ["put", "lock", "event"])
def test_what_is_written_waits_for_the_slow_sync(nodes, row) -> None:
    assert measure(nodes, SLOW_SYNCS, ROWS[row], scale=0.05)["value"] >= SLOW_SYNCS.sync_s * 1000


def test_a_lock_that_an_interrupted_row_holds_does_not_stop_the_next(nodes) -> None:
    def lock_only(run):
        [client] = run.writers(1)
        client.run(client.grant_lease())
        client.connection.call(next(client.lock_and_release()))

    measure(nodes, SLOW_SYNCS, ROWS["lock"]._replace(measure=lock_only))
    assert measure(nodes, SLOW_SYNCS, ROWS["lock"], scale=0.05)["value"] > 0


def test_a_read_finds_the_value_and_costs_the_leader_time(nodes) -> None:
    assert measure(nodes, SLOW_SYNCS, ROWS["read"], scale=0.05)["leader_us"] > 0


def test_each_put_brings_each_watcher_one_event(nodes, monkeypatch) -> None:
    monkeypatch.setattr("bench.rows.median_ms", lambda outcome: len(outcome.times_s))
    row = ROWS["event"]._replace(measure=lambda run: event_ms(7, run))
    count = measure(nodes, SLOW_SYNCS, row, scale=0.05)["value"]
    assert count > 0
    assert count % 7 == 0


def test_a_sync_that_is_too_fast_is_noticed(nodes) -> None:
    with pytest.raises(RuntimeError, match="not in force"):
        measure(nodes, SLOW_SYNCS._replace(sync_s=60), ROWS["put"], scale=0.01)


def test_a_refused_put_does_not_count(nodes) -> None:
    with pytest.raises(Failed):
        loop.closed_loop([nodes.connect(node) for node in nodes.pids], methodcaller("put"), count=3)


def test_a_failover_ends_with_a_new_leader(nodes) -> None:
    nodes.settle()
    term = nodes.term
    measure(nodes, SLOW_SYNCS, ROWS["silent"])
    assert nodes.term > term


def test_idle_use_includes_the_led_services(nodes) -> None:
    figures = measure(nodes, SLOW_SYNCS, ROWS["idle"], scale=0.3)
    assert 0 < figures["led_percent"] < figures["value"]


def test_etcd_gets_the_same_election_timeouts() -> None:
    assert timing_options("wired") == {"election-timeout": 150, "heartbeat-interval": 30}
    assert timing_options("wifi") == {"election-timeout": 1500, "heartbeat-interval": 250}


def test_after_a_failure_the_next_row_has_a_new_cluster(monkeypatch) -> None:
    def lose_the_majority(run):
        for node in run.cluster.followers:
            run.cluster.kill(node)
        raise ConnectionResetError

    monkeypatch.setitem(ROWS, "put", ROWS["put"]._replace(measure=lose_the_majority))
    # The time limit allows only the first of the three rounds.
    [found] = compare({"raftpi": Raftpi}, {"card": ["put", "read"]}, 3, 0.05, limit_s=0)
    assert found["card"]["put"]["raftpi"] == {"failures": [1]}
    assert len(found["card"]["read"]["raftpi"]["value"]) == 1


@pytest.mark.root
@pytest.mark.soak
def test_the_rows_on_wifi_use_the_simulated_links() -> None:
    [found] = compare({"raftpi": Raftpi}, {"card": ["scans-wifi", "catch-up"]}, 1, 1, math.inf)
    scans, catch_up = (row["raftpi"] for row in found["card"].values())
    # The longest scan takes 400 ms, and 10 MB take 3.2 s at 25 Mbit/s. No machine can be faster.
    assert scans["value"][0] > 200
    assert catch_up["value"][0] > 3.2
    assert catch_up["received_mb"][0] > 10


@pytest.mark.root
@pytest.mark.soak
@pytest.mark.parametrize("cores", ["", "--slow-cores 0.4"])
def test_each_call_on_a_board_crosses_the_simulated_links(cores) -> None:
    words = f"--systems raftpi --rounds 1 --seconds 0.2 --calls 3 {cores}".split()
    found = on_a_board.measure(on_a_board.parse(words))
    for row in found.values():
        assert len(row["raftpi"].pop(on_a_board.WORK, [])) == bool(cores)
    times_ms = [x for row in found.values() for [x] in row["raftpi"].values()]
    assert len(times_ms) == len(on_a_board.ROWS + on_a_board.LOSSY_ROWS)
    # A round trip crosses four links. No machine can be faster.
    assert min(times_ms) > 4 * wifi.WIFI.delay_s * 1000


@pytest.mark.skipif(platform.machine() != "x86_64", reason="slow cores need x86-64")
@pytest.mark.parametrize(("factor", "sync_s", "least_s"), [(20, 0, 0.39), (1, 0.3, 0.3)])
def test_a_slow_core_multiplies_the_work_and_delays_a_sync(tmp_path, factor, sync_s, least_s):
    program = f"""
import os, time
from bench.slow_core import catch_up, write_factor, Path
path = Path({str(tmp_path / "factor")!r})
write_factor(path, {factor})
catch_up()
began_s, until_s = time.monotonic(), time.thread_time() + 0.02
while time.thread_time() < until_s:
    pass
os.fsync(os.open(path, os.O_RDONLY))
print(time.monotonic() - began_s)
"""
    slow_core.write_factor(tmp_path / "factor", 1)
    wrapper = [sys.executable, "-m", "bench.slow_core", tmp_path / "factor", str(sync_s)]
    said = subprocess.check_output([*wrapper, sys.executable, "-c", program], cwd=ROOT)
    assert float(said) >= least_s


def test_on_a_board_the_better_one_of_each_figure_of_etcd_counts() -> None:
    own = {"value": [1, 5, 5], "lossy_p99_ms": [7]}
    at_leader = {"value": [4, 4, 9], "lossy_p99_ms": [8]}
    found = {"get": {"etcd": own, on_a_board.AT_LEADER: at_leader}}
    on_a_board.keep_better_of_etcd(found)
    assert found == {"get": {"etcd": {"value": [4, 4, 9], "lossy_p99_ms": [7]}}}


@pytest.mark.parametrize("words", ["--cables", "--calls 1999", "--systems raftpi"])
def test_other_conditions_on_a_board_are_not_stored(words, monkeypatch) -> None:
    monkeypatch.setattr("bench.results.is_comparable", lambda: True)
    monkeypatch.setattr("os.getuid", lambda: 0)
    assert on_a_board.parse(["--store"]).store
    with pytest.raises(SystemExit):
        on_a_board.parse(["--store", *words.split()])


@pytest.mark.soak
@pytest.mark.parametrize("row", ["client-put", "async-puts", "client-list"])
def test_a_program_with_a_library_is_measured(tmp_path, row) -> None:
    with Raftpi(tmp_path, SLOW_SYNCS.sync_s) as cluster:
        took_ms = measure(cluster, SLOW_SYNCS, ROWS[row], scale=0.05)["value"]
    assert took_ms >= (1 if row == "client-list" else SLOW_SYNCS.sync_s * 1000)
