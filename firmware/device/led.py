"""The RGB LED, with the colours and patterns of raftpi/health/status_led.py."""

from machine import PWM, Pin, Timer

from firmware.device import settings

# Without a call of `show` for this long, the loop hangs. An election takes longer.
HUNG_AFTER_MS = 1000
_FULL = 65535
_RED, _YELLOW, _GREEN, _BLUE = (_FULL, 0, 0), (_FULL, _FULL, 0), (0, _FULL, 0), (0, 0, _FULL)
_OFF = (0, 0, 0)
# The steps of each pattern: how many milliseconds, and which colour.
_PATTERNS = {
    "LEADER": ((1000, _BLUE),),
    "MEMBER_SILENT": ((1400, _BLUE), (150, _OFF), (300, _BLUE), (150, _OFF)),
    "FOLLOWER": ((1000, _GREEN),),
    "ELECTION": ((500, _YELLOW), (500, _OFF)),
    "OFFLINE": ((1000, _RED),),
    "CUT_OFF": ((500, _RED), (500, _OFF)),
    "NEEDS_PERSON": ((500, _RED), (500, _YELLOW)),
}


def rgb_at(state: str, at_us: int) -> tuple[int, int, int]:
    """Return the brightness of red, green and blue, each from 0 to 65535."""
    if state == "LEARNER":
        # Down to an eighth and up again, in 32 steps of 80 ms.
        height = abs(16 - at_us // 80_000 % 32)
        return (0, _FULL * (16 + 7 * height) // 128, 0)
    steps = _PATTERNS[state]
    left_ms = at_us // 1000 % sum([step[0] for step in steps])
    for duration_ms, rgb in steps:
        left_ms -= duration_ms
        if left_ms < 0:
            return rgb
    raise AssertionError


class Led:
    """Shows nothing until `connect` names the pins."""

    def __init__(self) -> None:
        self._outputs: list[PWM] = []
        self._dark_duty = 0
        self._timer = Timer(-1)

    def connect(self, wiring: settings.Led) -> None:
        """Take the pins, and show red."""
        self._dark_duty = _FULL if wiring.common_anode else 0
        self._outputs = [
            PWM(Pin(pin), freq=10_000, duty_u16=self._dark_duty) for pin in wiring.pins
        ]
        self.show_red()

    def show(self, state: str, at_us: int) -> None:
        """Show the state at this time of its pattern. Turns red unless it is called again."""
        self._timer.init(mode=Timer.ONE_SHOT, period=HUNG_AFTER_MS, callback=self.show_red)
        self._set(rgb_at(state, at_us))

    def show_red(self, _timer: Timer | None = None) -> None:
        self._set(_RED)

    def _set(self, rgb: tuple[int, int, int]) -> None:
        for i in range(len(self._outputs)):
            self._outputs[i].duty_u16(abs(self._dark_duty - rgb[i]))
