"""The rules of restore.yml."""

from collections.abc import Mapping
from typing import Any

Table = Mapping[str, Any]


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
