"""`raftpi cluster …` with stand-ins for the daemons: output and exit codes."""

import json
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Self

import pytest

from raftpi.cli.commands import cluster as cluster_module
from raftpi.local_cluster import processes
from raftpi.local_cluster.cluster import LocalCluster
from tests.support import stand_in
from tests.unit.cli.conftest import Run


class StandInCluster(LocalCluster):
    """A LocalCluster whose daemons are stand-ins."""

    @classmethod
    def open(cls, directory: str | Path, **_: object) -> Self:
        return super().open(directory, command=stand_in.command, ask=stand_in.ask)

    @classmethod
    def open_or_create(cls, *places: Any, **options: Any) -> Self:
        return super().open_or_create(
            *places, **options, command=stand_in.command, ask=stand_in.ask
        )


@pytest.fixture
def directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    monkeypatch.setattr(cluster_module, "LocalCluster", StandInCluster)
    monkeypatch.setattr(cluster_module, "has_web", lambda: False)
    path = tmp_path / "c"
    monkeypatch.setenv("RAFTPI_DIR", str(path))
    yield path
    if (path / "cluster.json").exists():
        made = stand_in.reopen(path)
        for node in made.nodes:
            made.kill(node.id)


@pytest.fixture
def run(run: Run) -> Run:
    """Run `raftpi cluster …`."""
    return lambda *words: run("cluster", *words)


def test_the_advice_names_a_directory_with_a_blank_as_one_word(run, tmp_path):
    directory = str(tmp_path / "My Projects")
    advice = run("stop", "--dir", directory)[2].partition("make one with: ")[2]
    assert shlex.split(advice) == ["raftpi", "cluster", "start", "--dir", directory]


def test_all_actions_in_turn(directory: Path, run: Run) -> None:
    code, out, err = run("start", "--nodes", "3", "--no-web")
    assert (code, err) == (0, "")
    lines = [line.split() for line in out.splitlines()]
    assert lines[0] == ["NODE", "PID", "CLIENTS"]
    assert [line[0] for line in lines[1:]] == ["pi1", "pi2", "pi3"]
    assert lines[1][3:] == ["leader,", "term", "1"]

    code, out, _ = run("kill", "pi2")
    assert (code, out) == (0, "pi2 killed\n")
    code, out, _ = run("kill", "2")
    assert (code, out) == (0, "pi2 was not running\n")

    code, out, err = run("status", "--json")
    assert code == 0
    nodes = json.loads(out)["nodes"]
    assert [(n["id"], n["role"], n["alive"]) for n in nodes] == [
        (1, "leader", True),
        (2, "offline", False),
        (3, "follower", True),
    ]

    code, out, _ = run("start", "2")
    assert code == 0
    assert out.startswith("pi2 started (pid ")
    code, out, _ = run("start", "2")
    assert (code, out.startswith("pi2 was already running")) == (0, True)

    code, out, _ = run("logs", "2", "-n", "1")
    assert (code, out) == (0, "stand-in 2 begins\n")
    code, out, _ = run("logs")
    assert "pi1 | stand-in 1 begins\n" in out
    assert "pi3 | stand-in 3 begins\n" in out

    code, out, _ = run("stop", "1")
    assert (code, out) == (0, "pi1 stopped\n")
    code, out, _ = run("stop")
    assert (code, out) == (0, "pi1 was not running\npi2 stopped\npi3 stopped\n")
    code, out, err = run("status")
    assert code == 4
    assert out.count("not running") == 3

    code, out, _ = run("clean")
    assert (code, out) == (0, f"stopped and deleted the cluster in {directory}\n")
    assert not directory.exists()


def test_start_prints_the_line_that_chooses_it_if_the_terminal_names_another(
    directory: Path, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("RAFTPI_KEY", "boards.key")
    code, _, err = run("start", "--nodes", "1", "--no-web")
    assert code == 0
    line = f"unset RAFTPI_KEY; export RAFTPI_DIR={directory}"
    assert err == f"raftpi: to use this cluster in this terminal, run: {line}\n"


def test_starting_a_running_cluster_prints_a_note(directory: Path, run: Run) -> None:
    run("start", "--nodes", "1")
    code, out, err = run("start", "--no-web")
    assert code == 0
    assert "leader" in out
    assert err == "raftpi: all 1 nodes were already running\n"


def test_an_even_number_of_nodes_gets_a_warning(directory: Path, run: Run) -> None:
    code, _, err = run("start", "--nodes", "2")
    assert code == 0
    assert err.startswith("raftpi: warning: 2 nodes survive no more failures than 1;")


def test_another_number_of_nodes_is_a_usage_error(directory: Path, run: Run) -> None:
    run("start", "--nodes", "1")
    code, _, err = run("start", "--nodes", "3")
    assert code == 2
    assert "has 1 nodes, not 3" in err


def test_json_of_start_names_the_leader_and_the_pids(directory: Path, run: Run) -> None:
    code, out, _ = run("start", "--nodes", "1", "--json")
    assert code == 0
    values = json.loads(out)
    recorded = json.loads((directory / "cluster.json").read_text())["nodes"]
    assert values["leader"] == 1
    assert [n["pid"] for n in values["nodes"]] == [n["pid"] for n in recorded]


def test_json_of_kill_stop_logs_and_clean(directory: Path, run: Run) -> None:
    run("start", "--nodes", "1")
    assert json.loads(run("logs", "--json")[1]) == {"name": "pi1", "line": "stand-in 1 begins"}
    assert json.loads(run("kill", "1", "--json")[1]) == {"id": 1, "name": "pi1", "killed": True}
    stopped = {"nodes": [{"id": 1, "name": "pi1", "outcome": "not running"}]}
    assert json.loads(run("stop", "--json")[1]) == stopped
    assert json.loads(run("clean", "--json")[1]) == {"directory": str(directory), "left": []}


def test_gateways_start_and_end_with_the_cluster(
    directory: Path, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(cluster_module, "has_web", lambda: True)
    monkeypatch.setattr(cluster_module, "spawn_gateways", stand_in.spawn_gateways)
    code, out, err = run("start", "--nodes", "1", "--json")
    assert (code, err) == (0, "")
    url = json.loads(out)["nodes"][0]["http"]
    assert f"dashboard: {url}" in run("start")[1]
    run("kill", "1")
    assert processes.is_answering(int(url.rpartition(":")[2]))
    run("stop")
    assert not processes.is_answering(int(url.rpartition(":")[2]))


def test_the_address_of_a_failed_gateway_is_not_printed(
    directory: Path, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(cluster_module, "has_web", lambda: True)
    monkeypatch.setattr(cluster_module, "spawn_gateways", stand_in.spawn_gateways)
    made = stand_in.create(directory, 2, web=True)
    stand_in.behave(made, 1, "no web")
    code, out, err = run("start")
    assert (code, "pi1 has no HTTP gateway" in err) == (0, True)
    assert out.endswith(f"dashboard: {made.node(2).http}\n")
    nodes = json.loads(run("start", "--json")[1])["nodes"]
    run("stop")
    assert [node["http"] for node in nodes] == [None, made.node(2).http]


def test_a_cluster_without_gateways_on_request(
    directory: Path, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(cluster_module, "has_web", lambda: True)
    code, out, err = run("start", "--nodes", "1", "--no-web")
    assert code == 0
    assert "dashboard" not in out + err


def assert_advises_a_gateway(err: str, directory: Path) -> None:
    text, _, command = err.partition("keep this running in another terminal: ")
    config = f"{directory}/pi1/raftpi.toml"
    assert "http://127.0.0.1:8000" in text
    assert shlex.split(command) == [
        "raftpi",
        "web",
        "--config",
        config,
        "--listen",
        "127.0.0.1:8000",
    ]


def test_the_first_advice_for_a_dashboard_is_complete(directory: Path, run: Run) -> None:
    code, _, err = run("start", "--nodes", "1")
    assert code == 0
    assert err.startswith("raftpi: no dashboard: its packages are missing")
    assert "pip install" in err
    assert_advises_a_gateway(err, directory)


def test_a_cluster_with_gateways_needs_only_the_packages(directory: Path, run: Run) -> None:
    made = StandInCluster.open_or_create(directory, 1, None, web=True)
    code, _, err = run("start")
    assert code == 0
    assert err.endswith(f"then repeat this command, and open {made.nodes[0].http}\n")


@pytest.mark.parametrize("has_packages", [False, True], ids=["no packages", "--no-web"])
def test_a_later_start_says_how_to_get_a_dashboard(
    directory: Path, run: Run, monkeypatch: pytest.MonkeyPatch, has_packages: bool
) -> None:
    monkeypatch.setattr(cluster_module, "has_web", lambda: has_packages)
    run("start", "--nodes", "1", *(["--no-web"] if has_packages else []))
    run("stop")
    monkeypatch.setattr(cluster_module, "has_web", lambda: True)
    code, _, err = run("start")
    assert code == 0
    assert_advises_a_gateway(err, directory)
    assert "dashboard" not in run("start", "--no-web")[2]


def test_no_leader_in_time_ends_with_4(directory: Path, run: Run) -> None:
    made = stand_in.create(directory, 1)
    stand_in.behave(made, 1, "follower")
    code, out, err = run("start", "--timeout", "0.2")
    assert (code, out) == (4, "")
    assert "no leader after 0.2 s (1 of 1 daemons run)" in err


def test_the_last_log_lines_of_a_dead_daemon_are_printed(directory: Path, run: Run) -> None:
    made = stand_in.create(directory, 3)
    stand_in.behave(made, 2, "die 12")
    code, out, err = run("start")
    assert code == 1
    assert "not running" in out
    assert "stand-in: the card is on fire" in err
    assert "raftpi: the daemon of pi2 ended with exit code 12 at its start" in err
    code, out, err = run("start", "2", "--json")
    assert code == 1
    assert "stand-in: the card is on fire" in err
    assert json.loads(out)["log"] == ["stand-in 2 begins", "stand-in: the card is on fire"]


def test_a_daemon_that_ignores_sigterm_is_killed_with_a_note(directory: Path, run: Run) -> None:
    made = stand_in.create(directory, 1)
    stand_in.behave(made, 1, "deaf")
    run("start")
    code, _, err = run("stop", "--timeout", "0.1")
    assert code == 0
    assert err == "raftpi: pi1 did not stop within 0.1 s and was killed\n"


def test_clean_names_the_files_that_it_keeps(directory: Path, run: Run) -> None:
    made = stand_in.create(directory, 1)
    (made.home(1) / "photo").write_text("mine")
    code, _, err = run("clean")
    assert code == 0
    assert f"not deleted, because raftpi did not create it: {made.home(1) / 'photo'}" in err


def test_following_the_logs_prints_new_lines(
    directory: Path, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    made = stand_in.create(directory, 1)
    made.log(1).write_text("old\n")
    pauses = []

    def pause(duration_s: float) -> None:
        pauses.append(duration_s)
        if len(pauses) == 2:
            raise KeyboardInterrupt
        with made.log(1).open("a") as log:
            log.write("new\n")

    monkeypatch.setattr("raftpi.cli.commands.cluster.time.sleep", pause)
    code, out, _ = run("logs", "-f")
    assert (code, out) == (130, "old\nnew\n")
