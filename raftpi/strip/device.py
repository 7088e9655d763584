"""Sends colours to a WS2812B strip, over the data line (MOSI) of an SPI device.

The strip tells a 0 from a 1 by the length of a pulse, so each of its bits is one byte of SPI. The
interface of the device is in <linux/spi/spidev.h>.
"""

import errno
import fcntl
import os
import stat
import struct
from collections.abc import Sequence
from contextlib import suppress

from raftpi.errors import ConfigurationError, StorageFailure

# Red, green and blue, each from 0 to 255.
Pixel = tuple[int, int, int]
DARK: Pixel = (0, 0, 0)

# 160 ns for each bit of SPI. The driver divides the core clock by an even number, which is exact
# for 200, 250, 400 and 500 MHz.
SPEED_HZ = 6_250_000
# High for 320 ns and for 800 ns. Both end low, so a pause between two bytes changes no bit.
_PULSES = (0b1100_0000, 0b1111_1000)
# Low for 307 µs; 280 µs end a frame. It also comes before the data, because the line may rest high.
_RESET = bytes(240)
# spidev takes this much in one write. The pause between two writes could end the frame.
_WRITE_BYTES = 4096
MAX_PIXEL_COUNT = (_WRITE_BYTES - 2 * len(_RESET)) // 24

SPI_IOC_WR_MODE = 0x40016B01
SPI_IOC_WR_MAX_SPEED_HZ = 0x40046B04

_CAUSES = {
    errno.ENOENT: "there is no such device. SPI needs the line dtparam=spi=on in "
    "/boot/firmware/config.txt, and then a restart of the board",
    errno.EACCES: "no permission. The user and the device must belong to the group spi",
    errno.EPERM: "the unit allows only SPI devices, and only if the module spidev is loaded",
    errno.EWOULDBLOCK: "another program uses it. If it is the strip service, stop it: "
    "sudo systemctl stop raftpi-strip",
    errno.ENOTTY: "this is not an SPI device; correct `device` in [strip]",
}


def encode(pixels: Sequence[Pixel]) -> bytes:
    """Return the SPI bytes of one frame. A pixel takes green first, and the highest bit first."""
    levels = [level for red, green, blue in pixels for level in (green, red, blue)]
    pulses = bytes(_PULSES[level >> bit & 1] for level in levels for bit in reversed(range(8)))
    return _RESET + pulses + _RESET


class Strip:
    """The strip on the SPI device `path`, which no other process of raftpi can use until `close`.

    `path` may also be a FIFO, for a program that stands in for the strip. All methods raise
    StorageFailure with the cause if the device cannot be used.
    """

    def __init__(self, path: str, pixel_count: int) -> None:
        """Open the device. Raises as `extend` does."""
        self.path = path
        self.pixel_count = 0
        self.extend(pixel_count)
        try:
            self._fd = _open(path)
        except OSError as error:
            raise self._failure(error) from error

    def extend(self, pixel_count: int) -> None:
        """Use at least this many pixels. Raises ConfigurationError if they are too many."""
        if pixel_count > MAX_PIXEL_COUNT:
            raise ConfigurationError(
                f"the strip can show at most {MAX_PIXEL_COUNT} members, but there are {pixel_count}"
            )
        self.pixel_count = max(self.pixel_count, pixel_count)

    def show(self, pixels: Sequence[Pixel]) -> None:
        """Set the first pixels, and switch off the others that are in use."""
        frame = encode([*pixels, *[DARK] * (self.pixel_count - len(pixels))])
        try:
            with suppress(BlockingIOError):  # a FIFO that nobody reads
                os.write(self._fd, frame)
        except OSError as error:
            raise self._failure(error) from error

    def close(self) -> None:
        """Switch all pixels off, and release the device."""
        try:
            self.show([])
        finally:
            os.close(self._fd)

    def _failure(self, error: OSError) -> StorageFailure:
        cause = _CAUSES.get(error.errno or 0, error.strerror)
        return StorageFailure(f"cannot use the strip on {self.path}: {cause}")


def _open(path: str) -> int:
    # With O_RDWR, a FIFO needs no reader: fifo(7).
    fd = os.open(path, os.O_RDWR | os.O_NONBLOCK | os.O_NOCTTY)
    try:
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        if not stat.S_ISFIFO(os.fstat(fd).st_mode):
            fcntl.ioctl(fd, SPI_IOC_WR_MODE, bytes(1))
            # The kernel forgets the speed when the device is closed.
            fcntl.ioctl(fd, SPI_IOC_WR_MAX_SPEED_HZ, struct.pack("=I", SPEED_HZ))
    except OSError:
        os.close(fd)
        raise
    return fd
