"""The commands `backup` and `export`."""

import os
import stat
import sys
import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import nullcontext, suppress
from dataclasses import dataclass, replace
from itertools import count as numbers
from pathlib import Path
from typing import IO, TYPE_CHECKING

from raftpi.cli.connection import config_path, connect, find
from raftpi.cli.key_spool import KeySpool, roomier_directory, spool_directory
from raftpi.cli.node_read import read_keys, statuses_with_data
from raftpi.cli.output import counted_keys, left_out_note, print_json, print_line, print_note, shown
from raftpi.cli.output_file import naming, open_stream, sync_stream
from raftpi.cli.stale import read_stale
from raftpi.client.find_cluster import has_config
from raftpi.command import Item
from raftpi.errors import RaftpiError, UsageError
from raftpi.formats.json_input import CHUNK_BYTES
from raftpi.formats.units import shown_bytes
from raftpi.kv.first_state import kept_item
from raftpi.recovery.backup_age import made_text
from raftpi.recovery.backup_file import (
    BackupHeader,
    KeyFile,
    compressed,
    entry_line,
    header_of,
    write_backup,
)
from raftpi.recovery.copies import choose, copies_in, forgotten_in, names_from
from raftpi.system.date import current_date
from raftpi.system.durable_file import new_file, rename_to_free, sync_directory_if_possible
from raftpi.system.portable import drop_cached_pages

if TYPE_CHECKING:
    from argparse import Namespace


STANDARD = "-"  # standard input or output instead of a file


# --- backup ---------------------------------------------------------------------------------


def backup(arguments: "Namespace") -> int:
    """Save all keys in a file, or with a dated name in a directory."""
    target, keep = _target(arguments)
    if target == STANDARD:
        return _backup_to_stream(arguments, target, sys.stdout.buffer)
    if (stream := open_stream(target)) is not None:
        with naming(target), stream:
            return _backup_to_stream(arguments, target, stream)
    path = Path(target).resolve()
    if path.is_dir():
        return _backup_to_directory(arguments, path, keep)
    if path.exists() and not path.is_file():
        raise UsageError(f"{target} is no file; - writes to standard output")
    if not path.parent.is_dir():
        raise UsageError(f"the directory {path.parent} does not exist")
    saved = _save(arguments, path, is_compressed=_is_compressed(target))
    _print_result(arguments, saved)
    return 0


@dataclass(frozen=True, slots=True, kw_only=True)
class Saved:
    """A backup that was written, with `count` keys. `earlier` has what `path` had before.

    `is_bare`: see `KeyFile.is_bare`.
    """

    path: Path
    header: BackupHeader
    count: int
    size_bytes: int
    left_out_count: int
    earlier: Path | None = None
    is_bare: bool = False


def _backup_to_stream(arguments: "Namespace", name: str, stream: IO[bytes]) -> int:
    """Write a backup to what is open already. It cannot be read back from there."""
    with KeySpool(spool_directory()) as keys:
        header = _read_all(arguments, keys)
        count = _write(stream, header, keys, name != STANDARD and _is_compressed(name))
    is_file = sync_stream(stream)
    if is_file and name != STANDARD:
        found = os.fstat(stream.fileno())
        if not os.path.samestat(found, os.fstat(1)):
            path = Path(name).resolve()
            saved = Saved(
                path=path,
                header=header,
                count=count,
                size_bytes=found.st_size,
                left_out_count=len(keys.left_out),
            )
            _print_result(arguments, saved)
            return 0
    print_note(f"{counted_keys(count)} of revision {header.revision} written")
    return 0


def _backup_to_directory(arguments: "Namespace", directory: Path, keep: int | None) -> int:
    """Add a copy, and delete old ones. Return 1 if one of them cannot be deleted."""
    earlier = copies_in(directory) if keep is not None else []
    now_s = time.time()  # noqa: TID251  # copies are named after the date
    path = directory / next(names_from(now_s))
    saved = _save(arguments, path, is_compressed=True, names=names_from(now_s))
    # The timer also runs after each boot, so the `keep` of raftpi.toml counts days as well.
    day_count = keep if arguments.keep is None else None
    choice = choose(
        earlier,
        cluster_id=saved.header.cluster_id,
        revision=saved.header.revision,
        keep=keep or 1,
        day_count=day_count or 0,
        now_s=now_s,
        is_whole=_is_whole,
    )
    # All keys may have been deleted by mistake, so the newest surplus copy with keys stays.
    if saved.is_bare and (last := next(filter(_has_keys, reversed(choice.surplus)), None)):
        choice.surplus.remove(last)
    with suppress(OSError):  # the next backup tries it again
        for unfinished in forgotten_in(directory, saved.path.stat().st_mtime):
            unfinished.unlink(missing_ok=True)
    deleted = [old for old in choice.surplus if _delete(old)]
    if deleted:
        sync_directory_if_possible(directory)
    # Another board may have deleted them meanwhile.
    damaged = [old for old in choice.damaged if old.exists()]
    _print_result(arguments, saved, deleted, damaged, choice.foreign)
    return 0 if deleted == choice.surplus else 1


def _is_whole(path: Path) -> bool:
    try:
        with path.open("rb") as file:
            return KeyFile(file, str(path)).header is not None
    except (OSError, RaftpiError):
        return False


def _has_keys(path: Path) -> bool:
    try:
        with path.open("rb") as file:
            source = KeyFile(file, str(path))
            return source.header is not None and not source.is_bare()
    except (OSError, RaftpiError):
        return False


def _delete(path: Path) -> bool:
    try:
        path.unlink(missing_ok=True)  # another board may have been faster
    except OSError as error:
        print_note(f"cannot delete {path}: {error.strerror}")
        return False
    return True


def _print_result(
    arguments: "Namespace",
    saved: Saved,
    deleted: Sequence[Path] = (),
    damaged: Sequence[Path] = (),
    foreign: Sequence[Path] = (),
) -> None:
    if arguments.json:
        print_json(
            {
                "file": str(saved.path),
                "keys": saved.count,
                "left_out": saved.left_out_count,
                "revision": saved.header.revision,
                "bytes": saved.size_bytes,
                "deleted": [str(path) for path in deleted],
                "damaged": [str(path) for path in damaged],
                "foreign": [str(path) for path in foreign],
                "earlier": saved.earlier and str(saved.earlier),
            }
        )
    else:
        keys, size = counted_keys(saved.count), shown_bytes(saved.size_bytes)
        print_line(f"{saved.path}: {keys} of revision {saved.header.revision}, {size}")
        for path in deleted:
            print_line(f"deleted {path}")
    if saved.earlier:
        reason = (
            "it is not an older backup of this cluster"
            if not saved.is_bare
            else "the new one has no keys"
        )
        print_note(f"the earlier file is now {saved.earlier}, because {reason}")
    for path in damaged:
        print_note(f"{path} is damaged, and does not count as a copy")
    if foreign:
        more = f" and {len(foreign) - 1} more (--json lists them)" if foreign[1:] else ""
        print_note(
            f"not counted and not deleted: {foreign[0]}{more}. Such files are of another cluster, "
            "from before a restore, or unreadable. Delete them when you no longer need them"
        )


def _target(arguments: "Namespace") -> tuple[str, int | None]:
    """Return where the backup goes, and how many copies stay there; None means all."""
    target, keep = arguments.file, arguments.keep
    if target is None:
        from raftpi.config.file import load_config

        if find(arguments).directory:  # the board's backups must not get one of another cluster
            raise UsageError("name a file or a directory for the backup of a practice cluster")
        path = config_path(arguments)
        configured = load_config(path).backup if has_config(path) else None
        if configured is None or configured.directory is None:
            raise UsageError(
                f"name a file or a directory, or set `directory` in the section [backup] of {path}"
            )
        target, keep = str(configured.directory), keep or configured.keep
        if not configured.directory.is_dir():
            raise UsageError(f"the directory {target} does not exist (backup.directory in {path})")
    if not target:
        raise UsageError("FILE must not be empty")
    if target.endswith("/") and not Path(target).is_dir():
        raise UsageError(f"the directory {target} does not exist")
    if arguments.keep is not None and (arguments.keep < 1 or not Path(target).is_dir()):
        raise UsageError("--keep needs a directory, and a number from 1 on")
    return target, keep


def _is_compressed(name: str) -> bool:
    """Return whether a name, or that to which it is a link, asks for gzip."""
    return ".gz" in (Path(name).suffix, Path(name).resolve().suffix)


def _save(
    arguments: "Namespace", path: Path, *, is_compressed: bool, names: Iterable[str] | None = None
) -> Saved:
    """Write a backup that gets its name once it is on disk and was read back.

    It becomes `path`, or with `names` takes the first of them that is free in that directory.
    Then root gives it to the owner of the directory.
    """
    earlier, before = None, _identity(path)

    def rename(finished: Path) -> None:
        nonlocal path, earlier
        is_new = _identity(path) != before
        if names is None and not _may_replace(path, header, is_bare=is_bare, is_new=is_new):
            earlier = rename_to_free(path, _names_for_earlier(path))
        path = finished.replace(path) if names is None else rename_to_free(finished, names)

    with KeySpool(roomier_directory(str(path.parent))) as keys:
        header = _read_all(arguments, keys)
        with new_file(path, mode=0o600, rename=rename, must_sync_name=False) as file:
            if names is not None and os.geteuid() == 0:
                # The timer and the daemon must read it. A network drive may refuse this.
                with suppress(OSError):
                    directory = path.parent.stat()
                    os.fchown(file.fileno(), directory.st_uid, directory.st_gid)
            count = _write(file, header, keys, is_compressed)
            os.fsync(file.fileno())
            found = os.fstat(file.fileno())
            with suppress(OSError):
                # Read it from the disk if possible, not from memory.
                drop_cached_pages(file.fileno(), 0, 0)
            is_bare = KeyFile(file, str(path)).is_bare()
    if found.st_mode & (stat.S_IRGRP | stat.S_IROTH):
        print_note(f"other users can read {path}: its file system does not store permissions")
    return Saved(
        path=path,
        header=header,
        count=count,
        size_bytes=found.st_size,
        left_out_count=len(keys.left_out),
        earlier=earlier,
        is_bare=is_bare,
    )


def _identity(path: Path) -> tuple[int, int] | None:
    """Return what changes when a file is replaced, or None if there is no file."""
    try:
        found = path.stat()
    except OSError:
        return None
    return found.st_ino, found.st_mtime_ns


def _may_replace(path: Path, header: BackupHeader, *, is_bare: bool, is_new: bool) -> bool:
    """Return whether a file is missing, empty, or an older whole backup of the same cluster.

    A backup that `is_bare` never replaces a backup with keys.
    `is_new`: another backup has written it during this one, so it may have a higher revision.
    """
    try:
        with path.open("rb") as file:
            old = KeyFile(file, str(path))
    except FileNotFoundError:
        return True
    except (OSError, RaftpiError):
        return False
    if old.header is None:
        return old.is_empty
    if is_bare and _has_keys(path):
        return False
    is_older = old.header.revision <= header.revision
    return old.header.cluster_id == header.cluster_id and (is_older or is_new)


def _names_for_earlier(path: Path) -> Iterator[str]:
    """Yield names like keys.earlier-1.jsonl.gz, which keep the file's type."""
    ending = "".join(one for one in path.suffixes[-2:] if one in (".jsonl", ".gz"))
    return (f"{path.name.removesuffix(ending)}.earlier-{one}{ending}" for one in numbers(1))


def _write(file: IO[bytes], header: BackupHeader, keys: Iterable[Item], is_compressed: bool) -> int:
    with compressed(file) if is_compressed else nullcontext(file) as opened:
        count = write_backup(opened, header, keys)
    file.flush()  # after `ssh -t`, the note that follows is in the same file
    return count


# --- reading the cluster --------------------------------------------------------------------


def _read_all(arguments: "Namespace", keys: KeySpool) -> BackupHeader:
    """Read the keys of a backup, say how many are left out, and return what it says of them."""
    with connect(arguments) as client:
        statuses = statuses_with_data(client)
        revision = read_keys(arguments, client, statuses, keys, b"", with_time_left=True)
        # The level may have been raised meanwhile.
        statuses += [one for one in client.status() if one.cluster_id == statuses[0].cluster_id]
    _note_left_out(len(keys.left_out))
    now = current_date()
    header = header_of(statuses, revision, made=made_text(now.time_s))
    return replace(header, is_clock_synchronised=now.is_synchronised)


# --- export ---------------------------------------------------------------------------------


def export(arguments: "Namespace") -> int:
    """Print each key as a line of JSON."""
    prefix = os.fsencode(arguments.prefix)
    if arguments.directory is not None:
        return _export_directory(arguments, arguments.directory, prefix)
    if arguments.before_failed_entry:
        raise UsageError("--before-failed-entry can only be used together with --directory")
    with KeySpool(spool_directory()) as keys:
        with connect(arguments) as client:
            if arguments.stale:
                read_stale(client, keys.take, prefix)
            else:
                statuses = statuses_with_data(client)
                read_keys(arguments, client, statuses, keys, prefix, with_time_left=True)
        _print_lines(keys, prefix, is_stale=arguments.stale)
        _note_left_out(len(keys.left_out))
    return 0


def _export_directory(arguments: "Namespace", path: str, prefix: bytes) -> int:
    """Print the keys in a data directory, also if it is damaged. Nothing is changed there."""
    from raftpi.cli.commands.recover import accept_failed_entry, read_directory

    held, machine = read_directory(path)
    accept_failed_entry(arguments, held)
    last_index = held.last_index if held.failed is None else held.failed.index - 1
    print_note(
        f"STALE: {path} of {held.identity.name} ends with log entry {last_index}. Newer "
        "writes may be missing, and the last ones may never have been confirmed"
    )
    if held.damage:
        print_note(f"{path} is damaged, so more may be missing: {held.damage}")
    left_out_count = 0

    def kept_items() -> Iterator[Item]:
        nonlocal left_out_count
        for found in machine.all_keys():
            if found.key.startswith(prefix):
                if item := kept_item(found):
                    yield item
                else:
                    left_out_count += 1

    _print_lines(kept_items(), prefix, is_stale=True)
    _note_left_out(left_out_count)
    return 0


def _note_left_out(key_count: int) -> None:
    if key_count:
        print_note(left_out_note(key_count))


def _print_lines(keys: Iterable[Item], prefix: bytes, *, is_stale: bool) -> None:
    has_keys = False
    now = current_date()  # after the keys were read, so that none expires early
    date = {"made": made_text(now.time_s), "is_clock_synchronised": now.is_synchronised}
    lines = bytearray()  # with PYTHONUNBUFFERED, as in containers, each write is a system call
    for item in keys:
        has_keys = True
        lines += entry_line(item, is_stale=is_stale, date=date)
        if len(lines) >= CHUNK_BYTES:
            sys.stdout.buffer.write(lines)
            lines.clear()
    sys.stdout.buffer.write(lines)
    sync_stream(sys.stdout.buffer)
    if prefix and not has_keys and sys.stdout.isatty():
        print_note(f"no key starts with {shown(prefix)}. To write a file: raftpi export > NEW_FILE")
