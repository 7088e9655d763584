"""Reads the files of a directory as keys, for `raftpi import DIR`."""

import os
from collections.abc import Iterator
from pathlib import Path

from raftpi.cli.output import shown
from raftpi.command import Item
from raftpi.errors import Refused, UsageError


def files_in(directory: Path) -> list[Path]:
    """Return the files in a directory and its subdirectories, without names that begin with a dot.

    Raises UsageError if there is no file, or a symbolic link or another special file. Raises
    OSError for a directory that cannot be read, because its keys would seem to have no files.
    """
    files, directories = [], [directory]
    while directories:
        with os.scandir(directories.pop()) as entries:
            for entry in entries:
                if is_left_out(os.fsencode(entry.name)):
                    continue
                path = Path(entry.path)
                if entry.is_dir(follow_symlinks=False):
                    directories.append(path)
                elif entry.is_file(follow_symlinks=False):
                    files.append(path)
                else:
                    kind = "a symbolic link" if entry.is_symlink() else "a special file"
                    raise UsageError(
                        f"{_shown(path)} is {kind}, but only regular files can be imported. "
                        "Nothing was changed"
                    )
    if not files:
        raise UsageError(
            f"{_shown(directory)} has no files; names that begin with a dot do not count. "
            "Nothing was changed"
        )
    return files


def is_left_out(name: bytes) -> bool:
    """Return whether a part of a relative path begins with a dot."""
    return any(part.startswith(b".") for part in name.split(b"/"))


def file_items(
    directory: Path, files: list[Path], prefix: bytes, limit_bytes: int
) -> Iterator[Item]:
    """Yield a key for each file: `prefix` and its path in the directory, with its exact bytes.

    Raises Refused for a file of more than `limit_bytes`, and OSError.
    """
    for path in files:
        size_bytes = path.stat().st_size
        if size_bytes > limit_bytes:
            raise Refused(
                f"{_shown(path)} has {size_bytes} bytes, but at most {limit_bytes} are allowed "
                "(cluster.value_bytes). Nothing was changed"
            )
        key = prefix + os.fsencode(path.relative_to(directory))
        yield Item(key=key, value=path.read_bytes(), revision=0)


def _shown(path: Path) -> str:
    return shown(os.fsencode(path))
