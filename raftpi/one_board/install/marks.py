"""Facts about an entry on this board, which the check for hazards needs.

Each is an empty file beside the guard, where systemd reads only *.conf. The functions raise
RaftpiError and OSError.
"""

from enum import StrEnum
from pathlib import Path

from raftpi.one_board.entries import Entry
from raftpi.one_board.systemd import unit_files
from raftpi.one_board.systemd.unit_state import is_stopped
from raftpi.system.durable_file import replace_file


class Mark(StrEnum):
    """The name of such a file."""

    # The guard comes before the program, so it does not show that the program was accepted.
    NEW = "raftpi-new"
    # The setting `local_files` is true, or false. Without either mark, the owner has not set it.
    LOCAL_FILES = "raftpi-local-files"
    NO_LOCAL_FILES = "raftpi-no-local-files"


def has_mark(name: str, mark: Mark) -> bool:
    """Return whether the entry with this name has the mark."""
    return _path(name, mark).exists()


def set_mark(name: str, mark: Mark, *, is_set: bool) -> None:
    """Give the entry with this name the mark, or take it away."""
    path = _path(name, mark)
    if is_set:
        path.parent.mkdir(exist_ok=True)
        replace_file(path, b"", mode=0o644)
    else:
        path.unlink(missing_ok=True)


def local_files(name: str) -> bool | None:
    """Return the setting `local_files` of the installed entry with this name, if it has it."""
    if has_mark(name, Mark.LOCAL_FILES):
        return True
    return False if has_mark(name, Mark.NO_LOCAL_FILES) else None


def set_local_files(name: str, answer: bool | None) -> None:
    """Store what `local_files` returns from now on."""
    set_mark(name, Mark.NO_LOCAL_FILES, is_set=answer is False)
    set_mark(name, Mark.LOCAL_FILES, is_set=answer is True)


def is_new(entry: Entry) -> bool:
    """Return whether this board has neither accepted the entry's unit, nor runs it."""
    if entry.name not in unit_files.installed_names():
        return True
    return has_mark(entry.name, Mark.NEW) and is_stopped(unit_files.Units(entry.name).fence)


def _path(name: str, mark: Mark) -> Path:
    return (unit_files.DIRECTORY / unit_files.Units(name).guard).with_name(mark.value)
