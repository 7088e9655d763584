"""The rule that adapts time limits to a connection, in virtual time."""

import socket

import pytest

from raftpi.client.core.routing.link import Link
from raftpi.transport.tcp_info import TcpInfo, tcp_info
from tests.support.waiting import wait_for

S = 1_000_000
IDLE = TcpInfo(False, 0, 0, round_trip_us=0, sent_bytes=500, received_bytes=500)


def observed(now_us, link=None, *, is_open=True, **changed):
    link = link or Link(0)
    link.observe(IDLE._replace(**changed), now_us, is_reached=True, is_open=is_open)
    return link


@pytest.mark.parametrize("round_trip_us", [0, 200_000, S])
def test_a_limit_grows_by_five_round_trips(round_trip_us):
    assert observed(0, round_trip_us=round_trip_us).limit_us(S) == S + 5 * round_trip_us


def test_without_the_kernel_the_time_to_connect_is_the_round_trip():
    link = Link(0)
    link.observe(None, S, is_reached=False, is_open=False)
    link.observe(None, S, is_reached=True, is_open=False)
    assert link.limit_us(S) == 6 * S


def test_a_handshake_gets_more_time_only_if_the_node_takes_part():
    assert observed(S, is_open=False, received_bytes=0).limit_us(S) == S
    assert observed(S, is_open=False, received_bytes=64).limit_us(S) == 3 * S


def test_a_node_without_heartbeats_is_left_early_but_keeps_its_connection():
    link = observed(4 * S, data_age_us=3 * S)
    assert (link.limit_us(11 * S), link.is_dead) == (3 * S, False)


def test_a_board_is_dead_if_it_acknowledges_nothing_that_is_sent():
    silence = {"data_age_us": 3 * S, "acknowledgement_age_us": 3 * S}
    assert observed(3 * S, is_retransmitting=True, **silence).is_dead
    assert not observed(3 * S, is_retransmitting=True, round_trip_us=S, **silence).is_dead
    assert not observed(3 * S, **silence).is_dead  # the client itself was stopped


@pytest.mark.parametrize("direction", ["sent_bytes", "received_bytes"])
@pytest.mark.parametrize(
    ("message_count", "seconds", "limit_s"), [(0, 8, 10), (1000, 8, 1), (0, 500, 121)]
)
def test_only_large_messages_extend_a_limit(direction, message_count, seconds, limit_s):
    link = Link(0)
    for second in range(1, seconds + 1):
        link.message_count += message_count
        observed(second * S, link, **{direction: second * 125_000})
    assert link.limit_us(S) == limit_s * S


def test_the_kernel_counts_the_bytes_of_tcp_only():
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        socket.create_connection(listener.getsockname()) as near,
        listener.accept()[0] as far,
        socket.socket(socket.AF_UNIX) as local,
    ):
        near.sendall(bytes(30))
        far.sendall(bytes(700))
        wait_for(lambda: tcp_info(far.fileno())[-2:] == (700, 30))
        assert tcp_info(far.fileno()).round_trip_us > 0
        assert tcp_info(local.fileno()) is None
