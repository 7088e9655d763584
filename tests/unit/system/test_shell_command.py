"""Which children of a shell command stay. Each has a pipe open for as long as it lives."""

import os
import select

import pytest

from raftpi.system.shell_command import failure_of
from tests.support.programs import need


@pytest.mark.parametrize(
    ("command", "limit_s", "may_leave_children", "failure"),
    [
        ("sleep 60 & exit 3", 30, False, "ended with exit code 3"),
        ("(timeout 60 sh -c 'echo; sleep 60' &) | read line", 30, False, ""),
        ("timeout 60 sleep 60; true", 0.2, True, "took more than 0.2 s"),
    ],
)
def test_children_are_killed_in_each_process_group(command, limit_s, may_leave_children, failure):
    need("timeout", package="coreutils")
    reader, writer = os.pipe()
    found = failure_of(command, limit_s, may_leave_children=may_leave_children, stderr=writer)
    os.close(writer)
    with os.fdopen(reader, "rb") as errors:
        assert found == failure
        assert select.select([errors], [], [], 10)[0]
        assert errors.read() == b""


def test_a_daemon_may_stay(tmp_path):
    reader, writer = os.pipe()
    daemon = "(until [ -e asked ]; do sleep 0.01; done; echo alive) &"
    failure = failure_of(daemon, 30, stdout=writer, cwd=tmp_path)
    os.close(writer)
    (tmp_path / "asked").touch()
    with os.fdopen(reader, "rb") as output:
        assert (failure, output.read()) == ("", b"alive\n")
