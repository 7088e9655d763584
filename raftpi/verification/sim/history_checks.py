"""Compares the answers about the history of keys with the reference. They raise Violation."""

from dataclasses import replace

from raftpi.history import History, Reverted
from raftpi.kv.history import DEPTH_COUNT
from raftpi.verification.sim.reference_state import ReferenceState
from raftpi.verification.sim.virtual_time import Violation


def check_history(
    reference: ReferenceState,
    name: bytes,
    found: History,
    *,
    is_prefix: bool,
    called_index: int,
    may_evict: bool,
) -> None:
    """Check that an answer is current, has only true changes, and lacks none that it promises.

    Unless the nodes `may_evict`, it must also have the last changes of each key.
    """
    truth = reference.history
    keys = sorted({one.key for one in found.changes} | _keys(reference, name, is_prefix))
    for key in keys:
        given = [one for one in found.changes if one.key == key]
        known = truth.changes.get(key, []) if key.startswith(name) else []
        past = [one for one in known if one.revision <= found.revision]
        forgotten_revision = truth.last_forget(key, found.revision)
        kept = [one for one in past if one.revision > forgotten_revision][-DEPTH_COUNT:]
        if any(found.revision < one.revision <= called_index for one in known):
            raise Violation("history", f"{key!r} has changed since {found.revision}")
        if given != kept[len(kept) - len(given) :]:
            raise Violation("history", f"{key!r} has the changes {kept}, and not {given}")
        missing = past[: len(past) - len(given)]
        if missing and missing[-1].revision > found.complete_after:
            raise Violation(
                "history",
                f"an answer is complete after {found.complete_after}, but lacks {missing[-1]}",
            )
        if not (may_evict or is_prefix) and given != kept:
            raise Violation("history", f"{key!r} has lost changes: {given} of {kept} are left")
    for one in found.forgotten:
        calls = [replace(call, name=one.name, is_prefix=one.is_prefix) for call in truth.forgotten]
        if one not in calls or not one.name.startswith(name):
            raise Violation("history", f"the history of {name!r} has {one}")


def check_reverted(
    reference: ReferenceState, name: bytes, found: Reverted, *, is_prefix: bool, called_index: int
) -> None:
    """Check that all keys are as they were, apart from those that others have changed meanwhile."""
    reverted = {change.key: change for change in found.changes}
    for key in _keys(reference, name, is_prefix) | reverted.keys():
        changes = reference.history.changes.get(key, [])
        later = [one for one in changes if one.revision > found.to]
        if key in reverted:
            last = next((one for one in later if one.revision == found.revision), None)
            if last is None or not last.value == reverted[key].value == later[0].old_value:
                raise Violation("history", f"{found} is not what has happened to {key!r}: {later}")
            if last.old_value != reverted[key].old_value:
                raise Violation(
                    "history", f"{found} has undone a change that it has not seen: {last}"
                )
        elif later and later[-1].revision <= called_index and later[-1].value != later[0].old_value:
            raise Violation("history", f"{found} has not reverted {key!r}: {later}")


def _keys(reference: ReferenceState, name: bytes, is_prefix: bool) -> set[bytes]:
    known = reference.history.changes
    return {key for key in known if key.startswith(name)} if is_prefix else {name}
