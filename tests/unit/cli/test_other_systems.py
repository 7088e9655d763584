"""On macOS and Windows, a command that cannot work says in one line what works there."""

import os
import select
import subprocess
import sys
import threading
from pathlib import Path
from types import SimpleNamespace

import pytest

from raftpi.cli.commands.watch import _closed_with_output
from tests import ROOT
from tests.support.fake_client import FakeClient
from tests.unit.cli.conftest import Run

# Takes away some of what Python has only on Unix.
AS_ON_WINDOWS = """
import sys, time
sys.platform = "win32"
sys.modules.update(fcntl=None, pwd=None, grp=None, resource=None)
del time.clock_gettime_ns, time.CLOCK_MONOTONIC, time.CLOCK_BOOTTIME
from raftpi.cli.main import main
sys.exit(main())
"""


@pytest.mark.parametrize(
    "words", [("--json", "cluster", "start"), ("demo",), ("node", "--config", "raftpi.toml")]
)
def test_no_node_starts_on_an_unknown_system(
    words: tuple[str, ...], run: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "platform", "freebsd14")
    code, _, err = run(*words)
    assert (code, err.count("\n")) == (2, 1)
    assert err.startswith("raftpi: this command needs Linux. On macOS you can use a cluster")
    assert not list(tmp_path.iterdir())


def test_a_client_is_not_refused_on_macos(
    client: FakeClient, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sys, "platform", "darwin")
    assert run("put", "a", "1")[0] == 0
    assert run("get", "a") == (0, "1", "")


def test_a_missing_module_gives_no_traceback_on_windows(tmp_path: Path) -> None:
    command = [
        sys.executable,
        "-c",
        AS_ON_WINDOWS,
        "status",
        "--endpoints",
        f"ipc://{tmp_path}/none",
    ]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr.count("\n")) == (2, 1)
    assert "on Windows use WSL 2" in done.stderr


def test_a_watch_ends_with_its_reader_on_macos(monkeypatch: pytest.MonkeyPatch) -> None:
    def poll_that_needs_events(new_poll=select.poll):
        real = new_poll()
        return SimpleNamespace(
            poll=real.poll, register=lambda fd, events: events and real.register(fd, events)
        )

    reader, writer = os.pipe()
    os.close(reader)
    closed = threading.Event()
    with os.fdopen(writer, "w") as output, monkeypatch.context() as patch:
        patch.setattr(select, "poll", poll_that_needs_events)
        patch.setattr(sys, "stdout", output)
        with pytest.raises(BrokenPipeError), _closed_with_output(SimpleNamespace(close=closed.set)):
            assert closed.wait(30)
