"""The LED and the clock of a device, on MicroPython."""

import json
from itertools import chain, product

import pytest

from raftpi.health import status_led
from tests.integration.firmware.pico import start  # noqa: F401

# ruff: noqa: F811

# Every state of a board but one: a device has no command `identify`.
STATES = [
    name
    for name, value in vars(status_led).items()
    if isinstance(value, status_led.LedState) and name != "IDENTIFY"
]


@pytest.mark.slow
def test_every_state_looks_as_on_a_board_at_every_time(start):
    # The first and the last microsecond of each 10 ms, also after a year.
    starts_us = (0, 9_999, 365 * 86_400 * 1_000_000)
    program = f"""
from firmware.device.led import rgb_at
for state in {STATES}:
    for start_us in {starts_us}:
        print([list(rgb_at(state, start_us + step * 10_000)) for step in range(260)])
"""
    pico = start(program=program)
    pico.until_printed(">>>")
    for (state, start_us), line in zip(product(STATES, starts_us), pico.console[:-1], strict=True):
        shown = [part / 65535 for rgb in json.loads(line) for part in rgb]
        led = getattr(status_led, state)
        colours = [status_led.rgb_at(led, start_us + step * 10_000) for step in range(260)]
        assert shown == pytest.approx(list(chain(*colours)), abs=0.001), state


def test_the_clock_goes_on_when_the_ticks_wrap(start):
    program = """
import time
from firmware.device.clock import Clock
clock = Clock()
for _ in range(10):
    time.skip(480_000)
    print(clock.now_us(), time.ticks_us())
"""
    pico = start(program=program)
    pico.until_printed(">>>")
    times_us, ticks = zip(*[map(int, line.split()) for line in pico.console[:-1]], strict=True)
    assert list(ticks) != sorted(ticks)
    assert [time_us // 480_000_000 for time_us in times_us] == list(range(1, 11))
