"""Run programs so that neither they nor their descendants outlive the command, or a time.

The time may move on, like that of a lock that is renewed. If it comes too close, all descendants
get SIGTERM, and SIGKILL before it is over. Other processes do this (`guard_processes.py`), so it
also happens if ours is killed, is paused or hangs.

If the command and the guard are both paused, the programs keep running.

Children that the command had before it started, as in `daemon & exec raftpi lock …`, are left
alone, and so are their descendants. There is one exception. If the guard is killed or paused, the
command also ends those descendants that have lost their parent in the meantime.
"""

import json
import os
import signal
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from types import FrameType

from raftpi.cli.guard.descendants import POLL_S, Descendants
from raftpi.cli.guard.guard_processes import (
    DEADLINE,
    FOREVER_US,
    LONGEST_WAIT_S,
    ORDER_LENGTH,
    PASSED_ON,
    REPORT,
    Report,
    fork,
    guard,
    has_terminal,
    readable,
    signal_pipe,
)
from raftpi.errors import RaftpiError
from raftpi.system import clock

SHORTEST_WAIT_S = 0.005
# How long a process may need to end after SIGKILL, for example while it waits for a disk.
KILLED_WITHIN_US = 1_000_000
# Shells report a signal as this number and that of the signal.
SIGNAL_BASE = 128


class GuardKilled(RaftpiError):
    """Somebody has killed the guard or the starter, which ends the program too."""

    exit_code = SIGNAL_BASE + signal.SIGKILL

    def __init__(self) -> None:
        super().__init__("a process that guards the program was killed, so the program was ended")


class Guard:
    """Runs programs, and ends all their descendants at the end of its `with` block.

    Create it before the first thread, because it forks.
    """

    def __init__(self) -> None:
        # If our caller ignores this signal, the kernel would discard the exit codes.
        self._earlier_sigchld = signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        self._descendants = Descendants()
        deadlines, self._deadlines = os.pipe()
        orders, self._orders = os.pipe()
        self._reports, reports = os.pipe()
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
        try:
            own = (self._deadlines, self._orders, self._reports)
            pid = os.getpid()
            self._guard = fork(lambda: guard(pid, deadlines, orders, reports, mask), closed=own)
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        for descriptor in (deadlines, orders, reports):
            os.close(descriptor)
        os.set_blocking(self._deadlines, False)
        self._term_us = self._kill_us = FOREVER_US
        self._is_ended = False

    def __enter__(self) -> "Guard":
        return self

    def __exit__(self, *_: object) -> None:
        self.end()
        os.close(self._reports)
        self._descendants.close()
        signal.signal(signal.SIGCHLD, self._earlier_sigchld)

    def run(
        self, command: Sequence[str], environment: Mapping[str, str], text: str, stop_us: int
    ) -> int:
        """Run a program with `text` as its input, and return its exit code.

        A negative one is the signal that ended it. What it leaves behind runs on until `end`, and
        then has `stop_us` between SIGTERM and SIGKILL. Raises OSError if it cannot be started, and
        GuardKilled. A signal to the program's parent is forwarded to us, also if we have received
        it too: see `ended_by_first_signal`.
        """
        self._set_deadline(FOREVER_US + stop_us, stop_us)
        self._order((list(command), dict(environment), text))
        code = self._exit_code(*self._next_report())
        assert code is not None, "it has no deadline"
        return code

    def run_while(
        self,
        command: Sequence[str],
        environment: Mapping[str, str],
        left_us: Callable[[], int],
        stop_us: int,
    ) -> tuple[int | None, bool]:
        """Run one last program. Return its exit code, and whether all descendants have ended.

        `left_us` returns how long the program may run from now on, or 0 if that cannot be extended
        any more. When it is less than `stop_us`, the program is ended, and the exit code is None.
        Signals that we receive are passed on. Otherwise it is like `run`, followed by `end`.
        """
        with _caught_signals() as signals:
            try:
                code = self._follow(command, environment, left_us, stop_us, signals)
            finally:
                # Nobody else may start the program as long as a part of it runs here.
                have_ended = self.end(lambda: left_us() > 0)
        return code, have_ended

    def end(self, may_wait: Callable[[], bool] = lambda: False) -> bool:
        """End all descendants, and return whether they have ended.

        For those that SIGKILL does not end, it waits as long as `may_wait` returns True.
        """
        if self._is_ended:
            return True
        self._is_ended = True
        os.close(self._orders)
        os.close(self._deadlines)
        # The guard does it. We only do it too in case that it was killed or paused.
        stop_us = self._kill_us - self._term_us
        kill_us = min(self._kill_us, clock.now_us() + stop_us)
        until_us = max(kill_us, clock.now_us()) + KILLED_WITHIN_US

        def goes_on() -> bool:
            return clock.now_us() < until_us or may_wait()

        # We also adopt the orphans of earlier children, and cannot tell them from the program's.
        while self._descendants.has_others:
            pid, status = os.waitpid(self._guard, os.WNOHANG | os.WUNTRACED)
            if pid and status:
                break
            if pid or not goes_on():
                return bool(pid)
            time.sleep(5 * POLL_S)
        return self._descendants.kill(kill_us, goes_on)

    def _follow(
        self,
        command: Sequence[str],
        environment: Mapping[str, str],
        left_us: Callable[[], int],
        stop_us: int,
        signals: int,
    ) -> int | None:
        """Start the program, and move the deadline on until it has ended or the time is over."""
        is_started = is_interrupted = False
        while True:
            # The time is read first: a pause between the two must not make the deadline later.
            now_us, rest_us = clock.now_us(), left_us()
            if rest_us < stop_us:
                while readable([self._reports], 0):
                    if (report := self._next_report())[0] != Report.SIGNAL:
                        return self._exit_code(*report)
                return None
            self._set_deadline(now_us + rest_us, stop_us)
            if not is_started:
                is_started = True
                self._order((list(command), dict(environment), None))
            # The guard must hear of a renewal that comes shortly before its deadline.
            wait_s = min(max(SHORTEST_WAIT_S, (rest_us - stop_us) / 2_000_000), LONGEST_WAIT_S)
            ready = readable((signals, self._reports), wait_s)
            # The handler of a signal that came together with a report has only run after that wait.
            for number in os.read(signals, 64) if readable([signals], 0) else b"":
                is_interrupted |= number == signal.SIGINT
                if number in PASSED_ON:
                    self._order(number)
            if self._reports in ready:
                kind, number, at_us = self._next_report()
                if kind == Report.SIGNAL:
                    self._order(-number)
                    continue
                code = self._exit_code(kind, number, at_us)
                # A shell shows both as 130, but only the signal ends its loop.
                is_like_signal = is_interrupted and code == SIGNAL_BASE + signal.SIGINT
                return -signal.SIGINT if is_like_signal else code

    def _set_deadline(self, kill_us: int, stop_us: int) -> None:
        self._term_us, self._kill_us = kill_us - stop_us, kill_us
        with suppress(BrokenPipeError, BlockingIOError):  # the guard was killed, or is paused
            os.write(self._deadlines, DEADLINE.pack(self._term_us, kill_us))

    def _order(self, order: int | tuple[list[str], dict[str, str], str | None]) -> None:
        data = json.dumps(order).encode()
        data = ORDER_LENGTH.pack(len(data)) + data
        with suppress(BrokenPipeError):  # the reports will say why
            while data:
                data = data[os.write(self._orders, data) :]

    def _next_report(self) -> tuple[int, int, int]:
        """Wait for a report, and return its kind, its number and its time."""
        report = os.read(self._reports, REPORT.size)
        if not report:
            raise GuardKilled
        return REPORT.unpack(report)

    def _exit_code(self, kind: int, number: int, at_us: int) -> int | None:
        """Return the exit code in a report, or None if the program's time was over before."""
        if kind == Report.NOT_STARTED:
            os.read(self._reports, REPORT.size)  # the end of the process that has tried it
            raise OSError(number, os.strerror(number))
        # After a suspension of the machine, the program may end before the guard has woken up.
        return None if kind == Report.TIME_IS_OVER or at_us >= self._term_us else number


# --- signals --------------------------------------------------------------------------------


class Ended(KeyboardInterrupt):
    """A signal has told us to end."""

    def __init__(self, number: int) -> None:
        super().__init__()
        self.number = number


@contextmanager
def ended_by_signals() -> Iterator[None]:
    """Raise Ended on SIGTERM or SIGHUP, so that we can clean up, and on Ctrl-C in a terminal."""

    def end(number: int, frame: FrameType | None) -> None:
        raise Ended(number)

    with _handled((signal.SIGTERM, signal.SIGHUP, *[signal.SIGINT] * has_terminal()), end):
        yield


@contextmanager
def ended_by_first_signal() -> Iterator[None]:
    """Raise Ended on the first SIGTERM, SIGHUP or SIGINT, and ignore later ones."""
    is_ending = False

    def end(number: int, frame: FrameType | None) -> None:
        nonlocal is_ending
        if not is_ending:
            is_ending = True
            raise Ended(number)

    with _handled((signal.SIGTERM, signal.SIGHUP, signal.SIGINT), end):
        yield


def end_by_signal(number: int) -> int:
    """End this process by a signal, so that systemd and shells see it, and a shell ends its loop.

    Return the usual exit code if the signal does not end us, or would write a core file.
    """
    if number in (signal.SIGHUP, signal.SIGINT, signal.SIGPIPE, signal.SIGTERM):
        with suppress(OSError):
            sys.stdout.flush()
        signal.signal(number, signal.SIG_DFL)
        os.kill(os.getpid(), number)
    return SIGNAL_BASE + number


@contextmanager
def _caught_signals() -> Iterator[int]:
    """Yield a pipe from which the numbers of received signals can be read."""
    reading, writing = signal_pipe()
    earlier_wakeup = signal.set_wakeup_fd(writing, warn_on_full_buffer=False)
    try:
        with _handled(PASSED_ON, lambda number, frame: None):
            yield reading
    finally:
        signal.set_wakeup_fd(earlier_wakeup)
        os.close(reading)
        os.close(writing)


@contextmanager
def _handled(
    numbers: Sequence[int], handler: Callable[[int, FrameType | None], None]
) -> Iterator[None]:
    """Handle these signals. Those that our caller lets us ignore, as `nohup` does, stay ignored."""
    earlier = {
        number: signal.signal(number, handler)
        for number in numbers
        if signal.getsignal(number) is not signal.SIG_IGN
    }
    try:
        yield
    finally:
        for number, old in earlier.items():
            signal.signal(number, old)
