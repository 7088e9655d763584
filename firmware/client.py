"""The client with which a computer reads and writes a cluster of microcontrollers.

    with Client("pico-cluster") as client:
        client.put("heating", "on")

It needs only the standard library. `device/protocol.py` describes the datagrams.
"""

import json
import math
import os
import socket
import threading
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Self

from firmware.device import protocol, settings
from firmware.device.protocol import Command, Item, Reply, Request, Result, Status
from firmware.device.store import MAX_KEYS
from raftpi.errors import ConfigurationError, Refused, Timeout, Unavailable, UsageError
from raftpi.raft.configuration import Timing
from raftpi.system.clock import now_us
from raftpi.system.durations import plain_number

CLIENT_FILE = "client.json"
# With the timing `wifi`, this is enough for three elections.
TIMEOUT_S = 10.0
STATUS_TIMEOUT_S = 2.0

Text = str | bytes


@dataclass(frozen=True, slots=True, kw_only=True)
class ClientSettings:
    """The content of client.json. `members[i]` is the IP address and port of member i + 1."""

    cluster: bytes
    members: list[tuple[str, int]]
    client_key: bytes
    timing: Timing


def load_client_settings(path: Path) -> ClientSettings:
    """Read client.json, given as the file or as its directory. Raises ConfigurationError."""
    if path.is_dir():
        path = path / CLIENT_FILE
    # `read_document` takes all that does not end like an object for cut short.
    with suppress(OSError, ValueError):
        if not isinstance(json.loads(path.read_bytes()), dict):
            raise ConfigurationError(
                f"{path}: the file is JSON, but not the object that setup writes"
            )
    try:
        document = settings.read_document(str(path))
        return ClientSettings(
            cluster=settings.parse_hex(document, "cluster", settings.CLUSTER_ID_BYTES),
            members=settings.parse_members(document),
            client_key=settings.parse_hex(document, "client_key", settings.SECRET_BYTES),
            timing=settings.parse_timing(document),
        )
    except settings.SettingsError as error:
        raise ConfigurationError(f"{path}: {error}") from None


class Client:
    """Finds the leader, and repeats each request until it is answered or `timeout_s` is over.

    `config` is client.json, its directory, or its content. Text is sent as UTF-8. Threads that
    share a client take turns. After Refused, Unavailable and UsageError nothing was changed. After
    Timeout a write may have taken effect, or may still do so.
    """

    def __init__(
        self, config: ClientSettings | Path | str, *, timeout_s: float = TIMEOUT_S
    ) -> None:
        if not isinstance(config, ClientSettings):
            config = load_client_settings(Path(config))
        if not 0 < timeout_s < math.inf:
            raise UsageError("the timeout must be above 0")
        self.members = config.members
        self.timeout_s = timeout_s
        self._heartbeat_us = config.timing.heartbeat_us
        self._signer = protocol.Signer(config.client_key)
        self._ids = range(1, len(self.members) + 1)
        self._nonces = dict.fromkeys(self._ids, bytes(protocol.NONCE_BYTES))
        self._leader = 0  # not known
        self._id = os.urandom(protocol.ID_BYTES)
        self._process_id = os.getpid()
        self._sequence = 0
        # A committed index, and the time until which it is recent enough for `after`.
        self._index = 0
        self._recent_until_us = 0
        self._lock = threading.Lock()
        self._socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the socket, after the call that another thread may be making."""
        with self._lock:
            self._socket.close()

    def get(self, key: Text) -> Item | None:
        """Return the item with this key, or None. The read is linearizable."""
        command = Command(operation=protocol.GET, key=_key(key))
        with self._lock:
            result = self._call(command, self._deadline_us())
        if result.code == protocol.MISSING:
            return None
        return Item(key=command.key, value=result.data, revision=result.revision)

    def items(self, prefix: Text = b"") -> list[Item]:
        """Return the items whose keys start with the prefix, ordered by key.

        A reply holds five items or more. Each reply is linearizable, but a write may come between
        two of them.
        """
        command = Command(
            operation=protocol.LIST, key=_bytes(prefix, "prefix", protocol.MAX_KEY_BYTES)
        )
        items: list[Item] = []
        with self._lock:
            deadline_us = self._deadline_us()
            while page := self._call(command, deadline_us).data:
                while page:
                    items.append(protocol.decode_item(page, 0))
                    page = page[len(protocol.encode_item(items[-1])) :]
                command = replace(command, value=items[-1].key)
        return items

    def put(self, key: Text, value: Text) -> int:
        """Set a key, and return its new revision. Raises Refused if the store is full."""
        return self.write(protocol.PUT, key, value).revision

    def delete(self, key: Text) -> int | None:
        """Delete a key. Return the log index of the deletion, or None if there is no such key."""
        return _revision_if_done(self.write(protocol.DELETE, key))

    def cas(self, key: Text, old: Text | None, new: Text) -> int | None:
        """Set a key if its value is `old`; None stands for no key. Return the revision, or None."""
        operation = protocol.CREATE if old is None else protocol.SWAP
        return _revision_if_done(self.write(operation, key, new, b"" if old is None else old))

    def write(self, operation: int, key: Text, value: Text = b"", expected: Text = b"") -> Result:
        """Make any write of `protocol`, once. The result's code is OK, MISSING or DIFFERENT."""
        command = Command(
            operation=operation,
            key=_key(key),
            value=_bytes(value, "value", protocol.MAX_VALUE_BYTES),
            expected=_bytes(expected, "expected value", protocol.MAX_VALUE_BYTES),
            client=self._id,
        )
        with self._lock:
            result = self._write(command, self._deadline_us())
        if result.code == protocol.FULL:
            raise Refused(f"the store is full: it has {MAX_KEYS} keys. Delete one first")
        if result.code in (protocol.TOO_OLD, protocol.SUPERSEDED):
            raise Timeout(
                "so many others wrote meanwhile that the cluster cannot tell whether this write "
                "has taken effect. Read the key to find out"
            )
        return result

    def status(self, timeout_s: float = STATUS_TIMEOUT_S) -> list[Status | None]:
        """Return the status from each address in `members`. None means no answer in time."""
        tag, command = os.urandom(protocol.ID_BYTES), Command(operation=protocol.STATUS)
        found: dict[int, Status] = {}
        with self._lock:
            deadline_us = self._deadline_us(timeout_s)
            while len(found) < len(self._ids) and now_us() < deadline_us:
                for member in self._ids - found.keys():
                    self._send(member, tag, command)
                for member, reply in self._replies(tag, self._resend_at_us(deadline_us)):
                    if reply.result.code == protocol.OK:
                        found[member] = protocol.decode_status(reply.result.data)
                    else:
                        self._send(member, tag, command)
                    if len(found) == len(self._ids):
                        break
        return [found.get(member) for member in self._ids]

    def _write(self, command: Command, deadline_us: int) -> Result:
        while True:
            # This read gives a recent `after`. If it fails, it is sure that nothing was changed.
            if now_us() > self._recent_until_us:
                self._call(Command(operation=protocol.GET, key=command.key), deadline_us)
            self._sequence += 1
            command = replace(command, sequence=self._sequence, after=self._index)
            result = self._call(command, deadline_us)
            # Only an unchanged key proves that no copy was applied: a network may double even a
            # datagram that was sent once.
            if result.code != protocol.TOO_OLD or result.revision > command.after:
                return result
            self._recent_until_us = 0

    def _call(self, command: Command, deadline_us: int) -> Result:
        """Return the leader's result. While no leader is known, ask all members at once."""
        tag = os.urandom(protocol.ID_BYTES)
        answered: set[int] = set()
        is_sent = False
        while now_us() < deadline_us:
            # Hints may go in a circle, so nobody is asked twice between two waits.
            asked: set[tuple[int, bytes]] = set()
            for member in [self._leader] if self._leader else self._ids:
                self._send(member, tag, command)
                asked.add((member, self._nonces[member]))
            is_sent = True
            for member, reply in self._replies(tag, self._resend_at_us(deadline_us)):
                answered.add(member)
                if reply.result.code not in (protocol.WRONG_NONCE, protocol.NOT_LEADER):
                    self._leader = member
                    self._index = reply.result.index
                    self._recent_until_us = now_us() + self._heartbeat_us
                    return reply.result
                hint = reply.leader if reply.result.code == protocol.NOT_LEADER else member
                if hint in self._ids and (hint, self._nonces[hint]) not in asked:
                    self._send(hint, tag, command)
                    asked.add((hint, self._nonces[hint]))
            self._leader = 0
        self._recent_until_us = 0
        raise self._failure(len(answered), may_have_written=is_sent and command.sequence > 0)

    def _failure(self, answered_count: int, *, may_have_written: bool) -> Exception:
        within = f"within {plain_number(self.timeout_s)} s"
        if may_have_written:
            # Even after NOT_LEADER: another copy may reach that member when it leads.
            return Timeout(f"no answer from a leader {within}: the write may have taken effect")
        if answered_count:
            return Unavailable(
                f"no leader answered {within}; nothing was changed. "
                "`python3 -m firmware status` says why",
                missing="quorum",
            )
        return Unavailable(
            f"no member answered {within}; nothing was changed. They are off, in another "
            "network, or have other addresses or keys",
            missing="connection",
        )

    def _deadline_us(self, timeout_s: float | None = None) -> int:
        if self._socket.fileno() < 0:
            raise UsageError("the client is closed")
        if self._process_id != os.getpid():
            # With the same id and sequence, the store would take two writes for one.
            raise UsageError("this client is the parent's: make a new client after a fork")
        return now_us() + round(1_000_000 * (self.timeout_s if timeout_s is None else timeout_s))

    def _resend_at_us(self, deadline_us: int) -> int:
        return min(now_us() + 2 * self._heartbeat_us, deadline_us)

    def _send(self, member: int, tag: bytes, command: Command) -> None:
        request = Request(tag=tag, nonce=self._nonces[member], command=command)
        # Without a route, for example, sending fails. That is a lost datagram like any other.
        with suppress(OSError):
            datagram = protocol.encode_request(self._signer, request)
            self._socket.sendto(datagram, self.members[member - 1])

    def _replies(self, tag: bytes, until_us: int) -> Iterator[tuple[int, Reply]]:
        """Yield each reply with this tag that arrives until then, and note its nonce.

        With it comes the id that `members` gives to its sender, which may not be the sender's own.
        """
        while (left_us := until_us - now_us()) > 0:
            self._socket.settimeout(left_us / 1_000_000)
            try:
                datagram, address = self._socket.recvfrom(protocol.MAX_DATAGRAM_BYTES + 1)
            except OSError:  # the time is over, or the system reports a closed port
                continue
            reply = protocol.decode_reply(self._signer, datagram)
            if reply is None or reply.tag != tag:
                continue
            member = self.members.index(address) + 1 if address in self.members else reply.member
            if member in self._ids:
                self._nonces[member] = reply.nonce
                yield member, reply


def _revision_if_done(result: Result) -> int | None:
    return result.revision if result.code == protocol.OK else None


def _key(key: Text) -> bytes:
    data = _bytes(key, "key", protocol.MAX_KEY_BYTES)
    if not data:
        raise UsageError("the key must not be empty")
    return data


def _bytes(text: object, name: str, limit_bytes: int) -> bytes:
    data = text.encode() if isinstance(text, str) else text
    if not isinstance(data, bytes):
        raise UsageError(f"the {name} must be str or bytes, not {type(text).__name__}")
    if len(data) > limit_bytes:
        raise Refused(f"the {name} has more than {limit_bytes} bytes, which is the limit")
    return data
