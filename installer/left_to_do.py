"""What the owner must still do. It comes after all other output, also if the command fails."""

from collections.abc import Collection, Sequence

from installer import old_addresses, plan
from installer.members import of_leader
from installer.rules import left_to_do as rules
from installer.rules.restore import is_restoring
from installer.session import Session
from installer.state import State

FINISH_RESTORE = (
    "The restore is not finished. If the cluster has the keys of your backup, go on with "
    "`make boards`, because another restore would replace newer writes. Otherwise run the restore "
    "again."
)


def after_playbooks(session: Session, before: Sequence[State], after: Sequence[State]) -> list[str]:
    """Return the lines that follow from the states of the boards before and after a run."""
    keys = {one.board.name: one.survey["node_key"] for one in after}
    earlier = [one for one in before if keys.get(one.board.name)]
    has_new_keys = any(rules.has_new_keys(one.survey, keys[one.board.name]) for one in earlier)
    # Otherwise this is the first installation, and no other computer knows the boards.
    if session.follows_lost_cluster and earlier:
        has_new_keys = True
    lines = [
        *plan.left_to_do(after, [b for b in session.listed if b.name not in keys]),
        *old_addresses.reminders(after),
    ]
    if has_new_keys:
        lines += rules.NEW_KEYS
    if is_restoring([one.survey for one in after]) and of_leader(after):
        lines.append(FINISH_RESTORE)
    return [*lines, *session.slips, *session.doubts]


def text(session: Session, removed_people: Collection[str]) -> str:
    """Return the whole list with its heading, or ""."""
    lines = [*session.left, *session.ansible.left_to_do, *rules.after_people(removed_people)]
    return "\n    ".join(["Left to do:", *lines]) if lines else ""
