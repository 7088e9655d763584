"""What the decisions of a holder need of its board. The tests have the same on virtual time.

Times are microseconds of `Board.now_us`, unless their names end in `_s`.
"""

from collections.abc import Callable
from typing import NamedTuple, Protocol


class HeldLock(Protocol):
    """A lock that was granted."""

    @property
    def ttl_s(self) -> float:
        """The time to live that the cluster has granted."""

    @property
    def left_s(self) -> float:
        """How long the lock lasts without a further renewal. Once it is 0, it stays so."""


class KillTimer(Protocol):
    """Ends this process at a given time, also if it is paused. Its methods raise OSError."""

    def set(self, at_us: int) -> None:
        """Replace the time."""

    def clear(self) -> None:
        """Let the process live."""


class Unit(Protocol):
    """The unit of an entry, and its fence. The methods raise RaftpiError and OSError."""

    def obstacle(self) -> str | None:
        """Return why this board could not run the unit safely."""

    def start(self) -> None:
        """Start the fence, and ask for the start of the unit."""

    def is_queued(self) -> bool:
        """Return whether its start waits for other units. This is cheap while it runs."""

    def is_active(self) -> bool:
        """Return whether the unit has finished its start."""

    def changed_us(self) -> int:
        """Return when the unit was last started, restarted or reloaded."""

    def has_ended(self) -> bool:
        """Return whether the unit has ended since `start`. This is cheap."""

    def failure(self) -> str | None:
        """Return why a unit that has ended did not succeed."""

    def stop(self) -> None:
        """Begin to stop the fence and the unit, unless both are stopped."""

    def is_fence_active(self) -> bool:
        """Return False once systemd goes on with the stop without this process."""

    def is_stopped(self) -> bool:
        """Return whether fence and unit have stopped, and no process of them is left."""


class Address(Protocol):
    """The address of an entry. The methods raise OSError."""

    @property
    def other_device(self) -> str | None:
        """The MAC address of another device that answers for the address."""

    def has_link(self) -> bool:
        """Return whether an interface has a link to its subnet."""

    def keep(self, left_s: float) -> None:
        """Have the address, so that it is gone within `left_s`."""

    def remove(self) -> None:
        """Remove the address."""


class CheckRun(Protocol):
    """One run of the owner's check. Its end wakes the holder. Then `failure` says how it failed."""

    is_done: bool
    failure: str | None


class CheckCommand(Protocol):
    """The owner's check."""

    def begin(self, *, shows_errors: bool) -> CheckRun:
        """Begin a run, and do not wait."""


class Board(NamedTuple):
    """The parts of a board that an entry uses. Those that the entry does not have are None."""

    now_us: Callable[[], int]
    timer: KillTimer
    unit: Unit | None
    address: Address | None
    check: CheckCommand | None
