"""`raftpi status`: output, exit codes and `--watch`."""

import json
import threading
from dataclasses import replace

import pytest

from raftpi.client import Offline
from raftpi.health.replicas import Comparison, Replica
from raftpi.one_board.report.lock_reads import Holders, Holding
from raftpi.status import ProblemStatus, ReportStatus
from raftpi.system import clock
from raftpi.transport.resolver import look_up, name_problem
from tests.support.fake_client import FakeClient
from tests.support.fake_feeds import make_status
from tests.support.fake_network import fake_network
from tests.support.stand_in import status_of
from tests.unit.cli.conftest import Run

LEADER = replace(status_of(1, "leader", 1), lease_us=100_000)
FOLLOWER = status_of(2, leader=1)
SILENT = Offline(id=3, name="pi3", endpoint="tcp://127.0.0.1:7203")


def test_all_members_are_shown_and_a_leader_means_exit_code_0(client: FakeClient, run: Run) -> None:
    client.surveyed = [LEADER, FOLLOWER, SILENT]
    code, out, err = run("status")
    assert (code, err) == (0, "")
    assert [line.split()[:3] for line in out.splitlines()] == [
        ["LED", "NODE", "ROLE"],
        ["blue", "pi1", "leader"],
        ["green", "pi2", "follower"],
        ["red", "pi3", "offline"],
    ]


def test_nodes_of_different_clusters_are_reported(client: FakeClient, run: Run) -> None:
    stray, new = replace(LEADER, cluster_id=8), status_of(4, cluster_id=0, condition="founding")
    client.surveyed = [stray, status_of(2, "leader", 2), status_of(3, leader=2), new]
    _, out, err = run("status", "--json")
    document = json.loads(out)
    assert document["error"] == "several_clusters"
    assert document["message"] in err
    assert "2 separate clusters (pi2 and pi3; pi1)" in err
    assert "keep that of pi2 and pi3, run `sudo systemctl stop raftpi` on pi1;" in err
    client.surveyed = [LEADER, FOLLOWER, new]
    assert "error" not in json.loads(run("status", "--json")[1])


def test_lag_is_counted_within_each_cluster(client: FakeClient, run: Run) -> None:
    logs = (1, 8, 9_000), (2, 9, 6), (3, 9, 4)
    client.surveyed = [replace(status_of(n), cluster_id=id_, last_index=at) for n, id_, at in logs]
    assert [node["lag"] for node in json.loads(run("status", "--json")[1])["nodes"]] == [0, 0, 2]


def test_the_json_is_a_list_of_nodes(client: FakeClient, run: Run) -> None:
    client.surveyed = [LEADER, FOLLOWER, SILENT]
    code, out, _ = run("status", "--json")
    assert code == 0
    nodes = json.loads(out)["nodes"]
    assert [(n["id"], n["role"], n["leader"]) for n in nodes] == [
        (1, "leader", 1),
        (2, "follower", 1),
        (3, "offline", None),
    ]


def test_wear_prints_its_tables_and_a_hint_on_standard_error(client: FakeClient, run: Run) -> None:
    client.surveyed = [LEADER, FOLLOWER, SILENT]
    code, out, err = run("status", "--wear")
    assert code == 0
    assert "LED" not in out
    assert [line.split()[:2] for line in out.splitlines()[:3]] == [
        ["NODE", "SPAN"],
        ["pi1", "start"],
        ["pi2", "start"],
    ]
    assert "card_endurance_tbw" in err
    code, out, _ = run("status", "--wear", "--json")
    assert code == 0
    nodes = json.loads(out)["nodes"]
    assert [node["name"] for node in nodes] == ["pi1", "pi2"]
    assert set(nodes[0]) == {"id", "name", "wear", "sync"}


def test_no_leader_ends_with_4(client: FakeClient, run: Run) -> None:
    client.surveyed = [replace(FOLLOWER, leader=0), SILENT]
    code, out, err = run("status")
    assert code == 4
    assert "pi2" in out
    assert err.startswith("raftpi: no leader (1 of 2 nodes answer): check the network")


def test_no_answer_ends_with_4_and_names_the_endpoints(client: FakeClient, run: Run) -> None:
    client.surveyed = [Offline(id=0, name="", endpoint="tcp://127.0.0.1:7201")]
    code, _, err = run("status")
    assert code == 4
    asked = "tcp://127.0.0.1:7201, tcp://127.0.0.1:7202"
    assert err == f"raftpi: no node answers; tried {asked}\n"
    code, out, _ = run("status", "--json")
    document = json.loads(out)
    assert (code, document["error"]) == (4, "unavailable")
    assert {node["role"] for node in document["nodes"]} == {"offline"}


def test_watching_repeats_the_table_until_it_is_interrupted(
    client: FakeClient, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    client.surveyed = [LEADER]
    pauses: list[float] = []

    def pause(duration_s: float) -> None:
        pauses.append(duration_s)
        if len(pauses) == 3:
            raise KeyboardInterrupt

    monkeypatch.setattr("raftpi.cli.commands.status.time.sleep", pause)
    code, out, err = run("status", "--watch", "--interval", "7")
    assert (code, err) == (130, "")
    assert out.count("LED") == 3
    assert "\x1b" not in out
    assert pauses == [7, 7, 7]


def test_watching_with_a_huge_interval_sleeps_until_it_is_interrupted(
    client: FakeClient, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    client.surveyed = [LEADER]

    def pause(duration_s: float) -> None:
        assert 365 * 86_400 < duration_s < threading.TIMEOUT_MAX
        raise KeyboardInterrupt

    monkeypatch.setattr("raftpi.cli.commands.status.time.sleep", pause)
    code, _, err = run("status", "--watch", "--interval", "999999d")
    assert (code, err) == (130, "")


def test_watching_as_json_is_one_document_a_line(
    client: FakeClient, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    client.surveyed = [LEADER]

    def pause(duration_s: float) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr("raftpi.cli.commands.status.time.sleep", pause)
    code, out, _ = run("status", "--watch", "--json")
    assert code == 130
    assert json.loads(out)["nodes"][0]["id"] == 1


def test_data_in_memory_is_reported(client: FakeClient, run: Run) -> None:
    client.surveyed = [LEADER, replace(FOLLOWER, data_in_memory=True)]
    code, _, notes = run("status")
    assert (code, "the data of pi2 is in memory" in notes) == (0, True)


def test_timings_that_differ_or_have_no_effect_are_reported(client: FakeClient, run: Run) -> None:
    leader = replace(LEADER, timing="wifi", configured_timing="wifi")
    client.surveyed = [leader, replace(FOLLOWER, timing="wired")]
    assert 'differ in their timing ("wifi" on pi1; "wired" on pi2)' in run("status")[2]
    client.surveyed = [leader, replace(FOLLOWER, timing="wifi", configured_timing="slow")]
    assert "the timing in the configuration of pi2 has no effect" in run("status")[2]
    empty = status_of(3, timing="wired", last_index=0)
    client.surveyed = [leader, replace(FOLLOWER, timing="wifi"), empty]
    assert "timing" not in run("status")[2]


def test_a_follower_that_the_leader_does_not_hear_is_reported(client: FakeClient, run: Run) -> None:
    client.surveyed = [LEADER, replace(FOLLOWER, reaches_leader=False)]
    assert "pi2 hears the leader, but cannot reach it" in run("status")[2]


@pytest.mark.parametrize("others", [[], [LEADER]])
def test_a_board_that_refuses_the_key_is_named(client, run, others, monkeypatch) -> None:
    monkeypatch.setattr("raftpi.cli.wrong_port.explain", lambda problem, _: problem)
    client.surveyed = [*others, replace(SILENT, reason="it does not accept this key")]
    assert "no connection to pi3: it does not accept this key" in run("status")[2]


def test_the_cause_replaces_a_reason_about_the_name_but_no_other(
    client: FakeClient, run: Run
) -> None:
    named = replace(SILENT, endpoint="tcp://pi3.local:7201")
    with fake_network() as network:
        look_up("pi3.local")
        client.surveyed = [LEADER, FOLLOWER, replace(named, reason=name_problem("pi3.local"))]
        [line] = run("status")[2].splitlines()
        assert line.startswith("raftpi: the name pi3.local does not resolve: the board may be off")
        client.surveyed = [LEADER, FOLLOWER, replace(named, reason="it does not accept this key")]
        assert "it does not accept this key" in run("status")[2]
        client.surveyed, network.interfaces = [named], {"eth0": ""}
        assert "has no IP address" in json.loads(run("status", "--json")[1])["message"]
        client.surveyed = [replace(FOLLOWER, leader=0), named]
        code, _, err = run("status")
        assert (code, "has no IP address" in err, "recover" in err) == (4, True, False)


@pytest.mark.parametrize(
    ("found", "code", "state"),
    [
        ([LEADER, FOLLOWER], 0, "healthy"),
        ([make_status(1), make_status(2), SILENT], 1, "needs_attention"),
        ([SILENT], 4, "down"),
    ],
)
def test_check_ends_with_0_only_if_healthy(client, run, found, code, state) -> None:
    client.surveyed = found
    assert state.replace("_", " ") in run("status", "--check")[1]
    result, out, _ = run("status", "--check", "--json")
    assert (result, json.loads(out)["state"]) == (code, state)


def test_compare_names_the_board_and_the_key(client, run, monkeypatch) -> None:
    client.surveyed = [LEADER, FOLLOWER]
    pi2 = (Replica(2, "pi2", 102),)
    found = Comparison(compared=pi2, differing=pi2, first_key=b"boiler")
    monkeypatch.setattr("raftpi.client.tools.comparison.compare_replicas", lambda _: found)
    code, out, _ = run("status", "--compare")
    assert (code, "the data of pi2 differs" in out, "'boiler'" in out) == (1, True, True)


def test_a_service_that_has_a_holder_again_is_named_once(client, run, monkeypatch) -> None:
    old = ProblemStatus(id="no_holder:heater", reason="heater runs on no board", remedy="look")
    report = ReportStatus(service_names=("heater",))
    client.surveyed = [replace(LEADER, problems=(old,), report=report), FOLLOWER]
    holdings = {}
    answer = Holders(holdings, frozenset(), clock.now_us())
    monkeypatch.setattr("raftpi.cli.commands.status.make_call", lambda *_: answer)

    def lines():
        return [line for line in run("status")[2].splitlines() if "heater" in line]

    assert lines() == ["raftpi: heater runs on no board: look"]
    holdings["heater"] = Holding(LEADER.name, 5, None)
    assert lines() == [f"raftpi: heater runs on {LEADER.name}"]


def test_two_voters_get_a_further_line_and_the_same_exit_code(client, run) -> None:
    client.surveyed = [replace(LEADER, voter_count=2), replace(FOLLOWER, voter_count=2)]
    code, out, _ = run("status", "--check")
    first, note = out.splitlines()
    assert (code, first) == (0, "The cluster is healthy.")
    assert note.startswith("With two voters, no board may fail.")
    code, _, err = run("status")
    assert (code, note in err) == (0, True)
