"""The processor time, wake-ups, packets and memory of processes."""

import re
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


def proportional_mb(pid: int) -> float:
    """Return the proportional set size (PSS) in the same unit, or 0 if the process has ended."""
    return _field(Path(f"/proc/{pid}/smaps_rollup"), "Pss") * 1024 / 1e6


def parent_of(pid: int) -> int:
    """Return the id of the parent process, or 0 if this one has ended."""
    return _field(Path(f"/proc/{pid}/status"), "PPid")


def wake_up_count(pid: int) -> int:
    """Return how often the present threads of a process have waited, and so were woken up."""
    threads = Path(f"/proc/{pid}/task").iterdir()
    return sum(_field(thread / "status", "voluntary_ctxt_switches") for thread in threads)


def packet_count(pid: int) -> int:
    """Return the packets that the host of a process has received and sent, without loopback."""
    count = 0
    for line in Path(f"/proc/{pid}/net/dev").read_text().splitlines()[2:]:
        name, _, numbers = line.partition(":")
        if name.strip() != "lo":
            fields = numbers.split()
            count += int(fields[1]) + int(fields[9])
    return count


def _field(path: Path, name: str) -> int:
    try:
        found = re.search(rf"(?m)^{name}:\s+(\d+)", path.read_text())
    except (FileNotFoundError, ProcessLookupError):
        return 0
    return int(found[1]) if found else 0
