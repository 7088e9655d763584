"""Replaces a file so that a power cut leaves either the old or the new one, never neither.

The new content must be synced before the rename, and the directory after it: without the second
sync, the old file may be back after a power cut (fsync(2)). `raftpi.storage` has its own functions
for the files of the log, because those also run on simulated disks.
"""

import errno
import os
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import BinaryIO

from raftpi.system.portable import sync_file

# How file systems such as FAT and network drives say that they do not have an operation.
_UNSUPPORTED = (errno.EINVAL, errno.ENOSYS, errno.ENOTSUP, errno.EPERM, errno.EACCES)
# So many characters of a name leave room for the rest of the temporary name, in 255 bytes.
_NAME_CHARACTERS = 48


def replace_file(
    path: Path, data: bytes, *, mode: int | None = None, owner: tuple[int, int] | None = None
) -> None:
    """Replace or create the file, and return when this is on disk. Raises OSError.

    `mode`, `owner`: see `new_file`.
    """
    with new_file(path, mode=mode, owner=owner) as file:
        file.write(data)


@contextmanager
def new_file(
    path: Path,
    *,
    mode: int | None = None,
    owner: tuple[int, int] | None = None,
    rename: Callable[[Path], object] | None = None,
    must_sync_name: bool = True,
) -> Iterator[BinaryIO]:
    """Open a file that replaces `path` at the end of the block, and is on disk then.

    An exception in the block deletes it. Raises OSError. `owner` is (uid, gid). At no time can
    anyone read the content who may not read the finished file. Without `mode`, the file has the
    usual one for new files, as the umask allows; see also `set_mode`. `rename` gives the finished
    file another name than `path`, in the same directory. Without `must_sync_name`, it is no error
    if the directory has no sync or may not be read, as on some network drives.
    """
    temporary = path.with_name(f".{path.name[:_NAME_CHARACTERS]}.{os.urandom(8).hex()}")
    flags = os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC
    try:
        fd = os.open(temporary, flags, 0o666 if mode is None else 0o600)
    except OSError as error:
        error.filename = str(path)  # the temporary name means nothing to the user
        raise
    try:
        with os.fdopen(fd, "w+b") as file:
            if owner is not None:
                os.fchown(fd, *owner)
            if mode is not None:
                set_mode(fd, mode)
            yield file
            file.flush()
            sync_file(fd)
        if rename is None:
            temporary.replace(path)
        else:
            rename(temporary)
    except BaseException as error:
        temporary.unlink(missing_ok=True)
        if isinstance(error, OSError):
            error.filename = str(path)  # errors of `write` and `fsync` name no file
        raise
    if must_sync_name:
        sync_directory(path.parent)
    else:
        sync_directory_if_possible(path.parent)


def rename_to_free(path: Path, names: Iterable[str]) -> Path:
    """Give a file the first of these names that no other file has, and return its new path.

    Without hard links, as on FAT, a file that gets the same name at the same moment is replaced.
    Raises OSError.
    """
    for target in map(path.with_name, names):
        try:
            os.link(path, target)  # unlike a rename, this never replaces a file
        except FileExistsError:
            continue
        except OSError as error:
            if error.errno not in _UNSUPPORTED:
                raise
            if os.path.lexists(target):
                continue
            return path.replace(target)
        path.unlink()
        return target
    raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST))


def set_mode(descriptor: int, mode: int) -> None:
    """Set the permissions of a file. Raises OSError.

    On a file system without permissions, like FAT, the options of the mount decide. That is no
    error if they allow at least as much. A caller that writes a secret must look at the result.
    """
    try:
        os.fchmod(descriptor, mode)
    except OSError as error:
        if error.errno not in _UNSUPPORTED or mode & ~os.fstat(descriptor).st_mode:
            raise


def sync_directory_if_possible(path: Path) -> None:
    """Sync a directory, unless it has no sync or may not be read. Raises OSError."""
    try:
        sync_directory(path)
    except OSError as error:
        if error.errno not in _UNSUPPORTED:
            raise


def sync_directory(path: Path) -> None:
    """Make the names in a directory durable. Raises OSError."""
    try:
        directory = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            sync_file(directory)
        finally:
            os.close(directory)
    except OSError as error:
        error.filename = str(path)
        raise
