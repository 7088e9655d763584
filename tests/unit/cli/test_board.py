"""The commands `node`, `web`, `demo` and `doctor`."""

import json
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType

import pytest

from raftpi.cli.commands.board import has_module, report
from raftpi.client import Client
from raftpi.doctor import examination
from raftpi.doctor.finding import CheckResult, advice, ok, problem, unknown
from raftpi.errors import DirectoryRefused
from raftpi.local_cluster.processes import find_base_port
from tests.unit.cli.conftest import Run

# --- node, web, demo ------------------------------------------------------------------------


def replace_module(
    monkeypatch: pytest.MonkeyPatch, name: str, run: object, function: str = "run"
) -> None:
    module = ModuleType(name)
    setattr(module, function, run)
    monkeypatch.setitem(sys.modules, name, module)


@pytest.mark.parametrize(("words", "check"), [((), False), (("--check",), True)])
def test_node_runs_the_daemon(
    words: tuple[str, ...], check: bool, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    calls: list[tuple[str, bool]] = []

    def daemon(config_path: str, check: bool) -> int:
        calls.append((config_path, check))
        return 13

    replace_module(monkeypatch, "raftpi.daemon.main", daemon)
    assert run("node", "--config", "x.toml", *words)[0] == 13
    assert calls == [("x.toml", check)]


def test_an_error_of_the_daemon_is_one_line(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    def daemon(config_path: str, check: bool) -> int:
        raise DirectoryRefused("in use by process 5")

    replace_module(monkeypatch, "raftpi.daemon.main", daemon)
    assert run("node", "--config", "x.toml") == (11, "", "raftpi: in use by process 5\n")


def test_demo_passes_its_options_on(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    calls: list[tuple[object, ...]] = []

    def demo(nodes: int | None, directory: str | None, base_port: int | None, *, web: bool) -> int:
        calls.append((nodes, directory, base_port, web))
        return 0

    replace_module(monkeypatch, "raftpi.demo", demo, "run_demo")
    assert run("demo")[0] == 0
    assert run("demo", "--nodes", "5", "--dir", "d", "--base-port", "7100", "--no-web")[0] == 0
    assert calls == [(None, None, None, True), (5, "d", 7100, False)]


def test_web_runs_the_gateway(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    calls: list[tuple[str, str | None]] = []

    def serve(config_path: str, listen: str | None) -> int:
        calls.append((config_path, listen))
        return 0

    replace_module(monkeypatch, "raftpi.web.server", serve)
    assert run("web", "--config", "x.toml")[0] == 0
    assert run("web", "--config", "x.toml", "--listen", "127.0.0.1:8001")[0] == 0
    assert calls == [("x.toml", None), ("x.toml", "127.0.0.1:8001")]


def test_without_its_packages_the_gateway_names_them(
    run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(sys.modules, "uvicorn", None)
    monkeypatch.delitem(sys.modules, "raftpi.web.server", raising=False)
    code, _, err = run("web", "--config", "x.toml")
    assert code == 10
    assert "apt install python3-starlette" in err


# --- doctor ---------------------------------------------------------------------------------

EXAMINED = [
    ok("clock", "synchronised"),
    advice("card", "fills up " + "and up " * 30, "make room"),
    problem("keys, own", "open to others", "chmod 600 /etc/raftpi/keys/node.key"),
    unknown("power", "not readable", ""),
]


@pytest.fixture
def examined(monkeypatch: pytest.MonkeyPatch) -> list[CheckResult]:
    """The results that `examine` returns in a test, which may change them."""
    found = list(EXAMINED)
    monkeypatch.setattr(examination, "examine", lambda path, board: found)
    return found


def test_a_problem_ends_with_1(run: Run, examined: list[CheckResult]) -> None:
    assert run("doctor")[0] == 1
    del examined[2]
    assert run("doctor")[0] == 0


def test_the_report_has_severity_text_and_remedy(run: Run, examined: list[CheckResult]) -> None:
    _, out, _ = run("doctor")
    lines = out.splitlines()
    assert lines[0] == "clock      ok       synchronised"
    at = lines.index("keys, own  problem  open to others")
    assert lines[at + 1] == " " * 20 + "-> chmod 600 /etc/raftpi/keys/node.key"
    assert lines[-1] == "problem: 1, advice: 1, unknown: 1"
    assert max(map(len, lines)) <= 100


def test_a_command_in_a_remedy_stays_on_one_line() -> None:
    command = "sudo mv" + " /a-very-long-path" * 9
    assert any(command in line for line in report([problem("x", "y", command)], width=80))


def test_the_json_of_doctor(run: Run, examined: list[CheckResult]) -> None:
    code, out, _ = run("doctor", "--json")
    document = json.loads(out)
    assert (code, document["problems"]) == (1, 1)
    assert document["findings"][2] == {
        "name": "keys, own",
        "verdict": "problem",
        "text": "open to others",
        "remedy": "chmod 600 /etc/raftpi/keys/node.key",
    }


def test_modules_are_found_without_importing_them() -> None:
    assert has_module("msgpack")
    assert not has_module("no_such_module")


# --- three real daemons with keys -------------------------------------------------------------


class Boards:
    """Three real daemons on this computer, with the files of `raftpi keys make`."""

    def __init__(self, directory: Path, run: Run) -> None:
        base = find_base_port(3)
        members = "".join(
            f'[[member]]\nid = {i}\nname = "pi{i}"\npeer = "tcp://127.0.0.1:{base + i}"\n'
            f'client = "tcp://127.0.0.1:{base + 100 + i}"\n'
            f'status = "tcp://127.0.0.1:{base + 200 + i}"\n'
            for i in (1, 2, 3)
        )
        (directory / "members.toml").write_text(members)
        self.set = directory / "set"
        config = str(directory / "members.toml")
        assert run("keys", "make", str(self.set), "--config", config, "--client", "bob")[0] == 0
        for i in (1, 2, 3):
            home = self.set / f"pi{i}"
            (home / "raftpi.toml").write_text(
                f'[node]\nid = {i}\ndata = "{home}/data"\nruntime = "{home}/run"\n'
                f'[security]\nkeys = "{home}/keys"\ntrusted = "{home}/trusted.toml"\n{members}'
            )
            (home / "run").mkdir()
        self.daemons = {i: self._start(i) for i in (1, 2, 3)}

    def config(self, node_id: int) -> str:
        return str(self.set / f"pi{node_id}" / "raftpi.toml")

    def stop(self, node_id: int) -> None:
        self.daemons[node_id].kill()
        self.daemons[node_id].wait(20)

    def _start(self, node_id: int) -> subprocess.Popen[bytes]:
        with (self.set / f"pi{node_id}" / "log").open("ab") as log:
            return subprocess.Popen(
                [sys.executable, "-m", "raftpi", "node", "--config", self.config(node_id)],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )


@pytest.fixture
def boards(tmp_path: Path, run: Run) -> Iterator[Boards]:
    made = Boards(tmp_path, run)
    yield made
    for node_id in made.daemons:
        made.stop(node_id)


def verdicts(out: str) -> dict[str, str]:
    return {finding["name"]: finding["verdict"] for finding in json.loads(out)["findings"]}


def test_a_healthy_cluster_has_no_problem_and_a_dead_member_is_one(
    boards: Boards, run: Run
) -> None:
    with Client(timeout_s=20, key=boards.set / "clients" / "bob.key") as client:
        client.put("a", "b")
        while [bool(status.leader) for status in client.status()] != [True] * 3:
            pass  # each round waits for those that do not answer yet
    code, out, _ = run("doctor", "--config", boards.config(1), "--json")
    found = verdicts(out)
    important = ["configuration", "card, syncs", "keys, own", "keys, trusted", "keys, client"]
    assert {found[name] for name in [*important, "reach pi2", "reach pi3", "cluster"]} == {"ok"}
    assert not list((boards.set / "pi1" / "data").glob(".doctor*"))
    boards.stop(3)
    code, out, _ = run("doctor", "--config", boards.config(1), "--json")
    found = verdicts(out)
    assert (code, found["reach pi3"], found["cluster"]) == (1, "problem", "problem")
    assert found["reach pi2"] == "ok"
