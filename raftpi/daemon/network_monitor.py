"""Finds out for the journal why members are not connected, and whether avahi renamed this board."""

from collections.abc import Callable
from contextlib import suppress
from threading import Thread

from raftpi.config.file import Config
from raftpi.node import NodeEvent
from raftpi.transport.address_hints import AddressHints
from raftpi.transport.diagnosis import diagnose, is_local, sentences

PERIOD_US = 5_000_000
# While all members are connected and nothing was found.
HEALTHY_PERIOD_US = 30_000_000
NO_FAULT = "is no longer affected by a fault in addresses or names"


class NetworkMonitor:
    """Runs `diagnose` in a thread from time to time. No method waits.

    A result counts when it was found twice in a row, because a board that starts passes through
    several faults.
    """

    def __init__(self, is_connected: Callable[[int], bool], hints: AddressHints | None) -> None:
        """Take a function that tells whether the node with an id is connected."""
        self._is_connected = is_connected
        self._hints = hints
        self._started_us = -HEALTHY_PERIOD_US
        self._found = self._confirmed = self._reported = ""

    def check(self, config: Config, now_us: int) -> list[NodeEvent]:
        """Start a diagnosis if one is due, and return what is new for the journal."""
        others = [one for one in config.members if one.id != config.me.id]
        silent = [one.peer for one in others if not self._is_connected(one.id)]
        is_healthy = not (silent or self._found or self._confirmed)
        is_due = now_us - self._started_us >= (HEALTHY_PERIOD_US if is_healthy else PERIOD_US)
        if is_due and not is_local(config.me.peer):
            self._started_us = now_us
            with suppress(RuntimeError):  # no further thread is allowed
                Thread(
                    target=self._run, args=(silent, config.me.peer), name="diagnose", daemon=True
                ).start()
        before, self._reported = self._reported, self._confirmed
        if self._reported == before:
            return []
        text, severity = (self._reported, "warning") if self._reported else (NO_FAULT, "info")
        return [NodeEvent(text=text, severity=severity, fields={"topic": "network"})]

    def _run(self, silent: list[str], own: str) -> None:
        found = "; ".join(sentences(diagnose(silent, hints=self._hints, own=own).values()))
        if found == self._found:
            self._confirmed = found
        self._found = found
