"""The processor time and memory of processes."""

import time
from pathlib import Path


def processor_s(pid: int) -> float:
    """Return the processor time of all threads of a process until now."""
    # The clock of clock_getcpuclockid(3). /proc counts only hundredths of a second.
    return time.clock_gettime(~pid << 3 | 2)


def resident_mb(pid: int) -> float:
    """Return the resident memory of a process, in MB of 10^6 bytes."""
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    [field] = [line.split()[1] for line in lines if line.startswith("VmRSS:")]
    return int(field) * 1024 / 1e6
