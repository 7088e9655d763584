"""An ext4 file system on its own loop device, to measure what is written to the device.

This needs root, losetup, mkfs.ext4 and mount. The byte counts of processes in /proc do not include
what the file system adds, above all its journal. The counters of the device do.
"""

import os
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

SECTOR_BYTES = 512
# The position in /sys/block/DEVICE/stat (Documentation/block/stat.rst).
WRITTEN_SECTORS = 6


def written_bytes(directory: Path) -> int:
    """Sync the file system of this directory, and return what its device has received so far."""
    _run("sync", "--file-system", str(directory))
    device = directory.stat().st_dev
    stat = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    return int(stat.read_text().split()[WRITTEN_SECTORS]) * SECTOR_BYTES


@contextmanager
def mounted_image(size_mib: int = 1024) -> Iterator[Path]:
    """Create and mount an ext4 with the settings of Raspberry Pi OS (noatime).

    Delete it at the end.
    """
    with tempfile.TemporaryDirectory(prefix="raftpi-image-") as scratch:
        image, directory = Path(scratch) / "image", Path(scratch) / "files"
        directory.mkdir()
        with image.open("wb") as file:
            file.truncate(size_mib * 1024 * 1024)
        # Without lazy initialization, the file system does not write in the background.
        lazy = "lazy_itable_init=0,lazy_journal_init=0"
        _run("mkfs.ext4", "-q", "-F", "-b", "4096", "-E", lazy, str(image))
        device = _run("losetup", "--find", "--show", str(image)).strip()
        try:
            _run("mount", "-o", "noatime", device, str(directory))
            try:
                yield directory
            finally:
                _run("umount", str(directory))
        finally:
            _run("losetup", "--detach", device)


def _run(*words: str) -> str:
    return subprocess.run(words, check=True, capture_output=True, text=True).stdout
