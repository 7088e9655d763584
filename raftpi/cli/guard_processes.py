"""The two processes between the command and its program: command → guard → starter → program.

The guard has a session of its own, so Ctrl-Z and signals to the command's process group do not
reach it. It ends all descendants when the command closes its pipe, is killed, or does not move the
time on. From that session, a program could not use the terminal. So the starter, which stays in the
command's process group, starts the programs. If one of the two is killed, the other ends the rest.

Both block all signals that can be blocked.
"""

import json
import os
import select
import signal
import socket
import struct
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from enum import IntEnum
from pathlib import Path
from typing import Any

from raftpi import clock
from raftpi.cli.descendants import PR_SET_PDEATHSIG, Descendants, prctl

FOREVER_US = 1 << 62
# To the guard: when SIGTERM is due, and when SIGKILL, as times of `raftpi.clock`.
DEADLINE = struct.Struct("=qq")
# To the starter: the length of an order in JSON. That is either a signal to pass on,
# or a program to start: its arguments, its environment, and its input or None.
ORDER_LENGTH = struct.Struct("=Q")
# To the command: a `Report`, its number, and its time.
REPORT = struct.Struct("=qqq")
PASSED_ON = (
    signal.SIGHUP,
    signal.SIGINT,
    signal.SIGQUIT,
    signal.SIGTERM,
    signal.SIGUSR1,
    signal.SIGUSR2,
)
# How often the time is read. After a suspension of the machine, a wait may be too long.
LONGEST_WAIT_S = 0.5


class Report(IntEnum):
    """What the command is told."""

    ENDED = 0  # with the exit code, or the negative number of a signal
    NOT_STARTED = 1  # with errno
    TIME_IS_OVER = 2


def fork(work: Callable[[], object], closed: Iterable[int] = ()) -> int:
    """Do the work in a new process, without these file descriptors. Return its pid."""
    pid = os.fork()
    if not pid:
        try:
            for descriptor in closed:
                os.close(descriptor)
            work()
        finally:
            os._exit(0)
    return pid


def readable(descriptors: Iterable[int], wait_s: float | None) -> set[int]:
    """Wait until one of the descriptors has data or has ended, and return all such ones."""
    poll = select.poll()
    for descriptor in descriptors:
        poll.register(descriptor, select.POLLIN)
    return {one for one, _ in poll.poll(None if wait_s is None else max(0, wait_s) * 1000)}


def signal_pipe() -> tuple[int, int]:
    """Return both ends of a pipe that is fit for `signal.set_wakeup_fd`."""
    reading, writing = os.pipe()
    os.set_blocking(writing, False)
    return reading, writing


def has_terminal() -> bool:
    """Return whether this process has a controlling terminal."""
    try:
        os.close(os.open("/dev/tty", os.O_RDONLY | os.O_NONBLOCK))
    except OSError:
        return False
    return True


def guard(deadlines: int, orders: int, reports: int, mask: Iterable[int]) -> None:
    """Be the guard, until no descendant is left. `mask` has the signals that programs block."""
    descendants = Descendants()
    # Each of the two reads the end of the file when the other one has ended.
    starter, own = (end.detach() for end in socket.socketpair())
    fork(lambda: _Starter(orders, reports, own, mask).run(), closed=(deadlines, starter))
    os.close(own)
    os.close(orders)
    os.setsid()
    term_us = kill_us = FOREVER_US
    while True:
        wait_s = min(LONGEST_WAIT_S, (term_us - clock.now_us()) / 1_000_000)
        ready = readable((deadlines, starter), None if term_us == FOREVER_US else wait_s)
        if deadlines in ready and (deadline := os.read(deadlines, DEADLINE.size)):
            term_us, kill_us = DEADLINE.unpack(deadline)
        elif ready:
            break
        elif clock.now_us() >= term_us:
            _report(reports, Report.TIME_IS_OVER)
            break
    kill_us = min(kill_us, clock.now_us() + kill_us - term_us)
    descendants.send(signal.SIGTERM)
    descendants.send(signal.SIGCONT)  # a process that is stopped does not end
    descendants.kill(kill_us)


def _report(reports: int, kind: Report, number: int = 0) -> None:
    with suppress(BrokenPipeError):
        os.write(reports, REPORT.pack(kind, number, clock.now_us()))


class _Starter:
    """Starts one program after the other, passes signals on, and reports how each has ended."""

    def __init__(self, orders: int, reports: int, guard_end: int, mask: Iterable[int]) -> None:
        self._orders, self._reports, self._guard_end, self._mask = orders, reports, guard_end, mask
        self._descendants = Descendants()
        self._program = 0  # its pid, until it is collected

    def run(self) -> None:
        """Follow the orders. Return when there are no more, and no descendant is left."""
        ended, wakeup = signal_pipe()
        signal.set_wakeup_fd(wakeup, warn_on_full_buffer=False)
        signal.signal(signal.SIGCHLD, lambda number, frame: None)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGCHLD])
        sources = {self._orders, self._guard_end, ended}
        while self._collect() or self._orders in sources:
            ready = readable(sources, None)
            if self._guard_end in ready:
                self._descendants.kill(0)  # only the guard knew how much time is left
                return
            if ended in ready:
                os.read(ended, 4096)
            if self._orders in ready:
                order = self._next_order()
                if order is None:
                    sources.remove(self._orders)
                elif isinstance(order, int):
                    self._pass_on(order)
                else:
                    self._start(*order)

    def _next_order(self) -> Any:
        """Return the next order, or None if the command gives no more."""

        def read(count_bytes: int) -> bytes:
            data = b""
            while len(data) < count_bytes:
                if not (part := os.read(self._orders, count_bytes - len(data))):
                    raise EOFError
                data += part
            return data

        with suppress(EOFError):
            return json.loads(read(*ORDER_LENGTH.unpack(read(ORDER_LENGTH.size))))
        return None

    def _collect(self) -> bool:
        """Collect the children that have ended, and return whether any is left."""
        try:
            while (ended := os.waitpid(-1, os.WNOHANG))[0]:
                if ended[0] == self._program:
                    self._program = 0
                    _report(self._reports, Report.ENDED, os.waitstatus_to_exitcode(ended[1]))
        except ChildProcessError:
            return False
        return True

    def _start(self, command: list[str], environment: dict[str, str], text: str | None) -> None:
        # With a terminal, the program is part of the shell's job, like the other programs of a
        # pipeline. Without one it has its own group, so that its `kill 0` ends nobody else.
        has_own_group, starter = not has_terminal(), os.getpid()
        source = None if text is None else self._pipe_with(text.encode())

        def execute() -> None:
            prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
            if os.getppid() == starter:
                if has_own_group:
                    os.setpgid(0, 0)
                self._execute(command, environment, source)

        self._program = fork(execute)
        if has_own_group:
            with suppress(OSError):  # the program was faster
                os.setpgid(self._program, self._program)
        if source is not None:
            os.close(source)
        for number in PASSED_ON:  # the program has not received earlier ones
            _take_pending(number)

    def _pipe_with(self, data: bytes) -> int:
        """Return a pipe from which this data can be read. The program need not read it."""
        reading, writing = os.pipe()
        if len(data) <= select.PIPE_BUF:
            os.write(writing, data)
        else:
            unused = (reading, self._orders, self._reports, self._guard_end)
            fork(lambda: os.write(writing, data), closed=unused)
        os.close(writing)
        return reading

    def _execute(
        self, command: Sequence[str], environment: dict[str, str], source: int | None
    ) -> None:
        """Replace this process by the program, or report why that is not possible."""
        if source is not None:
            os.dup2(source, 0)
        # Python ignores these two. Signals that our caller ignores, as `nohup` does, stay so.
        for number in (signal.SIGPIPE, signal.SIGXFSZ):
            signal.signal(number, signal.SIG_DFL)
        if signal.getsignal(signal.SIGINT) is not signal.SIG_IGN:
            signal.signal(signal.SIGINT, signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_SETMASK, self._mask)
        try:
            os.execvpe(command[0], list(command), environment)
        except OSError as error:
            _report(self._reports, Report.NOT_STARTED, error.errno or 0)

    def _pass_on(self, number: int) -> None:
        """Send a signal that the command has received to the program's process group, once."""
        # If we have it too, it went to the whole group, like Ctrl-C. But if the guard has it as
        # well, it went to all processes of this name.
        went_to_group = _take_pending(number) and not _is_pending_in_parent(number)
        if not self._program:
            return
        with suppress(ProcessLookupError, PermissionError):
            if os.getpgid(self._program) == self._program:
                os.killpg(self._program, number)
            elif os.getpgid(self._program) != os.getpgrp():
                os.kill(self._program, number)
            elif not went_to_group:
                self._descendants.send(number, own_group_only=True)


def _take_pending(number: int) -> bool:
    """Return whether this blocked signal has arrived since the last call."""
    return number in signal.sigpending() and bool(signal.sigwait([number]))


def _is_pending_in_parent(number: int) -> bool:
    with suppress(OSError, IndexError):
        status = Path(f"/proc/{os.getppid()}/status").read_bytes()
        return bool(int(status.partition(b"\nShdPnd:")[2].split()[0], 16) >> (number - 1) & 1)
    return False
