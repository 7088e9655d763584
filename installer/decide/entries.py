"""raftpi_one_board: find mistakes before a board is changed, and the entries that would end."""

import tomllib
from collections.abc import Sequence
from contextlib import suppress

from installer.facts.state import State, Table
from installer.rules.entries import files_question
from installer.rules.restore import is_installing
from raftpi.errors import ConfigurationError, UsageError
from raftpi.one_board.entries import Entry, check_boards, parse_entries

VARIABLE = "raftpi_one_board"


def checked(settings: Table, boards: Sequence[str] = ()) -> list[Entry]:
    """Return the entries in a board's variables. Raises UsageError."""
    try:
        entries = parse_entries(settings.get(VARIABLE) or {})
        if boards:
            check_boards(entries, boards)
    except ConfigurationError as error:
        raise UsageError(f"{VARIABLE}: {error}.") from error
    return entries


def unanswered(states: Sequence[State]) -> str:
    """Return the refusal of services that can move, lack `local_files` and are new, or ""."""
    surveys = [state.survey for state in states]
    for state in [] if is_installing(surveys) else states:
        if lines := files_question(state.wanted.settings.get(VARIABLE), len(states), surveys):
            return "\n    ".join([f"In {VARIABLE}:", *lines])
    return ""


def dropped(states: Sequence[State]) -> list[str]:
    """Return the names that the boards have, but the inventory has not."""
    installed = set[str]()
    for state in states:
        with suppress(ValueError, ConfigurationError):  # the board itself will refuse the drop
            installed |= {one.name for one in parse_entries(tomllib.loads(state.text("entries")))}
    try:
        wanted = {one.name for state in states for one in checked(state.wanted.settings)}
    except UsageError:  # the guard `wrong_entries` ends this run
        return []
    return sorted(installed - wanted)
