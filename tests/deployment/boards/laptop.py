"""The computer of a new owner: an ordinary user with an empty home, a clone and a terminal."""

import os
import pty
import re
import select
import shutil
import signal
import subprocess
import tempfile
import termios
import time
from pathlib import Path

from tests.deployment.boards.bench.board import Board
from tests.deployment.boards.recap import changes
from tests.project.wheel.built import copy_tree, pip

USER = "anna"
HOME = f"/home/{USER}"
CLONE = f"{HOME}/raftpi"
PASSPHRASE, PASSWORD = "open sesame", "a 'secret' $word"
PACKAGES = "/srv/packages"
QUESTION = r"\[y/N\] "
ESCAPE = re.compile(r"\x1b\[[0-9;?<>=$ ]*[A-Za-z]|\r")


class Terminal:
    """A command in a terminal, with an owner who answers the two questions that the guide names."""

    def __init__(self, words: list[str], password: str) -> None:
        self._answers = {"Enter passphrase": PASSPHRASE, "Password for sudo": password}
        self._output = b""
        self._screen, inner = pty.openpty()
        termios.tcsetwinsize(inner, (35, 120))
        self._process = subprocess.Popen(
            ["setsid", "--ctty", *words], stdin=inner, stdout=inner, stderr=inner
        )
        os.close(inner)

    def __enter__(self) -> "Terminal":
        return self

    def __exit__(self, *_: object) -> None:
        if self._process.poll() is None:
            os.killpg(self._process.pid, signal.SIGKILL)
            self._process.wait()
        os.close(self._screen)

    @property
    def text(self) -> str:
        return ESCAPE.sub("", self._output.decode(errors="replace"))

    def type(self, keys: str) -> None:
        os.write(self._screen, keys.encode())

    def wait_for(self, pattern: str, timeout_s: float = 300) -> None:
        end_s = time.monotonic() + timeout_s
        while not re.search(pattern, self.text):
            assert self._read(end_s), f"it ended without {pattern}:\n{self.text[-6000:]}"

    def is_running(self, wait_s: float = 0.5) -> bool:
        return self._read(time.monotonic() + 60, wait_s)

    def finish(self, timeout_s: float = 600) -> int:
        """Wait for the end, and return the exit code."""
        end_s = time.monotonic() + timeout_s
        while self._read(end_s):
            pass
        return self._process.wait()

    def _read(self, end_s: float, wait_s: float = 0.5) -> bool:
        """Read what is there, and answer each question once. Return whether more may come."""
        assert time.monotonic() < end_s, f"it takes too long:\n{self.text[-6000:]}"
        if not select.select([self._screen], [], [], wait_s)[0]:
            return self._process.poll() is None
        try:
            self._output += os.read(self._screen, 1 << 16)
        except OSError:  # no process has the terminal any more
            return False
        for question in [one for one in self._answers if one.encode() in self._output]:
            self.type(f"{self._answers.pop(question)}\n")
        return True


def as_user(computer: Board, *words: str) -> list[str]:
    """Return the command that runs `words` on a board or the laptop, as the owner."""
    user = ["setpriv", f"--reuid={USER}", f"--regid={USER}", "--init-groups"]
    login = [f"HOME={HOME}", f"PATH={HOME}/.local/bin:/usr/local/bin:/usr/bin", "LANG=C.UTF-8"]
    return computer.container_command(*user, "env", *login, *words)


class Laptop:
    """Her account on a running container with the system of the boards."""

    def __init__(self, computer: Board) -> None:
        self.computer = computer
        computer.run("useradd", "--create-home", "--shell=/bin/bash", USER)
        self.home = computer.path(HOME)
        self.clone = copy_tree(computer.path(CLONE))
        computer.run("chown", "-R", f"{USER}:", HOME)
        # The network of the boards has no internet, so a directory stands in for the package index.
        version = computer.run("python3", "--version").split()[1]
        options = ["--python-version", version, "--only-binary=:all:"]
        with tempfile.TemporaryDirectory() as directory:
            source, packages = copy_tree(Path(directory, "source")), Path(directory, "packages")
            wanted = ["setuptools", "wheel", "ansible-core", f"{source}[demo]"]
            pip("download", *options, "--dest", packages, *wanted)
            shutil.copytree(packages, computer.path(PACKAGES))
        self.run("git init -q && git add -A")
        self.run(f"ssh-keygen -q -t ed25519 -N '{PASSPHRASE}' -f ~/.ssh/id_ed25519")
        self.public_key = (self.home / ".ssh/id_ed25519.pub").read_text()

    def start(self, script: str, password: str = PASSWORD) -> Terminal:
        """Type commands into a new terminal, in the directory of the clone."""
        # ~/.local/bin did not exist when she logged in.
        login = ["PATH=/usr/bin:/bin", "TERM=xterm-256color"]
        index = ["PIP_NO_INDEX=1", f"PIP_FIND_LINKS={PACKAGES}"]
        shell = ["env", "--default-signal", f"--chdir={CLONE}", *login, *index, "bash"]
        words = as_user(self.computer, *shell, "-ec", script)
        # If Ctrl-C ended nsenter, the terminal would hang up.
        return Terminal(["env", "--ignore-signal=INT", *words], password)

    def run(self, script: str, password: str = PASSWORD, *, fails: bool = False) -> str:
        """Run commands to their end, and return what the terminal has shown."""
        with self.start(script, password) as terminal:
            assert (terminal.finish() != 0) == fails, terminal.text[-6000:]
            return terminal.text

    def answer(self, script: str, answer: str) -> str:
        """Run commands that ask one question. They must succeed only after the answer "y"."""
        with self.start(script) as terminal:
            terminal.wait_for(QUESTION)
            terminal.type(f"{answer}\n")
            assert (terminal.finish() == 0) == (answer == "y"), terminal.text[-6000:]
            return terminal.text

    def assert_no_board_changed(self) -> None:
        """Check Ansible's output of the last command."""
        log = (self.clone / "ansible/playbook.log").read_text()
        assert "Fail if a board is not healthy" in log
        changed = [one for one in changes(log) if "[localhost]" not in one]
        assert not changed, changed
