"""Find and end all descendants of this process, in whatever process group or session they are.

The source is /proc (proc_pid_stat(5)). Systems without it ask `ps`, and find no process whose
parent has ended.
"""

import errno
import os
import signal
import subprocess
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import NamedTuple

from raftpi.system import clock
from raftpi.system.process_control import PR_SET_CHILD_SUBREAPER, prctl, send_signal

POLL_S, LONGEST_POLL_S = 0.002, 0.5
HAS_PROC = os.path.exists("/proc/self/stat")  # noqa: PTH110


class Process(NamedTuple):
    """A process. `pid` and `start_ticks` together identify it, also if its pid is used again."""

    pid: int
    start_ticks: int
    parent: int
    group: int


class Descendants:
    """The descendants of this process, without the children that it has already, and theirs.

    A shell leaves us such children, for example the `tee` of `raftpi … > >(tee log)`.
    """

    def __init__(self) -> None:
        """Become the parent of all descendants whose own parent ends, so that none is lost."""
        prctl(PR_SET_CHILD_SUBREAPER, 1)
        # /proc may be that of an outer pid namespace, where we have another pid.
        self._pid = int(os.readlink("/proc/self")) if HAS_PROC else os.getpid()  # noqa: PTH115
        self._others: set[tuple[int, int]] = set()
        with suppress(ChildProcessError):  # most often there is no child, and nothing to read
            if HAS_PROC:
                os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
            self._others = {child[:2] for child in self._children()}

    @property
    def has_others(self) -> bool:
        """Whether this process had children already."""
        return bool(self._others)

    def close(self) -> None:
        """Adopt no more processes."""
        prctl(PR_SET_CHILD_SUBREAPER, 0)

    def send(self, number: int, *, own_group_only: bool = False) -> None:
        """Send a signal to all that exist now, parents first."""
        children, own_group = defaultdict(list), 0
        for process in _processes():
            children[process.parent].append(process)
            if process.pid == self._pid:
                own_group = process.group
        found = [child for child in children.pop(self._pid, []) if child[:2] not in self._others]
        for parent in found:
            # While the list was read, the parent's pid may have been that of another process.
            if (_read(parent.pid) or parent)[:2] == parent[:2]:
                named = children.pop(parent.pid, [])
                found.extend(one for one in named if one.start_ticks >= parent.start_ticks)
        for process in found:
            if process.group == own_group or not own_group_only:
                self._send(process, number)

    def kill(self, at_us: int, goes_on: Callable[[], bool] = lambda: True) -> bool:
        """Wait until none is left, and from `at_us` on send SIGKILL again and again.

        Return False if `goes_on` has returned False before. A process of another user cannot be
        killed, nor one that waits for a disk.
        """
        began_us = clock.now_us()
        while self._is_any_left():
            now_us = clock.now_us()
            if now_us >= at_us:
                # A process that forks and exits all the time is gone before the whole list is read.
                for child in self._children():
                    self._send(child, signal.SIGKILL)
                self.send(signal.SIGKILL)
                if not goes_on():
                    return False
                pause_s = (now_us - max(at_us, began_us)) / 100_000_000
            else:
                pause_s = min((now_us - began_us) / 10, at_us - now_us) / 1_000_000
            time.sleep(min(max(POLL_S, pause_s), LONGEST_POLL_S))
        return True

    def _is_any_left(self) -> bool:
        """Collect the children that have ended, and return whether there may be other ones.

        Each descendant is below a child, and a child stays until we collect it. So no fork can
        hide from this.
        """
        if self._others:
            children = list(self._children())
            for child in children:
                with suppress(ChildProcessError):
                    os.waitpid(child.pid, os.WNOHANG)
            return bool(children)
        try:
            while os.waitpid(-1, os.WNOHANG)[0]:
                pass
        except ChildProcessError:
            return False
        return True

    def _children(self) -> Iterator[Process]:
        return (
            one for one in _processes() if one.parent == self._pid and one[:2] not in self._others
        )

    def _send(self, process: Process, number: int) -> None:
        """Send a signal to this process, and to no other one that has its pid now."""
        with suppress(FileNotFoundError, ProcessLookupError, PermissionError):
            if not HAS_PROC:
                os.kill(process.pid, number)
                return
            # The descriptor stays that of one process: see pidfd_send_signal(2).
            directory = os.open(f"/proc/{process.pid}", os.O_RDONLY)
            try:
                if (now := _read(process.pid)) is None or now[:2] != process[:2]:
                    return
                try:
                    send_signal(directory, number)
                except OSError as error:
                    # Linux before 5.1, or a filter of system calls.
                    if error.errno in (errno.ENOSYS, errno.EPERM) and self._pid == os.getpid():
                        os.kill(process.pid, number)
            finally:
                os.close(directory)


def _processes() -> Iterator[Process]:
    """Yield all processes, also those that have ended and were not collected; new ones first."""
    if HAS_PROC:
        names = reversed(os.listdir("/proc"))  # noqa: PTH208
        yield from filter(None, (_read(int(name)) for name in names if name.isdigit()))
        return
    command = ["ps", "-A", "-o", "pid=", "-o", "ppid=", "-o", "pgid="]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as ps:
        rows = [map(int, line.split()) for line in ps.communicate()[0].splitlines()]
    yield from (Process(pid, 0, parent, group) for pid, parent, group in rows if pid != ps.pid)


def _read(pid: int) -> Process | None:
    """Return the process with this pid, or None if /proc does not show it."""
    if not HAS_PROC:
        return None
    try:
        with open(f"/proc/{pid}/stat", "rb", buffering=0) as stat:  # noqa: PTH123
            fields = stat.read(4096).rpartition(b")")[2].split()  # the name may have any bytes
    except (FileNotFoundError, ProcessLookupError, PermissionError):
        return None
    return Process(pid, int(fields[19]), int(fields[1]), int(fields[2])) if fields else None
