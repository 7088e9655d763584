"""The two processes between the command and its program: command → guard → starter → program.

The guard has a session of its own, so Ctrl-Z and signals to the command's process group do not
reach it. It ends all descendants when the command closes its pipe, is killed, or does not move the
time on. From that session, a program could not use the terminal. So the starter, which stays in the
command's process group, starts the programs. If one of the two is killed, the other ends the rest.

No signal that can be blocked ends them. The starter is the program's parent, so it forwards the
signal of `kill $PPID` to the command.
"""

import errno
import json
import os
import select
import signal
import socket
import struct
import sys
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from enum import IntEnum
from pathlib import Path
from types import FrameType
from typing import Any

from raftpi.cli.guard.descendants import Descendants
from raftpi.system import clock
from raftpi.system.process_control import PR_SET_PDEATHSIG, prctl

FOREVER_US = 1 << 62
# To the guard: when SIGTERM is due, and when SIGKILL, as times of `raftpi.system.clock`.
DEADLINE = struct.Struct("=qq")
# To the starter: the length of an order in JSON. That is a signal to pass on, or the negative
# number of a signal as the answer to `Report.SIGNAL`, or a program to start: its arguments, its
# environment, and its input. With None as input, the command passes signals on to it.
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
# As `env` and shells do.
CANNOT_RUN = 126


class Report(IntEnum):
    """What the command is told."""

    ENDED = 0  # with the exit code, or the negative number of a signal
    NOT_STARTED = 1  # with errno
    TIME_IS_OVER = 2
    SIGNAL = 3  # with the number of a signal that the starter has received


def fork(work: Callable[[], object], closed: Iterable[int] = ()) -> int:
    """Do the work in a new process, without these file descriptors. Return its pid.

    Its exit code is 0 only if the work has returned.
    """
    pid = os.fork()
    if not pid:
        code = CANNOT_RUN
        try:
            for descriptor in closed:
                os.close(descriptor)
            work()
            code = 0
        except Exception as error:  # noqa: BLE001
            sys.excepthook(type(error), error, error.__traceback__)
        finally:
            os._exit(code)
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


def guard(command_pid: int, deadlines: int, orders: int, reports: int, mask: Iterable[int]) -> None:
    """Be the guard, until no descendant is left. `mask` has the signals that programs block."""
    descendants = Descendants()
    # Each of the two reads the end of the file when the other one has ended.
    starter, own = (end.detach() for end in socket.socketpair())
    fork(
        lambda: _Starter(command_pid, orders, reports, own, mask).run(), closed=(deadlines, starter)
    )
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

    def __init__(
        self, command_pid: int, orders: int, reports: int, guard_end: int, mask: Iterable[int]
    ) -> None:
        self._orders, self._reports, self._guard_end, self._mask = orders, reports, guard_end, mask
        self._descendants = Descendants()
        self._program = 0  # its pid, until it is collected
        self._command_pid = command_pid
        self._received: set[int] = set()  # signals that were not yet passed on or forwarded
        self._forwards_at_once = False

    def run(self) -> None:
        """Follow the orders. Return when there are no more, and no descendant is left."""
        ended, wakeup = signal_pipe()
        signal.set_wakeup_fd(wakeup, warn_on_full_buffer=False)
        signal.signal(signal.SIGCHLD, lambda number, frame: None)
        # Signals that our caller ignores, as `nohup` does, stay so.
        for number in PASSED_ON:
            if signal.getsignal(number) is not signal.SIG_IGN:
                signal.signal(number, self._on_signal)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGCHLD, *PASSED_ON])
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
                elif not isinstance(order, int):
                    self._start(*order)
                elif order > 0:
                    self._pass_on(order)
                else:
                    self._forward(-order)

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
        self._forwards_at_once = text is not None
        signal.pthread_sigmask(signal.SIG_BLOCK, PASSED_ON)  # no child may run our handler
        source = None if text is None else self._pipe_with(text.encode())
        waiting, ready = os.pipe()

        def execute() -> None:
            prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
            os.read(waiting, 1)  # until the starter has done the steps below
            if os.getppid() == starter:
                self._execute(command, environment, source)
            raise SystemExit(CANNOT_RUN)

        self._program = fork(execute, closed=[ready])
        if has_own_group:
            os.setpgid(self._program, self._program)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, PASSED_ON)
        self._received.clear()  # the program has not received earlier ones
        for descriptor in (source, waiting, ready):
            if descriptor is not None:
                os.close(descriptor)

    def _pipe_with(self, data: bytes) -> int:
        """Return a pipe from which this data can be read. The program need not read it."""
        reading, writing = os.pipe()

        def write() -> None:
            with suppress(BrokenPipeError):
                os.write(writing, data)

        if len(data) <= select.PIPE_BUF:
            write()
        else:
            unused = (reading, self._orders, self._reports, self._guard_end)
            fork(write, closed=unused)
        os.close(writing)
        return reading

    def _execute(
        self, command: Sequence[str], environment: dict[str, str], source: int | None
    ) -> None:
        """Replace this process by the program, or report why that is not possible."""
        if source is not None:
            os.dup2(source, 0)
        # Python ignores these two.
        for number in (signal.SIGPIPE, signal.SIGXFSZ):
            signal.signal(number, signal.SIG_DFL)
        for number in PASSED_ON:
            if signal.getsignal(number) is not signal.SIG_IGN:
                signal.signal(number, signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_SETMASK, self._mask)
        # Linux allows a variable without a name, but Python cannot pass it on.
        named = {name: text for name, text in environment.items() if name}
        try:
            os.execvpe(command[0], list(command), named)
        except OSError as error:
            _report(self._reports, Report.NOT_STARTED, error.errno or 0)
        except ValueError:
            _report(self._reports, Report.NOT_STARTED, errno.EINVAL)

    def _on_signal(self, number: int, frame: FrameType | None) -> None:
        """Begin to forward a signal. The command may have received it too, as after `kill 0`."""
        self._received.add(number)
        if self._forwards_at_once:
            self._forward(number)  # this command ignores a second one
        elif self._program:
            # If the command has it too, it lets us pass it on before it answers.
            _report(self._reports, Report.SIGNAL, number)

    def _forward(self, number: int) -> None:
        """Send the command a signal that we have received, unless it was passed on since."""
        # When the command has closed the pipe, it ends already, and the guard sends us SIGTERM.
        poll = select.poll()
        poll.register(self._orders, select.POLLHUP)
        if self._take_received(number) and not poll.poll(0):
            with suppress(ProcessLookupError):
                os.kill(self._command_pid, number)

    def _take_received(self, number: int) -> bool:
        """Return whether this signal has arrived since the last call.

        It does not count if the guard has it as well: then it went to all processes of this name.
        """
        has_arrived = number in self._received
        self._received.discard(number)
        return has_arrived and not _is_pending_in_parent(number)

    def _pass_on(self, number: int) -> None:
        """Send a signal that the command has received to the program's process group, once."""
        # If we have it too, it went to the whole group, like Ctrl-C.
        went_to_group = self._take_received(number)
        if not self._program:
            return
        with suppress(ProcessLookupError, PermissionError):
            if os.getpgid(self._program) == self._program:
                os.killpg(self._program, number)
            elif os.getpgid(self._program) != os.getpgrp():
                os.kill(self._program, number)
            elif not went_to_group:
                self._descendants.send(number, own_group_only=True)


def _is_pending_in_parent(number: int) -> bool:
    with suppress(OSError, IndexError):
        status = Path(f"/proc/{os.getppid()}/status").read_bytes()
        return bool(int(status.partition(b"\nShdPnd:")[2].split()[0], 16) >> (number - 1) & 1)
    return False
