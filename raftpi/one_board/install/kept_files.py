"""Notices that a service keeps files, of which each board would have its own, older copy."""

import os
from collections.abc import Sequence
from pathlib import Path

from raftpi.errors import RaftpiError
from raftpi.one_board.entries import Entry
from raftpi.one_board.systemd.unit_state import properties

STATE_ROOT = Path("/var/lib")


def kept_file_warnings(entries: Sequence[Entry], board: str, member_count: int) -> list[str]:
    """Return a warning for each service of this board that evidently keeps files, and can move."""
    warnings = []
    for entry in entries:
        is_service = bool(entry.unit) and not entry.calendar
        board_count = len(set(entry.boards)) or member_count
        if not is_service or not entry.is_for(board) or board_count == 1:
            continue
        if evidence := _evidence(entry):
            warnings.append(
                f"{entry.name} has {evidence}. Files do not move with a service, and the old ones "
                "return when it comes back to a board. See docs/SERVICES.md#what-fits"
            )
    return warnings


def _evidence(entry: Entry) -> str | None:
    try:
        (state_directory,) = properties(entry.unit, "StateDirectory")
    except (RaftpiError, OSError):
        return None  # `entry_warnings` names a unit that cannot be examined
    if state_directory:
        return f"StateDirectory={state_directory}"
    # An instance, such as postgresql@17-main, has the directory of its template.
    directory = STATE_ROOT / entry.name.partition("@")[0]
    if any(files for _, _, files in os.walk(directory)):
        return f"files in {directory}"
    return None
