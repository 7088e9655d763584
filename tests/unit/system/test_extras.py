"""The advice to install an extra names the tool that has installed raftpi, and the clone."""

import pytest

from raftpi.system.extras import install_advice


@pytest.mark.parametrize(
    ("record", "command"),
    [
        ("uv-receipt.toml", "uv tool install --reinstall '.[demo]'"),
        ("pipx_metadata.json", "pipx install --force '.[demo]'"),
        ("pyvenv.cfg", "'/my clone/.venv/bin/python' -m pip install -e '.[demo]'"),
    ],
)
def test_the_command_changes_the_environment_that_runs(tmp_path, monkeypatch, record, command):
    (tmp_path / record).touch()
    monkeypatch.setattr("sys.prefix", str(tmp_path))
    monkeypatch.setattr("sys.executable", "/my clone/.venv/bin/python")
    assert install_advice("demo") == f"In a clone of the repository, run: {command}"
