"""Paths as people write them."""

import os


def expand_home(path: str | os.PathLike[str]) -> str:
    """Return a path with `~` expanded: Python, systemd and `--key=~/…` leave it as it is."""
    return os.path.expanduser(path)  # noqa: PTH111  # that of Path fails for an unknown user
