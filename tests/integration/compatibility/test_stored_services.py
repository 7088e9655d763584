"""What releases stored for services, jobs, backups, watches and followed files still takes effect.

The assertions are in the programs of these releases.
"""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.integration.compatibility.versions import ROOT, TODAY, folder_of, unpack
from tests.support.ports import free_ports
from tests.support.programs import need
from tests.support.soak import soak_except

pytestmark = pytest.mark.slow
# These also have the /etc of a board.
WITH_A_BOARD = {"2e15bc38": "services.zip", "7891ff25": "wishes.zip", "3bf2fe03": "tasks.zip"}
ARCHIVES = WITH_A_BOARD | {"a304584a": "watches.zip"}
ENTER_BOARD = Path(__file__).parent / "own_board" / "enter"
UNSHARE = ("unshare", "--map-root-user", "--mount", "--net")
# A zip file keeps no modes.
MODES = {"lan.conf": 0o640, ".secret.conf.follow": 0o640, "one-board.toml": 0o640}


@pytest.fixture
def program(commit: str) -> str:
    """The path of the release's program."""
    return str(folder_of(commit) / "program.py")


@pytest.fixture
def stored(commit: str, tmp_path: Path) -> str:
    """The folder with the files that the release wrote."""
    need("systemd-analyze", package="systemd")
    need("ip", package="iproute2")
    need("unshare", package="util-linux")
    if subprocess.run([*UNSHARE, "--time", "true"], check=False).returncode:
        end = pytest.fail if os.environ.get("CI") else pytest.skip
        end("this machine allows no user namespaces, or no time namespaces")
    unpack(
        folder_of(commit) / ARCHIVES[commit],
        tmp_path,
        "cluster/*/raftpi.toml",
        "cluster/cluster.json",
    )
    for name, mode in MODES.items():
        for path in tmp_path.rglob(name):
            path.chmod(mode)
    return str(tmp_path)


@pytest.mark.parametrize("commit", ["2e15bc38"])
def test_jobs_crashes_an_unreported_outage_and_an_owed_reload_take_effect(
    program: str, stored: str
) -> None:
    [gateway_port] = free_ports(1)
    TODAY.run(program, "--stored", stored, str(gateway_port))


def run_part(program: str, stored: str, *part: str) -> None:
    """Run the program, or a part of it, in namespaces, with which all its processes end."""
    own_processes = (*UNSHARE, "--pid", "--kill-child", "--mount-proc")
    words = [*own_processes, sys.executable, program, "--stored", stored, *part]
    subprocess.run(words, env=os.environ | {"PYTHONPATH": str(ROOT)}, timeout=600, check=True)


@pytest.mark.parametrize("commit", ["7891ff25"])
@pytest.mark.parametrize("part", ["stops", "moves", "returns"])
@pytest.mark.soak
def test_the_wishes_of_the_owner_take_effect(program: str, stored: str, part: str) -> None:
    run_part(program, stored, part)


@pytest.mark.parametrize("commit", ["3bf2fe03"])
@pytest.mark.parametrize(
    "part", soak_except(["backups"], ["backups", "jobs", "files", "moves", "keys"])
)
def test_the_tasks_of_the_owner_work_with_the_stored_cluster(
    program: str, stored: str, part: str
) -> None:
    run_part(program, stored, part)


@pytest.mark.parametrize("commit", ["a304584a"])
@pytest.mark.soak
def test_watches_of_the_stored_cluster_say_when_they_are_stale(program: str, stored: str) -> None:
    run_part(program, stored)


@pytest.mark.parametrize("commit", WITH_A_BOARD)
def test_installed_entries_are_applied_without_a_stop_and_removed_completely(
    program: str, stored: str
) -> None:
    on_the_board = (*UNSHARE, "sh", str(ENTER_BOARD), f"{stored}/board")
    TODAY.run(program, "--installed", stored, *on_the_board)
