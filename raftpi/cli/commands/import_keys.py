"""The command `import`: writes the keys of a file or a directory into the running cluster."""

import sys
from collections.abc import Collection, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryFile
from typing import IO, TYPE_CHECKING, cast

from raftpi.cli.commands.backup import STANDARD
from raftpi.cli.expired_keys import UnexpiredKeys
from raftpi.cli.key_import import summary
from raftpi.cli.key_import.comparison import (
    check_rights,
    check_sizes,
    find_changes,
    try_largest_value,
)
from raftpi.cli.key_import.target import TargetCluster
from raftpi.cli.key_import.wanted_keys import Changes, WantedKeys
from raftpi.cli.key_import.writer import KeyWriter
from raftpi.cli.key_spool import spool_directory
from raftpi.cli.output import (
    print_note,
    repeatable,
    shown,
)
from raftpi.errors import PermissionDenied, RaftpiError, Refused, UsageError
from raftpi.recovery.backup_file import KeyFile
from raftpi.recovery.key_documents import AS_DETECTED, ImportOptions
from raftpi.recovery.salvage import SeveralBackups
from raftpi.system.date import current_date

if TYPE_CHECKING:
    from argparse import Namespace


@repeatable()
def import_keys(arguments: "Namespace") -> int:
    """Write the keys of a file or a directory that the cluster lacks, or has with another value."""
    with TargetCluster(arguments) as target:
        if not arguments.file:  # `Path` would take it for the working directory
            raise UsageError("FILE must not be empty")
        if arguments.file != STANDARD and Path(arguments.file).is_dir():
            from raftpi.cli.key_import.push.flow import import_directory

            return import_directory(target, Path(arguments.file))
        _import_file(target)
    return 0


def _import_file(target: TargetCluster) -> None:
    arguments = target.arguments
    if arguments.prefix is not None or arguments.delete or arguments.force:
        if arguments.file != STANDARD and not Path(arguments.file).exists():
            raise UsageError(f"the directory {arguments.file} does not exist. Nothing was changed")
        raise UsageError(
            "--prefix, --delete and --force need a directory. For some keys of a backup, use "
            "`raftpi restore FILE --prefix P`"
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
    summary.note_left_alone(wanted)
    changes = find_changes(
        target,
        wanted,
        deletes_below=prefixes if deletes_others else (),
        # People write lines without a thought of TTLs, but a backup has all of them.
        tells_lasting=source.header is not None,
        keeps_old=arguments.dry_run,
        times=unexpired,
    )
    summary.note_spared(changes)
    damage: dict[str, object] = {"damage": source.damage} if source.damage else {}
    if arguments.dry_run:
        check_sizes(target, wanted)
        summary.print_dry_run(arguments, changes, damage)
        return
    if changes.count:
        summary.note_plan(arguments, changes)
        check_rights(target.client, [*wanted.values, *changes.deleted])
        check_sizes(target, wanted)
        if wanted.values:
            try_largest_value(target.client, wanted, gets_room=bool(changes.deleted))
        _write_in_batches(KeyWriter(target, wanted.values), changes)
    summary.print_result(arguments, changes, damage)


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
