"""The command `import`: writes the keys of a file or a directory into the running cluster."""

import os
import sys
from collections.abc import Collection, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryFile
from typing import IO, TYPE_CHECKING, cast

from raftpi.cli.commands.backup import STANDARD
from raftpi.cli.expired_keys import UnexpiredKeys
from raftpi.cli.key_diff import difference_document, print_difference
from raftpi.cli.key_import.comparison import (
    check_rights,
    check_sizes,
    find_changes,
    try_largest_value,
)
from raftpi.cli.key_import.directory import file_items, files_in, is_left_out
from raftpi.cli.key_import.target import TargetCluster
from raftpi.cli.key_import.transaction import commit, revert_command, transaction_of
from raftpi.cli.key_import.wanted_keys import Changes, WantedKeys
from raftpi.cli.key_import.writer import KeyWriter
from raftpi.cli.key_spool import spool_directory
from raftpi.cli.output import (
    counted_keys,
    json_line,
    print_json,
    print_line,
    print_note,
    repeatable,
    shown,
)
from raftpi.cli.shell_word import shell_word
from raftpi.errors import PermissionDenied, RaftpiError, Refused, UsageError
from raftpi.formats.json_entries import json_text
from raftpi.recovery.backup_file import KeyFile
from raftpi.recovery.key_documents import AS_DETECTED, ImportOptions
from raftpi.recovery.salvage import SeveralBackups
from raftpi.system.date import current_date
from raftpi.text import named_keys

if TYPE_CHECKING:
    from argparse import Namespace


@repeatable()
def import_keys(arguments: "Namespace") -> int:
    """Write the keys of a file or a directory that the cluster lacks, or has with another value."""
    with TargetCluster(arguments) as target:
        if not arguments.file:  # `Path` would take it for the working directory
            raise UsageError("FILE must not be empty")
        if arguments.file != STANDARD and Path(arguments.file).is_dir():
            return _import_directory(target, Path(arguments.file))
        _import_file(target)
    return 0


def _import_file(target: TargetCluster) -> None:
    arguments = target.arguments
    if arguments.prefix is not None or arguments.delete:
        if arguments.file != STANDARD and not Path(arguments.file).exists():
            raise UsageError(f"the directory {arguments.file} does not exist. Nothing was changed")
        raise UsageError(
            "--prefix and --delete need a directory. For some keys of a backup, use `raftpi "
            "restore FILE --prefix P`"
        )
    if arguments.object and arguments.skip_damaged:
        raise UsageError(
            "--skip-damaged needs a line for each key, so it cannot be used with --object"
        )
    if arguments.values == "base64" and arguments.skip_damaged:
        raise UsageError("--skip-damaged is for backups and exports, not for --values base64")
    options = ImportOptions(arguments.object, arguments.values or "", arguments.skip_leased)
    with open_keys(
        arguments.file, target, skips_damage=arguments.skip_damaged, options=options
    ) as source:
        write_differences(target, source, (b"",))


def _import_directory(target: TargetCluster, directory: Path) -> int:
    """Make the keys of the prefix equal to the files, in one transaction. Return the exit code."""
    arguments = target.arguments
    for name in ("object", "values", "skip-leased", "skip-damaged"):
        if getattr(arguments, name.replace("-", "_")):
            raise UsageError(f"--{name} is for a file with JSON, but {directory} is a directory")
    prefix = os.fsencode(arguments.prefix or "")
    if not prefix.endswith(b"/"):
        raise UsageError("a directory needs a prefix that ends with /, like --prefix site/")
    if prefix.startswith((b"./", b"../")) or prefix.endswith(b"//"):
        raise UsageError(f"--prefix is the start of keys, like site/, not the path {shown(prefix)}")
    files = files_in(directory)
    limit_bytes = target.value_limit_bytes()
    wanted = WantedKeys(target, file_items(directory, files, prefix, limit_bytes), (prefix,))
    _note_left_alone(wanted)
    deletes_below = (prefix,) if arguments.delete else ()
    changes = find_changes(
        target, wanted, deletes_below=deletes_below, tells_lasting=True, keeps_old=True
    )
    deleted = [key for key in changes.deleted if not is_left_out(key.removeprefix(prefix))]
    changes = replace(changes, deleted=deleted)
    _note_spared(changes)
    check_sizes(target, wanted)
    if arguments.dry_run:
        return _preview_directory(arguments, changes, limit_bytes)
    transaction = transaction_of(changes, limit_bytes)
    revision = revert = None
    if changes.count:
        _note_plan(arguments, changes)
        revision = commit(target, transaction)
        revert = revert_command(target, prefix, revision)
    _print_result(arguments, changes, {"revision": revision, "revert": revert})
    if revert and not arguments.json:
        print_line(f"to undo this and later changes, while the history has them: {revert}")
    if revert and (lost := [key for key in changes.deleted if key in changes.found.leases]):
        print_note(f"`revert` does not bring back keys that had a TTL: {named_keys(lost)}")
    return 0


def _preview_directory(arguments: "Namespace", changes: Changes, limit_bytes: int) -> int:
    """Print the changes, also if they do not fit into a transaction. Return the exit code."""
    try:
        transaction_of(changes, limit_bytes)
    except Refused as refusal:
        _print_dry_run(arguments, changes, {"refusal": str(refusal)})
        print_note(str(refusal))
        return refusal.exit_code
    _print_dry_run(arguments, changes, {})
    return 0


@contextmanager
def open_keys(
    name: str,
    target: TargetCluster | None,
    *,
    skips_damage: bool = False,
    options: ImportOptions = AS_DETECTED,
) -> Iterator[KeyFile]:
    """Open a file with keys, or standard input, and say what is skipped. See `KeyFile`.

    `target` is the running cluster that the keys are for, if there is one.
    """
    with ExitStack() as stack:
        file: IO[bytes]
        if name != STANDARD:
            file = stack.enter_context(Path(name).open("rb"))
        elif sys.stdin is None:
            raise UsageError("the keys are read from standard input, but that is closed")
        else:
            if sys.stdin.isatty():
                print_note("reads keys from standard input, until Ctrl-D")
            file, name = sys.stdin.buffer, "standard input"
        if not file.seekable():
            copy = stack.enter_context(TemporaryFile(dir=spool_directory()))
            file = cast(IO[bytes], _SeekablePipe(file, copy))
        try:
            source = KeyFile(
                file,
                name,
                skips_damage=skips_damage,
                options=options,
                value_limit_bytes=target.value_limit_bytes if target else None,
            )
        except SeveralBackups:
            raise
        except Refused as damage:
            way_out = "" if skips_damage else ", or read what is left with --skip-damaged"
            raise Refused(
                f"{damage}. Nothing was changed. Use another copy of the backup{way_out}"
            ) from damage
        for note in source.damage:
            print_note(note)
        yield source


class _SeekablePipe:
    """Keeps what was read from a pipe in a file. Wrong input is refused before all is copied."""

    def __init__(self, pipe: IO[bytes], copy: IO[bytes]) -> None:
        self._pipe, self._copy = pipe, copy
        self._has_ended = False

    def seek(self, offset: int) -> None:
        """Go back to a place that was read."""
        self._copy.seek(offset)

    def read(self, size_bytes: int) -> bytes:
        data = self._copy.read(size_bytes)
        if len(data) < size_bytes and not self._has_ended:
            more = self._pipe.read(size_bytes - len(data))
            self._copy.write(more)
            data += more
            self._has_ended = len(data) < size_bytes
        return data


def write_differences(
    target: TargetCluster,
    source: KeyFile,
    prefixes: tuple[bytes, ...],
    *,
    deletes_others: bool = False,
) -> None:
    """Write the keys with these prefixes that differ, and print how many.

    All keys of the file are checked before. `deletes_others`: delete the keys that are not in it.
    """
    arguments = target.arguments
    unexpired = UnexpiredKeys(source, current_date(), prefixes)
    wanted = WantedKeys(target, unexpired, prefixes, source.mistake)
    for note in source.notes:
        print_note(note)
    unexpired.report()
    _check_prefixes(prefixes, wanted.values, wanted.left_alone, unexpired.expired)
    _note_left_alone(wanted)
    changes = find_changes(
        target,
        wanted,
        deletes_below=prefixes if deletes_others else (),
        # People write lines without a thought of TTLs, but a backup has all of them.
        tells_lasting=source.header is not None,
        keeps_old=arguments.dry_run,
        times=unexpired,
    )
    _note_spared(changes)
    damage: dict[str, object] = {"damage": source.damage} if source.damage else {}
    if arguments.dry_run:
        check_sizes(target, wanted)
        _print_dry_run(arguments, changes, damage)
        return
    if changes.count:
        _note_plan(arguments, changes)
        check_rights(target.client, [*wanted.values, *changes.deleted])
        check_sizes(target, wanted)
        if wanted.values:
            try_largest_value(target.client, wanted, gets_room=bool(changes.deleted))
        _write_in_batches(KeyWriter(target, wanted.values), changes)
    _print_result(arguments, changes, damage)


def _check_prefixes(prefixes: Iterable[bytes], *found: Collection[bytes]) -> None:
    """Raise UsageError for a prefix that no key of the file has: it is probably mistyped."""
    for prefix in filter(None, prefixes):
        if not any(key.startswith(prefix) for keys in found for key in keys):
            raise UsageError(
                f"the backup has no key that begins with {shown(prefix)}. Nothing was changed"
            )


def _write_in_batches(writer: KeyWriter, changes: Changes) -> None:
    try:
        writer.delete_and_write(changes.deleted, changes.lasting)
        writer.write_expiring(changes.expiring)
    except RaftpiError as error:
        advice = "" if isinstance(error, PermissionDenied) else "; run this again to continue"
        print_note(f"{writer.done_count} of {changes.count} are done{advice}")
        raise


# --- output ---------------------------------------------------------------------------------


def _note_left_alone(wanted: WantedKeys) -> None:
    if wanted.left_alone:
        print_note(
            "raftpi's own keys are left out, because an old value could repeat a job or start a "
            f"stopped service: {named_keys(wanted.left_alone, 3)}"
        )
    for name in map(shell_word, wanted.stops):
        print_note(
            f"the stop of {name} is left out. If it runs and should not: "
            f"`raftpi one-board stop {name}`"
        )


def _note_spared(changes: Changes) -> None:
    for key in changes.spared:
        print_note(f"{shown(key)} is not deleted, because a program has written it with its lease")


def _note_plan(arguments: "Namespace", changes: Changes) -> None:
    text = f"writes {counted_keys(changes.written_count)} of {len(changes.wanted.values)}"
    print_note(text + (f", and deletes {len(changes.deleted)}" if arguments.delete else ""))


def _print_result(arguments: "Namespace", changes: Changes, fields: dict[str, object]) -> None:
    """Print how many keys have changed. `fields` are added to the JSON."""
    if arguments.json:
        print_json(_summary(changes) | fields)
    elif changes.count:
        deleted = f", {len(changes.deleted)} deleted" if changes.deleted else ""
        print_line(f"{counted_keys(changes.written_count)} written{deleted}")
    else:
        _print_nothing_to_do(changes)


def _print_dry_run(arguments: "Namespace", changes: Changes, fields: dict[str, object]) -> None:
    """Print what would change. `fields` are added to the JSON."""
    if arguments.json:
        # One change at a time, because their values may not fit into memory together.
        summary = json_line(_summary(changes) | fields | {"dry_run": True})
        sys.stdout.write(summary.removesuffix("}") + ', "changes": [')
        for number, difference in enumerate(changes.differences()):
            sys.stdout.write((", " if number else "") + json_line(difference_document(difference)))
        print_line("]}")
    elif changes.count:
        for difference in changes.differences():
            print_difference(difference)
        deleted = f", and delete {len(changes.deleted)}" if changes.deleted else ""
        print_line(f"would write {counted_keys(changes.written_count)}{deleted}")
    else:
        _print_nothing_to_do(changes)


def _print_nothing_to_do(changes: Changes) -> None:
    reason = "all keys are there already" if changes.wanted.values else "there are no keys to write"
    print_line(f"nothing to do: {reason}")


def _summary(changes: Changes) -> dict[str, object]:
    summary: dict[str, object] = {
        "written": changes.written_count,
        "deleted": len(changes.deleted),
        "unchanged": len(changes.wanted.values) - changes.written_count,
    }
    if changes.wanted.stops:
        summary["left_out_stops"] = changes.wanted.stops
    if changes.spared:
        summary["spared"] = [json_text("key", key) for key in changes.spared]
    return summary
