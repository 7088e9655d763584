"""The services on the screen of `raftpi demo` and `raftpi show`."""

import threading
from collections.abc import Sequence
from contextlib import suppress

from raftpi.client import Client
from raftpi.client.tools.own_calls import make_call
from raftpi.errors import RaftpiError
from raftpi.one_board.report.location_texts import Group
from raftpi.one_board.report.location_tracker import LocationTracker
from raftpi.one_board.report.locations import Boards, Location
from raftpi.one_board.report.lock_reads import PERIOD_S, TIMEOUT_US, Holders, read_holders
from raftpi.system import clock


class ServiceMonitor:
    """Reads the holders in a thread. One other thread calls `update`."""

    def __init__(self, client: Client, ending: threading.Event) -> None:
        self._client = client
        self._ending = ending
        self._holders: Holders | None = None
        self._tracker = LocationTracker()

    def start(self) -> None:
        """Read until `ending` is set."""
        threading.Thread(target=self._read, daemon=True).start()

    @property
    def locations(self) -> list[Location]:
        """Where the services were at the last `update`."""
        return self._tracker.locations

    def update(self, boards: Boards) -> list[str]:
        """Take the current statuses, and return what has happened, in sentences."""
        events = self._tracker.update(self._holders, boards, clock.now_us())
        return [event.text for event in events]

    def _read(self) -> None:
        while not self._ending.is_set():
            with suppress(RaftpiError):  # the panels show why
                self._holders = make_call(
                    self._client, lambda caller: read_holders(caller, TIMEOUT_US)
                )
            self._ending.wait(PERIOD_S)


def service_lines(groups: Sequence[Group], width: int, line_count: int) -> list[str]:
    """Return a card's services in at most `line_count` lines. "+2" stands for two more."""
    name_count = sum(len(group.names) for group in groups)
    for shown_count in range(name_count, 0, -1):
        lines = _wrapped(_words(groups, shown_count), width)
        if len(lines) <= line_count:
            return lines
    return [" ".join(_words(groups, 1))] if groups and line_count else []


def _words(groups: Sequence[Group], shown_count: int) -> list[str]:
    """Return the captions and the first names, with their punctuation."""
    words: list[str] = []
    hidden_count = 0
    for group in groups:
        names = group.names[:shown_count]
        shown_count -= len(names)
        hidden_count += len(group.names) - len(names)
        if names:
            words += [f"{group.caption}:", *(f"{name}," for name in names[:-1]), names[-1]]
    return [*words, f"+{hidden_count}"] if hidden_count else words


def _wrapped(words: Sequence[str], width: int) -> list[str]:
    lines = [words[0]]
    for word in words[1:]:
        if len(lines[-1]) + 1 + len(word) <= width:
            lines[-1] += f" {word}"
        else:
            lines.append(word)
    return lines
