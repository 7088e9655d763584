"""The file system of a directory, and whether it keeps its files only in memory.

The playbook runs this file on boards that have no raftpi yet, so it imports nothing of the package:
`mounts.py DIRECTORY` prints the value of a `Medium`.
"""

import os
import re
import sys
from enum import Enum
from pathlib import Path
from typing import NamedTuple

MOUNTINFO = Path("/proc/self/mountinfo")
MEMORY_FILE_SYSTEMS = ("tmpfs", "ramfs")
MEMORY_DEVICES = ("/dev/ram", "/dev/zram")


class Medium(Enum):
    """Where a file system keeps what is written to it."""

    DISK = "disk"
    MEMORY = "memory"
    UNKNOWN = "unknown"


class Mount(NamedTuple):
    """The type of a file system, its device, and the options of its superblock."""

    kind: str = ""
    source: str = ""
    options: tuple[str, ...] = ()

    @property
    def is_read_only(self) -> bool:
        """Whether it takes no writes. After an error, newer kernels show emergency_ro for ext4."""
        return not {"ro", "emergency_ro"}.isdisjoint(self.options)


def device_number(path: Path) -> str:
    """Return `major:minor` of the file system that has this path. Raises OSError."""
    device = path.stat().st_dev
    return f"{os.major(device)}:{os.minor(device)}"


def find_mount(mountinfo: str, number: str) -> Mount:
    """Return the file system with this device number, or an empty Mount. See proc(5)."""
    for line in mountinfo.splitlines():
        before, mark, after = line.partition(" - ")
        if mark and before.split()[2:3] == [number]:
            kind, source, options = [*after.split(" "), "", ""][:3]
            return Mount(kind, source, tuple(map(_unescaped, options.split(","))))
    return Mount()


def medium_of(directory: Path, mountinfo: Path = MOUNTINFO) -> Medium:
    """Return where the files of a directory are kept. It need not exist yet."""
    try:
        text = os.fsdecode(mountinfo.read_bytes())
        directory = directory.resolve()
        existing = next(path for path in (directory, *directory.parents) if path.exists())
        mount = find_mount(text, device_number(existing))
        if mount.kind == "overlay":
            mount = _upper_layer(mount, text)
        if mount.kind == "overlay":
            # An overlay reports the space of its upper layer, and tmpfs reserves no blocks.
            space = os.statvfs(existing)
            return Medium.DISK if space.f_bavail < space.f_bfree else Medium.UNKNOWN
    except OSError:
        return Medium.UNKNOWN
    is_memory = mount.kind in MEMORY_FILE_SYSTEMS or mount.source.startswith(MEMORY_DEVICES)
    return Medium.MEMORY if is_memory else Medium.DISK


def _upper_layer(overlay: Mount, mountinfo: str) -> Mount:
    """Return the layer that takes the writes, or `overlay` if that is hidden, as in a container."""
    for option in overlay.options:
        name, _, path = option.partition("=")
        if name == "upperdir" and path.startswith("/") and os.access(path, os.F_OK):
            return find_mount(mountinfo, device_number(Path(path)))
    return overlay


def _unescaped(option: str) -> str:
    return re.sub(r"\\([0-7]{3})", lambda found: chr(int(found[1], 8)), option)


if __name__ == "__main__":
    print(medium_of(Path(sys.argv[1])).value)
