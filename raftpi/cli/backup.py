"""The commands `backup` and `export`."""

import os
import sys
import time
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Protocol

from raftpi.cli.connection import connect, find
from raftpi.cli.key_spool import KeySpool, spool_directory
from raftpi.cli.output import counted_keys, print_json, print_line, print_note, shown_bytes
from raftpi.cli.stale import read_stale
from raftpi.command import Item
from raftpi.coordination import KeyChange
from raftpi.daemon.backups import NAME_FORMAT, copies_in
from raftpi.durable_file import new_file
from raftpi.errors import Refused, Timeout, Unavailable, UsageError
from raftpi.find_cluster import BOARD_CONFIG
from raftpi.recovery.backup_file import BackupHeader, KeyFile, compressed, entry_line, write_backup
from raftpi.status import NodeStatus

if TYPE_CHECKING:
    from argparse import Namespace

    from raftpi.client import Client

STANDARD = "-"  # standard input or output instead of a file
# How often all keys are read once more if too much was written meanwhile.
AGAIN_COUNT = 3
# An unfinished copy that is so old belongs to a backup that was interrupted.
FORGOTTEN_S = 86_400


# --- backup ---------------------------------------------------------------------------------


def backup(arguments: "Namespace") -> int:
    """Save all keys in a file, or with a dated name in a directory."""
    target, keep = _target(arguments)
    if target == STANDARD:
        with KeySpool(spool_directory()) as keys:
            header = _read_all(arguments, keys)
            count = write_backup(sys.stdout.buffer, header, keys)
        sys.stdout.buffer.flush()  # after `ssh -t`, the note is in the same file
        print_note(f"{counted_keys(count)} of revision {header.revision} written")
        return 0
    path = Path(target).resolve()
    directory = path if path.is_dir() else None
    if directory is not None:
        path = directory / time.strftime(NAME_FORMAT, time.gmtime())
    elif path.exists() and not path.is_file():
        raise UsageError(f"{target} is no file; - writes to standard output")
    elif not path.parent.is_dir():
        raise UsageError(f"the directory {path.parent} does not exist")
    with KeySpool(str(path.parent)) as keys:
        header = _read_all(arguments, keys)
        count = _write_file(path, header, keys)
    deleted = _delete_old(directory, path, keep) if directory is not None else []
    size_bytes = path.stat().st_size
    if arguments.json:
        print_json(
            {
                "file": str(path),
                "keys": count,
                "revision": header.revision,
                "bytes": size_bytes,
                "deleted": [str(old) for old in deleted],
            }
        )
    else:
        size = shown_bytes(size_bytes)
        print_line(f"{path}: {counted_keys(count)} of revision {header.revision}, {size}")
        for old in deleted:
            print_line(f"deleted {old}")
    return 0


def _target(arguments: "Namespace") -> tuple[str, int | None]:
    """Return where the backup goes, and how many copies stay there; None means all."""
    target, keep = arguments.file, arguments.keep
    if target is None:
        from raftpi.config.file import load_config

        path = arguments.config or BOARD_CONFIG
        configured = load_config(path).backup if Path(path).exists() else None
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


def _write_file(path: Path, header: BackupHeader, keys: Iterable[Item]) -> int:
    """Write a backup that replaces `path` once it is on disk and was read back."""
    with new_file(path, mode=0o600) as file:
        if path.suffix == ".gz":
            with compressed(file) as packed:
                count = write_backup(packed, header, keys)
        else:
            count = write_backup(file, header, keys)
        file.flush()
        os.fsync(file.fileno())
        with suppress(AttributeError, OSError):
            # Read it from the disk if possible, not from memory.
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        KeyFile(file, str(path))
    return count


def _delete_old(directory: Path, newest: Path, keep: int | None) -> list[Path]:
    """Delete the oldest copies until `keep` are left, and what interrupted backups have left."""
    made_s = newest.stat().st_mtime
    for unfinished in directory.glob(".raftpi-*.jsonl.gz.*"):
        if unfinished.stat().st_mtime < made_s - FORGOTTEN_S:
            unfinished.unlink()
    # If the clock was wrong, the newest copy may not be the last one.
    others = [path for path in copies_in(directory) if path != newest]
    old = others[: max(0, len(others) + 1 - keep)] if keep is not None else []
    for path in old:
        path.unlink()
    return old


# --- reading the cluster --------------------------------------------------------------------


class KeySink(Protocol):
    """Takes the keys of `Client.read_node`, and forgets them before another attempt."""

    def clear(self) -> None: ...

    def take(self, change: KeyChange, /) -> None: ...


def _read_all(arguments: "Namespace", keys: KeySink) -> BackupHeader:
    """Read all keys that belong to no lease, and return what a backup says of them."""
    with connect(arguments) as client:
        statuses = statuses_with_data(client)
        revision = read_lasting(arguments, client, statuses, keys)
        statuses += client.status()  # the level may have been raised meanwhile
    return BackupHeader(
        cluster_id=max(statuses, key=lambda status: status.applied_index).cluster_id,
        revision=revision,
        term=max(status.term for status in statuses),
        level=max(status.level for status in statuses),
        longest_ttl_ms=max(status.longest_ttl_ms for status in statuses),
        made=time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()),
    )


def statuses_with_data(client: "Client") -> list[NodeStatus]:
    """Return the statuses of the nodes that have data. Raises Unavailable without a majority."""
    client.get("?")  # says why, if nobody can be read
    statuses = [status for status in client.status() if status.applied_index]
    if not statuses:
        raise Unavailable("no node that answers has any keys yet")
    return statuses


def read_lasting(
    arguments: "Namespace",
    client: "Client",
    statuses: Sequence[NodeStatus],
    keys: KeySink,
    prefix: bytes = b"",
) -> int:
    """Read the keys that belong to no lease from one node, and return their revision.

    Followers are asked first, and of these the one on this machine.
    """
    near = {node.id for node in find(arguments).nodes if node.client.startswith("ipc:")}
    order = sorted(statuses, key=lambda one: (one.role == "leader", one.id not in near))
    again_count = AGAIN_COUNT
    while True:
        status = order.pop(0)
        keys.clear()
        try:
            return client.read_node(status.id, keys.take, prefix, lasting=True)
        except (Refused, Timeout, Unavailable) as error:
            if isinstance(error, Refused) and again_count:
                again_count -= 1
                order.append(status)
            if not order:
                raise
            print_note(f"{status.name}: {error}")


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
                read_stale(client, keys.take, prefix, lasting=True)
            else:
                read_lasting(arguments, client, statuses_with_data(client), keys, prefix)
        _print_lines(keys, is_stale=arguments.stale)
    return 0


def _export_directory(arguments: "Namespace", path: str, prefix: bytes) -> int:
    """Print the keys in a data directory, also if it is damaged. Nothing is changed there."""
    from raftpi.cli.recover import accept_failed_entry, read_directory

    held, machine = read_directory(path)
    accept_failed_entry(arguments, held)
    last_index = held.last_index if held.failed is None else held.failed.index - 1
    print_note(
        f"STALE: {path} of {held.identity.name} ends with log entry {last_index}. Newer "
        "writes may be missing, and the last ones may never have been confirmed"
    )
    if held.damage:
        print_note(f"{path} is damaged, so more may be missing: {held.damage}")
    keys = (item for item in machine.lasting_items() if item.key.startswith(prefix))
    _print_lines(keys, is_stale=True)
    return 0


def _print_lines(keys: Iterable[Item], *, is_stale: bool) -> None:
    for item in keys:
        sys.stdout.buffer.write(entry_line(item, is_stale=is_stale))
    sys.stdout.buffer.flush()
