"""The state machine: 48 keys, and the last write of each of the 32 most recent clients.

All state is in one buffer, which is also the snapshot. It has three parts:

    head      the highest index of a forgotten write, and the index of the last deletion
    keys      one slot for each item; a slot with the revision 0 is free
    clients   one slot for each last write: its client, its sequence, and its result

A write is applied once (thesis 6.3), but a client needs no log entry to register. If an earlier
copy of a write was applied, its index is above the write's `after`. So a client that has no slot is
new as long as nothing above `after` has been forgotten. Otherwise the write is TOO_OLD.
"""

import struct

from firmware.device import protocol
from firmware.device.protocol import Command, Item, Result

MAX_KEYS = 48
MAX_CLIENTS = 32

_INDEX = "<Q"
_CLIENT = "<8sIBQQ"
_FORGOTTEN_AT = 0
_DELETED_AT = 8
_KEYS_AT = 16
_KEY_SLOT_BYTES = protocol.MAX_ITEM_BYTES
_CLIENTS_AT = _KEYS_AT + MAX_KEYS * _KEY_SLOT_BYTES
IMAGE_BYTES = _CLIENTS_AT + MAX_CLIENTS * struct.calcsize(_CLIENT)
_KEY_SLOTS = range(_KEYS_AT, _CLIENTS_AT, _KEY_SLOT_BYTES)
_CLIENT_SLOTS = range(_CLIENTS_AT, IMAGE_BYTES, struct.calcsize(_CLIENT))


class Store:
    """Keys and values, changed only by committed entries. It does no I/O.

    `image` is the whole state, always IMAGE_BYTES long and all zero at first. To take a snapshot,
    write it out. To load one, read a file into it. The next `apply` changes it.
    """

    def __init__(self) -> None:
        self.image = bytearray(IMAGE_BYTES)

    def key_count(self) -> int:
        """Return the number of keys in use."""
        return sum(1 for at in _KEY_SLOTS if self._index(at))

    def get(self, key: bytes) -> Item | None:
        """Return the item with this key, or None."""
        at = self._key_slot(key)
        return protocol.decode_item(self.image, at) if at else None

    def read(self, applied_index: int, command: Command) -> Result:
        """Answer GET or LIST. The result has `applied_index`, which the client uses as `after`.

        LIST gives as many items as fit into a reply, ordered by key. No item means the end.
        """
        if command.operation == protocol.LIST:
            page = self._page(command.key, command.value)
            return Result(code=protocol.OK, index=applied_index, data=page)
        item = self.get(command.key)
        if item is None:
            return Result(code=protocol.MISSING, index=applied_index)
        return Result(
            code=protocol.OK, index=applied_index, revision=item.revision, data=item.value
        )

    def look(self, command: Command) -> Result | None:
        """Return the result of a write that needs no log entry, or None if it must be proposed.

        It changes nothing. No later entry can make such a write take effect, so the result is
        right even if this store is behind. With TOO_OLD, `revision` is an index after which the key
        has not changed. If that is not above `after`, no copy of the write has had any effect.
        """
        at = self._client_slot(command.client)
        if at:
            _, sequence, code, index, revision = struct.unpack_from(_CLIENT, self.image, at)
            if command.sequence == sequence:
                return Result(code=code, index=index, revision=revision)
            if command.sequence < sequence:
                return Result(code=protocol.SUPERSEDED, index=index)
        elif command.after < self._index(_FORGOTTEN_AT):
            revision = self._index(self._key_slot(command.key) or _DELETED_AT)
            return Result(
                code=protocol.TOO_OLD, index=self._index(_FORGOTTEN_AT), revision=revision
            )
        return None

    def apply(self, index: int, command: Command) -> Result:
        """Apply the write of the committed entry at `index`, unless `look` has a result for it.

        The result has the index of the entry that decided it. Its revision is that index if the
        write took effect, else that of the key, and 0 if there is no such key.
        """
        result = self.look(command)
        if result is None:
            code, revision = self._write(index, command)
            at = self._client_slot(command.client) or self._forget_oldest_client()
            last_write = (command.client, command.sequence, code, index, revision)
            struct.pack_into(_CLIENT, self.image, at, *last_write)
            result = Result(code=code, index=index, revision=revision)
        return result

    def _write(self, index: int, command: Command) -> tuple[int, int]:
        """Change the key if the command allows it, and return the code and the revision."""
        operation = command.operation
        at = self._key_slot(command.key)
        if at:
            old = protocol.decode_item(self.image, at)
            differs = operation == protocol.SWAP and old.value != command.expected
            if differs or operation == protocol.CREATE:
                return protocol.DIFFERENT, old.revision
        elif operation in (protocol.DELETE, protocol.SWAP):
            return protocol.MISSING, 0
        else:
            at = self._free_key_slot()
            if not at:
                return protocol.FULL, 0
        data = b""
        if operation == protocol.DELETE:
            struct.pack_into(_INDEX, self.image, _DELETED_AT, index)
        else:
            data = protocol.encode_item(Item(key=command.key, value=command.value, revision=index))
        self.image[at : at + _KEY_SLOT_BYTES] = data + bytes(_KEY_SLOT_BYTES - len(data))
        return protocol.OK, index

    def _page(self, prefix: bytes, last_key: bytes) -> bytes:
        keys = [(protocol.item_key(self.image, at), at) for at in _KEY_SLOTS]
        page = b""
        for key, at in sorted(keys):
            if key > last_key and key.startswith(prefix):
                data = protocol.encode_item(protocol.decode_item(self.image, at))
                if len(page) + len(data) > protocol.MAX_DATA_BYTES:
                    break
                page += data
        return page

    def _forget_oldest_client(self) -> int:
        """Return the slot with the lowest index. One that was never used has the index 0."""
        index, at = min(
            (struct.unpack_from(_CLIENT, self.image, at)[3], at) for at in _CLIENT_SLOTS
        )
        struct.pack_into(_INDEX, self.image, _FORGOTTEN_AT, index)
        return at

    # A slot is named by its position in the image. 0 means that there is none.

    def _key_slot(self, key: bytes) -> int:
        for at in _KEY_SLOTS:
            if protocol.item_key(self.image, at) == key:
                return at
        return 0

    def _free_key_slot(self) -> int:
        return self._key_slot(b"")

    def _client_slot(self, client: bytes) -> int:
        for at in _CLIENT_SLOTS:
            if self.image[at : at + protocol.ID_BYTES] == client:
                return at
        return 0

    def _index(self, at: int) -> int:
        index: int = struct.unpack_from(_INDEX, self.image, at)[0]
        return index
