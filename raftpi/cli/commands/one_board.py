"""The commands below `one-board` that install and remove entries."""

import grp
import os
from argparse import Namespace
from functools import partial
from itertools import chain
from pathlib import Path

from raftpi.cli.output import print_line
from raftpi.config.environment import DEFAULT_PATH
from raftpi.config.file import load_config
from raftpi.errors import Refused, UsageError
from raftpi.one_board import FILE_NAME, installation
from raftpi.one_board.entries import read_entries
from raftpi.one_board.installation import Change
from raftpi.system.durable_file import replace_file

INSTALLED = Path(DEFAULT_PATH).with_name(FILE_NAME)
# A check may contain a password, and the regular check reads the file.
MODE = 0o640


def apply(arguments: Namespace) -> int:
    """Install the entries of a file, and print each change."""
    need_root()
    source, config = Path(arguments.file or INSTALLED), load_config(DEFAULT_PATH)
    entries, board = read_entries(source), config.me.name
    installation.check_entries(entries, config)
    if (dropped := installation.dropped_names(entries)) and not arguments.drop:
        raise Refused(
            f"this would stop and disable {', '.join(dropped)}. If you mean it, add --drop, or for "
            "a playbook raftpi_drop_entries=true"
        )
    starts = installation.start_changes(entries, board, may_move=arguments.until is None)
    for change in chain(
        installation.guard_changes(entries, board),
        _file_changes(source.read_bytes() if entries else None),
        () if arguments.until == "guards" else starts,
    ):
        print_line(change.text)
        if not arguments.dry_run:
            change.make()
    return 0


def remove(_: Namespace) -> int:
    """Drop all entries on this board."""
    need_root()
    for change in chain(installation.guard_changes([], ""), _file_changes(None)):
        print_line(change.text)
        change.make()
    return 0


def _file_changes(content: bytes | None) -> list[Change]:
    if content is None:
        return [Change(f"delete {INSTALLED}", INSTALLED.unlink)] * INSTALLED.exists()
    owner = 0, grp.getgrnam("raftpi").gr_gid
    if INSTALLED.exists() and INSTALLED.read_bytes() == content:
        found = INSTALLED.stat()
        if (found.st_uid, found.st_gid, found.st_mode & 0o777) == (*owner, MODE):
            return []
    write = partial(replace_file, INSTALLED, content, mode=MODE, owner=owner)
    return [Change(f"write {INSTALLED}", write)]


def need_root() -> None:
    """Raise UsageError unless root runs this."""
    if os.geteuid():
        raise UsageError("this needs root: run it with sudo, on a board")
