"""Switches the LED to red through the kernel, before gpiozero is imported.

On a Pi Zero 2 W the imports of the LED service take more than a second. Until then, the LED would
show the last colour of a process that was killed, because Raspberry Pi's kernel does not change a
pin that is released. So a new process first requests the three pins from the kernel, with red on,
and holds them until gpiozero takes over. To be fast, this module imports only the reader of TOML,
and those modules of Python that are loaded anyway.

The interface is in <linux/gpio.h>: GPIO_V2_GET_LINE_IOCTL and GPIO_GET_CHIPINFO_IOCTL. The kernel
calls a pin a line.
"""

import fcntl
import os
import struct

_GET_CHIPINFO = 0x8044B401
_GET_LINE = 0xC250B407
_LINE_OFFSETS = 64
_CONSUMER = b"raftpi-led"
_FLAG_OUTPUT = 1 << 3
_ATTRIBUTE_OUTPUT_VALUES = 2
_ATTRIBUTE_COUNT = 10
_PADDING_WORDS = 5

_CHIPINFO = struct.Struct("=32s32sI")
# struct gpio_v2_line_request: offsets, consumer, flags, number of attributes, padding, attributes
# (id, padding, values, mask), number of lines, size of the event buffer, padding, file descriptor.
_REQUEST = struct.Struct(
    f"={_LINE_OFFSETS}I32sQI{_PADDING_WORDS}I" + "IIQQ" * _ATTRIBUTE_COUNT + f"II{_PADDING_WORDS}Ii"
)

# The label of the chip of the 40-pin header begins like this on every Raspberry Pi:
# pinctrl-bcm2835, pinctrl-bcm2711 or pinctrl-rp1. Its number depends on the kernel.
HEADER_LABEL = "pinctrl-"
DEVICES = "/dev"
DEFAULT_PINS = (17, 27, 22)


class HeldLines:
    """The three pins of the LED, which no other process can use until `release`."""

    def __init__(self, line_fd: int) -> None:
        """`line_fd` is the file descriptor that the kernel returned for the lines."""
        self._fd = line_fd

    def release(self) -> None:
        """Release the pins, so that gpiozero can request them. May be called again."""
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1


# The pins that this process holds until gpiozero takes over.
held: HeldLines | None = None


def show_red(config_path: str, environment: "os._Environ[str]") -> None:
    """Request the pins of the LED with red on, if this machine has GPIO pins. Never raises.

    If the configuration cannot be read, the default pins are used. The LED service reads it again
    later and reports the error.
    """
    global held
    if environment.get("GPIOZERO_PIN_FACTORY", "lgpio") not in ("lgpio", "rpigpio", "native"):
        return  # simulated pins, or those of another machine
    pins, is_anode = _read_pins(config_path, environment)
    try:
        number = header_chip(DEVICES)
        if number is not None:
            held = HeldLines(_request(f"{DEVICES}/gpiochip{number}", pins, is_anode))
    except OSError:
        held = None  # no permission, or the pins are in use; the LED service reports that later


def header_chip(devices: str) -> int | None:
    """Return the number of the GPIO chip of the 40-pin header, or None if there is no such chip.

    `devices` is the directory /dev. Raises PermissionError if the chip may be one of those that
    this process must not open.
    """
    names = os.listdir(devices)  # noqa: PTH208  # pathlib takes 30 ms on a Pi Zero
    endings = [name.removeprefix("gpiochip") for name in names if name.startswith("gpiochip")]
    denied: PermissionError | None = None
    for number in sorted(int(ending) for ending in endings if ending.isdecimal()):
        try:
            info = _ask(f"{devices}/gpiochip{number}", _GET_CHIPINFO, bytes(_CHIPINFO.size))
        except PermissionError as error:
            denied = error
        except OSError:
            continue  # not a GPIO chip, or a link to one that is gone
        else:
            if _CHIPINFO.unpack(info)[1].startswith(HEADER_LABEL.encode()):
                return number
    if denied is not None:
        raise denied
    return None


def release() -> None:
    """Release the pins, if this process holds them."""
    if held is not None:
        held.release()


def request_bytes(pins: tuple[int, int, int], is_anode: bool) -> bytes:
    """Return the request for red, green and blue as outputs, with only red on."""
    red_on = 0b001
    levels = ~red_on & 0b111 if is_anode else red_on
    offsets = [*pins, *[0] * (_LINE_OFFSETS - len(pins))]
    padding = [0] * _PADDING_WORDS
    attributes = [_ATTRIBUTE_OUTPUT_VALUES, 0, levels, 0b111]
    attributes += [0] * 4 * (_ATTRIBUTE_COUNT - 1)
    return _REQUEST.pack(
        *offsets, _CONSUMER, _FLAG_OUTPUT, 1, *padding, *attributes, len(pins), 0, *padding, 0
    )


def _request(chip: str, pins: tuple[int, int, int], is_anode: bool) -> int:
    line_fd: int = _REQUEST.unpack(_ask(chip, _GET_LINE, request_bytes(pins, is_anode)))[-1]
    return line_fd


def _ask(chip: str, request: int, data: bytes) -> bytes:
    fd = os.open(chip, os.O_RDWR | os.O_CLOEXEC)
    try:
        return fcntl.ioctl(fd, request, data)
    finally:
        os.close(fd)


def _read_pins(
    config_path: str, environment: "os._Environ[str]"
) -> tuple[tuple[int, int, int], bool]:
    """Return the pins for red, green and blue, and whether the LED has a common anode."""
    from raftpi.formats.toml_file import read_toml

    try:
        try:
            document = read_toml(config_path)
        except FileNotFoundError:
            document = {}
        if lamp := {name: text for name, text in environment.items() if "RAFTPI_LAMP_" in name}:
            from raftpi.config.environment import override

            override(document, lamp)
        section = document.get("lamp", {})
        red, green, blue = (
            int(section.get(name, default))
            for name, default in zip(("red", "green", "blue"), DEFAULT_PINS, strict=True)
        )
        return (red, green, blue), section.get("common") == "anode"
    except (OSError, ValueError, TypeError, AttributeError):
        return DEFAULT_PINS, False
