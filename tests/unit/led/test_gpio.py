"""The status LED and the buzzer on gpiozero's mock pins."""

import importlib
import sys
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import ClassVar
from unittest.mock import MagicMock

import pytest
from gpiozero.pins.mock import MockFactory, MockPWMPin

from raftpi.config.file import LedSection, check_text
from raftpi.errors import ConfigurationError, StorageFailure, UsageError
from raftpi.health import status_led
from raftpi.health.status_led import CUT_OFF, LEADER, MEMBER_SILENT, OFFLINE, LedState, Pattern
from raftpi.led import gpio
from raftpi.led.gpio import BEEP_US, Buzzer, LedDriver
from tests.support.fake_chips import BOARDS, FORBIDDEN, OTHER, answer_for_chips, create_chips

PINS = (17, 27, 22)
STATES = (
    status_led.LEADER,
    status_led.FOLLOWER,
    status_led.ELECTION,
    status_led.OFFLINE,
    status_led.IDENTIFY,
)


class ObservedPin(MockPWMPin):  # type: ignore[misc]
    """A pin that calls all `observers` after each change."""

    observers: ClassVar[list[Callable[[], None]]] = []

    def _change_state(self, value: float) -> bool:
        changed = bool(super()._change_state(value))
        for observe in self.observers:
            observe()
        return changed


@pytest.fixture
def factory() -> MockFactory:
    return MockFactory(pin_class=MockPWMPin)


def levels(factory: MockFactory) -> tuple[float, ...]:
    return tuple(float(factory.pin(number).state) for number in PINS)


def change_count(factory: MockFactory) -> int:
    return sum(len(factory.pin(number).states) for number in PINS)


@pytest.mark.parametrize(
    ("state", "expected"),
    [
        (status_led.LEADER, (0, 0, 1)),
        (status_led.FOLLOWER, (0, 1, 0)),
        (status_led.ELECTION, (1, 1, 0)),
        (status_led.OFFLINE, (1, 0, 0)),
        (status_led.IDENTIFY, (1, 1, 1)),
    ],
)
def test_the_pins_are_driven_high_for_a_common_cathode(
    factory: MockFactory, state: LedState, expected: tuple[float, float, float]
) -> None:
    driver = LedDriver(*PINS, pin_factory=factory)
    driver.show(state, 0)
    assert levels(factory) == expected
    assert driver.shown() == expected
    driver.close()


def test_a_common_anode_is_inverted_on_the_pins_and_not_in_what_is_shown(
    factory: MockFactory,
) -> None:
    driver = LedDriver(*PINS, active_high=False, pin_factory=factory)
    assert levels(factory) == (1, 1, 1)
    driver.show(status_led.LEADER, 0)
    assert levels(factory) == (1, 1, 0)
    assert driver.shown() == (0, 0, 1)
    driver.close()


def test_the_led_is_off_at_first(factory: MockFactory) -> None:
    driver = LedDriver(*PINS, pin_factory=factory)
    assert levels(factory) == (0, 0, 0)
    driver.close()


def test_pins_are_set_only_when_the_colour_changes(factory: MockFactory) -> None:
    driver = LedDriver(*PINS, pin_factory=factory)
    driver.show(status_led.LEADER, 0)
    before = change_count(factory)
    for at_us in range(0, 3_000_000, 50_000):
        driver.show(status_led.LEADER, at_us)
    assert change_count(factory) == before
    driver.show(status_led.FOLLOWER, 3_000_000)
    assert change_count(factory) > before
    driver.close()


@pytest.mark.parametrize("before", STATES)
@pytest.mark.parametrize("after", STATES)
def test_the_old_colour_goes_out_before_the_new_one_is_lit(
    before: LedState, after: LedState, monkeypatch: pytest.MonkeyPatch
) -> None:
    """gpiozero sets one pin after the other. In between, the two colours must not mix."""
    factory = MockFactory(pin_class=ObservedPin)
    factory.reset()  # gpiozero 1.6.2 shares pins among all factories
    driver = LedDriver(*PINS, pin_factory=factory)
    driver.show(before, 0)
    old = levels(factory)
    seen: list[tuple[float, ...]] = []
    monkeypatch.setattr(ObservedPin, "observers", [lambda: seen.append(levels(factory))])

    driver.show(after, 0)
    new = levels(factory)
    assert seen[-1:] == ([new] if before != after else [])
    for now in seen:
        within_old = all(level <= limit for level, limit in zip(now, old, strict=True))
        within_new = all(level <= limit for level, limit in zip(now, new, strict=True))
        assert within_old or within_new, (old, now, new)
    monkeypatch.undo()
    driver.close()


def test_each_phase_of_a_pattern_is_shown_at_the_returned_times(factory: MockFactory) -> None:
    driver = LedDriver(*PINS, pin_factory=factory)
    at_us: int | None = 0
    seen = []
    for _ in range(4):
        assert at_us is not None
        at_us = driver.show(status_led.NEEDS_PERSON, at_us)
        seen.append(levels(factory))
    assert seen == [(1, 0, 0), (1, 1, 0), (1, 0, 0), (1, 1, 0)]
    assert driver.show(status_led.OFFLINE, 0) is None
    driver.close()


def test_brightness_scales_every_channel(factory: MockFactory) -> None:
    driver = LedDriver(*PINS, brightness=0.25, pin_factory=factory)
    driver.show(status_led.IDENTIFY, 0)
    assert levels(factory) == (0.25, 0.25, 0.25)
    driver.close()


@pytest.mark.parametrize("brightness", [0.0, -1.0, 1.5])
def test_a_brightness_out_of_range_is_rejected(factory: MockFactory, brightness: float) -> None:
    with pytest.raises(UsageError, match="brightness"):
        LedDriver(*PINS, brightness=brightness, pin_factory=factory)


def test_full_brightness_never_uses_pwm_not_even_for_the_slow_pulse(factory: MockFactory) -> None:
    driver = LedDriver(*PINS, pin_factory=factory)
    found = set()
    for at_us in range(0, 2_560_000, 80_000):
        driver.show(status_led.LEARNER, at_us)
        found.add(levels(factory))
    assert found == {(0, 1, 0), (0, 0, 0)}
    assert factory.pin(PINS[1]).frequency is None
    driver.close()


def test_a_smooth_pulse_fades(factory: MockFactory) -> None:
    driver = LedDriver(*PINS, smooth=True, pin_factory=factory)
    found = set()
    for at_us in range(0, 2_560_000, 80_000):
        driver.show(status_led.LEARNER, at_us)
        found.add(levels(factory)[1])
    assert len(found) > 10
    assert factory.pin(PINS[1]).frequency is not None
    driver.close()


@pytest.mark.parametrize(("active_high", "red"), [(True, (1, 0, 0)), (False, (0, 1, 1))])
@pytest.mark.parametrize("options", [{}, {"smooth": True}, {"brightness": 0.1}])
def test_closing_with_a_final_state_leaves_it_on_the_pins(
    factory: MockFactory, active_high: bool, red: tuple[int, ...], options
) -> None:
    driver = LedDriver(*PINS, active_high=active_high, pin_factory=factory, **options)
    driver.show(status_led.LEADER, 0)
    driver.close(final=status_led.OFFLINE)
    assert levels(factory) == red
    assert all(factory.pin(number).frequency is None for number in PINS)
    assert all(factory.pin(number).function == "output" for number in PINS)


def test_closing_without_a_final_state_releases_the_pins(factory: MockFactory) -> None:
    driver = LedDriver(*PINS, pin_factory=factory)
    driver.close()
    again = LedDriver(*PINS, pin_factory=factory)
    again.close()


# --- The buzzer ---


def test_the_buzzer_beeps_once() -> None:
    switched: list[bool] = []
    buzzer = Buzzer(switched.append)
    assert buzzer.update(0) is None
    buzzer.beep(1_000)
    assert buzzer.update(1_000) == 1_000 + BEEP_US
    assert switched == [True]
    assert buzzer.update(1_000 + BEEP_US) is None
    assert switched == [True, False]
    buzzer.update(10**9)
    assert switched == [True, False]


# --- The configuration ---

MEMBER = (
    '[node]\nid = 1\n[[member]]\nid = 1\nname = "pi1"\npeer = "tcp://127.0.0.1:1"\n'
    'client = "tcp://127.0.0.1:2"\nstatus = "tcp://127.0.0.1:3"\n'
)


def section(text: str = "") -> LedSection:
    return check_text(f"[lamp]\n{text}\n{MEMBER}", "t").lamp


def test_the_configuration_chooses_the_patterns() -> None:
    style = section('offline = "blipping"\ncut_off = "flickering"').style
    assert style[OFFLINE] is Pattern.BLIPPING
    assert style[MEMBER_SILENT] is Pattern.WINKING_TWICE
    assert style[CUT_OFF] is Pattern.FLICKERING
    assert style[LEADER] is Pattern.STEADY


def test_a_common_anode_is_driven_low() -> None:
    factory = MockFactory()
    led = gpio.open_led(section('common = "anode"\nred = 5\ngreen = 6\nblue = 13'), factory)
    led.show(OFFLINE, 0)
    assert [bool(factory.pin(number).state) for number in (5, 6, 13)] == [False, True, True]


def test_the_error_names_the_pins_that_are_in_use() -> None:
    factory = MockFactory()
    first = gpio.open_led(section(), factory)
    with pytest.raises(StorageFailure, match=r"GPIO 17, 27 and 22.*systemctl stop raftpi-led"):
        gpio.open_led(section(), factory)
    first.close()


def test_the_buzzer_has_its_own_pin() -> None:
    factory = MockFactory()
    buzzer = gpio.open_buzzer(section("buzzer = 18"), factory)
    buzzer.beep(0)
    assert factory.pin(18).state
    buzzer.update(10**9)
    assert not factory.pin(18).state
    gpio.open_buzzer(section(), factory).beep(0)


def test_a_machine_without_gpio_says_so(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(gpio, "DEVICES", tmp_path)
    with pytest.raises(ConfigurationError, match="no GPIO"):
        gpio.set_defaults({})
    environment = {"GPIOZERO_PIN_FACTORY": "mock", "RUNTIME_DIRECTORY": "/run/raftpi-led"}
    gpio.set_defaults(environment)
    assert environment["GPIOZERO_PIN_FACTORY"] == "mock"
    (tmp_path / "gpiochip0").touch()
    environment = {"RUNTIME_DIRECTORY": "/run/raftpi-led"}
    gpio.set_defaults(environment)
    assert environment["GPIOZERO_PIN_FACTORY"] == "lgpio"


def test_lgpio_gets_a_private_directory_unless_one_is_named() -> None:
    environment = {}
    with gpio.lgpio_directory(environment):
        directory = Path(environment["LG_WD"])
        assert directory.stat().st_mode & 0o777 == 0o700
        (directory / ".lgd-nfy0").touch()
    assert not directory.exists()
    environment = {"LG_WD": "/run/raftpi-led"}
    with gpio.lgpio_directory(environment):
        assert environment == {"LG_WD": "/run/raftpi-led"}


def test_pin_factories_that_gpiozero_finds_slowly_are_created_here() -> None:
    assert gpio.pin_factory({"GPIOZERO_PIN_FACTORY": "native"}, section()) is None
    assert isinstance(gpio.pin_factory({"GPIOZERO_PIN_FACTORY": "mock"}, section()), MockFactory)
    with pytest.raises(ConfigurationError, match="no such pin factory"):
        gpio.pin_factory({"GPIOZERO_PIN_FACTORY": "nonsense"}, section())


def use_chips(labels: dict[int, str], devices: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    create_chips(devices, labels)
    answer_for_chips(monkeypatch)
    monkeypatch.setattr(gpio, "DEVICES", devices)


@pytest.mark.parametrize("board", BOARDS)
def test_lgpio_opens_the_chip_of_the_header(board, tmp_path, monkeypatch) -> None:
    labels, number = BOARDS[board]
    use_chips(labels, tmp_path, monkeypatch)
    opened: list[int] = []
    lgpio = SimpleNamespace(gpiochip_open=opened.append)

    def factory(chip: int) -> SimpleNamespace:
        lgpio.gpiochip_open(4)  # gpiozero 2.0.1 on a Pi 5, whatever `chip` is
        return SimpleNamespace()

    module = SimpleNamespace(LGPIOFactory=factory, LGPIOPin=object, lgpio=lgpio)
    monkeypatch.setitem(sys.modules, "gpiozero.pins.lgpio", module)
    gpio.pin_factory({"GPIOZERO_PIN_FACTORY": "lgpio"}, section())
    lgpio.gpiochip_open(99)
    assert opened == [number, 99]


@pytest.mark.parametrize(("common", "off_level"), [("cathode", 0), ("anode", 1)])
def test_no_colour_flashes_when_lgpio_takes_the_pins(
    common, off_level, tmp_path, monkeypatch
) -> None:
    use_chips({0: "pinctrl-bcm2835"}, tmp_path, monkeypatch)
    first_levels: dict[int, int] = {}
    lgpio = MagicMock()
    lgpio.gpio_get_mode.return_value = 1 << 1  # an output
    lgpio.gpio_claim_output = lambda _chip, pin, level=0: first_levels.setdefault(pin, level)
    monkeypatch.setitem(sys.modules, "lgpio", lgpio)
    module = importlib.import_module("gpiozero.pins.lgpio")
    del sys.modules[module.__name__]
    monkeypatch.setitem(sys.modules, module.__name__, module)  # only for this test
    monkeypatch.setattr(module.LGPIOFactory, "_get_revision", lambda _self: 0x902120)  # Zero 2 W

    with gpio.pin_factory({"GPIOZERO_PIN_FACTORY": "lgpio"}, section()) as factory:
        gpio.open_led(section(f'common = "{common}"'), factory).close()
    assert first_levels == dict.fromkeys(PINS, off_level)


@pytest.mark.parametrize(
    ("label", "text"),
    [
        ("pinctrl-rp1", "^cannot use the status LED on GPIO 17, 27 and 22: .*lgpio"),
        (OTHER, "^cannot use the status LED on GPIO 17, 27 and 22: no .* the 40-pin header"),
        (FORBIDDEN, "^no permission to use GPIO 17, 27 and 22"),
    ],
    ids=["not installed", "no header", "no permission"],
)
def test_an_error_of_lgpio_names_pins_and_cause(label, text, tmp_path, monkeypatch) -> None:
    use_chips({0: label}, tmp_path, monkeypatch)
    monkeypatch.setitem(sys.modules, "gpiozero.pins.lgpio", None)
    with pytest.raises(StorageFailure, match=text):
        gpio.pin_factory({"GPIOZERO_PIN_FACTORY": "lgpio"}, section())
