"""Run a program as on a board.

Usage: `python -m tests.integration.zero.board CGROUP PROGRAM [ARGUMENT ...]`.

The program keeps the process id. It runs in the cgroup from its start, and its syncs take as long
as on a poor SD card. Each long stall is noted on standard error.
"""

import fcntl
import os
import random
import select
import struct
import sys
import time
from contextlib import suppress
from pathlib import Path

from bench.slow_sync import CONTINUE, NOTIFICATION_BYTES, RECEIVE, SEND, stop_syncs
from raftpi.system.process_control import open_process

# Ranges, as owners of such cards report them.
SYNC_S = (0.006, 0.010)
OUTLIER_S = (0.035, 0.470)
STALL_S = (2, 7)
# Assumed, and more often than on a real card.
OUTLIER_SHARE = 0.01
FIRST_STALL_S = (10, 20)
BETWEEN_STALLS_S = (20, 50)
STALL_TEXT = "the simulated card stalls"


def sync_times_s():
    """Yield the duration of each sync, when it begins."""
    stall_at_s = time.monotonic() + random.uniform(*FIRST_STALL_S)
    while True:
        while time.monotonic() < stall_at_s:
            yield random.uniform(*(OUTLIER_S if random.random() < OUTLIER_SHARE else SYNC_S))
        stall_s = random.uniform(*STALL_S)
        print(time.strftime("%F %T"), STALL_TEXT, f"for {stall_s:.1f} s", file=sys.stderr)
        yield stall_s
        stall_at_s = time.monotonic() + random.uniform(*BETWEEN_STALLS_S)


def serve_syncs(listener, pidfd):
    """Let one sync after the other continue, until the process of `pidfd` has ended."""
    times_s = sync_times_s()
    while pidfd not in select.select([listener, pidfd], [], [])[0]:
        with suppress(FileNotFoundError):  # a signal has interrupted the call
            notification = fcntl.ioctl(listener, RECEIVE, bytes(NOTIFICATION_BYTES))
            select.select([pidfd], [], [], next(times_s))
            fcntl.ioctl(listener, SEND, notification[:8] + struct.pack("qiI", 0, 0, CONTINUE))


def main(cgroup, *command):
    pidfd, listener = open_process(os.getpid()), stop_syncs()
    if os.fork():
        Path(cgroup, "cgroup.procs").write_text(str(os.getpid()))
        os.execvp(command[0], command)
    serve_syncs(listener, pidfd)


if __name__ == "__main__":
    main(*sys.argv[1:])
