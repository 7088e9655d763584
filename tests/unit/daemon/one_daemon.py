"""The real daemon of a cluster of one node, in the thread of a test."""

import logging
from collections.abc import Callable
from logging.handlers import BufferingHandler
from pathlib import Path
from unittest.mock import DEFAULT, patch

from raftpi.config.file import load_config
from raftpi.coordination import FEATURE_LEVEL
from raftpi.daemon import main
from raftpi.daemon.counting_journal import CountingJournal
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.system import clock

LIMIT_US = 60_000_000


class OneDaemon:
    """`loop` and `node` are those of the last `run`."""

    def __init__(self, directory: Path) -> None:
        self.config_path = Path(LocalCluster.create(directory / "c", nodes=1).node(1).config)
        self.configure("[storage]\nsegment_bytes = 2359296\n")
        self._handler = BufferingHandler(10_000)
        self._skipped_us = 0
        self.close_timeout_s = 60.0  # other tests may keep the disk busy

    def configure(self, text: str) -> None:
        self.config_path.write_text(self.config_path.read_text() + text)
        self.config = load_config(str(self.config_path))

    def skip(self, duration_us: int) -> None:
        """Set the daemon's clock forward."""
        self._skipped_us += duration_us

    def status(self):
        return self.loop.status(clock.now_us())

    def lines(self, level: int = logging.INFO) -> list[str]:
        return [one.getMessage() for one in self._handler.buffer if one.levelno >= level]

    def run(self, steps: Callable) -> None:
        """Start, run a generator between the turns, and stop. It yields conditions to wait for."""
        daemon, real_us = self, clock.now_us
        until_us = real_us() + LIMIT_US

        def conditions():
            yield lambda: self.node.machine.level == FEATURE_LEVEL
            yield from steps()

        def turns():
            for number, is_met in enumerate(conditions()):
                while not is_met():
                    assert real_us() < until_us, f"condition {number} was not met"
                    yield
            self.loop.request_stop()

        class Loop(main.SocketLoop):
            def turn(self, now_us):
                daemon.loop, daemon.node = self, self._node
                timeout_ms = super().turn(now_us)
                next(remaining, None)
                return timeout_ms and min(timeout_ms, 5)

        remaining = turns()
        journal = CountingJournal(name="pi1", level="info", handler=self._handler)
        # The daemon must not change the settings of the process, or end it.
        unused = dict.fromkeys(("signal", "faulthandler", "sys"), DEFAULT)
        with (
            patch.multiple(main, SocketLoop=Loop, **unused),
            patch.object(main, "DISK_CLOSE_TIMEOUT_S", self.close_timeout_s),
            patch("os._exit", side_effect=AssertionError("the daemon exits with an error")),
            patch.object(clock, "now_us", lambda: real_us() + self._skipped_us),
        ):
            main._serve(self.config, str(self.config_path), journal)
