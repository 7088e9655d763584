"""The SD card of a virtual board: an ext4 file system on a loop device, in memory.

Real boards have one disk each, and the playbooks rely on that: a majority can write while one card
is busy. On the disk of this machine, a board that unpacks a release would delay the fsync of all.
This card is much faster than a real one.
"""

import fcntl
import os
import struct
from pathlib import Path

from tests.deployment.boards.bench import layout
from tests.deployment.boards.bench.shell import CommandFailed, run

# Only the blocks that are in use take memory.
SIZE_BYTES = 8 << 30
# From linux/ext4.h.
EXT4_IOC_SHUTDOWN = 0x8004587D
EXT4_GOING_FLAGS_NOLOGFLUSH = 2
CONTROL_FILE = "unsynced"


def mount(directory: Path) -> None:
    """Mount what has reached the card of this directory. A new directory gets an empty card."""
    blocks = _blocks(directory)
    new = blocks.with_suffix(".new")
    if directory.exists() and blocks.exists():
        # A copy, because the mounts of an `ip netns exec` may keep the stopped file system alive.
        run(["cp", "--sparse=always", str(blocks), str(new)])
    else:
        with new.open("wb") as file:
            file.truncate(SIZE_BYTES)
        run(["mkfs.ext4", "-q", str(new)])
    new.replace(blocks)
    directory.mkdir(parents=True, exist_ok=True)
    run(["mount", "-o", "loop,discard", str(blocks), str(directory)])


def sync(directory: Path) -> None:
    """Write all that this card has in the page cache."""
    run(["sync", "--file-system", str(directory)])


def stop(directory: Path) -> None:
    """Write the control file, and let nothing more reach the card, not even when it is unmounted.

    Raises CommandFailed if the directory is on any other file system.
    """
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    try:
        device = os.fstat(descriptor).st_dev
        source = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/loop/backing_file")
        if not source.exists() or source.read_text().strip() != str(_blocks(directory)):
            raise CommandFailed(f"{directory} is not the card of a board")
        (directory / CONTROL_FILE).unlink(missing_ok=True)
        (directory / CONTROL_FILE).write_text("only in the page cache")
        fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, struct.pack("I", EXT4_GOING_FLAGS_NOLOGFLUSH))
    finally:
        os.close(descriptor)


def has_lost_control_file(directory: Path) -> bool:
    """Return whether the card lacks what `stop` has written."""
    path = directory / CONTROL_FILE
    return not path.exists() or path.stat().st_size == 0


def erase(directory: Path) -> None:
    """Free the memory of a card that is not mounted."""
    _blocks(directory).unlink(missing_ok=True)


def _blocks(directory: Path) -> Path:
    return Path("/dev/shm").resolve() / f"{layout.NAME}-{directory.parent.name}.card"
