"""Real followers that play devices with their own host names."""

import subprocess
import sys

# The pauses are shortened, so that many pushes fit into a test.
PROGRAM = """\
import socket, sys
from raftpi.cli.follow import loop, reporter
from raftpi.cli.main import main

socket.gethostname = lambda: sys.argv[1]
loop.RELOAD_GAP_S, reporter.GAP_S = 0.1, 0.3
sys.exit(main(sys.argv[2:]))
"""
# The pause makes a report that comes before the end of its reload visible.
RELOAD = 'sleep 0.1; cp -r "$1" "$1.$$" && ln -s "$1.$$" "$1.$$l" && mv -T "$1.$$l" "$1.live"'


def files_in(directory):
    """Return the text of each file by its name, without hidden files."""
    return {
        name: path.read_text()
        for path in directory.rglob("*")
        if path.is_file() and "/." not in f"/{(name := str(path.relative_to(directory)))}"
    }


class Device:
    """Follows site/, refuses the text "typo", and loads the files by copying them."""

    def __init__(self, home, name, *options):
        self.name, self._options = name, list(map(str, options))
        self._directory, self._process = home / "devices" / name, None
        self._directory.parent.mkdir(exist_ok=True)
        self.log = home / f"{name}.log"

    @property
    def is_on(self):
        return self._process is not None

    def files(self):
        return files_in(self._directory)

    def loaded(self):
        return files_in(self._directory.with_suffix(".live").resolve())

    def switch_on(self):
        words = ["watch", "site/", "--file", f"{self._directory}/", *self._options]
        words += ["--check", '! grep -r typo "$1"/*', "--reload", RELOAD]
        with self.log.open("a") as log:
            self._process = subprocess.Popen(
                [sys.executable, "-c", PROGRAM, self.name, *words], stdout=log, stderr=log
            )

    def switch_off(self):
        if self._process is not None:
            self._process.kill()
            self._process.wait()
        self._process = None
