"""The datagrams between a computer and a member, and the signature of all datagrams.

    request   version, REQUEST, tag, nonce, command, signature
    reply     version, REPLY, tag, nonce, member, leader, result, signature

The computer chooses a random tag for each call, and the reply repeats it. The member chooses a
random nonce at each start. A member serves a datagram like this (`decode_request`, then
`encode_reply` to the sender):

1. The signature or the format is wrong: count it, and do not answer.
2. The request names another nonce: answer WRONG_NONCE, and do nothing else.
3. STATUS: answer OK, with `encode_status` as data. Any member does, also before the founding.
4. This member does not lead: answer NOT_LEADER.
5. GET and LIST: confirm the leadership, wait until the read index is applied, answer `Store.read`.
6. A write: answer `Store.look` if that has a result. Else propose `encode_command`, unless the
   same client and sequence wait in the log already, and answer what `Store.apply` returns for it.

A member may drop any request, as when it is busy or stops leading: the computer repeats it.
"""

import hashlib
import struct
from dataclasses import dataclass

VERSION = 1
# Kinds of datagrams. Those below REQUEST are between members.
REQUEST = 128
REPLY = 129

MAX_DATAGRAM_BYTES = 639
SIGNATURE_BYTES = 16
NONCE_BYTES = 8
ID_BYTES = 8  # of a tag and of a client id
MAX_KEY_BYTES = 32
MAX_VALUE_BYTES = 64

# Operations. Those from PUT on are writes.
STATUS = 0
GET = 1
LIST = 2
PUT = 3
DELETE = 4
SWAP = 5  # put, if the key has the expected value
CREATE = 6  # put, if the key does not exist

# Codes of results.
OK = 0
MISSING = 1  # there is no such key
DIFFERENT = 2  # the key exists, and SWAP or CREATE expected something else
FULL = 3  # there is no room for a new key
SUPERSEDED = 4  # the client has made a later write
TOO_OLD = 5  # the store may have forgotten this write, so it does not apply it
NOT_LEADER = 6
WRONG_NONCE = 7

_REQUEST = "<BB8s8s"
_COMMAND = "<B8sIQBBB"
_REPLY = "<BB8s8sBBBQQ"
_ITEM = "<QBB"
_ITEM_HEAD_BYTES = struct.calcsize(_ITEM)
_STATUS = "<BBBBQQQQIII16s16s"
_SHA256_BLOCK_BYTES = 64

MAX_COMMAND_BYTES = struct.calcsize(_COMMAND) + MAX_KEY_BYTES + 2 * MAX_VALUE_BYTES
MAX_ITEM_BYTES = _ITEM_HEAD_BYTES + MAX_KEY_BYTES + MAX_VALUE_BYTES
MAX_DATA_BYTES = MAX_DATAGRAM_BYTES - SIGNATURE_BYTES - struct.calcsize(_REPLY)


class Signer:
    """Signs with HMAC-SHA256 (RFC 2104), cut to 16 bytes. The key has at most 64 bytes."""

    def __init__(self, key: bytes) -> None:
        block = key + bytes(_SHA256_BLOCK_BYTES - len(key))
        self._inner_key = bytes([byte ^ 0x36 for byte in block])
        self._outer_key = bytes([byte ^ 0x5C for byte in block])

    def sign(self, data: bytes) -> bytes:
        """Return the datagram: the data, followed by its signature."""
        return data + self._signature(data)

    def verify(self, datagram: bytes) -> bytes | None:
        """Return the data of a datagram, or None if its length or its signature is wrong."""
        if not SIGNATURE_BYTES < len(datagram) <= MAX_DATAGRAM_BYTES:
            return None
        data = datagram[:-SIGNATURE_BYTES]
        # No early end: the time must not show how many bytes are right.
        difference = 0
        for position, byte in enumerate(self._signature(data)):
            difference |= byte ^ datagram[len(data) + position]
        return None if difference else data

    def _signature(self, data: bytes) -> bytes:
        inner = hashlib.sha256(self._inner_key)
        inner.update(data)
        return hashlib.sha256(self._outer_key + inner.digest()).digest()[:SIGNATURE_BYTES]


@dataclass(frozen=True, slots=True, kw_only=True)
class Command:
    """What a computer asks for. For LIST, `key` is a prefix and `value` the last key already seen.

    `client` and `sequence` name a write. `after` is a committed index that the client learned
    before it first sent this write.
    """

    operation: int
    key: bytes = b""
    value: bytes = b""
    expected: bytes = b""
    client: bytes = b""
    sequence: int = 0
    after: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class Result:
    """The answer to a command. `store.py` says what `index` and `revision` are for each."""

    code: int
    index: int = 0
    revision: int = 0
    data: bytes = b""


@dataclass(frozen=True, slots=True, kw_only=True)
class Request:
    """A command for the member that has this nonce."""

    tag: bytes
    nonce: bytes
    command: Command


@dataclass(frozen=True, slots=True, kw_only=True)
class Reply:
    """A result, with the id and nonce of its sender. `leader` is 0 if the sender knows none."""

    tag: bytes
    nonce: bytes
    member: int
    leader: int
    result: Result


@dataclass(frozen=True, slots=True, kw_only=True)
class Item:
    """A key, its value, and the log index of its last write."""

    key: bytes
    value: bytes
    revision: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Status:
    """What a member says about itself.

    `led` is the name of a state in raftpi/health/status_led.py. `role` is the value of a `Role`,
    or "founding" while the member has no log. `refused_count` counts datagrams.
    """

    id: int
    led: str
    role: str
    term: int
    leader: int
    commit_index: int
    applied_index: int
    snapshot_index: int
    in_doubt: bool
    key_count: int
    free_heap_bytes: int
    uptime_s: int
    refused_count: int


def encode_command(command: Command) -> bytes:
    """Return the bytes of a command, for a request and for a log entry."""
    key, value, expected = command.key, command.value, command.expected
    head = (command.operation, command.client, command.sequence, command.after)
    sizes = (len(key), len(value), len(expected))
    return struct.pack(_COMMAND, *(head + sizes)) + key + value + expected


def decode_command(data: bytes) -> Command | None:
    """Return the command in these bytes, or None if they are not a valid one."""
    key_at = struct.calcsize(_COMMAND)
    if len(data) < key_at:
        return None
    operation, client, sequence, after, key_bytes, value_bytes, expected_bytes = struct.unpack_from(
        _COMMAND, data
    )
    value_at = key_at + key_bytes
    expected_at = value_at + value_bytes
    if (
        operation > CREATE
        or len(data) != expected_at + expected_bytes
        or key_bytes > MAX_KEY_BYTES
        or max(value_bytes, expected_bytes) > MAX_VALUE_BYTES
        or (key_bytes == 0 and operation not in (STATUS, LIST))
        or (operation >= PUT and not any(client))  # zeros mark a free slot of the store
    ):
        return None
    return Command(
        operation=operation,
        key=data[key_at:value_at],
        value=data[value_at:expected_at],
        expected=data[expected_at:],
        client=client,
        sequence=sequence,
        after=after,
    )


def encode_request(signer: Signer, request: Request) -> bytes:
    """Return the signed datagram of a request."""
    head = struct.pack(_REQUEST, VERSION, REQUEST, request.tag, request.nonce)
    return signer.sign(head + encode_command(request.command))


def decode_request(signer: Signer, datagram: bytes) -> Request | None:
    """Return the request in a datagram, or None if its signature or format is wrong."""
    data = _verified(signer, datagram, REQUEST, _REQUEST)
    if data is None:
        return None
    _, _, tag, nonce = struct.unpack_from(_REQUEST, data)
    command = decode_command(data[struct.calcsize(_REQUEST) :])
    return None if command is None else Request(tag=tag, nonce=nonce, command=command)


def encode_reply(signer: Signer, reply: Reply) -> bytes:
    """Return the signed datagram of a reply."""
    result = reply.result
    head = (VERSION, REPLY, reply.tag, reply.nonce, reply.member, reply.leader)
    numbers = (result.code, result.index, result.revision)
    return signer.sign(struct.pack(_REPLY, *(head + numbers)) + result.data)


def decode_reply(signer: Signer, datagram: bytes) -> Reply | None:
    """Return the reply in a datagram, or None if its signature or format is wrong."""
    data = _verified(signer, datagram, REPLY, _REPLY)
    if data is None:
        return None
    _, _, tag, nonce, member, leader, code, index, revision = struct.unpack_from(_REPLY, data)
    result = Result(code=code, index=index, revision=revision, data=data[struct.calcsize(_REPLY) :])
    return Reply(tag=tag, nonce=nonce, member=member, leader=leader, result=result)


def _verified(signer: Signer, datagram: bytes, kind: int, head: str) -> bytes | None:
    data = signer.verify(datagram)
    if data is None or len(data) < struct.calcsize(head) or data[0] != VERSION or data[1] != kind:
        return None
    return data


def encode_item(item: Item) -> bytes:
    """Return the bytes of an item, for the answer to LIST and for the store's buffer."""
    return struct.pack(_ITEM, item.revision, len(item.key), len(item.value)) + item.key + item.value


def decode_item(data: bytes | bytearray, at: int) -> Item:
    """Return the item that starts at this position."""
    revision, key_bytes, value_bytes = struct.unpack_from(_ITEM, data, at)
    key_at = at + _ITEM_HEAD_BYTES
    value_at = key_at + key_bytes
    key, value = data[key_at:value_at], data[value_at : value_at + value_bytes]
    return Item(key=bytes(key), value=bytes(value), revision=revision)


def item_key(data: bytes | bytearray, at: int) -> bytes:
    """Return only the key of the item that starts at this position, which is much faster."""
    key_at = at + _ITEM_HEAD_BYTES
    return bytes(data[key_at : key_at + data[key_at - 2]])


def encode_status(status: Status) -> bytes:
    """Return the data of the answer to STATUS."""
    small = (status.id, status.leader, int(status.in_doubt), status.key_count)
    log = (status.term, status.commit_index, status.applied_index, status.snapshot_index)
    counts = (status.free_heap_bytes, status.uptime_s, status.refused_count & 0xFFFFFFFF)
    names = (status.led.encode(), status.role.encode())
    return struct.pack(_STATUS, *(small + log + counts + names))


def decode_status(data: bytes) -> Status:
    """Return the status in the answer to STATUS."""
    fields = struct.unpack_from(_STATUS, data)
    return Status(
        id=fields[0],
        leader=fields[1],
        in_doubt=bool(fields[2]),
        key_count=fields[3],
        term=fields[4],
        commit_index=fields[5],
        applied_index=fields[6],
        snapshot_index=fields[7],
        free_heap_bytes=fields[8],
        uptime_s=fields[9],
        refused_count=fields[10],
        led=fields[11].rstrip(b"\0").decode(),
        role=fields[12].rstrip(b"\0").decode(),
    )
