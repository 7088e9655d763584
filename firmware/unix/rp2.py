"""Stands in for `rp2.Flash` of a Pico W: NOR flash in a file, with power cuts.

Source: ports/rp2/rp2_flash.c and boards/RPI_PICO_W of MicroPython.
"""

import random
import time

from firmware.unix import process

PAGE_BYTES = 256
_BLOCK_BYTES = 4096
_BLOCK_COUNT = 212
_ERASED_PAGE = b"\xff" * PAGE_BYTES
# Operations of `ioctl` (docs/library/vfs.rst).
_COUNT_BLOCKS, _MEASURE_BLOCK, _ERASE_BLOCK = 4, 5, 6


class _Flash:
    def __init__(self) -> None:
        self.erase_ms = self.erase_count = 0
        # The power fails in this operation, counted from the next one as 1. 0 is never.
        self.cut_after = 0

    def attach(self, path: str) -> None:
        """Keep the blocks in this file, which is made if it is missing."""
        with open(path, "ab") as file:
            for _ in range(file.seek(0, 2), _BLOCK_COUNT * _BLOCK_BYTES, PAGE_BYTES):
                file.write(_ERASED_PAGE)
        self._file = open(path, "r+b")  # noqa: SIM115

    def readblocks(self, block: int, data: bytearray, offset: int) -> None:
        self._file.seek(block * _BLOCK_BYTES + offset)
        self._file.readinto(data)

    def writeblocks(self, block: int, data: bytearray, offset: int) -> None:
        """Program whole pages. That only clears bits."""
        if offset % PAGE_BYTES or len(data) % PAGE_BYTES:
            process.refuse("the flash is programmed in whole pages")
        cells = bytearray(self._bytes_before_cut(len(data)))
        self.readblocks(block, cells, offset)
        for i in range(len(cells)):
            cells[i] &= data[i]
        self._file.seek(block * _BLOCK_BYTES + offset)
        self._file.write(cells)
        self._end_operation()

    def ioctl(self, operation: int, block: int) -> int:
        if operation == _ERASE_BLOCK:
            self._file.seek(block * _BLOCK_BYTES)
            for left_bytes in range(self._bytes_before_cut(_BLOCK_BYTES), 0, -PAGE_BYTES):
                self._file.write(_ERASED_PAGE[:left_bytes])
            self._end_operation()
            self.erase_count += 1
            time.sleep_ms(self.erase_ms)
        return {_COUNT_BLOCKS: _BLOCK_COUNT, _MEASURE_BLOCK: _BLOCK_BYTES}.get(operation, 0)

    def _bytes_before_cut(self, size_bytes: int) -> int:
        return random.randrange(1, size_bytes) if self.cut_after == 1 else size_bytes

    def _end_operation(self) -> None:
        if self.cut_after == 1:
            process.end(b'{"reset": "power"}\n')
        self.cut_after = max(0, self.cut_after - 1)


flash = _Flash()


def Flash() -> _Flash:  # noqa: N802
    return flash
