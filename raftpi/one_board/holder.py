"""Wait for the lock of an entry, and have its unit and its address while the lock lasts."""

import os
import queue
import signal
import subprocess
import threading
from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack, closing, suppress
from functools import partial

from raftpi.client import Client, Lock
from raftpi.errors import RaftpiError, Timeout, Unavailable
from raftpi.one_board import PREFIX
from raftpi.one_board.address import LATE_S, Address
from raftpi.one_board.check import Check
from raftpi.one_board.entries import Entry
from raftpi.one_board.kill_timer import KillTimer
from raftpi.one_board.units import Units, is_stopped, properties, systemctl, unit_obstacle
from raftpi.system import clock
from raftpi.system.systemd import SystemdNotifier, send_datagram, watchdog_us

# For systemd to notice our end, and to kill the unit when its time to stop is over.
SYSTEMD_S = 2.0
# The cluster raises it for a timing with longer elections.
ADDRESS_TTL_S = 5.0
# The holder looks at its lock this often in the time to live, and at least every LONGEST_STEP_S.
STEPS_PER_TTL, LONGEST_STEP_S = 40, 1.0
STOP_POLL_S, KILLED_WITHIN_S = 0.1, 10.0
# Wi-Fi may lose its link for a moment.
LINK_WAIT_US = 5_000_000
# Each try writes to all SD cards. A unit that has run for the longest pause starts anew.
FIRST_PAUSE_S, LONGEST_PAUSE_S = 5.0, 900.0
HOLDS = "runs here"


def reserve_s(entry: Entry) -> float:
    """Return how long the unit and the address may outlast this process."""
    return entry.stop_s + SYSTEMD_S if entry.unit else LATE_S


def ttl_s(entry: Entry) -> float:
    """Return a time to live with which a renewal can be repeated twice before the reserve."""
    return 2.5 * reserve_s(entry) + 8 if entry.unit else ADDRESS_TTL_S


class Interrupted(RaftpiError):
    """The unit or the address had to end, by no fault of its own."""


class Holder:
    """The process of one entry on one board. Its methods raise RaftpiError and OSError."""

    def __init__(self, entry: Entry, board: str, log: Callable[[str], None]) -> None:
        self._entry, self._board, self._log = entry, board, log
        self._units = Units(entry.name)
        self._address = Address(entry.address) if entry.address else None
        # What serves an address alone runs on the standbys too, so they are checked as well.
        self._check = None if entry.unit else Check(entry)
        self._timer = KillTimer()
        path = os.environ.pop("NOTIFY_SOCKET", "")  # systemctl would send its exit code there
        notify = partial(send_datagram, path) if path else None
        self._notifier = SystemdNotifier(
            notify, watchdog_us(os.environ, process_id=os.getpid()), log
        )
        self._notifier.ready(clock.now_us())
        # Unlike an Event, a signal handler may use it.
        self._wakeups: queue.SimpleQueue[None] = queue.SimpleQueue()
        self._is_stopping = False
        self._link_until_us = 0
        self._told = ""

    def new_lock(self, client: Client) -> Lock:
        """Return the lock of the entry."""
        return client.lock(PREFIX + self._entry.name, ttl_s(self._entry), value=self._board)

    def serve(self, connect: Callable[[], AbstractContextManager[Client]]) -> None:
        """Take turns with the other boards, until SIGTERM or SIGINT."""
        self._catch_signals()
        self._end()
        pause_s = FIRST_PAUSE_S
        while not self._is_stopping:
            if obstacle := self._obstacle() or unit_obstacle(self._entry.unit):
                self._tell(f"cannot run here: {obstacle}")
                self._pause(FIRST_PAUSE_S if self._entry.unit else LONGEST_STEP_S)
                continue
            # Closing the client is what ends a wait for the lock.
            with connect() as client:
                lock = self.new_lock(client)
                asked_us = clock.now_us()
                failure = self._acquire(client, lock)
                began_us = asked_us if failure else clock.now_us()
                while not failure and self._wait_for_renewal(lock):
                    try:
                        failure = self._hold(lock) or "its unit has stopped"
                    except Interrupted as reason:
                        self._tell(f"has ended here: {reason}")
                lock.release()
            if clock.now_us() - began_us > LONGEST_PAUSE_S * 1e6:
                pause_s = FIRST_PAUSE_S
            if failure:
                self._tell(f"is left to the other boards for {pause_s:g} s: {failure}")
                self._pause(pause_s)
                pause_s = min(2 * pause_s, LONGEST_PAUSE_S)

    def run_job(self, lock: Lock) -> int:
        """Run the unit to its end, and return 0. Raises RaftpiError unless it succeeds."""
        self._catch_signals()
        self._wait_for_renewal(lock)
        if failure := self._hold(lock):
            raise RaftpiError(f"{self._entry.name}: {failure}")
        return 0

    def _obstacle(self) -> str:
        """Return why this board cannot serve now, or "". This starts no program."""
        if self._address and self._address.find_interface():
            self._link_until_us = clock.now_us() + LINK_WAIT_US
        elif self._address and clock.now_us() > self._link_until_us:
            return f"no interface has a link to the subnet of {self._entry.address}"
        return self._check.failure if self._check else ""

    def _acquire(self, client: Client, lock: Lock) -> str:
        """Wait for the lock as long as this board could serve. Return a failure, or ""."""
        results: list[str] = []
        given_up = threading.Event()

        def acquire() -> None:
            while not results and not given_up.is_set():
                try:
                    check_membership(client, self._board)
                    self._tell("waits for its turn")
                    lock.acquire()
                    results.append("")
                except (Timeout, Unavailable) as error:
                    if not given_up.is_set():
                        self._tell(f"waits for the cluster: {error}")
                    given_up.wait(LONGEST_STEP_S)
                except RaftpiError as error:
                    results.append(str(error))
            self._wakeups.put(None)

        threading.Thread(target=acquire, daemon=True).start()
        while not (results or self._is_stopping or self._obstacle()):
            self._sleep(LONGEST_STEP_S)
        given_up.set()
        return results[0] if results else self._obstacle()

    def _wait_for_renewal(self, lock: Lock) -> bool:
        """Return True when the lock lasts long enough to begin, or False if it never will."""
        while lock.is_held and not self._is_stopping:
            if lock.left_s > reserve_s(self._entry) + lock.ttl_s / 5:
                return True
            self._sleep(STOP_POLL_S)
        return False

    def _hold(self, lock: Lock) -> str:
        """Have the unit and the address. Return the failure, or "" if the unit has ended well.

        Both are gone afterwards. Raises Interrupted.
        """
        unit, waiter = self._entry.unit, None
        step_s = min(lock.ttl_s / STEPS_PER_TTL, LONGEST_STEP_S)
        with ExitStack() as stack:
            stack.callback(self._end)
            self._extend(lock, step_s)
            self._tell(HOLDS)
            if unit:
                systemctl("reset-failed", unit, may_fail=True)
                self._units.flag.with_suffix(".next").touch()
                systemctl("start", self._units.fence)
                # It goes on waiting during a restart.
                waiter = stack.enter_context(
                    subprocess.Popen(["systemctl", "start", "--wait", unit])
                )
                stack.callback(waiter.kill)
                self._check = stack.enter_context(closing(Check(self._entry)))
                stack.callback(setattr, self, "_check", None)
            while not (failure := self._obstacle()):
                code = waiter.poll() if waiter else None
                # If systemd stops us with the unit, the signal arrives during this sleep.
                self._sleep(step_s)
                self._extend(lock, step_s)
                if code is not None:
                    return self._unit_failure(code)
            return failure

    def _unit_failure(self, code: int) -> str:
        if code:
            return f"its unit has failed; see `journalctl -u {self._entry.name}`"
        condition, end = properties(self._entry.unit, "ConditionResult", "ExecMainCode")
        if condition != "yes":
            return "a condition in its unit is not met"
        if end == str(os.CLD_KILLED):  # systemd takes SIGTERM for a success
            return "a signal has ended its unit"
        return "" if self._units.flag.exists() else "its fence was stopped"

    def _extend(self, lock: Lock, step_s: float) -> None:
        """Let this process and the address live as long as the lock allows. Raises Interrupted."""
        # The time is read first: a pause between the two must not make the deadline later.
        now_us, left_s = clock.now_us(), lock.left_s
        usable_s = left_s - reserve_s(self._entry)
        if self._is_stopping:
            raise Interrupted("it was told to stop")
        if usable_s < 2 * step_s:
            raise Interrupted("its lock was not renewed in time")
        self._timer.set(now_us + int(usable_s * 1e6))
        if self._address:
            self._address.keep(left_s)

    def _end(self) -> None:
        """Return when the unit and the address are gone, or exit without releasing the lock."""
        try:
            if self._entry.unit:
                self._stop_unit()
            if self._address:
                self._address.remove()
            self._timer.set(0)
        except BaseException as error:  # noqa: BLE001  # the callers would release the lock
            try:
                self._log(f"{self._entry.name} could not be ended: {error}")
            finally:
                os._exit(1)

    def _stop_unit(self) -> None:
        fence, unit = self._units.fence, self._entry.unit
        systemctl("stop", "--no-block", fence, unit, may_fail=True)
        if properties(fence, "ActiveState") != ["active"]:  # systemd goes on without us
            self._timer.set(0)
        until_us = clock.now_us() + (reserve_s(self._entry) + KILLED_WITHIN_S) * 1e6
        while not (is_stopped(fence) and is_stopped(unit)):
            if clock.now_us() > until_us:
                raise RaftpiError(f"a process of {unit} is left")
            self._sleep(STOP_POLL_S)

    def _catch_signals(self) -> None:
        def stop(*_: object) -> None:
            self._is_stopping = True
            self._wakeups.put(None)

        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, stop)

    def _sleep(self, longest_s: float) -> None:
        self._notifier.ping_if_due(clock.now_us())
        with suppress(queue.Empty):
            self._wakeups.get(timeout=longest_s)

    def _pause(self, pause_s: float) -> None:
        until_us = clock.now_us() + pause_s * 1e6
        while clock.now_us() < until_us and not self._is_stopping:
            self._sleep(LONGEST_STEP_S)

    def _tell(self, text: str) -> None:
        if text != self._told:
            self._told = text
            self._notifier.set_status(text)
            self._log(f"{self._entry.name} {text}")


def check_membership(client: Client, board: str) -> None:
    """Raise RaftpiError on a board that was removed, and so may have missed changes of entries."""
    client.locks(PREFIX)  # finds the leader; the board's own node may not know of the removal
    if board not in (member.name for member in client.members()):
        raise RaftpiError(f"{board} is no member of the cluster")
