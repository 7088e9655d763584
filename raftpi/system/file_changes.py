"""When a running process must read a file again, such as one of keys, rights or tokens."""

from pathlib import Path
from typing import NamedTuple


class FileVersion(NamedTuple):
    """The state of a file. `content` stays the same through `chmod`, `chown` and a rename."""

    content: tuple[int, ...]
    attributes: tuple[int, ...]


def file_version(path: Path | None) -> FileVersion | None:
    """Return what differs after each change of a file, or None if it cannot be found.

    `chmod` and `chown` are changes too, because they can repair a file.
    """
    if path is None:
        return None
    try:
        found = path.stat()
    except OSError:
        return None
    # The times alone are too coarse for two changes in quick succession.
    return FileVersion(
        content=(found.st_mtime_ns, found.st_ino, found.st_size),
        attributes=(found.st_ctime_ns, found.st_mode, found.st_uid, found.st_gid),
    )


def content_version(path: Path) -> tuple[int, ...] | None:
    """Return what changes with the content of a file, or None if it cannot be found."""
    version = file_version(path)
    return None if version is None else version.content


def is_deleted(error: Exception) -> bool:
    """Return whether a file could not be read because it does not exist."""
    return isinstance(error.__cause__, FileNotFoundError)


class FileChanges:
    """Tells whether files have changed. Create it before they are read for the first time."""

    def __init__(self, *paths: Path | None) -> None:
        self._paths = paths
        self._versions = list(map(file_version, paths))

    def take(self) -> bool:
        """Return whether the files must be read again. The caller then does so."""
        before, self._versions = self._versions, list(map(file_version, self._paths))
        return before != self._versions

    def failed(self, error: Exception) -> None:
        """Note that reading failed. An error of the system may end although no file changes."""
        if isinstance(error.__cause__, OSError):
            self._versions = []
