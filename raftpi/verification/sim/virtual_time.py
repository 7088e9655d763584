"""Virtual time, seeded random numbers and the clocks of the boards.

Nothing else in the simulator moves time or draws random numbers, so the same seed gives the same
run on every version of Python. `Violation` is what a run raises when it finds a bug.
"""

import re
from collections.abc import Callable, Sequence
from heapq import heappop, heappush
from random import Random
from typing import TypeVar

Item = TypeVar("Item")
MILLION = 1_000_000
DIGITS = re.compile(r"\b[0-9a-f]{16}\b|\d+")
Action = Callable[[], None]


class SeededRandom:
    """A stream of random numbers from a seed.

    It uses only `Random.random`, whose sequence is the same in every version of Python.
    """

    __slots__ = ("_seed", "random")

    def __init__(self, seed: str) -> None:
        self._seed = seed
        self.random = Random(seed).random

    def stream(self, name: str) -> "SeededRandom":
        """Return another stream, which depends on the seed and the name but not on past draws."""
        return SeededRandom(f"{self._seed}/{name}")

    def happens(self, probability: float) -> bool:
        return self.random() < probability

    def below(self, count: int) -> int:
        """Return an integer from 0 to `count` - 1."""
        return int(self.random() * count)

    def between(self, low: int, high: int) -> int:
        """Return an integer from `low` to `high`, both included."""
        return low + int(self.random() * (high - low + 1))

    def pick(self, items: Sequence[Item]) -> Item:
        return items[int(self.random() * len(items))]

    def sample(self, items: Sequence[Item], count: int) -> list[Item]:
        """Return `count` different items in random order, or all if there are fewer."""
        rest = list(items)
        return [rest.pop(self.below(len(rest))) for _ in range(min(count, len(rest)))]

    def new_id(self) -> int:
        """Return an integer from 1 to 2**62, for use as an id."""
        return 1 + int(self.random() * (1 << 62))


class DriftingClock:
    """A board's clock: it starts at any value and gains `drift_ppm` microseconds in every second.

    By default it continues while the board is suspended, as CLOCK_BOOTTIME does, which the daemon
    uses. With `pauses_in_suspension` it stops meanwhile, as CLOCK_MONOTONIC does
    (clock_gettime(2)).

    Invariant: `local_us` never decreases while virtual time does not.
    """

    __slots__ = ("_drift_ppm", "_missed_us", "_offset_us", "_pauses_in_suspension", "_suspended_us")

    def __init__(
        self, *, drift_ppm: int = 0, offset_us: int = 0, pauses_in_suspension: bool = False
    ) -> None:
        """Set the clock up; `drift_ppm` must be greater than -1,000,000."""
        self._drift_ppm = drift_ppm
        self._offset_us = offset_us
        self._pauses_in_suspension = pauses_in_suspension
        # When the clock stopped, and for how long it had been stopped before.
        self._suspended_us: int | None = None
        self._missed_us = 0

    def suspend(self, now_us: int) -> None:
        """Stop the clock if it pauses in suspension."""
        if self._pauses_in_suspension:
            self._suspended_us = now_us

    def resume(self, now_us: int) -> None:
        """Let the clock continue after a suspension."""
        if self._suspended_us is not None:
            self._missed_us += now_us - self._suspended_us
            self._suspended_us = None

    def local_us(self, now_us: int) -> int:
        """Return what the board's clock shows at this virtual time.

        The time must not be earlier than the end of the last suspension.
        """
        if self._suspended_us is not None:
            now_us = min(now_us, self._suspended_us)
        counted_us = now_us - self._missed_us
        return self._offset_us + counted_us + counted_us * self._drift_ppm // MILLION

    def virtual_us(self, local_us: int) -> int:
        """Return the first virtual time at which the board's clock shows `local_us`."""
        elapsed_us = local_us - self._offset_us
        if self._drift_ppm == 0:
            return elapsed_us + self._missed_us
        now_us = elapsed_us * MILLION // (MILLION + self._drift_ppm) + self._missed_us
        while self.local_us(now_us) < local_us:
            now_us += 1
        while self.local_us(now_us - 1) >= local_us:
            now_us -= 1
        return now_us


class Violation(AssertionError):
    """A bug that a run has found.

    `kind` is "invariant", "linearizability", "liveness", "storm" (endless events), "storage" or
    "error" (any other exception).
    """

    def __init__(self, kind: str, text: str) -> None:
        super().__init__(text)
        self.kind = kind

    @property
    def signature(self) -> str:
        """The first line without its numbers: failures of the same kind have the same signature."""
        return f"{self.kind}: {DIGITS.sub('#', str(self).splitlines()[0])}"


class EventScheduler:
    """Runs actions in the order of their time, and at the same time in the order of scheduling.

    After `max_event_count` actions it raises a Violation: a run that does not end is usually one in
    which messages cause ever more messages.

    Invariant: `now_us` never decreases.
    """

    __slots__ = ("_events", "_order", "event_count", "max_event_count", "now_us")

    def __init__(self, now_us: int) -> None:
        self.now_us = now_us
        self.event_count = 0
        self.max_event_count: int | None = None
        self._events: list[tuple[int, int, Action]] = []
        self._order = 0

    def at(self, when_us: int, action: Action) -> None:
        """Run `action` at this time, or next if the time has passed."""
        self._order += 1
        heappush(self._events, (when_us, self._order, action))

    def after(self, delay_us: int, action: Action) -> None:
        self.at(self.now_us + delay_us, action)

    def run_until(self, condition: Callable[[], bool], limit_us: int) -> bool:
        """Run actions until the condition holds; return False if it does not within `limit_us`.

        In that case, also if no action is left, the time is then that of the limit.
        """
        end_us = self.now_us + limit_us
        while not condition():
            if not self._step(end_us):
                return False
        return True

    def run_for(self, span_us: int) -> None:
        """Run all actions of the next `span_us` microseconds."""
        end_us = self.now_us + span_us
        while self._step(end_us):
            pass

    def _step(self, end_us: int) -> bool:
        events = self._events
        if not events or events[0][0] > end_us:
            self.now_us = max(self.now_us, end_us)
            return False
        when_us, _, action = heappop(events)
        if when_us > self.now_us:
            self.now_us = when_us
        self.event_count += 1
        if self.event_count == self.max_event_count:
            raise Violation("storm", f"{self.max_event_count} events, and no end of it")
        action()
        return True
