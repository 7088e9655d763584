"""`raftpi fsck`: report the damage in a data directory, and repair it with `--repair`.

raftpi/fsck does the work. This module takes the arguments, asks running nodes for lost entries, and
prints the report as text or JSON.
"""

import os
import textwrap
from collections.abc import Collection
from pathlib import Path
from typing import TYPE_CHECKING

from raftpi.cli.connection import TIMEOUT_S, open_client
from raftpi.cli.output import columns, print_json, print_line, print_note
from raftpi.client.find_cluster import BOARD_CONFIG, endpoint, from_config, has_config
from raftpi.errors import DirectoryRefused, UsageError

if TYPE_CHECKING:
    from argparse import Namespace

    from raftpi.client import Client
    from raftpi.fsck.check import DamagedPlace, Inspection
    from raftpi.fsck.reconstruct import PayloadSource
    from raftpi.fsck.repair import RepairReport
    from raftpi.storage.wal_format import RecordHeader

# A daemon changes its directory while it is read. So damage is only reported if it stays.
ATTEMPTS_COUNT = 3
CARD_WARNING = (
    "warning: unless somebody has changed these files, the SD card has damaged them. It may do so "
    "again, so replace it soon: see docs/MEMBERS.md"
)


def fsck(arguments: "Namespace") -> int:
    """Check a directory, and repair it with --repair. Return 0 if no damage is left."""
    if arguments.peers and not arguments.repair:
        raise UsageError("--from can only be used together with --repair")
    path = str(Path(arguments.directory))
    return _repair(path, arguments) if arguments.repair else _check(path, arguments)


def _check(path: str, arguments: "Namespace") -> int:
    from raftpi.fsck.check import inspect
    from raftpi.storage.real_disk import RealDisk, lock_holder

    disk = RealDisk()
    lock = f"{path}/lock"
    holder = lock_holder(lock)
    found = inspect(disk, path)
    for _ in range(ATTEMPTS_COUNT - 1):
        holder = holder or lock_holder(lock)
        if not holder or found.exit_code == 0:
            break
        found = inspect(disk, path)
    _print(arguments, found, holder)
    return found.exit_code


def _repair(path: str, arguments: "Namespace") -> int:
    from raftpi.cli.target import as_owner
    from raftpi.fsck.check import inspect
    from raftpi.fsck.reconstruct import collect_payloads
    from raftpi.fsck.repair import repair
    from raftpi.storage.real_disk import RealDisk, lock_holder

    disk = RealDisk()
    holder = lock_holder(f"{path}/lock")
    if holder:
        raise DirectoryRefused(
            f"{path} is in use by {holder}: stop the daemon first; nothing was changed"
        )
    found = inspect(disk, path)
    cluster_id = found.owner.cluster_id if found.owner is not None else 0
    sources = [_source(text, arguments) for text in arguments.peers or ()]
    payloads = collect_payloads(sources, found.lost, cluster_id)
    with as_owner(path):
        done = repair(disk, path, payloads)
    _print(arguments, done.after, "", done, [source.name for source in sources])
    if found.damages:
        print_note(CARD_WARNING)
    return done.after.exit_code


def _source(text: str, arguments: "Namespace") -> "PayloadSource":
    """Return the source that `--from` names: a data directory, or a running node."""
    if Path(text).is_dir():
        from raftpi.fsck.reconstruct import DirectoryPayloads
        from raftpi.storage.real_disk import RealDisk

        return DirectoryPayloads(RealDisk(), str(Path(text)))

    return NodePayloads(text, arguments)


def _print(
    arguments: "Namespace",
    found: "Inspection",
    holder: str,
    done: "RepairReport | None" = None,
    peers: "list[str] | None" = None,
) -> None:
    if arguments.json:
        print_json(as_json(found, holder, done))
        return
    for line in report(found, holder, done, peers or []):
        print_line(line)


class NodePayloads:
    """A `PayloadSource` that asks a running node for entries of its log."""

    def __init__(self, text: str, arguments: "Namespace") -> None:
        """Parse the endpoint `text` of `--from`. Raises UsageError."""
        try:
            self.name = endpoint(text, "--from")
        except UsageError as error:
            raise UsageError(f"--from: {text} is neither a directory nor HOST:PORT") from error
        self._timeout_s = arguments.timeout or TIMEOUT_S
        self._key = arguments.key_file or os.environ.get("RAFTPI_KEY") or self._board_key()

    def find(
        self, wanted: "Collection[RecordHeader]", cluster_id: int
    ) -> "dict[RecordHeader, bytes]":
        """Return the payloads that the node has. The caller compares their checksums.

        Raises Unavailable, Timeout, Refused, and DirectoryRefused if the node belongs to another
        cluster.
        """
        found: dict[RecordHeader, bytes] = {}
        with open_client([self.name], self._timeout_s, self._key) as client:
            for header in wanted:
                payload = self._payload(client, header, cluster_id)
                if payload is not None:
                    found[header] = payload
        return found

    def _payload(self, client: "Client", header: "RecordHeader", cluster_id: int) -> bytes | None:
        from raftpi.fsck.check import RESTORABLE_KINDS
        from raftpi.storage.wal_format import RecordKind

        if header.kind not in RESTORABLE_KINDS:
            return None
        held = client.held_log(self.name, header.log_index, header.log_index)
        if cluster_id and held.cluster_id not in (0, cluster_id):
            raise DirectoryRefused(
                f"the node at {self.name} belongs to cluster {held.cluster_id:016x}, but the "
                f"directory to {cluster_id:016x}: use a node of the same cluster"
            )
        for index, term, payload in held.entries:
            # A segment repeats the last configuration at its beginning, perhaps without its term.
            is_same_term = header.kind != RecordKind.ENTRY or term == header.term
            if index == header.log_index and is_same_term:
                return payload
        return None

    def _board_key(self) -> str:
        """Return the client key of this board, or "" if there is none."""
        if self.name.startswith("ipc://") or not has_config(BOARD_CONFIG):
            return ""
        return from_config(BOARD_CONFIG).key


# --- the report ----------------------------------------------------------------------------

TEXT_COLUMNS = 100
# What the JSON calls `standing`: whether a start reads the file.
USES = {"counts": "active", "void": "obsolete", "unknown": "unknown"}


def report(
    found: "Inspection", holder: str, done: "RepairReport | None", peers: list[str]
) -> list[str]:
    """Return the report as lines of text.

    `holder` is the process that uses the directory, or "". `peers` are the sources that were asked
    for lost entries.
    """
    lines = [_heading(found)]
    if holder:
        lines += _wrapped(
            f"in use by {holder}: data that it is writing now may look damaged", "", ""
        )
    lines += ["", *_log(found), *_snapshots(found), *_files(found), *_notes(found)]
    for failure in found.failures:
        lines += _wrapped(failure, "cannot read: ", "  ")
    if done is not None:
        lines += _repaired(done)
    for place in found.damages:
        lines += _damage(found, place)
    if done is not None and peers and found.lost:
        missing = ", ".join(header.name for header in found.lost)
        text = f"{', '.join(peers)} has no matching copy of: {missing}"
        lines += _wrapped(text, "not repaired: ", "  ")
    return [*lines, "", *_start(found)]


def as_json(found: "Inspection", holder: str, done: "RepairReport | None") -> dict[str, object]:
    """Return the report as a JSON document."""
    owner = found.owner
    document: dict[str, object] = {
        "directory": found.path,
        "clean": found.exit_code == 0,
        "exit_code": found.exit_code,
        "start": {
            "starts": found.verdict.starts,
            "exit_code": found.verdict.exit_code,
            "text": found.verdict.text,
        },
        "in_use_by": holder or None,
        "node": None
        if owner is None
        else {
            "id": owner.node_id,
            "name": owner.name,
            "replica_id": f"{owner.replica_id:016x}",
            "cluster_id": f"{owner.cluster_id:016x}",
        },
        "log": _log_as_json(found),
        "segments": _segments_as_json(found),
        "snapshots": _snapshots_as_json(found),
        "files": [{"path": path, "what": what} for path, what in found.files],
        "damage": [
            {
                "path": place.path,
                "offset": place.damage.offset,
                "kind": place.damage.kind.value,
                "text": place.damage.text,
                "meaning": place.meaning,
                "remedy": place.remedy.value,
                "command": place.remedy.command(found.path),
            }
            for place in found.damages
        ],
        "notes": [
            {"kind": note.kind, "path": note.path, "offset": note.offset, "text": note.text}
            for note in found.notes
        ],
        "unreadable": list(found.failures),
    }
    if done is not None:
        document["repaired"] = [
            {"path": one.path, "text": one.text, "kept": one.kept or None} for one in done.done
        ]
    return document


def _segments_as_json(found: "Inspection") -> list[dict[str, object]]:
    return [
        {
            "path": segment.path,
            "generation": segment.generation,
            "size_bytes": segment.size_bytes,
            "standing": segment.standing.value,
            "batches": segment.batch_count,
            "first_index": segment.first_index,
            "last_index": segment.last_index,
            "term": segment.hard_state.term if segment.hard_state else None,
            "voted_for": f"{segment.hard_state.voted_for:016x}" if segment.hard_state else None,
            "end_offset": segment.end_offset,
        }
        for segment in found.segments
    ]


def _snapshots_as_json(found: "Inspection") -> list[dict[str, object]]:
    return [
        {
            "path": snapshot.path,
            "index": snapshot.index,
            "size_bytes": snapshot.size_bytes,
            "standing": snapshot.standing.value,
            "whole": not snapshot.damages and not snapshot.failure,
        }
        for snapshot in found.snapshots
    ]


def _heading(found: "Inspection") -> str:
    owner = found.owner
    if owner is None:
        return f"{found.path}: {'empty' if found.verdict.starts else 'unknown owner'}"
    cluster = f"{owner.cluster_id:016x}" if owner.cluster_id else "none yet"
    return (
        f"{found.path}: node {owner.node_id} ({owner.name}), "
        f"replica {owner.replica_id:016x}, cluster {cluster}"
    )


def _log_as_json(found: "Inspection") -> dict[str, object] | None:
    contents = found.verdict.contents
    if contents is None or contents.log is None:
        return None
    log = contents.log
    return {
        "first_index": log.end.span.base_index + 1,
        "last_index": log.end.last_index,
        "term": log.hard_state.term,
        "voted_for": f"{log.hard_state.voted_for:016x}",
        "in_doubt": log.hard_state.in_doubt,
    }


def _log(found: "Inspection") -> list[str]:
    contents = found.verdict.contents
    if not found.segments:
        return ["log: none"]
    if contents is None or contents.log is None:
        heading = "log: cannot be read completely"
    else:
        log = contents.log
        voted_for = log.hard_state.voted_for
        vote = f"voted for {voted_for:016x}" if voted_for else "no vote"
        heading = (
            f"log: entries {log.end.span.base_index + 1} to {log.end.last_index}, "
            f"term {log.hard_state.term}, {vote}"
        )
    rows = [
        (
            f"  {_name(segment.path)}",
            f"{segment.size_bytes} bytes",
            USES[segment.standing.value],
            f"{segment.batch_count} batches" if segment.survey is not None else "",
            f"entries {segment.first_index} to {segment.last_index}" if segment.last_index else "",
            f"term {segment.hard_state.term}" if segment.hard_state else "",
            _damage_count(len(segment.damages), segment.failure),
        )
        for segment in found.segments
    ]
    return [heading, *columns(rows, rights=frozenset({1}))]


def _snapshots(found: "Inspection") -> list[str]:
    if not found.snapshots:
        return ["snapshots: none"]
    rows = [
        (
            f"  {_name(snapshot.path)}",
            f"{snapshot.size_bytes} bytes",
            USES[snapshot.standing.value],
            f"up to {snapshot.index}",
            "used at the next start" if snapshot.is_newest else "",
            _damage_count(len(snapshot.damages), snapshot.failure),
        )
        for snapshot in found.snapshots
    ]
    return ["snapshots:", *columns(rows, rights=frozenset({1}))]


def _files(found: "Inspection") -> list[str]:
    if not found.files:
        return []
    start = len(found.path) + 1
    rows = [(f"  {path[start:]}", what) for path, what in found.files]
    return ["other files:", *columns(rows)]


def _notes(found: "Inspection") -> list[str]:
    lines: list[str] = []
    for note in found.notes:
        lines += _wrapped(
            f"{note.kind}: {note.path} at offset {note.offset}: {note.text}", "note: ", "  "
        )
    return lines


def _repaired(done: "RepairReport") -> list[str]:
    if not done.done:
        return ["", "repaired: nothing"]
    lines = [""]
    for one in done.done:
        kept = f"; the old data is saved in {one.kept}" if one.kept else ""
        lines += _wrapped(f"{one.path}: {one.text}{kept}", "repaired: ", "  ")
    return lines


def _damage(found: "Inspection", place: "DamagedPlace") -> list[str]:
    where = f"{place.path} at offset {place.damage.offset}: {place.damage.text}"
    return [
        "",
        *_wrapped(f"{where} ({place.damage.kind.value})", "damage: ", "  "),
        *_wrapped(place.meaning, "  means: ", "         "),
        f"  next:  {place.remedy.command(found.path)}",
    ]


def _start(found: "Inspection") -> list[str]:
    """Return whether a node would start with this directory, and the exit code of `fsck`."""
    verdict = found.verdict
    if verdict.starts:
        end = "no damage" if found.exit_code == 0 else f"damaged (exit code {found.exit_code})"
        return [*_wrapped(verdict.text, "start: ", "  "), end]
    place = verdict.damage
    if place is None:
        text = f"the node would end with exit code {verdict.exit_code}: {verdict.text}"
    else:
        text = (
            f"the node would end with exit code {verdict.exit_code}: "
            f"{verdict.path} at offset {place.offset}: {place.kind.value}"
        )
    return _wrapped(text, "start: ", "  ")


def _name(path: str) -> str:
    return path.rpartition("/")[2]


def _damage_count(count: int, failure: str) -> str:
    if failure:
        return "unreadable"
    return "" if not count else f"{count} damaged place{'s' if count > 1 else ''}"


def _wrapped(text: str, first: str, rest: str) -> list[str]:
    # Words are not split, so that commands and paths can be copied.
    return textwrap.wrap(
        text,
        width=TEXT_COLUMNS,
        initial_indent=first,
        subsequent_indent=rest,
        break_long_words=False,
        break_on_hyphens=False,
    )
