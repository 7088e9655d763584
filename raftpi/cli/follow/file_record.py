"""What `raftpi watch --file` remembers of a file, also after a restart.

A hidden file beside it has the same permissions, the time of the last reload as its time of
modification, and an `Origin`. If that cannot be written, all is still known until the command ends.
"""

import os
import stat
import time
from contextlib import suppress
from enum import Enum
from pathlib import Path
from typing import BinaryIO

from raftpi.system.durable_file import new_file, set_mode
from raftpi.system.permissions import Permissions, read_permissions, set_permissions

PRIVATE_MODE = 0o600


class Origin(Enum):
    """Where a followed file comes from. The value is the content of its record."""

    OWN = b""  # the command has written it, or has kept a copy
    FOUND = b"found"
    EQUAL = b"equal"  # it was found, and had the value of its key


def allow_running_script(descriptor: int, content: bytes) -> None:
    """If a new file begins with #!, let all run it who may read it."""
    if content.startswith(b"#!"):
        with suppress(OSError):  # on FAT, the options of the mount decide
            mode = stat.S_IMODE(os.fstat(descriptor).st_mode)
            set_mode(descriptor, mode | (mode & 0o444) >> 2)


class ReloadTime:
    """The time of the last reload, kept as the time of modification of a file if that exists."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._at_s = 0.0
        with suppress(OSError), _open_regular(path) as file:
            self._at_s = os.fstat(file.fileno()).st_mtime

    def note(self) -> None:
        """Remember that a reload runs now."""
        self._at_s = _calendar_time_s()
        self.save()

    def age_s(self) -> float:
        """Return the time since the last reload, or 0 if the clock was set back before it."""
        return max(0.0, _calendar_time_s() - self._at_s)

    def save(self) -> None:
        """Give the file the time again, after it was made anew."""
        with suppress(OSError):
            os.utime(self._path, (self._at_s, self._at_s), follow_symlinks=False)


class FollowedRecord:
    """The record of one file. Its methods raise no OSError, unless they say so."""

    def __init__(self, followed: Path) -> None:
        self._followed = followed
        self._path = followed.with_name(f".{followed.name}.follow")
        # While it is open, its permissions can be read after it was deleted.
        self._last_file: BinaryIO | None = None
        self._permissions: Permissions | None = None
        self.reload_time = ReloadTime(self._path)
        self.origin = Origin.FOUND
        with suppress(OSError, ValueError), _open_regular(self._path) as record:
            self._permissions = read_permissions(record.fileno())
            self.origin = Origin(record.read(16))

    def permissions(self) -> Permissions | None:
        """Return those of the file, or the last that it had, or None if it never existed.

        Raises OSError.
        """
        with suppress(FileNotFoundError):
            file = _open_regular(self._followed)
            self.close()
            self._last_file = file
        if self._last_file is not None:
            found = read_permissions(self._last_file.fileno())
            if found != self._permissions:
                self._permissions = found
                self._save(found)
        return self._permissions

    def note_permissions(self) -> None:
        """Remember the present permissions of the file."""
        with suppress(OSError):
            self.permissions()

    def note_origin(self, origin: Origin) -> None:
        """Remember this origin, and the present permissions of the file."""
        earlier, self.origin = self.origin, origin
        if origin != earlier and self._permissions is not None:
            self._save(self._permissions)
        self.note_permissions()

    def close(self) -> None:
        """Close the followed file."""
        if self._last_file is not None:
            self._last_file.close()
            self._last_file = None

    def _save(self, permissions: Permissions) -> None:
        with suppress(OSError), new_file(self._path, mode=PRIVATE_MODE) as record:
            set_permissions(record.fileno(), permissions)
            record.write(self.origin.value)
        self.reload_time.save()


def _calendar_time_s() -> float:
    return time.time()  # noqa: TID251  # the time of a file


def _open_regular(path: Path) -> BinaryIO:
    if not stat.S_ISREG(path.stat().st_mode):
        raise OSError(f"{path} is no regular file")
    return path.open("rb", buffering=0)
