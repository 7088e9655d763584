"""Announce an address by ARP, and find another device that answers for it (RFC 5227)."""

import socket
import struct
from array import array
from contextlib import suppress
from ipaddress import IPv4Address

from raftpi.system import network

# Wi-Fi does not repeat a lost broadcast, so the pause begins short, and then doubles.
FIRST_PAUSE_S = 0.25
LONGEST_PAUSE_S = 10.0
# Another device is asked more often, and counts as gone when so many probes had no answer.
CONFLICT_PAUSE_S = 2.0
GONE_AFTER_PROBES = 5
# A flood of replies must not hold up the holder.
MOST_REPLIES_PER_STEP = 16

ETH_P_ARP = 0x0806
# Ethernet, IPv4, and the sizes of their addresses (RFC 826).
HEAD = struct.pack("!HHBB", 1, 0x0800, 6, 4)
# The head, the operation, and the MAC and IPv4 address of the sender and of the target.
PACKET = struct.Struct("!6sH6s4s6s4s")
OPERATION_OFFSET = 6
SENDER_ADDRESS_OFFSET = 14
REQUEST = 1
REPLY = 2
BROADCAST_MAC = bytes.fromhex("ffffffffffff")
UNKNOWN_MAC = bytes.fromhex("000000000000")
NO_ADDRESS = IPv4Address("0.0.0.0")

# Classic BPF; see socket(7).
SO_ATTACH_FILTER = 26
INSTRUCTION = struct.Struct("HBBI")  # code, steps to skip if true and if false, argument
PROGRAM = struct.Struct("HP")  # number of instructions, pointer to them
LOAD_16_BITS = 0x28
LOAD_32_BITS = 0x20
SKIP_IF_EQUAL = 0x15
ACCEPT_BYTES = 0x06


class Arp:
    """The announcements and probes for an address that this board has.

    Nothing waits for a packet: the replies to a probe are read in a later step.
    `other_device` is the MAC address of another device that answers for the address.
    """

    def __init__(self, address: IPv4Address) -> None:
        self.other_device: str | None = None
        self._address = address
        self._socket: socket.socket | None = None
        self._pause_s = FIRST_PAUSE_S
        self._announce_at_s = 0.0
        self._probe_at_s = 0.0
        self._unanswered_probes = 0

    def begin(self, now_s: float) -> None:
        """Announce and probe in the next step, and a few times soon after it."""
        self._pause_s = FIRST_PAUSE_S
        self._announce_at_s = now_s
        self._probe_at_s = now_s

    def step(self, interface: str, now_s: float) -> None:
        """Read the replies, and send what is due. A packet that cannot be sent counts as lost."""
        with suppress(OSError):  # the link has just gone, or its queue is full
            if self._socket is None:
                self._socket = open_socket(self._address)
            self._read_replies(self._socket, interface, now_s)
            # The probe is first, because some devices give up their address at an announcement.
            if now_s >= self._probe_at_s:
                self._probe(self._socket, interface, now_s)
            if now_s >= self._announce_at_s:
                self._announce(self._socket, interface, now_s)

    def end(self) -> None:
        """Forget all replies, also the unread ones: from now on another board may answer."""
        self.other_device = None
        if self._socket is not None:
            self._socket.close()
            self._socket = None

    def _read_replies(self, link: socket.socket, interface: str, now_s: float) -> None:
        for _ in range(MOST_REPLIES_PER_STEP):
            try:
                packet, (received_on, *_) = link.recvfrom(PACKET.size)
            except BlockingIOError:
                return
            sender = replying_mac(packet, self._address)
            if sender is not None and received_on == interface and not _is_own(sender):
                self._note_reply(sender.hex(":"), now_s)

    def _note_reply(self, device: str, now_s: float) -> None:
        if self.other_device is None:
            self.other_device = device
            self._probe_at_s = now_s + CONFLICT_PAUSE_S
        # Of two other devices, the same one is named for as long as it answers.
        if device == self.other_device:
            self._unanswered_probes = 0

    def _probe(self, link: socket.socket, interface: str, now_s: float) -> None:
        if self._unanswered_probes >= GONE_AFTER_PROBES:
            self.other_device = None
        if self.other_device is None:
            self._probe_at_s = now_s + self._pause_s
        else:
            self._probe_at_s = now_s + CONFLICT_PAUSE_S
        self._unanswered_probes += 1
        self._request(link, interface, sender=NO_ADDRESS)

    def _announce(self, link: socket.socket, interface: str, now_s: float) -> None:
        self._announce_at_s = now_s + self._pause_s
        self._pause_s = min(2 * self._pause_s, LONGEST_PAUSE_S)
        self._request(link, interface, sender=self._address)

    def _request(self, link: socket.socket, interface: str, sender: IPv4Address) -> None:
        mac = network.mac(interface)
        if mac is None:
            return
        packet = PACKET.pack(HEAD, REQUEST, mac, sender.packed, UNKNOWN_MAC, self._address.packed)
        link.sendto(packet, (interface, ETH_P_ARP, 0, 0, BROADCAST_MAC))


def replying_mac(packet: bytes, address: IPv4Address) -> bytes | None:
    """Return the sender's MAC address if the packet is an ARP reply for `address`.

    An announcement does not count, because it may be a late one of the previous holder.
    """
    if len(packet) < PACKET.size:
        return None
    head, operation, mac, sender, _, _ = PACKET.unpack_from(packet)
    if head == HEAD and operation == REPLY and sender == address.packed:
        return bytes(mac)
    return None


def _is_own(mac: bytes) -> bool:
    """Linux answers for an address on each of the board's interfaces in the same network."""
    return any(network.mac(name) == mac for name in network.interface_names())


def open_socket(address: IPv4Address) -> socket.socket:
    """Return a socket for which the kernel drops all but the ARP replies for `address`."""
    drop = INSTRUCTION.pack(ACCEPT_BYTES, 0, 0, 0)
    instructions = [
        INSTRUCTION.pack(LOAD_16_BITS, 0, 0, OPERATION_OFFSET),
        INSTRUCTION.pack(SKIP_IF_EQUAL, 1, 0, REPLY),
        drop,
        INSTRUCTION.pack(LOAD_32_BITS, 0, 0, SENDER_ADDRESS_OFFSET),
        INSTRUCTION.pack(SKIP_IF_EQUAL, 1, 0, int(address)),
        drop,
        INSTRUCTION.pack(ACCEPT_BYTES, 0, 0, PACKET.size),
    ]
    code = array("B", b"".join(instructions))
    pointer, _ = code.buffer_info()
    kind = socket.SOCK_DGRAM | socket.SOCK_NONBLOCK
    link = socket.socket(socket.AF_PACKET, kind, socket.htons(ETH_P_ARP))
    # Without the filter it works too, but a busy network can crowd out the replies.
    with suppress(OSError):
        program = PROGRAM.pack(len(instructions), pointer)
        link.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, program)
    return link
