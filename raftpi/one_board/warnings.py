"""What `apply` warns of. A warning refuses nothing."""

from collections.abc import Sequence

from raftpi.errors import RaftpiError
from raftpi.one_board.containers import container_warning
from raftpi.one_board.dependents import dependent_warnings
from raftpi.one_board.entries import Entry


def entry_warnings(entries: Sequence[Entry]) -> list[str]:
    """Return the warnings about the units of these entries, and about those that depend on them."""
    warnings = []
    for entry in entries:
        if not entry.unit:
            continue
        try:
            if warning := container_warning(entry.unit):
                warnings.append(warning)
            if not entry.calendar:
                warnings += dependent_warnings(entry.unit)
        except (RaftpiError, OSError) as error:
            warnings.append(f"{entry.unit} could not be examined: {error}")
    return warnings
