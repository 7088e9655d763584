"""Stands in for `socket` and `select` of the rp2 port: one UDP socket that does not block.

Source: extmod/modlwip.c of MicroPython 1.26. Addresses are pairs of host and port.
"""

import errno
import random
import select
import socket as host
import struct

from firmware.unix import network, process
from firmware.unix.network import radio

AF_INET = 2
SOCK_DGRAM = 2
POLLIN = 1

Address = tuple[str, int]

_QUEUE_COUNT = 4
# The most that one Ethernet frame carries.
_FRAME_BYTES = 1472


class _Socket:
    def __init__(self) -> None:
        self.loss_percent = self.overflowed_count = 0
        self._queue: list[tuple[bytes, Address]] = []
        self._blocks = True
        self._port = 0
        self._bound_host = ""
        self._host = host.socket(host.AF_INET, host.SOCK_DGRAM)
        self._arrivals = select.poll()
        self._arrivals.register(self._host, select.POLLIN)
        process.poller.register(self._host, select.POLLIN)

    def bind(self, address: Address) -> None:
        if address[0] != network.NO_ADDRESS:
            process.refuse("only a socket that is bound to 0.0.0.0 has a stand-in")
        self._port = address[1]

    def setblocking(self, blocks: bool) -> None:
        self._blocks = blocks

    def sendto(self, data: bytes, address: Address) -> int:
        network.check_loopback(address[0])
        if not self._has_link():
            raise OSError(errno.EHOSTUNREACH)
        if radio.fault == "mute":
            raise OSError(-1)
        self._host.sendto(data, host.getaddrinfo(address[0], address[1])[0][-1])
        return len(data)

    def recvfrom(self, size_bytes: int) -> tuple[bytes, Address]:
        if self._blocks:
            process.refuse("only a socket that does not block has a stand-in")
        if not self._fill_queue():
            raise OSError(errno.EAGAIN)
        data, address = self._queue.pop(0)
        return data[:size_bytes], address

    def register(self, _socket: "_Socket", _events: int) -> None:
        """Do nothing: the one socket is also the one poll object."""

    def poll(self, timeout_ms: int) -> "list[tuple[_Socket, int]]":
        process.wait(0 if self._fill_queue() else timeout_ms)
        return [(self, POLLIN)] if self._fill_queue() else []

    def _has_link(self) -> bool:
        if radio.status() != network.STAT_GOT_IP:
            return False
        if not self._bound_host:
            self._bound_host = radio.address
            network.check_loopback(radio.address)
            try:
                self._host.bind(host.getaddrinfo(radio.address, self._port)[0][-1])
            except OSError as error:
                process.refuse(f"cannot use {radio.address}:{self._port}: {error}")
        return radio.address == self._bound_host

    def _fill_queue(self) -> bool:
        """Queue or drop all that has arrived, and return whether a datagram waits.

        This runs before a datagram is taken out, so it drops the same ones as lwIP, which
        decides on arrival.
        """
        hears = self._has_link() and radio.fault != "deaf"
        # Bounded, because a flood costs the chip no time in Python.
        for _ in range(512):
            if not self._arrivals.poll(0):
                break
            if not hears or random.randrange(100) < self.loss_percent:
                self._host.recv(1)
            elif len(self._queue) == _QUEUE_COUNT:
                self._host.recv(1)
                self.overflowed_count += 1
            else:
                data, sender = self._host.recvfrom(_FRAME_BYTES)
                port, a, b, c, d = struct.unpack_from(">HBBBB", sender, 2)
                self._queue.append((data, (f"{a}.{b}.{c}.{d}", port)))
        return bool(self._queue)


udp = _Socket()


def socket(family: int, kind: int) -> _Socket:
    if (family, kind) != (AF_INET, SOCK_DGRAM):
        process.refuse("only UDP over IPv4 has a stand-in")
    return udp


def poll() -> _Socket:
    return udp
