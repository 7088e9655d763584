"""The demo with a real cluster, through a pipe and on a terminal."""

import contextlib
import os
import pty
import re
import select
import signal
import subprocess
import sys
import time
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow

DEMO = [sys.executable, "-m", "raftpi", "demo", "--no-web"]


@pytest.fixture
def home(tmp_path: Path) -> Iterator[Path]:
    """Yield a directory for temporary files. At the end, no process of the demo may be left."""
    yield tmp_path
    left = processes(tmp_path)
    for pid in left:
        os.kill(pid, signal.SIGKILL)
    assert left == []
    assert list(tmp_path.glob("raftpi-demo-*")) == []


def processes(home: Path) -> list[int]:
    """Return the ids of the processes whose configuration is below `home`."""
    found = []
    for entry in Path("/proc").iterdir():
        if not entry.name.isdecimal():
            continue
        try:
            line = (entry / "cmdline").read_bytes()
        except OSError:
            continue
        if b"--config\0" + os.fsencode(home) in line:
            found.append(int(entry.name))
    return found


def environment(home: Path) -> dict[str, str]:
    return {**os.environ, "TMPDIR": str(home), "TERM": "xterm-256color"}


def piped(home: Path, text: str, *options: str) -> str:
    done = subprocess.run(
        [*DEMO, *options],
        input=text,
        capture_output=True,
        text=True,
        timeout=120,
        env=environment(home),
        check=False,
    )
    assert done.returncode == 0, done.stderr + done.stdout
    assert done.stderr == ""
    return done.stdout


@pytest.mark.soak
def test_the_sample_service_leaves_a_node_that_is_cut_off_or_killed(home: Path) -> None:
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "bufsize": 1, "text": True}
    with subprocess.Popen(DEMO, env=environment(home), **pipes) as demo:

        def wait_for(pattern):
            return next(filter(None, (re.search(pattern, line) for line in demo.stdout)))

        try:
            first = wait_for(r"heater runs on (pi\d)")[1]
            print("partition", first, file=demo.stdin)
            wait_for(f"heater is held by {first}, which is cut off")
            second = wait_for(rf"heater has moved from {first} to (pi\d)\. That took about")[1]
            print(f"heal\nkill {second}", file=demo.stdin)
            wait_for(rf"heater has moved from {second} to pi\d\. That took about")
        finally:
            demo.communicate()


def test_commands_through_a_pipe(home: Path) -> None:
    output = piped(
        home,
        "SET temperature 72.5\nGET temperature\nCAS temperature 72.5 80\nCAS temperature 1 2\n"
        "LIST temp\nDEL temperature\nGET temperature\nkill 1\nSET after kill\nrestart 1\n",
    )
    for wanted in (
        "/3 acks) @ index ",
        "temperature = 72.5  (revision ",
        "not swapped, temperature is not 1",
        "temperature = 80  (revision ",
        "temperature does not exist",
        "pi1 is killed (SIGKILL)",
        "pi1 is offline",
        "pi1 is running again",
        "★ blue",
        "● green",
    ):
        assert wanted in output, output
    assert output.count("✓ Committed") == 5, output


def test_the_dashboards_end_with_the_demo(home: Path) -> None:
    with subprocess.Popen(
        DEMO[:-1], stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment(home), text=True
    ) as demo:
        assert demo.stdout is not None
        url = demo.stdout.readline().split()[-1]
        wait_until(lambda: b"leader" in read_url(f"{url}/client/leader"))
        assert len(processes(home)) == 6
        demo.communicate("")
        assert demo.returncode == 0
    assert read_url(url) == b""


def read_url(url: str) -> bytes:
    """Return the content of `url`, or b"" after an error."""
    try:
        with urllib.request.urlopen(url, timeout=5) as answer:
            content: bytes = answer.read()
            return content
    except OSError:
        return b""


@pytest.mark.soak
def test_without_a_quorum_a_write_fails(home: Path) -> None:
    output = piped(home, "SET a 1\nkill 1\nkill 2\nSET a 2\nrestart 1\nSET a 3\n")
    assert "⏳ Pending…" in output
    assert "✗ Failed: no quorum (only 1/3 alive)" in output, output
    assert output.rstrip().count("✓ Committed") == 2, output


@pytest.mark.soak
def test_a_rogue_node_causes_no_election(home: Path) -> None:
    output = piped(home, "rogue 1\nrogue 2\n")
    # One of the two may be the leader, for which the drill is rejected.
    assert re.search(r"✓ pi[12] .*disturb", output), output
    assert "the leader changed" not in output


def test_a_restart_of_all_nodes_loses_nothing(home: Path) -> None:
    output = piped(home, "SET a 1\nrestart all\nGET a\n")
    assert "a = 1  (revision " in output, output


@pytest.mark.parametrize("count", [1, 5, 7])
@pytest.mark.soak
def test_other_numbers_of_nodes(home: Path, count: int) -> None:
    output = piped(home, "SET a 1\n", "--nodes", str(count))
    assert f"/{count} acks) @ index" in output


@pytest.mark.soak
def test_a_given_directory_is_kept_and_used_again(home: Path) -> None:
    directory = str(home / "kept")
    piped(home, "SET a 1\n", "--dir", directory)
    assert "a = 1" in piped(home, "GET a\n", "--dir", directory)


@pytest.mark.soak
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_signals_end_the_demo_without_input(home: Path, number: signal.Signals) -> None:
    with subprocess.Popen(
        DEMO,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        env=environment(home),
        text=True,
    ) as demo:
        assert demo.stdout is not None
        for line in demo.stdout:
            if "leads term" in line:
                break
        assert len(processes(home)) == 3
        demo.send_signal(number)
        demo.stdout.read()
        assert demo.wait(20) == 0


class Terminal:
    """The demo on a pseudo-terminal with 80 columns and 24 lines."""

    def __init__(self, home: Path) -> None:
        self.seen = b""
        self.master, inner = pty.openpty()
        self.process = subprocess.Popen(
            ["setsid", "--ctty", *DEMO],
            stdin=inner,
            stdout=inner,
            stderr=inner,
            env={**os.environ, **environment(home), "COLUMNS": "80", "LINES": "24"},
        )
        os.close(inner)
        os.set_blocking(self.master, False)

    def press(self, keys: str) -> None:
        os.write(self.master, keys.encode())

    def until(self, wanted: str, limit_s: float = 20.0) -> None:
        """Read until `wanted` was drawn."""
        deadline_s = time.monotonic() + limit_s
        while wanted.encode() not in self.seen:
            assert time.monotonic() < deadline_s, self.seen[-3000:].decode(errors="replace")
            if select.select([self.master], [], [], 0.1)[0]:
                self.seen += os.read(self.master, 65536)

    def end(self, limit_s: float = 20.0) -> int:
        """Read until the demo has ended, and return its exit code."""
        deadline_s = time.monotonic() + limit_s
        while self.process.poll() is None:
            assert time.monotonic() < deadline_s, "the demo does not end"
            if select.select([self.master], [], [], 0.05)[0]:
                with contextlib.suppress(OSError):  # EIO: the demo has closed its side
                    os.read(self.master, 65536)
        return self.process.returncode


@pytest.fixture
def terminal(home: Path) -> Iterator[Terminal]:
    """Yield a running demo. If a test fails, it would otherwise slow down all later ones."""
    terminal = Terminal(home)
    yield terminal
    terminal.process.kill()
    terminal.process.wait()


@pytest.mark.soak
@pytest.mark.parametrize("keys", ["q", "\x03", "/abc\x03"])
def test_on_a_terminal_q_and_control_c_end_the_demo(terminal: Terminal, keys: str) -> None:
    terminal.until("leads term")
    if keys == "q":
        terminal.press("SET mode eco\r\r")  # an empty line leaves the prompt
        terminal.until("Committed (")
    terminal.press(keys)
    assert terminal.end() == 0
    os.close(terminal.master)


def test_the_demo_ends_if_its_terminal_is_closed(terminal: Terminal) -> None:
    terminal.until("leads term")
    os.close(terminal.master)
    wait_until(lambda: terminal.process.poll() is not None, "the demo ends", 20)
