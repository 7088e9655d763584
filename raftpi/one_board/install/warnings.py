"""What `apply` warns of. A warning refuses nothing."""

from collections.abc import Sequence

from raftpi.errors import RaftpiError
from raftpi.one_board.entries import Entry
from raftpi.one_board.install.dependents import dependent_warnings
from raftpi.one_board.systemd.unit_files import is_installed
from raftpi.one_board.systemd.unit_state import load_failure


def entry_warnings(entries: Sequence[Entry]) -> list[str]:
    """Return the warnings about the units that depend on services."""
    warnings = []
    for entry in entries:
        if not entry.unit or entry.calendar:
            continue
        try:
            warnings += dependent_warnings(entry.unit)
        except (RaftpiError, OSError) as error:
            warnings.append(f"{entry.unit} could not be examined: {error}")
    return warnings


def unusable_unit_warnings(entries: Sequence[Entry], board: str) -> list[str]:
    """Return a warning for each unit that this board could not start, though it may still run.

    Raises RaftpiError and OSError.
    """
    warnings = []
    for entry in entries:
        # In a dry run, a new entry has neither its guard nor its program yet.
        if not (entry.unit and entry.is_for(board) and is_installed(entry, board)):
            continue
        failure = load_failure(entry.unit)
        if failure is not None:
            warnings.append(
                f"{entry.unit} {failure}, so it cannot start; see `systemctl status {entry.name}`"
            )
    return warnings
