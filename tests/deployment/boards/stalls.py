"""The times in which a core of this machine runs no program, as when a hypervisor takes it away.

Such a stall stops virtual boards, whatever their software does. As in cyclictest, a process with
real-time priority sleeps on each core and notes when it wakes up late. Programs that compute or
wait for the disk cannot delay it, but long work in the kernel can.

Pauses are printed with and without the stalls. If the cluster pauses by itself during a stall, the
figure without the stalls is too low.
"""

import os
import signal
import sys
import time
from contextlib import ExitStack, contextmanager
from pathlib import Path

from tests.deployment.boards.background import running
from tests.deployment.boards.clock import now_us
from tests.deployment.boards.write_record import Gap

SLEEP_US = 5_000
SHORTEST_US = 20_000


@contextmanager
def recording_stalls(deployment, directory):
    """Yield a list, which has the stalls of all cores when the block has ended."""
    path = directory / "stalls"
    path.write_text("")
    stalls = []
    with ExitStack() as stack:
        for core in os.sched_getaffinity(0):
            words = deployment.python_command(__name__, [str(core), str(path)])
            stack.enter_context(running(words, directory / "stalls.log"))
        yield stalls
    for line in path.read_text().splitlines():
        from_us, to_us = map(int, line.split())
        stalls.append(Gap(from_us=from_us, to_us=to_us))


def record(core, path):
    """Append a line for each stall of this core, until terminated."""
    os.sched_setaffinity(0, {core})
    try:
        os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
    except PermissionError:
        print("Stalls are not measured: no right to real-time priority.", flush=True)
        signal.pause()
    with path.open("a", buffering=1) as out:
        while True:
            due_us = now_us() + SLEEP_US
            time.sleep(SLEEP_US / 1e6)  # noqa: TID251 (its length is what is measured)
            if (woken_us := now_us()) - due_us >= SHORTEST_US:
                out.write(f"{due_us} {woken_us}\n")


if __name__ == "__main__":
    record(int(sys.argv[1]), Path(sys.argv[2]))
