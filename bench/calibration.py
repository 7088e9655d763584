"""How fast this machine is now, measured with a fixed piece of work: `python -m bench.calibration`.

A simulated slow core multiplies the processor time of this machine. So that its speed does not
depend on the machine, it is defined as a multiple of a reference core, on which the work takes
REFERENCE_S. The work is Python, so compare only runs with the same version of Python.
"""

import statistics
import time
from collections.abc import Callable

KEY_COUNT, PASS_COUNT = 1000, 50
# About what an undisturbed core of an AMD EPYC (family 26) needs with Python 3.11.
REFERENCE_S = 0.011
REPEAT_COUNT = 21


class MachineTooSlow(Exception):
    """This machine is slower than the core that it is to simulate."""


def fixed_work() -> None:
    """Format KEY_COUNT keys, store them in a dictionary, and read each back, PASS_COUNT times.

    The keys fit into the processor's cache, so that the speed of the memory does not count.
    """
    for _ in range(PASS_COUNT):
        store = {b"sensors/%05d" % number: number for number in range(KEY_COUNT)}
        sum(store[b"sensors/%05d" % number] for number in range(KEY_COUNT))


def measure_work_s(clock_s: Callable[[], float] = time.thread_time) -> float:
    """Return the median processor time of the fixed work."""
    times_s = []
    for _ in range(REPEAT_COUNT):
        began_s = clock_s()
        fixed_work()
        times_s.append(clock_s() - began_s)
    return statistics.median(times_s)


def own_factor(reference_factor: float, work_s: float) -> float:
    """Convert a multiple of the reference core's time into a multiple of this machine's time.

    `work_s` is what the fixed work takes here. Raises MachineTooSlow.
    """
    wanted_s = reference_factor * REFERENCE_S
    if work_s > wanted_s:
        raise MachineTooSlow(
            f"this machine needs {work_s * 1000:.1f} ms for the fixed work, "
            f"so it cannot simulate a core that needs {wanted_s * 1000:.1f} ms"
        )
    return wanted_s / work_s


if __name__ == "__main__":
    print(f"{measure_work_s() * 1000:.1f} ms; the reference core needs {REFERENCE_S * 1000:g} ms")
