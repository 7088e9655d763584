"""Run `make boards` with a stand-in for Ansible."""

import io
from contextlib import redirect_stderr
from unittest.mock import patch

from installer import __main__ as command
from raftpi.errors import UsageError


class StandIn:
    """What each stand-in for the class Ansible needs."""

    inventories, descriptions, left_to_do, is_outdated = (), (), (), False

    def preview(self, _hosts):
        return []


def make(ansible, words=""):
    """Return whether the exit code is 0. Raise an error message, and Ctrl-C."""
    ansible.inventories, ansible.variables = (), {}
    with (
        patch.object(command, "Ansible", lambda _: ansible),
        patch("shutil.which", lambda name: name == "ssh"),
        redirect_stderr(io.StringIO()) as errors,
    ):
        code = command.main(words.split())
    if code == 130:
        raise KeyboardInterrupt
    if code and errors.getvalue():
        raise UsageError(errors.getvalue())
    return code == 0
