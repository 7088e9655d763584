"""The playbooks that concern all boards refuse --limit, and say why."""

from pathlib import Path

import pytest

from tests.deployment.ansible.conftest import Run

pytestmark = [pytest.mark.slow, pytest.mark.limit_s(600)]


@pytest.mark.parametrize("playbook", ["readdress.yml", "recover.yml", "restore.yml"])
def test_a_limit_is_refused_before_any_board_is_asked(
    ansible: Run, tmp_path: Path, playbook: str
) -> None:
    backup = tmp_path / "backup"
    backup.touch()
    words = ["--limit", "zero1", "--connection", "local", "-e", f"raftpi_backup_file={backup}"]
    done = ansible("ansible-playbook", playbook, "--check", *words)
    assert done.returncode == 2
    assert "--limit leaves out pi4, zero2" in " ".join(done.stdout.split()), done.stdout


def test_a_restore_names_the_file_that_it_does_not_find(ansible: Run, tmp_path: Path) -> None:
    words = ["--connection", "local", "-e", f"raftpi_backup_file={tmp_path}/typo"]
    done = ansible("ansible-playbook", "restore.yml", "--check", *words)
    assert done.returncode == 2
    assert f"There is no file {tmp_path}/typo. Name" in " ".join(done.stdout.split()), done.stdout
