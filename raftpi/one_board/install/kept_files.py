"""Notices that a service keeps files, of which each board would have its own, older copy."""

import os
from pathlib import Path

from raftpi.one_board.entries import LOCAL_FILES, Entry
from raftpi.one_board.systemd.unit_state import properties

STATE_ROOT = Path("/var/lib")


def file_hazard(entry: Entry) -> str | None:
    """Return what shows that a service keeps files, and the remedy, or None.

    Raises RaftpiError and OSError.
    """
    evidence = _evidence(entry)
    return evidence and (
        f"it has {evidence}. Files do not move with a service, and the old ones return when it "
        f"comes back to a board. Name one board in its `boards`, or set its `{LOCAL_FILES}` to "
        "true if each board may have its own files. "
        "See docs/SERVICES.md#which-services-can-move"
    )


def _evidence(entry: Entry) -> str | None:
    (state_directory,) = properties(entry.unit, "StateDirectory")
    if state_directory:
        return f"StateDirectory={state_directory}"
    # An instance, such as postgresql@17-main, has the directory of its template.
    directory = STATE_ROOT / entry.name.partition("@")[0]
    if any(files for _, _, files in os.walk(directory)):
        return f"files in {directory}"
    return None
