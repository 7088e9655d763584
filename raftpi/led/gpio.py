"""Drives the RGB LED and the buzzer through gpiozero, with the pins from `[lamp]` in raftpi.toml.

It works with gpiozero 1.6.2 (Debian trixie) and 2.0.1 (Raspberry Pi OS, PyPI).
"""

import tempfile
from collections.abc import Callable, Iterator, Mapping, MutableMapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from gpiozero import RGBLED

from raftpi.config.file import LedSection
from raftpi.errors import ConfigurationError, StorageFailure, UsageError
from raftpi.health.status_led import (
    LedState,
    Rgb,
    next_change_us,
    rgb_at,
)
from raftpi.led.kernel_gpio import HEADER_LABEL, header_chip

# Without PWM, the LED is on while the slow pulse is brighter than this. It is then on for longer
# than it is off, which looks different from the regular blinking.
_ON_ABOVE = 0.3
BEEP_US = 150_000
DEVICES = Path("/dev")
# The pin factories that gpiozero finds quickly by itself; "" is its default.
BUILT_IN_FACTORIES = ("", "rpigpio", "rpio", "pigpio", "native")


class LedDriver:
    """An RGB LED. Call `show` with a state and the time, and again at the time that it returns.

    `red`, `green` and `blue` are GPIO numbers. `active_high` is False for a common anode.
    `brightness` is above 0 and at most 1. `smooth` lets the slow pulse fade. Both `smooth` and a
    brightness below 1 need software PWM, which wakes the processor every 10 ms. Without them, the
    pins are only switched on and off. `pin_factory` None takes gpiozero's default.

    The LED is off at first. Raises UsageError for a brightness out of range, and gpiozero's own
    errors if it cannot use the pins.
    """

    def __init__(
        self,
        red: int,
        green: int,
        blue: int,
        *,
        active_high: bool = True,
        brightness: float = 1.0,
        smooth: bool = False,
        pin_factory: Any = None,
    ) -> None:
        if not 0.0 < brightness <= 1.0:
            raise UsageError(f"brightness is above 0 and at most 1, not {brightness}")
        self._numbers = (red, green, blue)
        self._active_high = active_high
        self._brightness = brightness
        self._pwm = smooth or brightness < 1.0
        self._led = RGBLED(
            red=red,
            green=green,
            blue=blue,
            active_high=active_high,
            pwm=self._pwm,
            pin_factory=pin_factory,
        )
        self._value: Rgb = (0.0, 0.0, 0.0)

    def show(self, led: LedState, at_us: int) -> int | None:
        """Set the pins to what `led` shows at the time `at_us` of a monotonic clock.

        Return the time of the next call for the same state, or None if its pattern is steady.
        """
        value = self._pin_values(rgb_at(led, at_us))
        if value != self._value:
            self._change_to(value)
        return next_change_us(led, at_us)

    def shown(self) -> Rgb:
        """Return the brightness of red, green and blue that the pins have now."""
        red, green, blue = self._led.value
        return (float(red), float(green), float(blue))

    def close(self, final: LedState | None = None) -> None:
        """Switch the LED off and release the pins; or, with `final`, show that and keep the pins.

        gpiozero turns every pin into an input when it closes a device, and also at the end of the
        process. To leave the LED on, a process must call this with `final` and then `os._exit`.
        Raspberry Pi's kernel does not change the pins after that, but Debian's does. Software PWM
        ends with the process, so `final` has the full brightness.
        """
        if final is not None:
            self._hold(rgb_at(final, 0))
            return
        self._led.close()

    def _hold(self, rgb: Rgb) -> None:
        """Set steady levels, first those that are off. They are in effect when this returns."""
        for level, number in sorted(zip(rgb, self._numbers, strict=True)):
            pin = self._led.pin_factory.pin(number)
            # With PWM, lgpio would only queue the level for its thread.
            pin.frequency = None
            pin.state = (level > _ON_ABOVE) == self._active_high

    def _change_to(self, value: Rgb) -> None:
        """Set the pins, first those that become darker.

        gpiozero sets one pin after the other, which takes visible time on a slow board. Otherwise,
        a change from green to red would show yellow, which has another meaning.
        """
        common = _common_part(self._value, value)
        if common not in (self._value, value):
            self._led.value = common
        self._led.value = value
        self._value = value

    def _pin_values(self, rgb: Rgb) -> Rgb:
        if self._pwm:
            scale = self._brightness
            return (rgb[0] * scale, rgb[1] * scale, rgb[2] * scale)
        red, green, blue = (1.0 if level > _ON_ABOVE else 0.0 for level in rgb)
        return (red, green, blue)


def _common_part(one: Rgb, other: Rgb) -> Rgb:
    return (min(one[0], other[0]), min(one[1], other[1]), min(one[2], other[2]))


class Buzzer:
    """A buzzer that beeps once when the node becomes the leader. It needs no thread."""

    def __init__(self, switch: Callable[[bool], None]) -> None:
        """`switch` turns the sound on and off."""
        self._switch = switch
        self._until_us: int | None = None

    def beep(self, now_us: int) -> None:
        """Switch the sound on. `update` switches it off after `BEEP_US`."""
        self._switch(True)
        self._until_us = now_us + BEEP_US

    def update(self, now_us: int) -> int | None:
        """End the beep if it is time. Return when to call this again, or None while silent."""
        if self._until_us is not None and now_us >= self._until_us:
            self.silence()
        return self._until_us

    def silence(self) -> None:
        """Switch the sound off."""
        self._switch(False)
        self._until_us = None


def open_led(section: LedSection, pin_factory: Any = None) -> LedDriver:
    """Return the LED, switched off. Raises StorageFailure with the reason if that is impossible."""
    try:
        return LedDriver(
            section.red,
            section.green,
            section.blue,
            active_high=section.common == "cathode",
            brightness=section.brightness_percent / 100,
            smooth=section.fade,
            pin_factory=pin_factory,
        )
    except Exception as error:  # gpiozero and lgpio have many exceptions without a common base
        raise StorageFailure(_explain(error, section)) from error


def open_buzzer(section: LedSection, pin_factory: Any = None) -> Buzzer:
    """Return the buzzer, or a silent one if none is configured. Raises StorageFailure."""
    if section.buzzer == 0:
        return Buzzer(lambda on: None)
    from gpiozero import DigitalOutputDevice

    try:
        device = DigitalOutputDevice(section.buzzer, pin_factory=pin_factory)
    except Exception as error:  # as above
        raise StorageFailure(_explain(error, section)) from error
    return Buzzer(lambda on: device.on() if on else device.off())


def set_defaults(environment: MutableMapping[str, str]) -> None:
    """Choose lgpio for the pins, unless the environment names another pin factory.

    If lgpio fails, gpiozero would otherwise fall back to a library that does not drive the pins.
    Raises ConfigurationError on a machine without GPIO pins.
    """
    if "GPIOZERO_PIN_FACTORY" not in environment:
        if not any(DEVICES.glob("gpiochip*")):
            raise ConfigurationError(
                "this machine has no GPIO pins for a status LED (there is no /dev/gpiochip*). "
                "With GPIOZERO_PIN_FACTORY=mock the command runs with simulated pins"
            )
        environment["GPIOZERO_PIN_FACTORY"] = "lgpio"


@contextmanager
def lgpio_directory(environment: MutableMapping[str, str]) -> Iterator[None]:
    """Give lgpio a directory for the time of its import, unless $LG_WD names one.

    lgpio creates and opens a pipe there, always with the same name, and leaves it behind. In a
    shared directory, the pipe of one user would make the import fail for all others.
    """
    if "LG_WD" in environment:
        yield
        return
    parent = environment.get("RUNTIME_DIRECTORY")
    with tempfile.TemporaryDirectory(prefix="raftpi-led-", dir=parent) as directory:
        environment["LG_WD"] = directory
        try:
            yield
        finally:
            del environment["LG_WD"]


def pin_factory(environment: Mapping[str, str], section: LedSection) -> Any:
    """Return the pin factory that $GPIOZERO_PIN_FACTORY names, or None for gpiozero's own ones.

    The factory is created here for two reasons. Its libraries are then loaded before the pins are
    requested, so that this takes no time. And gpiozero 1.6.2 would import pkg_resources to find
    it, which takes 10 MB of memory.

    Raises ConfigurationError for an unknown name, and StorageFailure if lgpio cannot use the pins.
    """
    name = environment.get("GPIOZERO_PIN_FACTORY", "")
    if name in BUILT_IN_FACTORIES:
        return None
    if name == "lgpio":
        return _lgpio_factory(section)
    if name == "mock":
        from gpiozero.pins.mock import MockFactory

        return MockFactory()
    from importlib.metadata import entry_points

    for entry_point in entry_points(group="gpiozero_pin_factories", name=name):
        return entry_point.load()()
    raise ConfigurationError(f"GPIOZERO_PIN_FACTORY={name}: no such pin factory is installed")


def _lgpio_factory(section: LedSection) -> Any:
    try:
        return _factory_for_header()
    except Exception as error:  # as above
        raise StorageFailure(_explain(error, section)) from error


def _factory_for_header() -> Any:
    """Return gpiozero's lgpio factory for the GPIO chip of the 40-pin header."""
    chip = header_chip(str(DEVICES))
    if chip is None:
        raise LookupError(f"no GPIO chip belongs to the 40-pin header (label {HEADER_LABEL}…)")
    from gpiozero.pins.lgpio import LGPIOFactory, LGPIOPin, lgpio

    class Pin(LGPIOPin):  # type: ignore[misc]
        def output_with_state(self, state: bool) -> None:
            # gpiozero would begin with a low level, at which an LED with a common anode flashes.
            lgpio.gpio_claim_output(self.factory._handle, self._number, int(state))

    # gpiozero 2.0 and 2.0.1 ignore the argument `chip`: they open 4 on a Pi 5, and otherwise 0.
    open_chip = lgpio.gpiochip_open
    lgpio.gpiochip_open = lambda _guess: open_chip(chip)
    try:
        factory = LGPIOFactory(chip=chip)
    finally:
        lgpio.gpiochip_open = open_chip
    factory.pin_class = Pin
    return factory


def _explain(error: Exception, section: LedSection) -> str:
    pins = f"GPIO {section.red}, {section.green} and {section.blue}"
    text = " ".join(str(error).split()) or type(error).__name__
    if "busy" in text.lower() or "in use" in text.lower():
        return (
            f"{pins} are in use by another program ({text}). If it is the LED service, stop it: "
            "sudo systemctl stop raftpi-led"
        )
    if isinstance(error, PermissionError) or "permission" in text.lower():
        return f"no permission to use {pins} ({text}): add your user to the group gpio, or use sudo"
    return f"cannot use the status LED on {pins}: {text}"
