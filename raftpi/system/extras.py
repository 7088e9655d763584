"""The advice to install optional packages."""

import sys
from pathlib import Path

from raftpi.system.paths import quoted


def install_advice(extras: str) -> str:
    """Return a sentence that says how to add extras, such as "demo,otel", to this installation.

    Its command installs the clone. raftpi is not on PyPI, where anybody could take that name.
    """
    return f"In a clone of the repository, run: {_install_command()} '.[{extras}]'"


def _install_command() -> str:
    """Return the command of the tool that has left its record in this environment."""
    environment = Path(sys.prefix)
    if (environment / "uv-receipt.toml").exists():
        return "uv tool install --reinstall"
    if (environment / "pipx_metadata.json").exists():
        return "pipx install --force"
    # A plain `pip` may belong to another environment.
    return f"{quoted(sys.executable)} -m pip install -e"
