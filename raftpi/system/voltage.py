"""Where Linux shows the undervoltage alarm of a Raspberry Pi.

The driver raspberrypi-hwmon asks the firmware every 2 s whether the voltage was too low meanwhile.
The file has "1" if so, and else "0". Each change wakes poll(2) on it with POLLPRI.
"""

from contextlib import suppress
from pathlib import Path

SENSORS = "sys/class/hwmon"


def alarm_path(root: Path) -> Path | None:
    """Return the file below this root directory, or None if the kernel has no such sensor."""
    for name in sorted((root / SENSORS).glob("*/name")):
        with suppress(OSError):
            if name.read_bytes().strip() == b"rpi_volt":
                return name.with_name("in0_lcrit_alarm")
    return None
