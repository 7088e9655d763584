"""Send requests without permission to all ports of all nodes.

Usage: `python -m tests.deployment.boards.unauthorized_client`. It tries everything that could do
harm for a few seconds. Then it prints as JSON how many answers came, and how many connections were
accepted.
"""

import argparse
import json
import sys
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import zmq

from raftpi.command import Put, Stamp, pack_command
from raftpi.raft.messages import Hello, Message, RequestPreVote, RequestVote, TimeoutNow
from raftpi.transport.client_protocol import (
    CommandRequest,
    CrashRequest,
    DiscoverRequest,
    FaultRequest,
    IdentifyRequest,
    StatusRequest,
    TransferRequest,
    pack_request,
    with_cluster_id,
)
from raftpi.transport.curve_client import encrypt_client
from raftpi.transport.keys import KeyPair, make_key_pair, read_key, read_trust
from raftpi.transport.peer_protocol import pack_frame
from raftpi.transport.sockets import ConnectionMonitor, Context, Socket, connect

LISTEN_S = 2.0
PEER, CLIENT, STATUS = 7101, 7201, 7301
# Higher than the term of any leader.
TERM = 1_000_000


def main(words: Sequence[str]) -> int:
    """Send all requests, and print the result."""
    parser = argparse.ArgumentParser(prog="python -m tests.deployment.boards.unauthorized_client")
    parser.add_argument(
        "addresses", help="addresses of the boards, separated by commas, sorted by id"
    )
    parser.add_argument("--key", choices=("none", "unknown", "node"), required=True)
    parser.add_argument("--node-key", default="", help="the key file of a member, for --key node")
    parser.add_argument(
        "--trusted", required=True, help="a trusted.toml with the keys of the nodes"
    )
    parser.add_argument("--cluster-id", type=_hexadecimal, required=True)
    parser.add_argument(
        "--replicas", required=True, help="replica ids of the members, in the same order"
    )
    parser.add_argument(
        "--owner", type=int, default=0, help="id of the member that the key belongs to"
    )
    arguments = parser.parse_args(words)
    pair = None
    if arguments.key == "unknown":
        pair = make_key_pair()
    elif arguments.key == "node":
        pair = read_key(Path(arguments.node_key))
    client = UnauthorizedClient(pair, Path(arguments.trusted))
    replicas = [_hexadecimal(text) for text in arguments.replicas.split(",")]
    for number, address in enumerate(arguments.addresses.split(","), start=1):
        # The owner of a key may send messages in its own name, so these are left out. 4711 is a
        # replica that is not a member.
        others = [n for n in range(1, len(replicas) + 1) if n not in (number, arguments.owner)]
        frames = [pack_frame(0, hello(n)) for n in others]
        frames += [
            pack_frame(arguments.cluster_id, message)
            for sender in (*(replicas[n - 1] for n in others), 4711)
            for message in forged_messages(sender, replicas[number - 1])
        ]
        client.connect_and_send(number, f"tcp://{address}:{PEER}", zmq.DEALER, frames)
        client.connect_and_send(
            number, f"tcp://{address}:{CLIENT}", zmq.DEALER, client_requests(arguments.cluster_id)
        )
        client.connect_and_send(number, f"tcp://{address}:{STATUS}", zmq.SUB, [])
    print(json.dumps(client.count_answers()))
    return 0


class UnauthorizedClient:
    """Connections to all ports of all nodes, with one key or none."""

    def __init__(self, pair: KeyPair | None, trusted: Path) -> None:
        """`trusted` is a trusted.toml. The public keys of the nodes are not secret."""
        self._pair = pair
        self._trust = read_trust(trusted)
        self._context: Context = zmq.Context()
        self._connections: list[tuple[Socket, ConnectionMonitor]] = []

    def connect_and_send(
        self, node_id: int, endpoint: str, kind: int, frames: Sequence[bytes]
    ) -> None:
        """Connect to an endpoint, and send these frames when the connection exists."""
        socket: Socket = self._context.socket(kind)
        monitor = ConnectionMonitor(self._context, socket)
        if self._pair is not None:
            encrypt_client(socket, self._pair, self._trust.node_keys(node_id)[0])
        if kind == zmq.SUB:
            socket.setsockopt(zmq.SUBSCRIBE, b"")
        connect(socket, endpoint)
        # If the node has refused the handshake already, ZeroMQ has no queue for the rest.
        with suppress(zmq.Again):
            for frame in frames:
                socket.send(frame, zmq.DONTWAIT)
        self._connections.append((socket, monitor))

    def count_answers(self) -> dict[str, int]:
        """Return how many frames and accepted connections there were within LISTEN_S."""
        counts = {"frames": 0, "connections": 0}
        poller = zmq.Poller()
        for socket, _ in self._connections:
            poller.register(socket, zmq.POLLIN)
        end_s = time.monotonic() + LISTEN_S
        while time.monotonic() < end_s:
            for ready, _ in poller.poll(100):
                ready.recv_multipart()
                counts["frames"] += 1
        for _, monitor in self._connections:
            lost_count = monitor.drain()
            counts["connections"] += lost_count + monitor.connected
        return counts


def hello(node_id: int) -> Hello:
    """Return the announcement of a node that claims to have an empty data directory."""
    return Hello(
        sender=4711,
        receiver=0,
        node_id=node_id,
        name=f"pi{node_id}",
        fresh=True,
        view=0,
        settings_digest=0,
        configuration=None,
    )


def forged_messages(sender: int, receiver: int) -> list[Message]:
    """Return messages that would end a leader's term if a node accepted them."""
    return [
        RequestPreVote(
            sender=sender, receiver=receiver, term=TERM, last_log_index=TERM, last_log_term=TERM
        ),
        RequestVote(
            sender=sender,
            receiver=receiver,
            term=TERM,
            last_log_index=TERM,
            last_log_term=TERM,
            leadership_transfer=True,
        ),
        TimeoutNow(sender=sender, receiver=receiver, term=TERM),
    ]


def client_requests(cluster_id: int) -> list[bytes]:
    """Return requests of ordinary clients, and those that need an admin."""
    stamp = Stamp(session_id=4711, sequence=1, first_pending=1, began_index=0)
    put = pack_command(stamp, Put(key=b"client", value=b"was here"))
    return [
        pack_request(DiscoverRequest(request_id=1)),
        pack_request(StatusRequest(request_id=2)),
        with_cluster_id(pack_request(CommandRequest(request_id=3, command=put)), cluster_id),
        with_cluster_id(pack_request(TransferRequest(request_id=4, target=0)), cluster_id),
        pack_request(IdentifyRequest(request_id=5, duration_ms=60_000)),
        pack_request(
            FaultRequest(
                request_id=6,
                blocked_in=(1, 2, 3),
                blocked_out=(1, 2, 3),
                delay_ms=0,
                duration_ms=60_000,
            )
        ),
        pack_request(CrashRequest(request_id=7, down_ms=60_000)),
    ]


def _hexadecimal(text: str) -> int:
    return int(text, 16)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
