"""Refuse a wrong backup before new cards are installed for it."""

from pathlib import Path

from raftpi.coordination import FEATURE_LEVEL
from raftpi.errors import NewerVersion, RaftpiError, UsageError
from raftpi.recovery.backup_file import KeyFile

NEWER_BACKUP = "{} needs a newer version of raftpi. Run `git pull` first. No board was changed."


def check(path: Path) -> None:
    """Raise UsageError unless it can be restored. The role names a missing file."""
    if not path.is_file():
        return
    try:
        with path.open("rb") as file:
            header = KeyFile(file, str(path)).header
    except NewerVersion as error:
        raise UsageError(NEWER_BACKUP.format(path)) from error
    except RaftpiError as error:
        raise UsageError(
            f"{error}. Use another copy of the backup. No board was changed."
        ) from error
    if header is None:
        raise UsageError(
            f"{path} is no backup that `raftpi backup` has made. No board was changed."
        )
    if header.level > FEATURE_LEVEL:
        raise UsageError(NEWER_BACKUP.format(path))
