"""How much memory this board has, how much of it the data may take, and whether a start fits.

A node needs more memory than the data itself: the log since the last snapshot, old values while a
snapshot is written, and a second copy while it receives one.
"""

import mmap
import os
import resource
from pathlib import Path

from raftpi.errors import NotEnoughMemory
from raftpi.formats.units import shown_bytes

# The part of the memory that the data may take if `store.limit_bytes` is not set.
DATA_PART = 6
# What the daemon takes without data.
PROGRAM_BYTES = 25_000_000
# A start warns if it needs more than this part of the memory.
WARN_PERCENT = 75
WAY_OUT = (
    'add swap space, then delete keys with `raftpi delete` (docs/TROUBLESHOOTING.md, "Full memory")'
)


def limit_of_data(configured_bytes: int) -> int:
    """Return how much memory the data may take on this board: as configured, or by its memory."""
    return configured_bytes or memory_bytes() // DATA_PART


def check_start(data: Path) -> str:
    """Return a warning if this data directory may not fit into memory, or "".

    A start that runs out of memory is killed without a word, and other programs with it. So raise
    NotEnoughMemory if there certainly is too little.
    """
    log_bytes = sum(map(_size_bytes, (data / "log").glob("*.wal")))
    snapshots = sorted((data / "snapshots").glob("*.snap"))
    snapshot_bytes = sum(map(_size_bytes, snapshots[-1:]))
    needed_bytes = PROGRAM_BYTES + snapshot_bytes + log_bytes
    available_bytes = memory_bytes()
    if 100 * needed_bytes <= WARN_PERCENT * available_bytes:
        return ""
    needed = f"loading the data takes about {shown_bytes(needed_bytes)} of memory"
    # The kernel refuses more than memory and swap space together. Small writes take up to twice as
    # much space in the log as in memory.
    try:
        _allocate(PROGRAM_BYTES + snapshot_bytes + log_bytes // 2)
    except OSError as error:
        raise NotEnoughMemory(f"{needed}, and there is less: {WAY_OUT}") from error
    return (
        f"{needed}, and there are {shown_bytes(available_bytes)}. If the kernel ends the daemon "
        f"meanwhile: {WAY_OUT}"
    )


def _allocate(size_bytes: int) -> None:
    """Reserve memory for a moment, without using it. Raise OSError if there is too little."""
    mmap.mmap(-1, size_bytes, flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS).close()


def _size_bytes(path: Path) -> int:
    try:
        return path.stat().st_size
    except OSError:
        return 0  # another daemon uses this directory, and has just deleted the file


def memory_bytes(root: Path = Path("/")) -> int:
    """Return the memory of this board, or what a container, unit or ulimit allows if it is less."""
    limits = [os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES"), *_group_limits(root)]
    for kind in (resource.RLIMIT_AS, resource.RLIMIT_DATA):
        limit_bytes, _ = resource.getrlimit(kind)
        if limit_bytes != resource.RLIM_INFINITY:
            limits.append(limit_bytes)
    return min(limits)


def _group_limits(root: Path) -> list[int]:
    """Return the limits of this process's control group and of those above it (cgroups(7))."""
    limits: list[int] = []
    for line in _text(root / "proc/self/cgroup").splitlines():
        _, controllers, path = line.split(":", 2)
        if controllers == "":
            mount, name = root / "sys/fs/cgroup", "memory.max"
        elif "memory" in controllers.split(","):
            mount, name = root / "sys/fs/cgroup/memory", "memory.limit_in_bytes"
        else:
            continue
        group = mount / path.lstrip("/")
        for directory in (group, *group.parents):
            limit = _text(directory / name).strip()
            if limit.isdecimal():
                limits.append(int(limit))
            if directory == mount:
                break
    return limits


def _text(path: Path) -> str:
    try:
        return path.read_text(encoding="utf-8")
    except OSError:
        return ""  # there is no such limit, or a sandbox hides it
