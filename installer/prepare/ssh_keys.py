"""SSH keys with a passphrase. Ansible cannot ask for one, so they must be in an ssh-agent."""

import os
import re
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from installer.facts.board import Board

# The exit code of ssh-add(1) if it reaches no agent.
NO_AGENT = 2
KEY_LIFETIME = "2h"


def locked_keys(board: Board) -> list[str]:
    """Return the keys that ssh would try for this board, if it had their passphrases."""
    settings = _run("ssh", "-G", "--", board.target).stdout
    names = [board.key_file] if board.key_file else re.findall("(?m)^identityfile (.+)", settings)
    paths = [Path(name).expanduser() for name in names]
    return [str(path) for path in paths if path.is_file() and _is_locked(str(path))]


@contextmanager
def unlocked(keys: Sequence[str]) -> Iterator[None]:
    """Ask for the passphrases, and add the keys to the user's agent or to a temporary one."""
    needs_agent = _run("ssh-add", "-l").returncode == NO_AGENT
    if needs_agent:
        os.environ.update(re.findall(r"(SSH_\w+)=([^;]+);", _run("ssh-agent", "-s").stdout))
    try:
        # A key that stays locked is reported later, with all other problems.
        subprocess.run(["ssh-add", "-q", "-t", KEY_LIFETIME, *keys], check=False)
        yield
    finally:
        if needs_agent:
            _run("ssh-agent", "-k")


def _is_locked(key: str) -> bool:
    if "passphrase" not in _run("ssh-keygen", "-y", "-P", "", "-f", key).stderr:
        return False
    fingerprint = re.search(r"SHA256:\S+", _run("ssh-keygen", "-l", "-f", key).stdout)
    return not fingerprint or fingerprint[0] not in _run("ssh-add", "-l").stdout


def _run(*words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        words, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
