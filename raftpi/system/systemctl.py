"""Run systemctl."""

import subprocess

from raftpi.errors import RaftpiError


def run_systemctl(*words: str, limit_s: float | None = None) -> subprocess.CompletedProcess[str]:
    """Return its exit code and its output. Raises OSError, and RaftpiError after `limit_s`."""
    try:
        return subprocess.run(
            ["systemctl", *words],
            capture_output=True,
            text=True,
            errors="replace",
            check=False,
            timeout=limit_s,
        )
    except subprocess.TimeoutExpired as error:
        raise RaftpiError(f"`systemctl {' '.join(words)}` has not answered in time") from error


def systemctl(*words: str, may_fail: bool = False, limit_s: float | None = None) -> str:
    """Return its output. Raises OSError, and RaftpiError if it fails or takes too long."""
    done = run_systemctl(*words, limit_s=limit_s)
    if done.returncode and not may_fail:
        raise RaftpiError(f"`systemctl {' '.join(words)}` has failed: {done.stderr.strip()}")
    return done.stdout
