"""Output to a name that a user gives, which may stand for an open descriptor or a pipe."""

import io
import os
import re
import stat
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO, BinaryIO

from raftpi.system.portable import sync_file

# As many as Linux follows, see path_resolution(7).
LINK_COUNT = 40
_DESCRIPTOR = re.compile(r"(?:/dev|/proc/(\d+)(?:/task/\d+)?)/fd/(\d{1,9})", re.ASCII)


def open_stream(name: str) -> BinaryIO | None:
    """Open a name like /dev/stdout or /dev/fd/3, or a named pipe. Return None for other names.

    Opening /dev/stdout in the usual way would empty the file behind `>>`. Raises OSError.
    """
    path = Path(name)
    with naming(name):
        for _ in range(LINK_COUNT):
            path = Path(os.path.realpath(path.parent), path.name)
            if found := _DESCRIPTOR.fullmatch(str(path)):
                if found[1] is None or found[1] == Path("/proc/self").readlink().name:
                    return os.fdopen(os.dup(int(found[2])), "wb")
                return path.open("ab")
            if not path.is_symlink():
                break
            path = path.parent / path.readlink()
        try:
            is_pipe = stat.S_ISFIFO(Path(name).stat().st_mode)  # also finds a loop of links
        except (FileNotFoundError, NotADirectoryError):
            return None
        return path.open("wb") if is_pipe else None


def write_output(name: str, text: str) -> None:
    """Write text as UTF-8 to a file or a stream. Raises OSError."""
    with naming(name), open_stream(name) or Path(name).open("wb") as file:
        file.write(text.encode())
        sync_stream(file)


def sync_stream(stream: IO[bytes]) -> bool:
    """Flush a stream. If it leads to a regular file, sync that and return True. Raises OSError."""
    stream.flush()
    try:
        descriptor = stream.fileno()
    except io.UnsupportedOperation:
        return False
    is_file = stat.S_ISREG(os.fstat(descriptor).st_mode)
    if is_file:
        sync_file(descriptor)
    return is_file


@contextmanager
def naming(name: str) -> Iterator[None]:
    """Add this name to an OSError that names no file, as those of `write` and `fsync`."""
    try:
        yield
    except OSError as error:
        error.filename = error.filename or name
        raise
