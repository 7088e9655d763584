"""The commands below `one-board` that install and remove entries."""

import grp
import os
from argparse import Namespace
from collections.abc import Iterator, Sequence
from contextlib import nullcontext
from functools import partial
from itertools import chain
from pathlib import Path

from raftpi.cli.connection import SURVEY_TIMEOUT_S, open_client
from raftpi.cli.output import print_json, print_line, print_note
from raftpi.client import Client
from raftpi.client.find_cluster import from_config
from raftpi.client.tools.first_key import take_key_when_needed
from raftpi.config.environment import DEFAULT_PATH
from raftpi.config.file import load_config
from raftpi.errors import ConfigurationError, RaftpiError, Refused, UsageError
from raftpi.one_board import FILE_NAME, PREFIX
from raftpi.one_board.entries import (
    Entry,
    entries_text,
    local_files_by_name,
    parse_entries,
    read_document,
    read_entries,
)
from raftpi.one_board.install import hazards, installation, marks
from raftpi.one_board.install.installation import Change, Kind
from raftpi.one_board.install.warnings import entry_warnings, unusable_unit_warnings
from raftpi.one_board.systemd import unit_files, unit_state
from raftpi.system.durable_file import replace_file, sync_directory

INSTALLED = Path(DEFAULT_PATH).with_name(FILE_NAME)
# A check may contain a password, and the regular check reads the file.
MODE = 0o640
OWNER_ID = 0


def apply(arguments: Namespace) -> int:
    """Install the entries of a file, and print each change and the warnings."""
    need_root()
    with unit_state.asking_once() if arguments.dry_run else nullcontext():
        return _apply(arguments)


def _apply(arguments: Namespace) -> int:
    source = Path(arguments.file or INSTALLED)
    config = load_config(DEFAULT_PATH)
    entries, content, answers = _read(source)
    installation.check_entries(entries, config)
    if (dropped := installation.dropped_names(entries)) and not arguments.drop:
        raise Refused(
            f"this would stop and disable {', '.join(dropped)}. If you mean it, add --drop, or for "
            "a playbook raftpi_drop_entries=true"
        )
    if not arguments.dry_run:
        installation.reload_new_units(entries)
    tolerated = hazards.tolerated(entries, _installed_entries(), config)
    if not arguments.allow_unsafe:
        _refuse(hazards.find(entries, answers, config), tolerated, arguments.until)
    board = config.me.name
    timing_name = config.cluster.timing_name
    notes = installation.schedule_notes(entries, board)
    dropped_jobs = installation.dropped_jobs(entries)
    steps = [
        installation.drop_changes(entries),
        installation.guard_changes(entries, board, timing_name),
        installation.local_files_changes(entries, answers),
        _file_changes(content if entries else None),
    ]
    if arguments.until != "guards":
        may_move = arguments.until is None
        steps.append(installation.start_changes(entries, config, may_move=may_move))
    changes = []
    for change in chain(*steps):
        changes.append({"kind": change.kind, "text": change.text})
        if not arguments.json:
            print_line(change.text)
        if not arguments.dry_run:
            change.make()
    if not arguments.dry_run:
        if arguments.until != "guards":
            installation.accept_new_units(entries)
        _sync_names()
    drop_warnings = [] if arguments.dry_run else list(_delete_last_runs(dropped_jobs))
    warnings = entry_warnings(entries) + drop_warnings
    if arguments.until != "guards":  # the programs are installed after the guards
        warnings += unusable_unit_warnings(entries, board)
    # Only now has systemd read all edited units.
    found = hazards.find(entries, answers, config)
    if arguments.json:
        print_json(
            {
                "changes": changes,
                "is_up_to_date": not changes and not installation.names_to_accept(entries),
                "warnings": warnings,
                "drop_warnings": drop_warnings,
                "notes": notes,
                "hazards": [one._asdict() for one in found],
                "tolerated": tolerated,
            }
        )
    else:
        for note in notes:
            print_note(note)
        for warning in warnings:
            print_note(f"warning: {warning}")
        if found:
            print_note("\n    ".join(["Left to do:", *hazards.lines(found)]))
    return 0


def _delete_last_runs(names: Sequence[str]) -> Iterator[str]:
    """Let these jobs count as new if they return. Yield a warning for each failure.

    Each board does this after its timer has stopped, so no look can store the key again.
    """
    for name in names:
        try:
            with connect_to_board(DEFAULT_PATH) as client:
                client.delete(PREFIX + name)
        except RaftpiError as error:
            yield (
                f"the last run of {name} is still stored ({error}). If you add that job again, "
                f"first run `raftpi delete {PREFIX}{name}`, or it runs at once"
            )


def _read(source: Path) -> tuple[list[Entry], bytes, dict[str, bool]]:
    """Return the entries, the content to install, and the settings `local_files` by name."""
    document = read_document(source)
    entries = parse_entries(document)
    answers = local_files_by_name(document)
    content = entries_text(entries).encode() if answers else source.read_bytes()
    if source.resolve() == INSTALLED.resolve():
        for entry in entries:
            if (stored := marks.local_files(entry.name)) is not None:
                answers.setdefault(entry.name, stored)
    return entries, content, answers


def _installed_entries() -> list[Entry]:
    try:
        return read_entries(INSTALLED)
    except ConfigurationError:  # it is missing or damaged
        return []


def _refuse(
    found: Sequence[hazards.Hazard], tolerated: Sequence[tuple[str, str]], until: str | None
) -> None:
    refused = [
        one
        for one in found
        if (one.name, one.cause) not in tolerated and not (one.awaits_program and until == "guards")
    ]
    if texts := hazards.lines(refused):
        raise Refused("\n    ".join(["nothing was changed, because this is not safe:", *texts]))


def remove(_: Namespace) -> int:
    """Drop all entries on this board."""
    need_root()
    for change in chain(installation.drop_changes([]), _file_changes(None)):
        print_line(change.text)
        change.make()
    _sync_names()
    return 0


def _sync_names() -> None:
    """Make deletions durable, and the links that `systemctl enable` has made. Raises OSError."""
    for directory in [INSTALLED.parent, unit_files.DIRECTORY, *unit_files.DIRECTORY.glob("*")]:
        if directory.is_dir():
            sync_directory(directory)


def _file_changes(content: bytes | None) -> Iterator[Change]:
    if content is None:
        if INSTALLED.exists():
            yield Change(Kind.DELETE_ENTRIES, f"delete {INSTALLED}", INSTALLED.unlink)
        return
    owner = (OWNER_ID, grp.getgrnam("raftpi").gr_gid)
    if INSTALLED.exists() and INSTALLED.read_bytes() == content:
        found = INSTALLED.stat()
        if (found.st_uid, found.st_gid) == owner and found.st_mode & 0o777 == MODE:
            return
    write = partial(replace_file, INSTALLED, content, mode=MODE, owner=owner)
    yield Change(Kind.WRITE_ENTRIES, f"write {INSTALLED}", write)


def connect_to_board(config_path: str) -> Client:
    """Return a client for the cluster of the board with this configuration. Raises RaftpiError."""
    cluster = from_config(config_path)
    client = open_client(cluster.endpoints, SURVEY_TIMEOUT_S, cluster.key)
    take_key_when_needed(client, config_path)
    return client


def need_root() -> None:
    """Raise UsageError unless root runs this."""
    if os.geteuid():
        raise UsageError("this needs root: run it with sudo, on a board")
