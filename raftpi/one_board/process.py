"""The process of one entry on a board: it runs a `Holder`, or the `Activation` of a job."""

import os
import queue
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial

from raftpi.client import Client
from raftpi.client.tools.own_calls import make_lease_call
from raftpi.config.file import Config
from raftpi.errors import RaftpiError, UsageError
from raftpi.one_board.activation import TOLD_TO_STOP, Activation, Cause, Phase
from raftpi.one_board.address import Address
from raftpi.one_board.entries import Entry
from raftpi.one_board.holder import HOLDS, Holder, State
from raftpi.one_board.interfaces import Board, HeldLock
from raftpi.one_board.kill_timer import KillTimer
from raftpi.one_board.lock_request import LockRequest
from raftpi.one_board.record import Record, record_path, write_record
from raftpi.one_board.shell_check import ShellCheck
from raftpi.one_board.systemd_unit import SystemdUnit
from raftpi.system import clock
from raftpi.system.systemd import SystemdNotifier, send_datagram, watchdog_us

# A sleep does not count the time in which the machine is suspended.
LONGEST_SLEEP_US = 10_000_000


class Process:
    """The clock, the signals, the threads and the messages to systemd."""

    def __init__(self, entry: Entry, config: Config, log: Callable[[str], None]) -> None:
        """Tell systemd that the process is ready. Raises OSError."""
        self._entry = entry
        self._config = config
        self._log = log
        # Unlike an Event, a signal handler may use it. It has signals, and None for other news.
        self._wakeups: queue.SimpleQueue[int | None] = queue.SimpleQueue()
        self._board = Board(
            now_us=clock.now_us,
            timer=KillTimer(),
            unit=SystemdUnit(entry) if entry.unit else None,
            address=Address(entry.address) if entry.address else None,
            check=ShellCheck(entry.check, self._wake) if entry.check else None,
        )
        self._client: Client | None = None
        self._request: LockRequest | None = None
        self._record: Record | None = None
        if not entry.calendar:  # a job that has not begun yet ends by a signal
            self._catch(signal.SIGTERM, signal.SIGINT, signal.SIGHUP)
            self._store(Record(retried_us=0, settled_us=0, findings=()))
        path = os.environ.pop("NOTIFY_SOCKET", "")  # systemctl would send its exit code there
        notify = partial(send_datagram, path) if path else None
        interval_us = watchdog_us(os.environ, process_id=os.getpid())
        self._notifier = SystemdNotifier(notify, interval_us, log)
        self._notifier.ready(clock.now_us())

    def serve(self, connect: Callable[[], Client]) -> None:
        """Take turns with the other boards until SIGTERM or SIGINT. SIGHUP ends a pause."""
        request_lock = partial(self._request_lock, connect)
        with self._exiting_at_errors():
            holder = Holder(self._entry, self._config.me.name, self._board, request_lock, self._say)
            while True:
                wake_us = holder.step()
                if holder.state is State.ENDED:
                    break
                self._notifier.set_status(holder.status)
                self._store(holder.record())
                number = self._sleep(wake_us)
                if number == signal.SIGHUP:
                    holder.retry()
                elif number is not None:
                    holder.stop()
        record_path(self._config, self._entry.name).unlink(missing_ok=True)
        if self._client is not None:
            self._client.close()

    def run_job(self, lock: HeldLock) -> int:
        """Run the unit to its end, and return 0. Raises RaftpiError unless it succeeds."""
        self._catch(signal.SIGTERM, signal.SIGINT)
        self._notifier.set_status(HOLDS)
        self._say(HOLDS)
        activation = Activation(self._entry, self._board, lock)
        with self._exiting_at_errors():
            while activation.phase is not Phase.ENDED:
                if self._sleep(activation.step()) is not None:
                    activation.stop(TOLD_TO_STOP)
        if activation.outcome.cause is not Cause.UNIT_SUCCEEDED:
            raise RaftpiError(f"{self._entry.name}: {activation.outcome.reason}")
        return 0

    @contextmanager
    def _exiting_at_errors(self) -> Iterator[None]:
        """Exit at once. Closing the client would release the lock, and the unit may still run."""
        try:
            yield
        except BaseException as error:  # noqa: BLE001  # systemd stops the fence in any case
            try:
                self._say(f"has to end: {str(error) or type(error).__name__}")
            finally:
                os._exit(1)

    def _request_lock(self, connect: Callable[[], Client]) -> LockRequest:
        # The cause of a refusal may have been mended in the configuration, or by a new key.
        was_refused = self._request is not None and self._request.refusal is not None
        if self._client is not None and was_refused:
            self._client.close()
            self._client = None
        if self._client is None:
            self._client = connect()
        timing_name = self._config.cluster.timing_name
        request = LockRequest(
            self._entry, self._config.me.name, timing_name, clock.now_us, self._wake
        )
        self._request = request
        threading.Thread(target=self._make_calls, args=(self._client, request), daemon=True).start()
        return request

    def _make_calls(self, client: Client, request: LockRequest) -> None:
        with self._exiting_at_errors(), suppress(UsageError):  # the client is closed
            for call in request.calls():
                make_lease_call(client, call)

    def _store(self, record: Record) -> None:
        if record != self._record:
            self._record = record
            try:
                write_record(record_path(self._config, self._entry.name), record)
            except OSError as error:  # the service is more important than the verdict
                self._say(f"cannot write its record: {error}")

    def _catch(self, *numbers: int) -> None:
        for number in numbers:
            signal.signal(number, lambda caught, _: self._wakeups.put(caught))

    def _wake(self) -> None:
        self._wakeups.put(None)

    def _sleep(self, until_us: int) -> int | None:
        """Wait until this time, or until there is news. Return the signal that has come, if any."""
        now_us = clock.now_us()
        self._notifier.ping_if_due(now_us)
        ping_us = self._notifier.next_deadline_us() or until_us
        sleep_us = min(until_us - now_us, ping_us - now_us, LONGEST_SLEEP_US)
        try:
            return self._wakeups.get(timeout=max(0, sleep_us) / 1e6)
        except queue.Empty:
            return None

    def _say(self, text: str) -> None:
        self._log(f"{self._entry.name} {text}")
