"""The demo, on a terminal and through a pipe. However it ends, it leaves nothing behind."""

import os
import pty
import re
import select
import shlex
import signal
import subprocess
import sys
import termios
from contextlib import suppress
from pathlib import Path

import pytest

from firmware.build.modules import ROOT
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("micropython")]

# The demo with a folder that is built already, which saves each test some seconds.
WITHOUT_BUILDING = """
import shutil, sys
from firmware import demo
demo.build = lambda target, unix: shutil.copytree(sys.argv[1], target)
demo.main()
"""
FIRST_SCREEN = "\x1b[?25h\x1b[?1049l"


def members(directory):
    """Return the command lines of the processes whose flash is below the directory."""
    lines = []
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        with suppress(OSError):
            lines.append(path.read_bytes())
    return [line for line in lines if os.fsencode(f"{directory}/") in line and b"flash.img" in line]


class Terminal:
    """The demo in a session of its own, on a pseudo-terminal."""

    def __init__(self, built, directory, **variables):
        self.output = b""
        self.outer, self.inner = pty.openpty()
        self.modes = termios.tcgetattr(self.inner)
        environment = os.environ | {"TMPDIR": str(directory), "TERM": "xterm", "NO_COLOR": ""}
        self.process = subprocess.Popen(
            ["setsid", "--ctty", sys.executable, "-c", WITHOUT_BUILDING, built],
            stdin=self.inner,
            stdout=self.inner,
            stderr=self.inner,
            cwd=ROOT,
            env=environment | variables,
        )

    def read(self):
        while select.select([self.outer], [], [], 0)[0]:
            self.output += os.read(self.outer, 65536)
        return self.output.decode(errors="replace")

    def screen(self):
        frames = re.findall(r"\x1b\[H(.*?)\x1b\[J", self.read(), re.DOTALL) or [""]
        return re.sub(r"\x1b\[\d*[Km]|\r", "", frames[-1])

    def wait_for(self, pattern, count=1):
        def is_shown():
            assert self.process.poll() is None, self.read()[-2000:]
            return len(re.findall(pattern, self.screen())) >= count

        wait_until(is_shown, f"the demo shows {pattern}", 60)

    def press(self, keys):
        os.write(self.outer, keys.encode())

    def hang_up(self):
        with open(os.devnull, "rb") as nothing:  # noqa: PTH123
            os.dup2(nothing.fileno(), self.outer)


@pytest.fixture
def start(built, tmp_path):
    terminals = []

    def start(**variables):
        terminals.append(Terminal(built, tmp_path, **variables))
        terminals[-1].wait_for("founding|follower|leader ", 5)
        assert len(members(tmp_path)) == 5
        return terminals[-1]

    yield start
    for terminal in terminals:
        terminal.process.kill()
        terminal.process.wait()
        os.close(terminal.outer)
        os.close(terminal.inner)


def test_the_keys_and_the_command_that_it_shows(start):
    terminal = start()
    terminal.wait_for("● blue +leader")
    assert "\x1b[94m● blue" in terminal.read()
    terminal.press("l")
    terminal.wait_for("> . +○ dark +no power")
    terminal.press("s")
    terminal.wait_for("count = 1: committed at index")
    terminal.press("pw")
    terminal.wait_for("> . +. (yellow|red) +no Wi-Fi")
    terminal.press("we")
    terminal.wait_for("starts again with nothing")
    terminal.wait_for(r"(blue +leader|green +follower) +\d+ +\d+ +1\n", 5)

    *_, directory, put, status = re.findall(r"^  (cd .*|python3 .*)", terminal.screen(), re.M)
    script = f"{directory} && {put} && {status}".replace("python3", shlex.quote(sys.executable))
    done = subprocess.run(script, shell=True, capture_output=True, text=True, check=True, cwd="/")
    assert "committed at index" in done.stdout
    terminal.wait_for(r" 2\n", 5)
    assert max(len(line) for line in terminal.screen().partition("  cd ")[0].splitlines()) < 80


@pytest.mark.soak
def test_special_keys_members_without_power_and_small_windows(start):
    terminal = start(COLUMNS="", LINES="")
    terminal.wait_for("blue +leader")
    terminal.press("1p2p3p4p5p")
    terminal.wait_for("no power", 5)
    terminal.press("4\x1b[15~\x1b[5~\x1b[3~\x1b[1;2Ae")  # F5, PageUp, Delete, Shift-Up
    terminal.wait_for("Member 4 is erased")
    terminal.press("l")
    terminal.wait_for("No member leads")
    assert terminal.screen().count("no power") == 5
    terminal.press("1p2p3p5p")
    terminal.wait_for("blue +leader")
    wait_until(lambda: "No member leads" not in terminal.screen(), "the message is gone")

    def fits(row_count, width):
        lines = terminal.screen().splitlines()
        has_table = all(re.match(r". \d +[●○]", line) for line in lines[1:6])
        return has_table and 6 <= sum(1 + len(line) // width for line in lines) <= row_count

    for size in ((12, 80), (8, 40)):
        termios.tcsetwinsize(terminal.inner, size)
        wait_until(lambda size=size: fits(*size), f"the table stays in a window of {size}")


@pytest.mark.parametrize("ending", ["q", "\x03", signal.SIGTERM], ids=["q", "Ctrl-C", "SIGTERM"])
def test_the_terminal_is_restored(start, tmp_path, ending):
    terminal = start(NO_COLOR="1")
    assert termios.tcgetattr(terminal.inner) != terminal.modes
    (terminal.press if isinstance(ending, str) else terminal.process.send_signal)(ending)
    wait_until(lambda: terminal.read() and terminal.process.poll() is not None, "it ends")
    assert terminal.process.returncode == 0
    assert terminal.read().endswith(FIRST_SCREEN)
    assert not re.search(r"\x1b\[\d+m", terminal.read())
    assert termios.tcgetattr(terminal.inner) == terminal.modes
    assert (members(tmp_path), list(tmp_path.iterdir())) == ([], [])


def test_it_ends_with_its_terminal(start, tmp_path):
    terminal = start()
    terminal.hang_up()
    terminal.process.wait(60)
    assert (members(tmp_path), list(tmp_path.iterdir())) == ([], [])


def test_no_member_outlives_a_killed_demo(start, tmp_path):
    start().process.kill()
    wait_until(lambda: not members(tmp_path), "all members have ended")


@pytest.mark.soak
def test_through_a_pipe(tmp_path):
    done = subprocess.run(
        [sys.executable, "-m", "firmware.demo"],
        input="3p\ns\n",
        capture_output=True,
        text=True,
        cwd=ROOT,
        env=os.environ | {"TMPDIR": str(tmp_path)},
        check=False,
    )
    assert (done.returncode, done.stderr) == (0, "")
    assert re.search("> 3 +dark +no power", done.stdout)
    assert "count = 1: committed at index" in done.stdout
    assert "\x1b" not in done.stdout
    assert (members(tmp_path), list(tmp_path.iterdir())) == ([], [])
