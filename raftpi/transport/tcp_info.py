"""What Linux knows about a TCP connection: TCP_INFO in tcp(7).

libzmq reports neither its heartbeats nor a message that has partly arrived. The kernel counts both.
"""

import socket
import struct
import sys
from contextlib import suppress
from typing import NamedTuple

from raftpi.transport.borrowed_socket import BorrowedSocket

# Of `struct tcp_info` in linux/tcp.h: retransmits, probes, last_data_recv, last_ack_recv, rtt,
# bytes_acked and bytes_received.
_FIELDS = struct.Struct("=2xBB48xII8xI48xQQ")


class TcpInfo(NamedTuple):
    """The state of a connection. `sent_bytes` are those that the other machine has acknowledged."""

    is_retransmitting: bool
    data_age_us: int
    acknowledgement_age_us: int
    round_trip_us: int
    sent_bytes: int
    received_bytes: int


def tcp_info(descriptor: int) -> TcpInfo | None:
    """Return the state of a connection, or None for a Unix socket and on other systems."""
    if sys.platform == "linux":
        with suppress(OSError, struct.error):
            connection = BorrowedSocket(descriptor)
            data = connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _FIELDS.size)
            retransmits, probes, data_ms, acknowledgement_ms, *others = _FIELDS.unpack(data)
            return TcpInfo(
                retransmits + probes > 0, data_ms * 1000, acknowledgement_ms * 1000, *others
            )
    return None
