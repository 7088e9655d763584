"""A stand-in for the kernel's GPIO chip, which virtual boards lack. It runs in the LED service.

Without a chip, a new process shows no colour until it has imported gpiozero. With this one it shows
red first, as on a Pi. The levels go to the file of the pin factory `recording`.
"""

import os
import struct
import time

from raftpi.led import kernel_gpio

# Where the output levels are in struct gpio_v2_line_request.
LEVELS_OFFSET = 328


def request_lines(_chip, _request, data):
    """Answer GPIO_V2_GET_LINE_IOCTL for three outputs."""
    (levels,) = struct.unpack_from("=Q", data, LEVELS_OFFSET)
    at_us = time.monotonic_ns() // 1000
    pins = enumerate(struct.unpack_from("=3I", data))
    fd = os.open(os.environ["RECORDING_PINS_FILE"], os.O_WRONLY | os.O_APPEND)
    os.write(fd, "".join(f"{at_us} {pin} {levels >> bit & 1}\n" for bit, pin in pins).encode())
    return data[:-4] + struct.pack("=i", fd)


def install():
    """Let `show_red` find this chip, although gpiozero uses simulated pins."""
    show_red = kernel_gpio.show_red
    real_pins = {"GPIOZERO_PIN_FACTORY": "lgpio"}
    kernel_gpio.show_red = lambda path, environment: show_red(path, environment | real_pins)
    kernel_gpio.header_chip = lambda _devices: 0
    kernel_gpio._ask = request_lines
