"""Signed datagrams between members, each accepted at most once and never out of order.

Each start of a member has a random nonce, and numbers its datagrams. A receiver knows one start of
each peer, and accepts only rising numbers from it. It changes to another start only for a datagram
that echoes its challenge, and then makes a new challenge. So that datagram was signed after the
last change, and after the receiver's own start: it is no recording. This is how OSCORE uses the
Echo option (RFC 8613, B.1.2), and it needs no write to flash.

Every datagram carries a challenge and an echo. So once either side knows the other's start, the
next datagram is accepted in both directions.
"""

import struct
from collections.abc import Callable
from typing import Any

from firmware.device.protocol import NONCE_BYTES, VERSION, Signer
from firmware.device.settings import Settings

# Version, kind, sender, receiver, number, nonce, challenge, echo.
HEADER = "<BBBBQ8s8s8s"
HEADER_BYTES = struct.calcsize(HEADER)
UNKNOWN = bytes(NONCE_BYTES)
# The kind of a datagram that has only the header. founding.py and messages.py have the others.
GREETING = 0


class Peer:
    """What a member knows about another one: the nonce, number and challenge last accepted."""

    def __init__(self, address: Any, own_challenge: bytes) -> None:
        self.address = address
        self.own_challenge = own_challenge
        self.nonce = UNKNOWN
        self.number = 0
        self.challenge = UNKNOWN


class Link:
    """One member's end of the links to all others.

    `peers` are by replica id. `refused_count` counts forged, damaged, repeated and late datagrams.
    """

    def __init__(
        self,
        settings: Settings,
        addresses: list[Any],
        send: Callable[[bytes, Any], None],
        random_bytes: Callable[[int], bytes],
    ) -> None:
        self.peers = {
            position + 1: Peer(address, random_bytes(NONCE_BYTES))
            for position, address in enumerate(addresses)
            if position + 1 != settings.id
        }
        self.refused_count = 0
        self._id = settings.id
        self._signer = Signer(settings.member_key)
        self._send = send
        self._random_bytes = random_bytes
        self._nonce = random_bytes(NONCE_BYTES)
        self._number = 0

    def send(self, receiver: int, kind: int, body: bytes) -> None:
        self._send_with_echo(receiver, kind, body, self.peers[receiver].challenge)

    def greet(self) -> None:
        """Greet each peer whose start is unknown, so that no later message is lost to that."""
        for receiver, peer in self.peers.items():
            if peer.nonce == UNKNOWN:
                self.send(receiver, GREETING, b"")

    def receive(self, datagram: bytes) -> tuple[int, int, bytes] | None:
        """Return the sender, kind and body of a datagram, or None if it is not accepted."""
        data = self._signer.verify(datagram)
        if data is None or len(data) < HEADER_BYTES:
            self.refused_count += 1
            return None
        version, kind, sender, receiver, number, nonce, challenge, echo = struct.unpack_from(
            HEADER, data
        )
        peer = self.peers.get(sender) if version == VERSION and receiver == self._id else None
        if peer is None or (nonce == peer.nonce and number <= peer.number):
            self.refused_count += 1
            return None
        if nonce != peer.nonce:
            if echo != peer.own_challenge:
                if kind != GREETING:
                    self.refused_count += 1
                self._send_with_echo(sender, GREETING, b"", challenge)
                return None
            peer.nonce = nonce
            peer.own_challenge = self._random_bytes(NONCE_BYTES)
        peer.number, peer.challenge = number, challenge
        if echo == UNKNOWN:
            self.send(sender, GREETING, b"")  # the sender does not know this start yet
        return sender, kind, data[HEADER_BYTES:]

    def _send_with_echo(self, receiver: int, kind: int, body: bytes, echo: bytes) -> None:
        peer = self.peers[receiver]
        self._number += 1
        header = struct.pack(
            HEADER,
            VERSION,
            kind,
            self._id,
            receiver,
            self._number,
            self._nonce,
            peer.own_challenge,
            echo,
        )
        self._send(self._signer.sign(header + body), peer.address)
