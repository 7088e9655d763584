"""The commands `history`, `revert` and `forget`."""

import os
from typing import TYPE_CHECKING

from raftpi.cli.connection import connect
from raftpi.cli.history_table import DOUBTFUL, has_doubtful_times, table_lines, value_cells
from raftpi.cli.key_diff import KeyDifference, print_difference
from raftpi.cli.output import counted_keys, print_json, print_line, print_note, shown
from raftpi.errors import UsageError
from raftpi.formats.history_documents import forget_document, history_document, reverted_document
from raftpi.history import Reverted
from raftpi.text import named_keys

if TYPE_CHECKING:
    from argparse import Namespace


def history(arguments: "Namespace") -> int:
    """Print the last changes, the oldest first, and from where on they are complete."""
    name = os.fsencode(arguments.key)
    with connect(arguments) as client:
        found = client.history(name, prefix=arguments.prefix)
    if arguments.json:
        print_json(history_document(found))
        return 0
    if found.changes or found.forgotten:
        print_line("\n".join(table_lines(found, with_keys=arguments.prefix)))
        print_line(f"The history is complete after revision {found.complete_after}.")
    else:
        print_line(
            f"No change after revision {found.complete_after}. Keys with a TTL have no history."
        )
        if name.endswith(b"/") and not arguments.prefix:
            print_note(f"for all keys that start with {shown(name)}, add --prefix")
    if has_doubtful_times(found):
        print_line(f"{DOUBTFUL}: no time server had set the leader's clock.")
    return 0


def revert(arguments: "Namespace") -> int:
    """Put keys back, and print what has changed and what stays."""
    if arguments.prefix and arguments.to is None:
        raise UsageError(
            "--prefix needs --to REVISION; `raftpi history --prefix PREFIX` shows the revisions"
        )
    with connect(arguments) as client:
        reverted = client.revert(
            os.fsencode(arguments.key),
            to=arguments.to,
            prefix=arguments.prefix,
            dry_run=arguments.dry_run,
        )
    if arguments.json:
        print_json(reverted_document(reverted, is_dry_run=arguments.dry_run))
    else:
        for change in reverted.changes:
            key, old, new = change.key, change.old_value, change.value
            if arguments.dry_run:
                print_difference(KeyDifference(key=key, old=old, new=new))
            else:
                print_line(f"{shown(key)}: {' -> '.join(value_cells(old, new))}")
        print_line(_summary(reverted, _named(os.fsencode(arguments.key), arguments.prefix)))
    if reverted.other_keys:
        print_note(
            f"revision {reverted.to + 1} was a transaction. Its other keys are not reverted: "
            f"{named_keys(reverted.other_keys)}"
        )
    if reverted.keys_with_ttl:
        print_note(f"keys that have a TTL are not reverted: {named_keys(reverted.keys_with_ttl)}")
    if arguments.prefix:
        print_note("deleted keys that had a TTL do not come back")
    return 0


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
        # The log may have old values that the history lacks.
        revision = client.forget(name, prefix=arguments.prefix)
    if arguments.json:
        print_json(forget_document(name, arguments.prefix, revision))
        return 0
    keys = _named(name, arguments.prefix)
    if found.changes:
        print_line(f"committed at index {revision}; the old values of {keys} are forgotten")
    else:
        print_line(f"committed at index {revision}, but the history had no change of {keys}")
    if name.endswith(b"/") and not arguments.prefix:
        print_note(f"that is only the key {shown(name)}; for all that start with it, add --prefix")
    return 0
