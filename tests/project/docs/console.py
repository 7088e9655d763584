"""Run the `console` blocks of a page in bash, as a reader does, and compare the output.

    with Terminal(home) as terminal:
        terminal.follow(text_of_the_page)

A line that begins with "$ " is a command, and the lines below it are its output. A block of another
language is saved as a file if the text before it ends with "as `NAME`:".
"""

import contextlib
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

from raftpi.errors import Timeout, Unavailable
from raftpi.local_cluster.cluster import LocalCluster
from tests import ROOT
from tests.support.waiting import WaitTimeout, wait_until

PATIENCE_S = 90
BLOCK = re.compile(r"(?:as `([\w.-]+)`:\n\n)?^```(\w+)\n(.*?)^```$", re.MULTILINE | re.DOTALL)
COMMAND = re.compile(r"^\$ ((?:.*\\\n)*.*)\n((?:(?!\$ ).*\n)*)", re.MULTILINE)
REPEATABLE = re.compile(
    r"(raftpi (status|get|list|ttl|locks)|cat|tail|mosquitto_sub|curl -sS -X PUT)\b"
)
# The pages show this as the reader's home directory.
SHOWN_HOME = "/home/anna"
# What differs from run to run, in a line whose words are separated by one space.
VARYING = {
    r"\bpi\d\b": "piN",
    r'\b(index|revision|term|token|pid|lease)( |":)\d+': r"\1\2N",
    r'[23](?=/3 acks)|(?<="acks":)[23]': "N",
    r"(?<=127\.0\.0\.1:)\d+": "N",
    r"(?<=^piN )\d+(?= tcp:)": "N",  # cluster start: the process
    r"\b(leader|follower|pre_candidate) \d+ (\S+) \d+/\d+ .*": r"\1 \2",  # status: the figures
    r"^\d+(?= (put|delete|expire|reset)\b)": "N",  # watch: the revision
    r"^(\S+ \S+) \d+ (\d+)$": r"\1 N \2",  # locks: the token
    r"^\d+\.\d{3}$": "N",  # ttl: the time left
}


def comparable(output):
    """Return the lines without what varies. Those about nodes are sorted, because any may lead."""
    lines = [" ".join(line.split()) for line in output.splitlines()]
    for pattern, replacement in VARYING.items():
        lines = [re.sub(pattern, replacement, line) for line in lines]
    about_nodes = iter(sorted(line for line in lines if "piN" in line))
    return [next(about_nodes) if "piN" in line else line for line in lines]


def may_repeat(command, exit_code):
    """Whether a reader would try again: a busy machine is late, and can have an election."""
    if command.startswith("raftpi put") and exit_code == Timeout.exit_code:
        return True
    return bool(REPEATABLE.match(command)) or exit_code == Unavailable.exit_code


class Terminal:
    """One bash in `home`. At the end, its jobs and the clusters below `home` are stopped."""

    def __init__(self, home, **environment):
        self.home = home.resolve()
        path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
        self._bash = subprocess.Popen(
            ["bash"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            cwd=self.home,
            env={"HOME": str(self.home), "PATH": path, "PYTHONPATH": str(ROOT), **environment},
            encoding="utf-8",
            start_new_session=True,
        )

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with self._bash, contextlib.suppress(ProcessLookupError):
            os.killpg(self._bash.pid, signal.SIGKILL)
        for record in list(self.home.rglob("cluster.json")):
            LocalCluster.open(record.parent).stop_all()

    def run(self, command):
        """Return the exit code of a command, and its standard output and standard error."""
        output = self.home / ".output"
        output.unlink(missing_ok=True)  # a job in the background may still write to the old file
        script = f"{{ {command}\n}} </dev/null >~/.output 2>&1; echo $?"
        print(script, file=self._bash.stdin, flush=True)
        exit_code = int(self._bash.stdout.readline())
        return exit_code, output.read_text("utf-8").replace(str(self.home), SHOWN_HOME)

    def check(self, command, shown):
        """Fail unless the command prints this. It may only fail if `shown` has a message."""
        problem = ""

        def is_decided():
            nonlocal problem
            exit_code, output = self.run(command)
            if comparable(output) == comparable(shown) and (exit_code == 0 or "raftpi: " in shown):
                problem = ""
                return True
            problem = f"$ {command}\n{output}\n(exit code {exit_code})"
            return not may_repeat(command, exit_code)

        with contextlib.suppress(WaitTimeout):
            wait_until(is_decided, timeout_s=PATIENCE_S, poll_s=0.2)
        assert not problem, f"{problem}, but the page shows:\n{shown}"

    def follow(self, text, adapt=lambda command: command):
        """Do all steps of a text. `adapt` returns what the reader types for a command."""
        assert "```console\n" in text
        for file_name, language, block in BLOCK.findall(text):
            if language == "console":
                assert block.startswith("$ "), block
                for command, shown in COMMAND.findall(block):
                    self.check(adapt(command), shown)
            elif file_name:
                self.check(f"cat >{file_name} <<'END'\n{block}END", "")
