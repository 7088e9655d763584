"""Values by their keys, for more data than the memory of a small board holds."""

import os
from collections.abc import Iterator, KeysView, Mapping
from contextlib import ExitStack
from tempfile import TemporaryFile
from typing import IO

from raftpi.cli.key_spool import spool_directory

# Further values go to a temporary file.
KEPT_BYTES = 32 * 1024 * 1024


class SpooledValues(Mapping[bytes, bytes]):
    """A dictionary whose keys are all in memory, but only its first values."""

    def __init__(self, files: ExitStack) -> None:
        """`files` closes the temporary file."""
        self._files = files
        self._file: IO[bytes] | None = None
        self._kept_bytes = 0
        # A value, or its offset and size in the file.
        self._values: dict[bytes, bytes | tuple[int, int]] = {}

    def __setitem__(self, key: bytes, value: bytes) -> None:
        """Store a value. Raises OSError."""
        if self._kept_bytes + len(value) <= KEPT_BYTES:
            self._kept_bytes += len(value)
            self._values[key] = value
            return
        if self._file is None:
            file = TemporaryFile(dir=spool_directory())  # noqa: SIM115  # `files` closes it
            self._file = self._files.enter_context(file)
        self._values[key] = (self._file.seek(0, os.SEEK_END), len(value))
        self._file.write(value)

    def __getitem__(self, key: bytes) -> bytes:
        found = self._values[key]
        if isinstance(found, bytes):
            return found
        assert self._file is not None
        offset, size_bytes = found
        self._file.seek(offset)
        return self._file.read(size_bytes)

    def __contains__(self, key: object) -> bool:
        return key in self._values

    def __iter__(self) -> Iterator[bytes]:
        return iter(self._values)

    def __len__(self) -> int:
        return len(self._values)

    def keys(self) -> KeysView[bytes]:
        """Return the keys, in the order in which they were stored."""
        return self._values.keys()
