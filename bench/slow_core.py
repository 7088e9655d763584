"""Run any program as on slower cores: `python -m bench.slow_core FILE SYNC_S PROGRAM [WORD ...]`.

As in `slow_sync.py`, a seccomp filter stops system calls: here all that pass work on or wait. Each
goes on after the additional time that a slower core would have needed for the work of its thread
since the last one. So each thread has a slow core of its own, in Python as in Go. The quota of a
cgroup would not do: it lets a short call run at full speed.

FILE has the factor, which `write_factor` may change at any time. Syncs take SYNC_S longer. This
works only on x86-64.
"""

import mmap
import os
import platform
import statistics
import struct
import sys
from pathlib import Path

from bench import slow_sync
from bench.slow_sync import ALLOW, JUMP_IF_EQUAL, LOAD, NOTIFY, NUMBER_OFFSET, RETURN
from raftpi.system.process_control import open_process

_, FSYNC, FDATASYNC, PWRITEV2 = slow_sync.CALLS["x86_64"]
POLL = 7
THIRD_ARGUMENT_OFFSET = 32
STOPPED = {
    "write": 1,
    "writev": 20,
    "sendto": 44,
    "sendmsg": 46,
    "getppid": 110,  # for `catch_up`
    "futex": 202,
    "epoll_wait": 232,
    "epoll_pwait": 281,
    "fsync": FSYNC,
    "fdatasync": FDATASYNC,
    "pwritev2": PWRITEV2,
}
# Of `struct seccomp_notif`: the thread, the number of the call, and its sixth argument.
NOTIFICATION = struct.Struct("=8xI4xi12x40xQ")
FACTOR = struct.Struct("d")
# So many stops without work between them show what a stop itself costs a thread.
CALIBRATION_COUNT = 200


def write_factor(path: Path, factor: float) -> None:
    """Set the factor of the programs that use this file."""
    path.touch()
    with path.open("r+b") as file:  # they have mapped it, so it must never be empty
        file.write(FACTOR.pack(factor))


def catch_up() -> None:
    """Wait as long as a slower core would still need for this thread. Then a clock can be read."""
    os.getppid()


class Delays:
    """Calculates for how long each stopped call waits."""

    def __init__(self, factor_path: Path, sync_s: float) -> None:
        with factor_path.open("rb") as file:
            self._factor = mmap.mmap(file.fileno(), FACTOR.size, prot=mmap.PROT_READ)
        self._sync_s = sync_s
        self._files: dict[int, int] = {}
        self._used_ns: dict[int, int] = {}
        self._calibration_s: list[float] = []
        self._stop_s = 0.0

    def delay_s(self, notification: bytes) -> float:
        thread, number, flags = NOTIFICATION.unpack(notification)
        work_s = self._new_work_s(thread)
        if len(self._calibration_s) < CALIBRATION_COUNT:
            self._calibration_s.append(work_s)
            self._stop_s = statistics.median(self._calibration_s)
            return 0.0
        [factor] = FACTOR.unpack(self._factor)
        delay_s = max(0.0, work_s - self._stop_s) * (factor - 1)
        is_synced_write = number == PWRITEV2 and flags & slow_sync.SYNC_FLAGS
        if number in (FSYNC, FDATASYNC) or is_synced_write:
            delay_s += self._sync_s
        return delay_s

    def _new_work_s(self, thread: int) -> float:
        """Return the processor time of a thread since its last stop."""
        try:
            if thread not in self._files:
                self._files[thread] = os.open(f"/proc/{thread}/schedstat", os.O_RDONLY)
            used_ns = int(os.pread(self._files[thread], 100, 0).split()[0])
        except (FileNotFoundError, ProcessLookupError):  # it was killed
            return 0.0
        before_ns = self._used_ns.get(thread, 0)
        self._used_ns[thread] = used_ns
        return (used_ns - before_ns) / 1e9


def stop_calls() -> int:
    """Install the filter in this process, and return the descriptor of its notifications."""
    steps = [(LOAD, 0, 0, NUMBER_OFFSET)]
    for place, number in enumerate(STOPPED.values()):
        steps.append((JUMP_IF_EQUAL, len(STOPPED) - place + 2, 0, number))
    # libzmq often polls with the timeout 0, which neither waits nor passes work on.
    steps += [
        (JUMP_IF_EQUAL, 0, 3, POLL),
        (LOAD, 0, 0, THIRD_ARGUMENT_OFFSET),
        (JUMP_IF_EQUAL, 1, 0, 0),
        (RETURN, 0, 0, NOTIFY),
        (RETURN, 0, 0, ALLOW),
    ]
    return slow_sync.install_filter(steps)


def main() -> None:
    if platform.machine() != "x86_64":
        sys.exit("slow cores can only be simulated on x86-64")
    delays = Delays(Path(sys.argv[1]), float(sys.argv[2]))
    pidfd = open_process(os.getpid())
    listener = stop_calls()
    if os.fork():
        for _ in range(CALIBRATION_COUNT):
            catch_up()
        os.execvp(sys.argv[3], sys.argv[3:])
    try:
        slow_sync.delay_calls(listener, delays.delay_s, pidfd)
    finally:
        os._exit(0)  # this process has the filter too, so it could not write a traceback


if __name__ == "__main__":
    main()
