"""The simulated network: it delays, loses, duplicates and reorders messages, and cuts links.

Like the daemon's connections, each direction of a link has two lanes. Bulk messages (appends and
snapshots) wait for earlier bulk messages; urgent ones (votes, heartbeats, responses) by default do
not. A lane keeps the order of its messages unless reordering is configured. A bulk message that
would have to wait behind too many bytes is dropped before it is sent and the sender is informed, as
with a full socket queue.
"""

from collections.abc import Callable
from dataclasses import dataclass

from raftpi.node import PeerMessage
from raftpi.raft.messages import AppendEntries, InstallSnapshot, NodeMessage
from raftpi.verification.sim.trace import Trace
from raftpi.verification.sim.virtual_time import EventScheduler, SeededRandom

Link = tuple[int, int]
Deliver = Callable[[int, PeerMessage], None]


@dataclass(slots=True, kw_only=True)
class NetworkConditions:
    """The delays and fault rates of the network; they may be changed at any time.

    `loss`, `duplication`, `reordering` and `sender_loss` are probabilities for each message. Delays
    are drawn evenly between their minimum and maximum. `late_us` is the maximum additional delay of
    a reordered message. `bytes_per_ms` and `queue_bytes` are the speed and the queue limit of one
    bulk lane. An urgent message waits behind up to `shared_queue_bytes` of that queue.
    """

    delay_min_us: int = 200
    delay_max_us: int = 500
    loss: float = 0.0
    duplication: float = 0.0
    reordering: float = 0.0
    late_us: int = 30_000
    bytes_per_ms: int = 10_000
    queue_bytes: int = 4 * 1024 * 1024
    shared_queue_bytes: int = 0
    sender_loss: float = 0.0


NO_FAULTS = NetworkConditions()


class SimulatedNetwork:
    """Carries messages between boards, which are identified by node id."""

    def __init__(
        self, scheduler: EventScheduler, rng: SeededRandom, trace: Trace, deliver: Deliver
    ) -> None:
        """Create a network that calls `deliver` with the sender's node id and the message."""
        self.conditions = NetworkConditions()
        self.blocked: set[Link] = set()
        # The links on which only the bulk lane loses everything.
        self.blocked_bulk: set[Link] = set()
        self.extra_delay_us: dict[Link, int] = {}
        self.sent: list[tuple[int, int, NodeMessage]] | None = None
        self.arriving_sent_us = 0  # when the message was sent that `deliver` gets
        self._scheduler = scheduler
        self._rng = rng
        self._trace = trace
        self._deliver = deliver
        self._lane_free_us: dict[tuple[int, int, bool], int] = {}
        self._protected: tuple[int, ...] = ()
        self._taken: set[tuple[int, int, NodeMessage]] = set()

    @property
    def has_faults(self) -> bool:
        """Whether a link is cut or slow."""
        return bool(self.blocked or self.extra_delay_us)

    def protect(self, node_ids: tuple[int, ...]) -> None:
        """Repair the links between these boards, and keep them free of faults from now on."""
        self._protected = node_ids
        for one in node_ids:
            for other in node_ids:
                self.blocked.discard((one, other))
                self.extra_delay_us.pop((one, other), None)
        self._trace.links_changed(self._scheduler.now_us, self.blocked)

    def cut(self, source: int, target: int) -> None:
        """Drop everything that is sent from `source` to `target`."""
        self.blocked.add((source, target))
        self._trace.links_changed(self._scheduler.now_us, self.blocked)

    def heal(self) -> None:
        """Repair all links that are cut or slow."""
        self.blocked.clear()
        self.blocked_bulk.clear()
        self.extra_delay_us.clear()
        self._trace.links_changed(self._scheduler.now_us, self.blocked)

    def is_cut(self, source: int, target: int) -> bool:
        return (source, target) in self.blocked

    def take(self, when_us: int, target: int, message: NodeMessage) -> None:
        """Remove the copy of a message that would arrive at this time. The trace is not told."""
        self._taken.add((when_us, target, message))

    def transmit(self, source: int, send: PeerMessage) -> bool:
        """Send a message; return False if it was dropped before it was sent."""
        target, message = send.node_id, send.message
        now_us = self._scheduler.now_us
        weather = self._conditions_between(source, target)
        if self.sent is not None:
            self.sent.append((source, target, message))
        self._trace.sent(now_us, source, target, message)
        if send.bulk and self._is_dropped(source, send, weather, now_us):
            self._trace.message(now_us, "dropped", source, target, message)
            return False
        if (source, target) in self.blocked or (weather.loss and self._rng.happens(weather.loss)):
            self._trace.message(now_us, "lost", source, target, message)
            return True
        self._schedule(source, send, weather, now_us)
        if weather.duplication and self._rng.happens(weather.duplication):
            self._trace.sent(now_us, source, target, message)
            self._schedule(source, send, weather, now_us)
        return True

    def _conditions_between(self, source: int, target: int) -> NetworkConditions:
        if self._protected and source in self._protected and target in self._protected:
            return NO_FAULTS
        return self.conditions

    def _is_dropped(
        self, source: int, send: PeerMessage, weather: NetworkConditions, now_us: int
    ) -> bool:
        if weather.sender_loss and self._rng.happens(weather.sender_loss):
            return True
        waiting_us = self._lane_free_us.get((source, send.node_id, True), 0) - now_us
        return waiting_us * weather.bytes_per_ms > weather.queue_bytes * 1000

    def _schedule(
        self, source: int, send: PeerMessage, weather: NetworkConditions, now_us: int
    ) -> None:
        rng = self._rng
        link = (source, send.node_id)
        when_us = now_us + rng.between(weather.delay_min_us, weather.delay_max_us)
        if self.extra_delay_us:
            when_us += self.extra_delay_us.get(link, 0)
        lane = (source, send.node_id, send.bulk)
        transit_us = 1
        if send.bulk:
            transit_us += size_bytes_of(send.message) * 1000 // weather.bytes_per_ms
        elif weather.shared_queue_bytes:
            waiting_us = max(0, self._lane_free_us.get((*link, True), 0) - when_us)
            when_us += min(waiting_us, weather.shared_queue_bytes * 1000 // weather.bytes_per_ms)
        if weather.reordering and rng.happens(weather.reordering):
            when_us += transit_us + rng.between(0, weather.late_us)
        else:
            when_us = max(when_us, self._lane_free_us.get(lane, now_us)) + transit_us
            self._lane_free_us[lane] = when_us

        def arrive() -> None:
            if not self._taken or (when_us, send.node_id, send.message) not in self._taken:
                self.arriving_sent_us = now_us
                self._arrive(source, send)

        self._trace.under_way(when_us)
        self._scheduler.at(when_us, arrive)

    def _arrive(self, source: int, send: PeerMessage) -> None:
        link = (source, send.node_id)
        if link in self.blocked or (send.bulk and link in self.blocked_bulk):
            now_us = self._scheduler.now_us
            self._trace.message(now_us, "lost", source, send.node_id, send.message)
            return
        self._deliver(source, send)


def size_bytes_of(message: NodeMessage) -> int:
    """Return the approximate size of a bulk message, and 0 for any other."""
    if isinstance(message, AppendEntries):
        return sum([entry.size_bytes() for entry in message.entries])
    if isinstance(message, InstallSnapshot):
        return len(message.data)
    return 0
