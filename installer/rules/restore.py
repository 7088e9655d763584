"""The rules of restore.yml."""

from collections.abc import Collection, Mapping
from typing import Any

Table = Mapping[str, Any]

# A restore that installs boards creates it first. site.yml deletes it when the services are set up.
MARK = "/opt/raftpi/restoring"
UNFINISHED = """\
A restore has begun on these boards, and is not finished. Run it again:
    make boards-restore raftpi_backup_file=FILE raftpi_replace_all_keys=true
To start an empty cluster instead, first run: make boards-uninstall raftpi_board=all
No board was changed."""


def is_restoring(surveys: Collection[Table]) -> bool:
    """Return whether a restore has installed boards, and their services are not set up yet."""
    return any(MARK in survey["paths"] for survey in surveys)


def unfinished_lines(surveys: Collection[Table], has_leader: bool) -> list[str]:
    """Return why only a restore may go on, or [].

    Any other run would start the daemons without data, which may then create an empty cluster.
    """
    lacks_data = not has_leader and not all(survey["has_data"] for survey in surveys)
    return UNFINISHED.splitlines() if lacks_data and is_restoring(surveys) else []


def restored_lines(made: Table) -> list[str]:
    """Return what the owner must know of the output of `raftpi restore --json`."""
    lines = [made.get("origin")]
    if made["lock_pause_ms"]:
        lines.append(
            f"Locks and services wait for {made['lock_pause_ms'] / 1000:.0f} s, because programs "
            "may still trust the locks of the old cluster. If they are all stopped, "
            "`raftpi locks --end-pause` ends this pause"
        )
    lines.append(f"New revisions are above {made['revision']}")
    if made["set_aside"]:
        lines.append(f"The old data of {made['name']} is saved in {made['set_aside']}")
    return [line for line in lines if line]
