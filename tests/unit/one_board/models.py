"""What the rig has in place of systemd, the kernel's addresses, and the owner's service."""

from dataclasses import dataclass
from types import SimpleNamespace

# From the end of a holder until its fence stops, and from the kill until the unit is gone. Their
# sum stays within the two seconds of docs/RAFT.md, also by a clock that is 5 % fast.
NOTICE_S = 1.2
KILL_S = 0.6
FENCE_START_S = 0.05


def us(time_s):
    return round(time_s * 1_000_000)


@dataclass
class Service:
    """How the owner's service behaves on one board. Times of None mean never."""

    fails_after_s: float | None = None
    queued_s: float | None = 0
    start_takes_s: float = 0.2
    stop_takes_s: float | None = 0.2
    passes_check: bool = True
    obstacle: str | None = None


class UnitModel:
    """`interfaces.Unit`. `stop_count` counts the stops that units which require it would get."""

    def __init__(self, board):
        self._board = board
        self._rig = board.rig
        self.has_fence = False
        self.stop_count = 0
        self._state = "inactive"
        self._has_ended = False
        self._changed_us = 0
        self._run = 0

    def is_present(self):
        return self._state in ("activating", "active", "deactivating")

    def is_serving(self):
        return self._state == "active"

    def lose_power(self):
        self.has_fence = False
        self._end()

    def holder_ended(self):
        if self.has_fence:
            self._later(NOTICE_S, self._stop_fence)

    def crash(self):
        if self._state in ("activating", "active"):
            self._state = "inactive"
            self._has_ended = True

    # --- for the holder ---------------------------------------------------------------------

    def obstacle(self):
        return self._board.service.obstacle

    def start(self):
        self._board.before_call()
        assert self._board.kill_us is not None, "the timer must be set before the start"
        self._run += 1
        self.has_fence = True
        self._state = "queued"
        self._has_ended = False
        if self._board.service.queued_s is not None:
            self._later(FENCE_START_S + self._board.service.queued_s, self._activate)

    def is_queued(self):
        self._board.before_call()
        return self._state == "queued"

    def is_active(self):
        return self.is_serving()

    def changed_us(self):
        return self._changed_us

    def has_ended(self):
        return self._has_ended

    def failure(self):
        self._board.before_call()
        return "its unit has failed with exit code 1"

    def stop(self):
        self._board.before_call()
        if self.has_fence:
            self.stop_count += 1
            self._later(0.05, self._stop_fence)

    def is_fence_active(self):
        self._board.before_call()
        return self.has_fence

    def is_stopped(self):
        return not self.has_fence and self._state == "inactive"

    # --- systemd ----------------------------------------------------------------------------

    def _later(self, time_s, action):
        run = self._run
        self._rig.after(time_s, lambda: action() if self._run == run else None)

    def _activate(self):
        if self._state != "queued":
            return
        self._rig.check_alone(self._board)
        self._rig.starts.append((self._rig.now_s, self._board))
        self._state = "activating"
        self._changed_us = self._board.machine.local_us()
        service = self._board.service
        self._later(service.start_takes_s, self._become_active)
        if service.fails_after_s is not None:
            self._later(service.fails_after_s, self.crash)

    def _become_active(self):
        if self._state == "activating":
            self._state = "active"
            self._changed_us = self._board.machine.local_us()

    def _stop_fence(self):
        if not self.has_fence:
            return
        self.has_fence = False
        if not self.is_present():
            self._end()
            return
        self._state = "deactivating"
        takes_s = self._board.service.stop_takes_s
        limit_us = self._board.machine.local_us() + us(self._rig.entry.stop_s + KILL_S)
        longest_s = self._board.machine.clock.virtual_us(limit_us) / 1e6 - self._rig.now_s
        self._later(longest_s if takes_s is None else min(takes_s, longest_s), self._end)

    def _end(self):
        self._run += 1
        self._state = "inactive"


class AddressModel:
    """`interfaces.Address`. The kernel removes it at the last moment that the interface allows."""

    def __init__(self, board):
        self._board = board
        self.other_device = None
        self._until_us = 0

    def is_present(self):
        return self._board.machine.local_us() < self._until_us

    def lose_power(self):
        self._until_us = 0

    def holder_ended(self):
        self._board.rig.after(NOTICE_S, self.lose_power)  # ExecStopPost=

    def has_link(self):
        return self._board.has_carrier

    def keep(self, left_s):
        board = self._board
        assert board.kill_us is not None, "the timer must be set before the address"
        assert left_s <= board.request.left_s, "the address would outlive the lock"
        board.before_call()
        board.rig.check_alone(board)
        if board.unit is None and not self.is_present():
            board.rig.starts.append((board.rig.now_s, board))
        self._until_us = board.machine.local_us() + us(left_s)

    def remove(self):
        self._board.before_call()
        self._until_us = 0


class CheckModel:
    """`interfaces.CheckCommand`."""

    def __init__(self, board):
        self._board = board

    def begin(self, *, shows_errors):
        board = self._board
        run = SimpleNamespace(is_done=False, failure=None)

        def end():
            is_up = board.unit is None or board.unit.is_serving()
            if not (is_up and board.service.passes_check):
                run.failure = "ended with exit code 5"
            run.is_done = True
            board.wake()

        board.after_in_this_process(0.05, end)
        return run
