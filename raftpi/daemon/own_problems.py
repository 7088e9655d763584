"""What only the daemon can know about its board, for `NodeStatus.problems`. Nothing is written."""

import os
from collections.abc import Iterator
from contextlib import suppress

from raftpi.config.file import Config
from raftpi.coordination import RESERVED_PREFIX, StateRead
from raftpi.daemon.listeners import open_keyring
from raftpi.errors import ConfigurationError
from raftpi.formats.units import shown_bytes
from raftpi.health.board_problems import DOCTOR
from raftpi.health.disk_space import FREE_SPACE_REMEDY, needed_free_bytes
from raftpi.health.lock_pause import waiting_problem
from raftpi.health.problem_kinds import Kind
from raftpi.node import Node
from raftpi.one_board.wishes import WISH, is_stop, key_of
from raftpi.status import ProblemStatus
from raftpi.system.mounts import MOUNTINFO, Mount, device_number, find_mount

NEEDED_INODE_COUNT = 100


def disk_problems(config: Config, data_bytes: int) -> Iterator[ProblemStatus]:
    """Yield why a write to the data directory would fail, now or soon."""
    data, name = config.node.data, config.me.name
    try:
        disk = os.statvfs(data)
    except OSError as error:
        reason = f"{name} cannot find its data directory {data} ({error.strerror})"
        yield ProblemStatus(id=Kind.DISK_MISSING.id(name), reason=reason, remedy=DOCTOR)
        return
    mount = Mount()
    with suppress(OSError):  # only Linux has this file
        mount = find_mount(os.fsdecode(MOUNTINFO.read_bytes()), device_number(data))
    if mount.is_read_only or disk.f_flag & os.ST_RDONLY:
        yield ProblemStatus(
            id=Kind.DISK_READ_ONLY.id(name),
            reason=f"the disk of {name} is read-only, so its daemon stops at the next write",
            remedy="if `sudo dmesg` there shows I/O errors, replace the disk. Otherwise reboot",
        )
    free_bytes, total_bytes = disk.f_bavail * disk.f_frsize, disk.f_blocks * disk.f_frsize
    needed_bytes = needed_free_bytes(total_bytes, config.storage.segment_bytes, data_bytes)
    # A file system without a fixed number of blocks or inodes reports 0 of them.
    if total_bytes and free_bytes < needed_bytes:
        left = f"{shown_bytes(free_bytes)} free, {shown_bytes(needed_bytes)} needed"
        remedy = FREE_SPACE_REMEDY
    elif disk.f_files and disk.f_favail < NEEDED_INODE_COUNT:
        left, remedy = f"{disk.f_favail} inodes free", "delete files of other programs there"
    else:
        return
    reason = f"the disk of {name} is nearly full ({left})"
    yield ProblemStatus(id=Kind.DISK_SPACE.id(name), reason=reason, remedy=remedy)


def waiting_problems(node: Node, pause_us: int) -> Iterator[ProblemStatus]:
    """Yield the services and jobs that wait in a pause of locks of which this time is left.

    A job stays in the queue when the owner stops it, but will not run.
    """
    read = StateRead(locks=True, prefix=RESERVED_PREFIX, exact=False, after_name=b"", revision=0)
    for lock in node.machine.state_page(read).locks:
        name = lock.name.removeprefix(RESERVED_PREFIX).decode(errors="replace")
        if lock.waiting_count and not _is_stopped(node, name):
            yield waiting_problem(name, pause_us)


def _is_stopped(node: Node, name: str) -> bool:
    key = key_of(name, WISH).encode()
    read = StateRead(locks=False, prefix=key, exact=True, after_name=b"", revision=0)
    return any(is_stop(wish.value or b"") for wish in node.machine.state_page(read).keys)


def check_next_start(running: Config, stored: Config) -> None:
    """Raise RaftpiError if the daemon could not start again with the `stored` configuration."""
    me, then = running.me, stored.me
    if stored.node.data == running.node.data and (then.id, then.name) != (me.id, me.name):
        raise ConfigurationError(
            f"it has the data of node {me.id} ({me.name}), but raftpi.toml now names node "
            f"{then.id} ({then.name})"
        )
    if stored.node.data != running.node.data and not os.access(stored.node.data, os.F_OK):
        raise ConfigurationError(f"raftpi.toml now names {stored.node.data}, which does not exist")
    open_keyring(stored)


def start_problem(name: str, error: Exception) -> ProblemStatus:
    """Return the problem of a daemon that runs, but whose next start would end with `error`."""
    return ProblemStatus(
        id=Kind.CONFIG_INVALID.id(name),
        reason=f"the daemon on {name} would not start again ({'; '.join(str(error).splitlines())})",
        remedy="run `make boards`, which also replaces a lost key. Or correct that file by hand, "
        "and let the user raftpi read it",
    )
