"""The commands `history`, `revert` and `forget`."""

import os
from typing import TYPE_CHECKING

from raftpi.cli.connection import connect
from raftpi.cli.history_table import (
    DOUBTFUL,
    detail_lines,
    has_doubtful_times,
    table_lines,
    value_cells,
)
from raftpi.cli.key_diff import KeyDifference, print_difference
from raftpi.cli.output import counted_keys, print_json, print_line, print_note, shown
from raftpi.client import Client
from raftpi.client.core.history.buffered_changes import deleted_keys
from raftpi.errors import RaftpiError, UsageError
from raftpi.formats.history_documents import forget_document, history_document, reverted_document
from raftpi.history import Reverted, RevertedKey
from raftpi.text import named_keys

if TYPE_CHECKING:
    from argparse import Namespace

_DONE = {"add": "added", "change": "changed", "delete": "deleted"}


def history(arguments: "Namespace") -> int:
    """Print the last changes, the oldest first, and from where on they are complete."""
    name = os.fsencode(arguments.key)
    with connect(arguments) as client:
        found = client.history(name, prefix=arguments.prefix)
        is_empty = not (found.changes or found.forgotten)
        may_have_ttl = is_empty and (arguments.prefix or not _is_lasting(client, name))
    if arguments.json:
        print_json(history_document(found))
        return 0
    if not is_empty:
        print_line("\n".join(table_lines(found, with_keys=arguments.prefix)))
        print_line(f"The history is complete after revision {found.complete_after}.")
    else:
        hint = " Keys with a TTL have no history." if may_have_ttl else ""
        print_line(f"No change after revision {found.complete_after}.{hint}")
        if name.endswith(b"/") and not arguments.prefix:
            print_note(f"for all keys that start with {shown(name)}, add --prefix")
    if has_doubtful_times(found):
        print_line(f"{DOUBTFUL}: no time server had recently corrected the leader's clock.")
    return 0


def _is_lasting(client: Client, key: bytes) -> bool:
    found = client.ttl(key)
    return found is not None and found.ttl_s is None


def revert(arguments: "Namespace") -> int:
    """Put keys back, and print what has changed and what stays."""
    if arguments.prefix and arguments.to is None:
        raise UsageError(
            "--prefix needs --to REVISION; `raftpi history --prefix PREFIX` shows the revisions"
        )
    name = os.fsencode(arguments.key)
    with connect(arguments) as client:
        reverted = client.revert(
            name, to=arguments.to, prefix=arguments.prefix, dry_run=arguments.dry_run
        )
        if arguments.json:
            print_json(reverted_document(reverted, is_dry_run=arguments.dry_run))
        else:
            for change in reverted.changes:
                _print_change(arguments, change)
            print_line(_summary(reverted, _named(name, arguments.prefix)))
        if arguments.prefix:
            _note_deleted_keys(client, name, reverted)
    if reverted.other_keys:
        print_note(
            f"revision {reverted.to + 1} was a transaction. Its other keys are not reverted: "
            f"{named_keys(reverted.other_keys)}"
        )
    if reverted.keys_with_ttl:
        print_note(f"keys that have a TTL are not reverted: {named_keys(reverted.keys_with_ttl)}")
    return 0


def _print_change(arguments: "Namespace", change: RevertedKey) -> None:
    """Print one key. The revert of a prefix shows no values, because it often runs in a CI log."""
    key, old, new = change.key, change.old_value, change.value
    difference = KeyDifference(key=key, old=old, new=new)
    if arguments.dry_run:
        print_difference(difference)
    elif arguments.prefix:
        print_line(f"{_DONE[difference.action]} {shown(key)}")
    else:
        heading = f"{shown(key)}: {' -> '.join(value_cells(old, new))}"
        print_line("\n  ".join([heading, *detail_lines(old, new)]))


def _note_deleted_keys(client: Client, prefix: bytes, reverted: Reverted) -> None:
    """Name the keys with a TTL that somebody has deleted since the revision."""
    try:
        deleted = client._run(deleted_keys, prefix, reverted.to, timeout_us=client._timeout_us)
    except RaftpiError:  # the revert is done, and must not seem to have failed
        deleted = None
    if deleted is None:
        print_note(
            f"if keys with a TTL were deleted after revision {reverted.to}, they do not come back"
        )
    elif lost := sorted(set(deleted) - {change.key for change in reverted.changes}):
        print_note(f"deleted keys that had a TTL do not come back: {named_keys(lost)}")


def _named(name: bytes, is_prefix: bool) -> str:
    return f"the keys that start with {shown(name)}" if is_prefix else shown(name)


def _summary(reverted: Reverted, named: str) -> str:
    if not reverted.changes:
        return f"nothing differs from revision {reverted.to} in {named}"
    keys = counted_keys(len(reverted.changes))
    if not reverted.revision:
        return f"{keys} would go back to revision {reverted.to}; nothing was changed"
    return f"committed at index {reverted.revision}; {keys} put back to revision {reverted.to}"


def forget(arguments: "Namespace") -> int:
    """Delete the history of a key or a prefix."""
    name = os.fsencode(arguments.key)
    with connect(arguments) as client:
        found = client.history(name, prefix=arguments.prefix, limit=1)
        is_known = bool(found.changes) or _exists(client, name, arguments.prefix)
        # The log may have old values that the history lacks.
        revision = client.forget(name, prefix=arguments.prefix)
    if arguments.json:
        print_json(forget_document(name, arguments.prefix, revision))
        return 0
    keys = _named(name, arguments.prefix)
    print_line(f"committed at index {revision}; the old values of {keys} are forgotten")
    if name.endswith(b"/") and not arguments.prefix:
        print_note(f"that is only the key {shown(name)}; for all that start with it, add --prefix")
    elif not is_known:
        print_note(
            "no such key exists or has a history. Unless it had a TTL or was forgotten before, "
            "check the spelling"
        )
    return 0


def _exists(client: Client, name: bytes, is_prefix: bool) -> bool:
    return (next(client.scan(name), None) if is_prefix else client.ttl(name)) is not None
