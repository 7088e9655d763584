"""How long a client waits for a node: the rule that adapts all time limits to the network.

The calls state their time limits for a cable. On each connection, a limit grows by a few round
trips, and it does not end while a handshake or a large message makes progress. So a slow node gets
the time that it needs, and a dead one gets no more than on a cable.
"""

from raftpi.transport.sockets import VALUE_TIMEOUT_MS
from raftpi.transport.tcp_info import TcpInfo

# Opening a connection with keys takes this many round trips: one for TCP, two for the greeting of
# ZMTP, and two for CURVE. That is also enough for an answer that TCP has to send again.
ROUND_TRIP_COUNT = 5
# A running node answers four heartbeats of libzmq in this time.
SILENCE_US = 2_000_000
# Traffic is counted over this time. Messages are large if they have this many bytes on average.
PERIOD_US = 1_000_000
LARGE_BYTES = 4096


class Link:
    """What was observed on one connection. It reads no clock and no socket.

    The owner adds each message that it sends or receives to `message_count`. `is_dead` becomes True
    for good when not even the kernel of the board answers: it has no power or no network.
    """

    def __init__(self, now_us: int) -> None:
        self.message_count = 0
        self.is_dead = False
        self.observed_us = now_us
        self._began_us = now_us
        self._info: TcpInfo | None = None
        self._is_open = False
        # How long the opening, and its first round trip, were seen to take. The kernel's round trip
        # is not enough: it ends at a proxy, and only Linux tells it.
        self._opening_us = 0
        self._connecting_us = 0
        self._progress_until_us = 0
        self._period_began_us = now_us
        self._earlier_bytes = 0

    def observe(
        self, info: TcpInfo | None, now_us: int, *, is_reached: bool, is_open: bool
    ) -> None:
        """Take the present state. `is_reached`: TCP is connected. `is_open`: so is libzmq."""
        self.observed_us, self._info, self._is_open = now_us, info, is_open
        if not is_reached:
            self._connecting_us = now_us - self._began_us
        elif not is_open:
            self._opening_us = now_us - self._began_us
        elif info is not None:
            self._count_traffic(info.sent_bytes + info.received_bytes, now_us)
            silence_us = min(info.data_age_us, info.acknowledgement_age_us)
            self.is_dead |= info.is_retransmitting and silence_us > SILENCE_US + self.margin_us

    @property
    def margin_us(self) -> int:
        """The time that this connection adds to each limit, once TCP is connected."""
        round_trip_us = self._connecting_us if self._info is None else self._info.round_trip_us
        return max(ROUND_TRIP_COUNT * round_trip_us, self._opening_us if self._is_open else 0)

    def limit_us(self, due_us: int) -> int:
        """Return until when to wait for an answer that on a cable would arrive by `due_us`.

        Ask again at that time. It is before `due_us` if the process of the node may have stopped by
        then, which shows in unanswered heartbeats.
        """
        until_us = max(due_us, self._began_us + self._opening_us) if self._is_open else due_us
        if self._info is not None and self._info.received_bytes:
            silent_us = self.observed_us - self._info.data_age_us + SILENCE_US
            until_us = min(until_us, silent_us) if self._is_open else silent_us
        # Large messages of other calls must not hide for ever that a reply was dropped.
        progress_us = min(self._progress_until_us, due_us + VALUE_TIMEOUT_MS * 1000)
        return max(until_us, progress_us) + self.margin_us

    def _count_traffic(self, total_bytes: int, now_us: int) -> None:
        period_count = (now_us - self._period_began_us) // PERIOD_US
        # The heartbeats of a period count as one message, and so does one that is not complete.
        message_count = self.message_count + max(1, period_count)
        is_large = total_bytes - self._earlier_bytes > message_count * LARGE_BYTES
        if is_large:
            self._progress_until_us = now_us + SILENCE_US
        if is_large or period_count:
            self._period_began_us, self._earlier_bytes, self.message_count = now_us, total_bytes, 0
