"""What happens on the connections of a client, and the connections that `AsyncClient` needs.

On a board these use ZeroMQ: `NodeConnections` for `Client`, `AsyncSockets` for `AsyncClient`. A
browser has no ZeroMQ, so its page hands in connections of its own. Nothing here needs ZeroMQ,
threads or sockets.
"""

from collections.abc import Callable, Collection
from typing import Protocol, runtime_checkable

from raftpi.frozen import frozen_dataclass
from raftpi.transport.client_protocol import Reply

# A `reason` of `EndpointLost`, after which a new connection is likely to succeed.
REPLACED = "the board has another address or key now"


@frozen_dataclass(kw_only=True)
class RequestSent:
    """The request was handed to an open connection."""

    request_id: int


@frozen_dataclass(kw_only=True)
class FrameReceived:
    """A frame arrived. Of a message with several parts, which raftpi never sends, the first."""

    endpoint: str
    data: bytes


@frozen_dataclass(kw_only=True)
class EndpointLost:
    """The connection dropped or could not be opened. Requests not sent by then are never sent.

    `reason` is what a user should know about it, such as a problem with keys, or "".
    """

    endpoint: str
    reason: str = ""
    # The node refuses a key that has no role in trusted.toml, as those with rights.
    has_no_rights: bool = False


@frozen_dataclass(kw_only=True)
class ReplyReceived:
    """A node has replied. `reply` is None if it was something other than raftpi."""

    endpoint: str
    reply: Reply | None


@frozen_dataclass(kw_only=True)
class WrongCluster:
    """The node is not of the cluster that the request was made for, and has not carried it out.

    That says nothing about other requests to the node. `reason` is as in `EndpointLost`.
    """

    endpoint: str
    request_id: int
    reason: str


# What the connections report, and what a call gets.
ConnectionEvent = RequestSent | FrameReceived | ReplyReceived | EndpointLost
CallEvent = RequestSent | ReplyReceived | EndpointLost | WrongCluster


class AsyncConnections(Protocol):
    """Connections to all nodes, for all calls of an `AsyncClient`. No method waits.

    Invariant: a request that was not reported as sent never arrives anywhere. Only then may the
    client report that nothing was changed. So an implementation keeps a request until the
    connection to the node is open, and forgets it if that fails.
    """

    def start(self, report: Callable[[ConnectionEvent], None]) -> None:
        """Call `report` in the running event loop with everything that happens from now on.

        `AsyncClient` calls this once, in its first call, before all other methods. `report` must
        not be called from within one of these methods, but later, as with `loop.call_soon`.
        """

    def send(self, endpoint: str, request_id: int, frame: bytes, now_us: int) -> bool:
        """Send a request as soon as the connection is open. Return True if it was sent at once.

        Otherwise `RequestSent` or `EndpointLost` is reported later. The first request to an
        endpoint opens the connection. `now_us` is the time of `raftpi.system.clock`.
        """

    def cancel(self, request_ids: Collection[int]) -> None:
        """Forget those of these requests that were not sent yet."""

    def close(self) -> None:
        """Close all connections and forget what was not sent. `start` is not called again."""


@runtime_checkable
class MeasuredConnections(Protocol):
    """`AsyncConnections` that know how slow they are. Others get the time limits of a cable."""

    def limit_us(self, endpoint: str, due_us: int) -> int:
        """See `Caller.limit_us`."""

    def is_checking_address(self) -> bool:
        """See `Caller.is_checking_address`."""
