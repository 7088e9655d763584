"""Paths as people write them."""

import os


def expand_home(path: str | os.PathLike[str]) -> str:
    """Return a path with `~` expanded: Python, systemd and `--key=~/…` leave it as it is."""
    return os.path.expanduser(path)  # noqa: PTH111  # that of Path fails for an unknown user


def quoted(path: str | os.PathLike[str]) -> str:
    """Return a path as one word of a command that a message suggests, with quotes if needed."""
    import shlex  # only messages need it, and every command imports this module

    return shlex.quote(os.fspath(path))
