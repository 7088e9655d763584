"""Runs promtool, the command-line tool of Prometheus."""

import shutil
import subprocess
import sys
from pathlib import Path


def promtool(*words: str | Path, text: str | None = None) -> str:
    """Run promtool and return its output. Raises AssertionError if it finds a problem."""
    # `make metrics-environment` puts it beside Python if it is not on the path.
    program = shutil.which("promtool") or Path(sys.executable).parent / "promtool"
    done = subprocess.run(
        [program, *words],
        input=text,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout
    return done.stdout
