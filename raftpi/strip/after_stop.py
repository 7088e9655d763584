"""Switches the pixels off after the service has ended in any way (ExecStopPost of its unit).

A strip keeps its last colours while it has power. raftpi.toml may have become invalid meanwhile, or
name another device. So the service leaves a note in its runtime directory, which systemd deletes
after ExecStopPost.
"""

import os
import sys
from pathlib import Path

from raftpi.errors import RaftpiError
from raftpi.strip.device import Strip


def leave_note(strip: Strip) -> None:
    """Note the device and the number of pixels in use. Without systemd, this does nothing."""
    if (note := _note()) is not None:
        partial = note.with_suffix(".part")
        partial.write_text(f"{strip.pixel_count} {strip.path}", encoding="utf-8")
        partial.replace(note)


def switch_off() -> int:
    """Switch off the pixels that the note names, if there is one. Return the exit code."""
    note = _note()
    if note is None or not note.exists():
        return 0
    count, _, path = note.read_text(encoding="utf-8").partition(" ")
    try:
        Strip(path, int(count)).close()
    except RaftpiError as error:
        print(f"raftpi: {error}", file=sys.stderr)
        return error.exit_code
    return 0


def _note() -> Path | None:
    directory = os.environ.get("RUNTIME_DIRECTORY")
    return Path(directory, "pixels") if directory else None
