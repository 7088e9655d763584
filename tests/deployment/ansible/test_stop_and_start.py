"""stop.yml and start.yml act on the chosen boards, and connect to no others."""

import json
import sys
from pathlib import Path

import pytest

from tests.deployment.ansible.conftest import Run
from tests.deployment.ansible.test_cluster import node, peer

pytestmark = [pytest.mark.slow, pytest.mark.limit_s(600)]
HOSTS = ("pi1", "pi2", "pi3")
SYSTEMCTL = """\
#!/bin/sh
echo "$*" >> "$(dirname "$0")/calls"
echo LoadState=loaded
echo ActiveState={state}
"""


def play(ansible: Run, directory: Path, verb: str, options: str) -> tuple[int, str]:
    """Run the playbook on boards that are folders with their own systemctl."""
    hosts = {}
    for number, host in enumerate(HOSTS, 1):
        board = directory / host
        board.mkdir()
        programs = {
            "systemctl": SYSTEMCTL.format(state="active" if verb == "stop" else "inactive"),
            "python": f'#!/bin/sh\nPATH={board}:$PATH exec {sys.executable} "$@"\n',
        }
        for name, text in programs.items():
            (board / name).write_text(text, encoding="utf-8")
            (board / name).chmod(0o755)
        hosts[host] = {"raftpi_id": number, "ansible_python_interpreter": str(board / "python")}
    status = directory / "status.json"
    nodes = [node(1, peer(2), peer(3)), node(2), node(3)]
    status.write_text(json.dumps({"nodes": nodes}), encoding="utf-8")
    variables = {"ansible_connection": "local", "ansible_become": False, "raftpi_lamp": False}
    inventory = directory / "inventory.json"
    inventory.write_text(json.dumps({"raftpi": {"hosts": hosts, "vars": variables}}), "utf-8")
    given = json.dumps({"raftpi_status_command": f"cat {status}"})
    done = ansible(
        "ansible-playbook", "-i", inventory, "-e", given, f"{verb}.yml", *options.split()
    )
    return done.returncode, " ".join((done.stdout + done.stderr).split())


def calls(directory: Path) -> dict[str, str]:
    """Return the last call of systemctl on each board that has had one."""
    files = directory.glob("*/calls")
    return {file.parent.name: file.read_text("utf-8").splitlines()[-1] for file in files}


@pytest.mark.parametrize(
    ("options", "stopped"),
    [
        pytest.param("", HOSTS, marks=pytest.mark.soak),
        ("-e raftpi_board=all", HOSTS),
        ("-e raftpi_board=pi3 -e raftpi_id=1", ("pi3",)),  # also if the ids are wrong
        ("-e raftpi_board=2 --limit pi1,pi2", ("pi2",)),
        pytest.param("--limit pi2,pi3", ("pi2", "pi3"), marks=pytest.mark.soak),
    ],
)
def test_the_chosen_boards_stop(
    ansible: Run, tmp_path: Path, options: str, stopped: tuple[str, ...]
) -> None:
    code, printed = play(ansible, tmp_path, "stop", options)
    assert code == 0, printed
    assert calls(tmp_path) == dict.fromkeys(stopped, "stop raftpi")
    assert f"raftpi is stopped on {', '.join(stopped)}, and" in printed


@pytest.mark.parametrize(
    ("options", "started"),
    [
        ("-e raftpi_board=3", ("pi3",)),
        pytest.param("-e raftpi_board=all", HOSTS, marks=pytest.mark.soak),
    ],
)
def test_the_chosen_boards_start_and_are_shown(
    ansible: Run, tmp_path: Path, options: str, started: tuple[str, ...]
) -> None:
    code, printed = play(ansible, tmp_path, "start", options)
    assert code == 0, printed
    assert calls(tmp_path) == dict.fromkeys(started, "start raftpi")
    assert tuple(host for host in HOSTS if f"'{host}: " in printed) == started, printed


@pytest.mark.parametrize("options", ["-e raftpi_board=pi9", "-e raftpi_board=pi3 --limit pi1,pi2"])
def test_a_board_that_is_not_in_the_run_stops_none(
    ansible: Run, tmp_path: Path, options: str
) -> None:
    code, printed = play(ansible, tmp_path, "stop", options)
    assert (code, calls(tmp_path)) == (2, {})
    assert "in this run, only pi1, pi2" in printed
