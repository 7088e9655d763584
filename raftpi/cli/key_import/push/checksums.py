"""What the last import left in each key, so that the next import spares the changes of others.

The key `raftpi/imports/P` holds a checksum for each file that is directly in the directory P. So it
does not matter whether a directory or its parent is imported. The checksums are written after the
transaction: if they are lost, the next import refuses too much, and never too little.
"""

import json
import os
import zlib
from collections import defaultdict
from contextlib import suppress

from raftpi.cli.key_import.comparison import check_rights
from raftpi.cli.key_import.push.prefix_history import PrefixHistory
from raftpi.cli.key_import.target import TargetCluster
from raftpi.cli.key_import.wanted_keys import Changes
from raftpi.cli.key_import.writer import KeyWriter
from raftpi.cli.output import print_note, shown
from raftpi.coordination import IMPORTS_PREFIX
from raftpi.errors import PermissionDenied, RaftpiError, Refused

NAMED_COUNT = 10
_UNGUARDED = "so this import and the next may undo the changes of others"


class Checksums:
    """The checksums of the keys with a prefix. Read them before the keys."""

    def __init__(self, target: TargetCluster, prefix: bytes) -> None:
        """Read the checksums. Raises Timeout and Unavailable."""
        self._target, self._own_key = target, IMPORTS_PREFIX + prefix
        self._stored: dict[bytes, dict[str, int]] = {}
        with suppress(Refused):  # `save` says why
            for entry in target.client.list(self._own_key):
                with suppress(ValueError, TypeError, RecursionError):
                    if entry.key.endswith(b"/"):
                        self._stored[entry.key] = dict(json.loads(entry.value))

    def refuse_conflicts(self, changes: Changes, history: PrefixHistory) -> None:
        """Raise Refused if a key would be changed that is not as the last import left it.

        If a revert has undone an import, its keys may be changed once one of their files was
        corrected. A client that may not write the checksums is not refused, because they lack its
        own last import. In both cases a note names the keys.
        """
        changed = [
            key
            for key in sorted([*changes.lasting, *changes.deleted])
            if self._differs(key, changes.found.old_value(key))
        ]
        corrected = {
            revision
            for revision in {history.last_revision(key) for key in changed}
            if any(
                not self._differs(change.key, change.old_value)
                and self._differs(change.key, changes.wanted.values.get(change.key))
                for change in history.revert_at(revision)
            )
        }
        conflicts = [key for key in changed if history.last_revision(key) not in corrected]
        if conflicts and (self._target.arguments.dry_run or self._may_write()):
            raise Refused(
                "this would undo changes since the last import: "
                f"{_with_authors(conflicts, history)}. Nothing was changed. Make the same changes "
                "in the files, or add --force to undo them"
            )
        if changed:
            print_note(f"replaces changes since the last import: {_with_authors(changed, history)}")

    def save(self, changes: Changes) -> None:
        """Store the checksums of all files, also if no key was written. A failure is a note."""
        if not changes.wanted.values and not changes.deleted:
            return
        records = defaultdict[bytes, dict[str, int]](dict, {self._own_key: {}})
        for key, stored in self._stored.items():
            records[key] = {} if self._target.arguments.delete else dict(stored)
        for key in changes.found.others.difference(changes.deleted):  # --delete has spared them
            record_key, name = _place(key)
            if name in self._stored.get(record_key, {}):
                records[record_key][name] = self._stored[record_key][name]
        for key, value in changes.wanted.values.items():
            record_key, name = _place(key)
            records[record_key][name] = zlib.crc32(value)
        # The prefix keeps an empty record, which says that it was imported.
        empty = [key for key, record in records.items() if not record and key != self._own_key]
        values = {
            key: json.dumps(records[key], sort_keys=True).encode()
            for key in records.keys() - empty
            if records[key] != self._stored.get(key)
        }
        try:
            KeyWriter(self._target, values).delete_and_write(empty, sorted(values))
        except PermissionDenied:
            print_note(f"this client key may not write {shown(self._own_key)}, {_UNGUARDED}")
        except RaftpiError as error:
            print_note(f"the checksums were not stored; run this again: {error}")

    def _differs(self, key: bytes, value: bytes | None) -> bool:
        """Return whether an import has left this key with another value. None: it is absent."""
        record_key, name = _place(key)
        if not any(map(record_key.startswith, self._stored)):
            return False
        checksum = None if value is None else zlib.crc32(value)
        return checksum != self._stored.get(record_key, {}).get(name)

    def _may_write(self) -> bool:
        try:
            check_rights(self._target.client, [self._own_key])
        except PermissionDenied:
            return False
        return True


def _place(key: bytes) -> tuple[bytes, str]:
    """Return the key that holds the checksum of a key, and the name of that checksum."""
    directory, _, name = key.rpartition(b"/")
    return IMPORTS_PREFIX + directory + b"/", os.fsdecode(name)


def _with_authors(keys: list[bytes], history: PrefixHistory) -> str:
    texts = []
    for key in keys[:NAMED_COUNT]:
        change = history.last_changes.get(key)
        author = "an unknown author" if change is None else shown(str(change.author).encode())
        texts.append(f"{shown(key)} by {author}")
    more = f", and {len(keys) - NAMED_COUNT} more" if len(keys) > NAMED_COUNT else ""
    return ", ".join(texts) + more
