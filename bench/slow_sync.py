"""Run a program whose syncs take longer: `python slow_sync.py SECONDS PROGRAM [ARGUMENT ...]`.

A seccomp filter stops each system call that syncs, and a second process lets it continue after the
delay (seccomp_unotify(2)). Unlike LD_PRELOAD, this also works for programs in Go. It needs Linux
5.19. The program keeps the process id. Files that are opened with O_SYNC are not delayed.
"""

import ctypes
import fcntl
import heapq
import os
import platform
import select
import struct
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import suppress

from raftpi.system.process_control import open_process

# The numbers of seccomp, fsync, fdatasync and pwritev2.
CALLS = {"x86_64": (317, 74, 75, 328), "aarch64": (277, 82, 83, 287)}
# From linux/filter.h, linux/seccomp.h, linux/prctl.h and linux/fs.h.
LOAD, JUMP_IF_EQUAL, JUMP_IF_SET, RETURN = 0x20, 0x15, 0x45, 0x06
NUMBER_OFFSET, SIXTH_ARGUMENT_OFFSET = 0, 56
ALLOW, NOTIFY = 0x7FFF0000, 0x7FC00000
SET_NO_NEW_PRIVS, SET_MODE_FILTER = 38, 1
SPEC_ALLOW, NEW_LISTENER, WAIT_KILLABLE_RECV = 4, 8, 32
RECEIVE, SEND, NOTIFICATION_BYTES, CONTINUE = 0xC0502100, 0xC0182101, 80, 1
RWF_DSYNC, RWF_SYNC = 2, 4
SYNC_FLAGS = RWF_DSYNC | RWF_SYNC


def stop_syncs() -> int:
    """Install the filter in this process, and return the descriptor of its notifications."""
    _, fsync, fdatasync, pwritev2 = CALLS[platform.machine()]
    steps = [
        (LOAD, 0, 0, NUMBER_OFFSET),
        (JUMP_IF_EQUAL, 5, 0, fsync),
        (JUMP_IF_EQUAL, 4, 0, fdatasync),
        (JUMP_IF_EQUAL, 0, 2, pwritev2),
        (LOAD, 0, 0, SIXTH_ARGUMENT_OFFSET),
        (JUMP_IF_SET, 1, 0, SYNC_FLAGS),
        (RETURN, 0, 0, ALLOW),
        (RETURN, 0, 0, NOTIFY),
    ]
    return install_filter(steps)


def install_filter(steps: Sequence[tuple[int, int, int, int]]) -> int:
    """Do the same with any program for seccomp."""
    seccomp = CALLS[platform.machine()][0]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    program = struct.pack("HP", len(steps), ctypes.addressof(code))
    libc = ctypes.CDLL(None, use_errno=True)
    libc.prctl(SET_NO_NEW_PRIVS, 1, 0, 0, 0)
    flags = SPEC_ALLOW | NEW_LISTENER | WAIT_KILLABLE_RECV
    listener = libc.syscall(seccomp, SET_MODE_FILTER, flags, program)
    if listener < 0:
        raise OSError(ctypes.get_errno(), "cannot install the seccomp filter")
    return listener


def delay_calls(listener: int, delay_s: Callable[[bytes], float], pidfd: int) -> None:
    """Let each call continue after the delay for its notification, until `pidfd` has ended."""
    # This process ends a moment after the program, and must not keep its file system busy.
    os.chdir("/")
    os.closerange(0, 3)
    waiting: list[tuple[float, bytes]] = []
    while True:
        wait_s = max(0.0, waiting[0][0] - time.monotonic()) if waiting else None
        ready, _, _ = select.select([listener, pidfd], [], [], wait_s)
        if pidfd in ready:
            return
        with suppress(FileNotFoundError):  # a signal has interrupted the call
            if ready:
                notification = fcntl.ioctl(listener, RECEIVE, bytes(NOTIFICATION_BYTES))
                due_s = time.monotonic() + delay_s(notification)
                heapq.heappush(waiting, (due_s, notification[:8]))
            else:
                _, call_id = heapq.heappop(waiting)
                fcntl.ioctl(listener, SEND, call_id + struct.pack("qiI", 0, 0, CONTINUE))


def main() -> None:
    pidfd, listener = open_process(os.getpid()), stop_syncs()
    if os.fork():
        os.execvp(sys.argv[2], sys.argv[2:])
    sync_s = float(sys.argv[1])
    delay_calls(listener, lambda _: sync_s, pidfd)


if __name__ == "__main__":
    main()
