"""The SD card of a virtual board: an ext4 file system on a loop device, in memory.

Real boards have one disk each, and the playbooks rely on that: a majority can write while one card
is busy. On the disk of this machine, a board that unpacks a release would delay the fsync of all.
This card is much faster than a real one.
"""

import tempfile
from pathlib import Path

from tests.deployment.boards.bench.shell import run

# Only the blocks that are in use take memory.
SIZE_BYTES = 8 << 30


def mount_new(directory: Path) -> None:
    """Mount an empty card. Unmounting it frees its memory and its loop device."""
    directory.mkdir(parents=True, exist_ok=True)
    with tempfile.NamedTemporaryFile(dir="/dev/shm") as file:
        file.truncate(SIZE_BYTES)
        run(["mkfs.ext4", "-q", file.name])
        run(["mount", "-o", "loop,discard", file.name, str(directory)])
