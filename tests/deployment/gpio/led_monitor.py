"""Record what the LEDs on the emulated Pi show. A thread reads the registers of the chip."""

import threading
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from itertools import pairwise
from types import TracebackType

from tests.deployment.gpio.emulated_pi import machine
from tests.deployment.gpio.emulated_pi.led_pins import LedPins
from tests.deployment.gpio.emulated_pi.registers import Registers
from tests.support.waiting import WaitTimeout

SAMPLE_S = 0.02
DESCRIBED_CHANGES = 60


@dataclass(frozen=True, slots=True, kw_only=True)
class LedSample:
    """From `at_s` (of time.monotonic) on, each LED had this colour: number -> colour."""

    at_s: float
    colors: dict[int, str]


class LedMonitor:
    """Reads all LEDs many times a second, while the context manager is active.

    Invariant: `_samples` contains one sample for each change, in order of time.
    """

    def __init__(self, leds: Mapping[int, LedPins]) -> None:
        self._leds = dict(leds)
        self._samples: list[LedSample] = []
        self._latest: Registers | None = None
        self._read_at_s = 0.0
        self._failure: Exception | None = None
        self._changed = threading.Condition()
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._run, name="LED monitor", daemon=True)

    def __enter__(self) -> "LedMonitor":
        self._thread.start()
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self._stop.set()
        self._thread.join()

    def now(self) -> dict[int, str]:
        """Return the latest colours."""
        with self._changed:
            return dict(self._samples[-1].colors) if self._samples else {}

    def registers(self) -> Registers:
        """Return the latest registers. Raises WaitTimeout if they were never read."""
        with self._changed:
            if self._latest is None:
                raise WaitTimeout("the registers were not read yet")
            return self._latest

    def wait_for(
        self,
        condition: Callable[[dict[int, str]], bool],
        what: str,
        timeout_s: float,
        *,
        hold_s: float = 0.0,
    ) -> float:
        """Wait until `condition` is true for the colours of the LEDs, and stays true for `hold_s`.

        Return how many seconds it took until it became true. Raises WaitTimeout with all changes of
        the LEDs.
        """
        start_s = time.monotonic()
        end_s = start_s + timeout_s
        true_since_s: float | None = None
        with self._changed:
            while True:
                if self._failure is not None:
                    raise self._failure
                if self._samples and self._read_at_s >= start_s:
                    is_true = condition(self._samples[-1].colors)
                    if not is_true:
                        true_since_s = None
                    elif true_since_s is None:
                        true_since_s = max(start_s, self._samples[-1].at_s)
                    if true_since_s is not None and self._read_at_s - true_since_s >= hold_s:
                        return true_since_s - start_s
                if time.monotonic() > end_s:
                    raise WaitTimeout(
                        f"not within {timeout_s:g} s: {what}; changes of the LEDs:\n"
                        + self.describe_since(since_s=start_s)
                    )
                self._changed.wait(0.5)

    def colors_since(self, led: int, *, since_s: float) -> list[str]:
        """Return the colours of an LED since then, in order. The first is the one at that time."""
        with self._changed:
            before = [sample for sample in self._samples if sample.at_s <= since_s][-1:]
            after = [sample for sample in self._samples if sample.at_s > since_s]
        colors: list[str] = []
        for sample in before + after:
            if not colors or colors[-1] != sample.colors[led]:
                colors.append(sample.colors[led])
        return colors

    def lit_colors_since(self, led: int, *, since_s: float) -> list[str]:
        """Like `colors_since`, but without the dark time between two colours."""
        colors: list[str] = []
        for color in self.colors_since(led, since_s=since_s):
            if color != "dark" and color not in colors[-1:]:
                colors.append(color)
        return colors

    def first_change_s(self, led: int, color: str, *, since_s: float) -> float | None:
        """Return when an LED first changed to this colour since then, or None if it has not."""
        with self._changed:
            for before, sample in pairwise(self._samples):
                if sample.at_s > since_s and before.colors[led] != sample.colors[led] == color:
                    return sample.at_s
        return None

    def describe_since(self, *, since_s: float) -> str:
        """Return all changes of the LEDs since then as text, one in each line."""
        with self._changed:
            samples = [sample for sample in self._samples if sample.at_s >= since_s]
            samples = samples or self._samples[-1:]
        lines = [f"  {sample.at_s - since_s:+8.2f} s  {sample.colors}" for sample in samples]
        return "\n".join(lines[-DESCRIBED_CHANGES:])

    def _run(self) -> None:
        try:
            with machine.monitor() as monitor:
                while not self._stop.wait(SAMPLE_S):
                    self._add_sample(monitor.registers())
        except Exception as error:  # noqa: BLE001  # `wait_for` raises it in the other thread
            with self._changed:
                self._failure = error
                self._changed.notify_all()

    def _add_sample(self, registers: Registers) -> None:
        colors = {led: pins.color(registers) for led, pins in self._leds.items()}
        with self._changed:
            self._latest = registers
            self._read_at_s = time.monotonic()
            if not self._samples or self._samples[-1].colors != colors:
                self._samples.append(LedSample(at_s=self._read_at_s, colors=colors))
            self._changed.notify_all()
