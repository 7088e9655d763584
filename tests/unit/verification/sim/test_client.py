"""Simulated clients repeat requests until they succeed, and record what they saw."""

from raftpi.raft import read_index
from raftpi.verification.linearizability import Operation, OperationKind, SearchResult, check
from raftpi.verification.sim.client import VirtualClient, Workload
from raftpi.verification.sim.cluster import VirtualCluster
from raftpi.verification.sim.virtual_time import SeededRandom


def start_client(workload: Workload) -> tuple[VirtualCluster, VirtualClient, list[Operation]]:
    cluster = VirtualCluster(3, seed=40)
    cluster.elect()
    history: list[Operation] = []
    return cluster, VirtualClient(cluster, 1, workload, history, SeededRandom("client")), history


def test_a_client_finds_the_leader_and_does_all_kinds_of_operations() -> None:
    cluster, client, history = start_client(Workload(think_us=5_000))
    cluster.run_for_us(3_000_000)
    assert client.answered_count == len(history) > 100
    assert {operation.kind for operation in history} == set(OperationKind)
    assert all(operation.output is not None for operation in history)
    assert any(o.output is not None and o.output.revision > 0 for o in history)
    assert check(history).verdict is SearchResult.LINEARIZABLE


def test_a_client_repeats_requests_whose_connection_breaks() -> None:
    cluster, client, history = start_client(Workload(think_us=5_000, loss=0.1))
    cluster.run_for_us(5_000_000)
    assert client.answered_count > 50
    client.give_up()
    assert check(history).verdict is SearchResult.LINEARIZABLE


def test_a_write_without_an_answer_has_an_unknown_outcome_and_a_read_is_not_recorded() -> None:
    workload = Workload(think_us=5_000, timeout_us=20_000, back_off_us=0, renewal=0)
    cluster, client, history = start_client(workload)
    cluster.run_for_us(200_000)
    for node_id in cluster.boards:
        cluster.crash(node_id)
    cluster.run_for_us(1_000)
    answered_count = client.answered_count
    cluster.run_for_us(1_000_000)
    unknown = history[answered_count:]
    assert client.answered_count == answered_count
    assert unknown
    assert all(o.output is None and o.kind is not OperationKind.GET for o in unknown)


def test_a_write_that_was_never_sent_is_not_recorded() -> None:
    cluster, _, history = start_client(Workload(think_us=5_000, timeout_us=20_000, back_off_us=0))
    for node_id in cluster.boards:
        cluster.crash(node_id)
    cluster.run_for_us(3_000_000)
    assert history == []


def test_a_client_that_is_not_busy_begins_no_operation() -> None:
    cluster, client, history = start_client(Workload(think_us=5_000))
    cluster.run_for_us(500_000)
    client.busy = False
    cluster.run_for_us(500_000)
    done = len(history)
    cluster.run_for_us(500_000)
    assert len(history) == done


def test_clients_on_boards_read_without_a_round_of_heartbeats(monkeypatch):
    is_confirmed, results = read_index._is_confirmed_by_sender, []

    def recording(state, message):
        results.append(is_confirmed(state, message))
        return results[-1]

    monkeypatch.setattr(read_index, "_is_confirmed_by_sender", recording)
    cluster, _, history = start_client(Workload())
    for number in range(2, 9):
        VirtualClient(cluster, number, Workload(), history, SeededRandom(f"client {number}"))
    cluster.run_for_us(1_000_000)
    assert sum(results) > sum(one.kind is OperationKind.GET for one in history) / 5
