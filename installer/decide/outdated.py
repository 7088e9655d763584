"""The texts for an inventory that would set back what was applied from elsewhere."""

import shlex
from collections.abc import Sequence

from installer import yaml_text
from installer.facts import access
from installer.facts.foreign import is_foreign
from installer.facts.gathered import Facts
from installer.facts.members import current
from installer.facts.settings import Difference
from installer.facts.state import Table
from installer.rules.record import identity

FOREIGN = "{} is outdated. These settings of the boards were changed without this clone:"
UNRECORDED = """\
{} differs from the boards in these settings. This clone has no record of its
last run, so it cannot tell your own edits from changes that were made on another computer:"""
REBUILD = "Or move the inventory away, and get that of the boards with: make boards BOARDS='{}'"
REMEDY = """\
This run would set them back. Copy the newest inventory from your other computer.
{}
To see what would change: make boards-site ARGS='--check --diff'"""


def access_text(facts: Facts) -> str:
    """Return the keys and tokens that were changed elsewhere, each with its remedy, or ""."""
    wanted, removed = access.wanted(facts.states), access.removed_identities(facts.states)
    digests = {*map(access.digest, wanted)}
    found = [
        f"{access.label(one)} was removed from the boards. {_how_to_delete(one, facts)}"
        for one in wanted
        if identity(one) in removed
    ] + [
        f"{access.label(one)} was added or changed on the boards. {_how_to_add(one, facts)}"
        for one in access.replaced([state for state in current(facts.states) if state.record])
        if is_foreign(access.digest(one), digests, facts.known_access)
        and identity(one) not in removed
    ]
    if not found:
        return ""
    lines = [f"{facts.inventory_path} is outdated:", *yaml_text.indented([*dict.fromkeys(found)])]
    return "\n".join([*lines, _rebuild(facts), "If this inventory is right, add FORCE=1."])


def settings_text(head: str, differences: Sequence[Difference], facts: Facts) -> str:
    """Return the list below its `head`. Only a terminal gets values, because a log may be sent."""
    boards: dict[tuple[str, str], list[str]] = {}
    for one in differences:
        values = _values(one) if facts.request.has_terminal else ""
        boards.setdefault((one.name, values), []).append(one.board)
    lines = [f"{name} on {', '.join(on)}{values}" for (name, values), on in sorted(boards.items())]
    return "\n".join([head.format(facts.inventory_path), *yaml_text.indented(lines, 4)])


def remedy(facts: Facts) -> str:
    """Return how to get the newest settings."""
    return REMEDY.format(_rebuild(facts))


def _values(difference: Difference) -> str:
    """Return both values of a number, a switch or the timing. Other values may be secrets."""
    values = difference.present, difference.wanted
    are_plain = all(one is None or isinstance(one, int | float) for one in values)
    if not are_plain and difference.name != "raftpi_timing":
        return ""
    present, wanted = ("not set" if one is None else yaml_text.value(one) for one in values)
    return f": {present} on the boards, {wanted} in this inventory"


def _rebuild(facts: Facts) -> str:
    return REBUILD.format(" ".join(state.board.target for state in facts.states))


def _how_to_add(entry: Table, facts: Facts) -> str:
    if "public" in entry:
        return f"In raftpi_clients, write:\n      - {yaml_text.value(entry)}"
    return f"Move {_token_file(facts)} away, and the next run gets that of the boards."


def _how_to_delete(entry: Table, facts: Facts) -> str:
    if "public" in entry:
        return "Delete it in raftpi_clients."
    words = ["web-token", str(entry.get("name")), "--remove", "--file", _token_file(facts)]
    return f"Delete it here too: raftpi {shlex.join(words)}"


def _token_file(facts: Facts) -> str:
    return max(facts.token_files, default="FILE")
