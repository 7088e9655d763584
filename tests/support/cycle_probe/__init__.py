"""Find the reference cycles that real processes leave behind.

A daemon makes no full collections, so it never frees a cycle that was in use during two small ones.
"""

import json
import os
import socket
import tempfile
import time
from collections import Counter
from pathlib import Path

from tests import ROOT


def idle(duration_s):
    """Give the processes time for their periodic work."""
    time.sleep(duration_s)  # noqa: TID251  # idle time is what is tested


class CycleProbe:
    """Asks Python processes that were started with the variables in `environment`."""

    def __init__(self):
        self._directory = tempfile.TemporaryDirectory()  # the path of a Unix socket must be short
        self.environment = {
            "PYTHONPATH": os.pathsep.join((str(Path(__file__).parent), str(ROOT))),
            "CYCLE_PROBE_DIR": self._directory.name,
        }

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._directory.cleanup()

    def cycles_left_by(self, work, pids):
        """Return the new garbage of the processes that have any, by their names in `pids`.

        `work` is called twice. The first call does not count, because imports leave cycles.
        """
        work()
        before = {name: self._garbage_of(pid) for name, pid in pids.items()}
        work()
        found = {name: self._garbage_of(pid) - before[name] for name, pid in pids.items()}
        return {name: dict(kinds) for name, kinds in found.items() if kinds}

    def _garbage_of(self, pid):
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(f"{self._directory.name}/{pid}")
            with connection.makefile("rb") as answer:
                return Counter(json.load(answer))
