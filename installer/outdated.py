"""Stop or ask before an inventory sets back what was applied from elsewhere."""

from collections.abc import Mapping, Sequence

from installer import applied_settings, paths, yaml_text
from installer.request import Request
from installer.state import State

FOREIGN = "{} is outdated. These settings of the boards were changed without this clone:"
UNRECORDED = """\
{} differs from the boards in these settings. This clone has no record of its
last run, so it cannot tell your own edits from changes that were made on another computer:"""
QUESTION = "Is this inventory the newest, so that the boards should get its values?"
REMEDY = """\
This run would set them back. Get the newest inventory, from your other computer or from git.
Or move the inventory away, and get that of the boards with: make boards BOARDS='{}'
To see what would change: make boards-site ARGS='--check --diff'
If this inventory is right, add {}=1."""


def reason_to_stop(states: Sequence[State], request: Request) -> str:
    """Return the text for the owner, or "" if the run may go on. It never has a value.

    Before it returns, the values that the run may apply are noted. Raises OSError.
    """
    foreign, unrecorded = applied_settings.compare(states)
    targets = " ".join(state.board.target for state in states)
    reason = ""
    if foreign and not request.is_forced:
        reason = f"{_listed(FOREIGN, foreign)}\n{REMEDY.format(targets, 'FORCE')}"
    elif unrecorded and not request.is_forced:
        if request.can_agree:
            print(_listed(UNRECORDED, unrecorded))
        if not request.agrees(QUESTION):
            reason = f"{_listed(UNRECORDED, unrecorded)}\n{REMEDY.format(targets, 'YES')}"
    applied_settings.remember(states, accepts_all=not reason)
    return reason


def _listed(head: str, boards_by_name: Mapping[str, Sequence[str]]) -> str:
    lines = [f"{name} on {', '.join(boards)}" for name, boards in sorted(boards_by_name.items())]
    return "\n".join([head.format(paths.INVENTORY), *yaml_text.indented(lines, 4)])
