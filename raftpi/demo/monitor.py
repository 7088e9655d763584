"""Follows the status of all nodes, drives their simulated LEDs and keeps the event log.

The LEDs use the same driver as on a board, but with gpiozero's mock pins. The screen shows the
levels of these pins.
"""

import threading
from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from gpiozero.pins.mock import MockFactory, MockPWMPin

from raftpi.client.tools.cluster_monitor import StatusFeeds
from raftpi.client.tools.status_changes import connection_changes, is_same_process, status_changes
from raftpi.demo.text import NodeDisplay, highest_index, node_display
from raftpi.formats.json_documents import NodeView
from raftpi.health.leader import newest_leader
from raftpi.health.status_led import HUNG_AFTER_US, Rgb
from raftpi.led.gpio import LedDriver
from raftpi.one_board.report.locations import Boards
from raftpi.status import NodeStatus

# How often the demo updates LEDs, screen and texts, even if no new status arrives.
UPDATE_S = 0.05
MAX_EVENTS = 1000
_PINS = (17, 27, 22)


@dataclass(frozen=True, slots=True, kw_only=True)
class TimedEvent:
    """An event, `at_us` after the start of the demo."""

    at_us: int
    text: str

    def line(self) -> str:
        """Return the line of the event log."""
        return f"{self.at_us / 1_000_000:5.2f}s {self.text}"


@dataclass(slots=True, kw_only=True)
class _MonitoredNode:
    id: int
    name: str
    driver: LedDriver
    rgb: Rgb = (0.0, 0.0, 0.0)
    connected: bool = False
    status: NodeStatus | None = None
    received_us: int = 0
    display: NodeDisplay | None = None
    displayed_status: NodeStatus | None = None


class DemoMonitor:
    """The latest status of every node, and the event log.

    One thread calls `wait_and_update` again and again. All other methods may be called from any
    thread.
    """

    def __init__(
        self, names: Mapping[int, str], feeds: StatusFeeds, clock_us: Callable[[], int]
    ) -> None:
        """`names` are the nodes' names by id; `clock_us` is a monotonic clock."""
        self._feeds = feeds
        self._clock_us = clock_us
        self._start_us = clock_us()
        self._nodes = {
            node_id: _MonitoredNode(id=node_id, name=name, driver=_simulated_led())
            for node_id, name in sorted(names.items())
        }
        self._events: deque[TimedEvent] = deque(maxlen=MAX_EVENTS)
        self._event_count = 0
        self._event_lock = threading.Lock()

    def wait_and_update(self, limit_s: float) -> None:
        """Wait until a status arrives, at most `limit_s` seconds, and call `update`."""
        self._feeds.wait(limit_s)
        self.update()

    def update(self) -> None:
        """Read the new statuses, set the LEDs, and log what has changed."""
        for node_id, status in self._feeds.read().items():
            node = self._nodes[node_id]
            for change in status_changes(node.status, status):
                self.log(change.text)
            node.status = status
            node.received_us = self._clock_us()
        known = [node.status for node in self._nodes.values() if node.status is not None]
        highest = highest_index(known)
        now_us = self._clock_us()
        for node in self._nodes.values():
            node.connected = self._feeds.connected(node.id)
            display = node_display(
                node.id,
                node.name,
                node.status,
                age_us=now_us - node.received_us,
                connected=node.connected,
                highest_index=highest,
            )
            before = node.displayed_status
            if node.display is not None and before is not None and node.status is not None:
                for change in connection_changes(
                    display.name,
                    before=node.display.online,
                    now=display.online,
                    same_process=is_same_process(before, node.status),
                ):
                    self.log(change.text)
            node.display, node.displayed_status = display, node.status
            node.driver.show(display.led, now_us - self._start_us)
            node.rgb = node.driver.shown()

    def log(self, text: str) -> None:
        """Add a line to the event log."""
        with self._event_lock:
            at_us = self._clock_us() - self._start_us
            self._events.append(TimedEvent(at_us=at_us, text=text))
            self._event_count += 1

    def events_since(self, known_count: int) -> tuple[list[TimedEvent], int]:
        """Return the events after the first `known_count`, and the number of all events so far."""
        with self._event_lock:
            new_count = min(self._event_count - known_count, len(self._events))
            events = list(self._events)
            return events[len(events) - new_count :], self._event_count

    def displays(self) -> tuple[NodeDisplay, ...]:
        """Return what to show of every node, in the order of their ids."""
        return tuple(node.display for node in self._nodes.values() if node.display is not None)

    def rgb(self, node_id: int) -> Rgb:
        """Return the levels of the pins of this node's LED: red, green and blue, from 0 to 1."""
        return self._nodes[node_id].rgb

    def statuses(self) -> dict[int, tuple[NodeStatus, int, bool]]:
        """Return for each node its last status, the status's age in µs, and if it is connected."""
        now_us = self._clock_us()
        return {
            node.id: (node.status, now_us - node.received_us, node.connected)
            for node in self._nodes.values()
            if node.status is not None
        }

    def online_statuses(self) -> tuple[NodeStatus, ...]:
        """Return the last statuses of the nodes that are online."""
        return tuple(
            status
            for status, age_us, connected in self.statuses().values()
            if connected and age_us <= HUNG_AFTER_US
        )

    def boards(self) -> Boards:
        """Return what the statuses say on the boards of services."""
        names = [node.name for node in self._nodes.values()]
        return Boards(names, [NodeView(*latest) for latest in self.statuses().values()])

    def leader(self) -> NodeStatus | None:
        """Return the status of the current leader, or None."""
        return newest_leader(self.online_statuses())

    def close(self) -> None:
        """Close the status feeds and the LEDs. The updating thread must have ended before."""
        self._feeds.close()
        for node in self._nodes.values():
            node.driver.close()


def _simulated_led() -> LedDriver:
    return LedDriver(*_PINS, smooth=True, pin_factory=MockFactory(pin_class=MockPWMPin))
