"""What 0.5.0 stored for services, jobs and followed files still takes effect.

The assertions are in the program of that release.
"""

import os
import subprocess
from pathlib import Path

import pytest

from tests.integration.compatibility.versions import TODAY, folder_of, unpack
from tests.support.ports import free_ports
from tests.support.programs import need

pytestmark = pytest.mark.slow
FOLDER = folder_of("2e15bc38")
PROGRAM = str(FOLDER / "program.py")
ENTER_BOARD = Path(__file__).parent / "own_board" / "enter"
UNSHARE = ("unshare", "--map-root-user", "--mount", "--net")
# A zip file keeps no modes.
MODES = {"followed/lan.conf": 0o640, "board/etc/raftpi/one-board.toml": 0o640}


@pytest.fixture
def stored(tmp_path: Path) -> str:
    """The folder with the files that the release wrote."""
    need("systemd-analyze", package="systemd")
    need("ip", package="iproute2")
    need("unshare", package="util-linux")
    if subprocess.run([*UNSHARE, "--time", "true"], check=False).returncode:
        end = pytest.fail if os.environ.get("CI") else pytest.skip
        end("this machine allows no user namespaces, or no time namespaces")
    unpack(FOLDER / "services.zip", tmp_path, "cluster/*/raftpi.toml")
    for name, mode in MODES.items():
        (tmp_path / name).chmod(mode)
    return str(tmp_path)


def test_jobs_crashes_an_unreported_outage_and_an_owed_reload_take_effect(stored: str) -> None:
    [gateway_port] = free_ports(1)
    TODAY.run(PROGRAM, "--stored", stored, str(gateway_port))


def test_installed_entries_are_applied_without_a_stop_and_removed_completely(stored: str) -> None:
    on_the_board = (*UNSHARE, "sh", str(ENTER_BOARD), f"{stored}/board")
    TODAY.run(PROGRAM, "--installed", stored, *on_the_board)
