"""Where `raftpi list` collects its keys: in memory, or in a temporary file if they are many."""

from collections.abc import Iterable, Sequence
from contextlib import ExitStack

from raftpi.cli.key_spool import KeySpool, spool_directory
from raftpi.client.core.key_value_calls import Entry
from raftpi.client.core.list_calls import KeysInMemory, LeasedEntry
from raftpi.command import Item
from raftpi.coordination import KeyChange, LeasedKey

MEMORY_BYTES = 4 * 1024 * 1024
# What an `Entry` takes besides its key and value.
ENTRY_BYTES = 200


def without_lease(change: KeyChange, leased: set[bytes]) -> KeyChange:
    """Note in `leased` whether the key has a lease, and return it as one that a spool keeps."""
    if not isinstance(change, LeasedKey):
        leased.discard(change.key)
        return change
    leased.add(change.key)
    return KeyChange(key=change.key, value=change.value, revision=change.revision)


class KeysInMemoryOrFile:
    """The `ListedKeys` of the command. `files` closes the temporary files.

    `leased` has the keys that came with a lease.
    """

    def __init__(self, files: ExitStack) -> None:
        self._files = files
        self._keys: KeysInMemory | KeySpool = KeysInMemory()
        self._size_bytes = 0
        self.leased: set[bytes] = set()

    def clear(self) -> None:
        self.leased.clear()
        self._keys.clear()
        self._size_bytes = 0

    def extend(self, entries: Sequence[Entry]) -> None:
        self.leased.update(one.key for one in entries if isinstance(one, LeasedEntry))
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
        self._keys.take(without_lease(change, self.leased))

    def entries(self) -> Iterable[Entry | Item]:
        """Return the existing keys in their order."""
        return self._keys.entries() if isinstance(self._keys, KeysInMemory) else self._keys
