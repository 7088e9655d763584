"""What a process keeps: memory, open files and threads."""

import ctypes
import re
from pathlib import Path
from typing import NamedTuple


class Usage(NamedTuple):
    """`private_kb` is the resident memory that no file backs."""

    private_kb: int
    file_count: int
    thread_count: int


def usage_of(pid):
    process = Path("/proc", str(pid))
    fields = dict(re.findall(r"(?m)^(\w+):\s+(\d+)", (process / "status").read_text()))
    file_count = len(list((process / "fd").iterdir()))
    return Usage(int(fields["RssAnon"]), file_count, int(fields["Threads"]))


class _MallocInfo(ctypes.Structure):
    _fields_ = [
        (name, ctypes.c_size_t)
        for name in (
            *("arena", "ordblks", "smblks", "hblks", "hblkhd"),
            *("usmblks", "fsmblks", "uordblks", "fordblks", "keepcost"),
        )
    ]


def allocated_bytes():
    """Return what this process has got from malloc and not freed, also in libzmq: mallinfo2(3)."""
    mallinfo2 = ctypes.CDLL(None).mallinfo2
    mallinfo2.restype = _MallocInfo
    info = mallinfo2()
    return info.uordblks + info.hblkhd
