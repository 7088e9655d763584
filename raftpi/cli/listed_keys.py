"""Where `raftpi list` collects its keys: in memory, or in a temporary file if they are many."""

from collections.abc import Iterable, Sequence
from contextlib import ExitStack

from raftpi.cli.key_spool import KeySpool, spool_directory
from raftpi.client.core.key_value_calls import Entry
from raftpi.client.core.list_calls import KeysInMemory
from raftpi.command import Item
from raftpi.coordination import KeyChange

MEMORY_BYTES = 4 * 1024 * 1024
# What an `Entry` takes besides its key and value.
ENTRY_BYTES = 200


class KeysInMemoryOrFile:
    """The `ListedKeys` of the command. `files` closes the temporary files."""

    def __init__(self, files: ExitStack) -> None:
        self._files = files
        self._keys: KeysInMemory | KeySpool = KeysInMemory()
        self._size_bytes = 0

    def clear(self) -> None:
        self._keys.clear()
        self._size_bytes = 0

    def extend(self, entries: Sequence[Entry]) -> None:
        if isinstance(self._keys, KeysInMemory):
            self._keys.extend(entries)
            self._size_bytes += sum(len(one.key) + len(one.value) + ENTRY_BYTES for one in entries)
            if self._size_bytes <= MEMORY_BYTES:
                return
            entries = self._keys.entries()
            self._keys = self._files.enter_context(KeySpool(spool_directory()))
        for entry in entries:
            self._keys.take(KeyChange(key=entry.key, value=entry.value, revision=entry.revision))

    def take(self, change: KeyChange) -> None:
        self._keys.take(change)

    def entries(self) -> Iterable[Entry | Item]:
        """Return the existing keys in their order."""
        return self._keys.entries() if isinstance(self._keys, KeysInMemory) else self._keys
