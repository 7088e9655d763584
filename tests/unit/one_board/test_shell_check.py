"""The owner's check, in a real shell."""

import os
import queue
from functools import partial
from pathlib import Path

import pytest

from raftpi.one_board.systemd.shell_check import ShellCheck
from tests.support.waiting import wait_until

pytestmark = pytest.mark.root


def failure_of(command, shows_errors=True):
    ends = queue.SimpleQueue()
    run = ShellCheck(command, lambda: ends.put(None)).begin(shows_errors=shows_errors)
    ends.get()
    assert run.is_done
    return run.failure


def has_ended(pid):
    try:
        return "(zombie)" in Path(f"/proc/{pid}/status").read_text()
    except OSError:
        return True


def test_it_runs_as_nobody_and_inherits_nothing(capfd, monkeypatch, request):
    request.addfinalizer(partial(os.setgroups, os.getgroups()))
    os.setgroups([4711])  # as the group raftpi, which may read the client key
    monkeypatch.setenv("SECRET", "of the holder")
    assert failure_of("echo $(id -u) $(id -G) $(pwd) $SECRET >&2") is None
    assert capfd.readouterr().err == "65534 65534 /\n"


def test_a_repeated_failure_prints_nothing(capfd):
    assert failure_of("echo a; echo b >&2; exit 3", shows_errors=False) == "ended with exit code 3"
    assert capfd.readouterr() == ("", "")


def test_its_children_end_with_it(capfd):
    assert failure_of("sleep 200 & echo $! >&2") is None
    pid = int(capfd.readouterr().err)
    wait_until(lambda: has_ended(pid))


def test_a_search_for_a_process_does_not_find_the_check():
    assert failure_of("grep -q no-such-server /proc/$$/cmdline && true") == "ended with exit code 1"


def test_the_text_of_a_check_is_read_once(capfd):
    assert failure_of('a=\'$b  "c\'\necho "$a" $# $CHECK >&2 # a comment') is None
    assert capfd.readouterr().err == '$b  "c 0\n'
