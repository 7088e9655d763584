"""`make boards` and `make show` as a new owner mistypes them."""

import os
import subprocess
import sys

import pytest

from tests import ROOT


@pytest.mark.parametrize(
    ("words", "text"),
    [
        (["boards", "BOARDS=a", "b"], "Put quotes around the names"),
        (["boards", "BOARDS=a; b"], "installer a; b BOARDS=a; b "),
        (["show", f"boards_run={sys.executable} -m"], "Run `make boards` first"),
        (["show", "boards_run=sh -c 'echo $$0 $$RAFTPI_KEY'"], "raftpi installer.show_key"),
        (["show", "RAFTPI_DIR=here"], "raftpi show --web\n"),
    ],
)
def test_mistakes_are_named_before_a_board_is_reached(words, text, tmp_path):
    command = ["make", "boards_environment=true", "boards_run=echo", *words]
    environment = {"PATH": os.environ["PATH"], "HOME": str(tmp_path)}
    done = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True)
    assert text in done.stdout + done.stderr
