"""The code for macOS, on a Linux whose own calls are taken away. No test ran on a real Mac."""

import errno
import fcntl
import os
import resource
import signal
import subprocess
import sys
from pathlib import Path
from unittest.mock import Mock

import pytest

from raftpi.system import portable
from raftpi.system.process import process_state
from raftpi.system.waiting import wait_until
from raftpi.transport.connection_limit import set_descriptor_limit
from tests import ROOT
from tests.support.programs import need


@pytest.fixture
def python(tmp_path):
    need("/bin/ps", package="procps")
    as_macos = {
        "PYTHONPATH": f"{Path(__file__).with_name('as_macos')}:{ROOT}",
        "FULL_SYNCS": str(tmp_path / "syncs"),
    }

    def run(*words, code=0, **variables):
        done = subprocess.run(
            [sys.executable, *words],
            cwd=tmp_path,
            env=os.environ | as_macos | variables,
            capture_output=True,
            text=True,
        )
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout

    return run


@pytest.mark.soak
def test_a_local_cluster_keeps_a_key_through_a_kill_and_a_restart(python, tmp_path):
    def raftpi(line):
        return python("-m", "raftpi", *line.split())

    try:
        raftpi("cluster start")
        raftpi("put mode eco")
        raftpi("cluster kill pi1")
        assert raftpi("lock door echo inside") == "inside\n"
        raftpi("backup copy")
        raftpi("cluster stop")
        raftpi("cluster start --no-web")
        assert raftpi("get mode") == "eco"
    finally:
        raftpi("cluster stop")
    logs = [path.read_text() for path in tmp_path.rglob("*.log")]
    assert logs
    assert not [log for log in logs if "Traceback" in log]


def test_ports_that_were_chosen_are_not_chosen_again(python):
    program = """
from random import Random
from raftpi.local_cluster.processes import find_base_port
print(len({find_base_port(3, Random(7)) for _ in range(3)}))
"""
    assert python("-c", program) == "3\n"


KILLED_TEST = """
import os, signal
from raftpi.client import Client

def test_is_killed(raftpi_cluster, _raftpi_nodes):
    with Client() as client:
        client.put("mode", "eco")
    from raftpi.local_cluster.processes import _children
    print(*_children, flush=True)
    assert _raftpi_nodes.local.pause(1)
    os.kill(os.getpid(), signal.SIGKILL)
"""


@pytest.mark.slow
def test_the_nodes_of_the_fixture_sync_fully_and_end_with_pytest(python, tmp_path):
    (tmp_path / "test_killed.py").write_text(KILLED_TEST)
    words = ("-m", "pytest", "-qs", "-p", "raftpi.testing", "--basetemp", "nodes")
    pids = python(*words, code=-signal.SIGKILL, PYTEST_DISABLE_PLUGIN_AUTOLOAD="1").split()
    assert len(pids) == 3
    assert wait_until(lambda: {process_state(pid) for pid in pids} <= {"", "Z"}, 30)
    synced = (tmp_path / "syncs").read_text()
    assert ".wal\n" in synced
    assert "/log\n" in synced


@pytest.mark.parametrize(("name", "down_s", "resumes"), [("HUP", 1, True), ("TERM", 100, False)])
def test_a_crashed_node_can_be_stopped_while_it_is_down(python, name, down_s, resumes):
    program = f"""
import os, signal, time
from raftpi.daemon import crash
signal.pthread_sigmask(signal.SIG_BLOCK, crash.SIGNALS)
signal.raise_signal(signal.SIG{name})
os.environ[crash.BACK_AT] = str(time.monotonic() + {down_s})
print(crash.wait_after_crash())
"""
    assert python("-c", program) == f"{resumes}\n"


def test_the_path_of_a_socket_has_at_most_103_bytes(python):
    program = """
from pathlib import Path
from raftpi.daemon.listeners import local_endpoints
for size in (103, 104):
    runtime = Path("r" * (size - len("/client.sock")))
    runtime.mkdir()
    print(local_endpoints(runtime) is not None)
"""
    assert python("-c", program).split() == ["True", "False"]


def test_fsync_replaces_a_full_sync_that_is_unknown_but_not_one_that_failed(monkeypatch):
    errors = [OSError(errno.ENOTSUP, "unknown"), OSError(errno.EIO, "failed")]
    with monkeypatch.context() as patch:
        patch.setattr(sys, "platform", "darwin")
        patch.setattr(fcntl, "F_FULLFSYNC", 51, raising=False)
        patch.setattr(fcntl, "fcntl", Mock(side_effect=errors))
        patch.setattr(os, "fsync", fsync := Mock())
        portable.sync_data(7)
        with pytest.raises(OSError, match="failed"):
            portable.sync_data(8)
    fsync.assert_called_once_with(7)


def test_an_unlimited_number_of_descriptors_gets_a_limit_with_a_reserve(monkeypatch):
    monkeypatch.setattr(resource, "getrlimit", lambda _: (256, resource.RLIM_INFINITY))
    monkeypatch.setattr(resource, "setrlimit", setrlimit := Mock())
    set_descriptor_limit()
    setrlimit.assert_called_once_with(resource.RLIMIT_NOFILE, (2192, 2256))
