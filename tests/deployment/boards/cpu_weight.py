"""The priority that `CPUWeight=1000` in raftpi.service gives the daemon on a real board.

A virtual board has no cpu controller, so its systemd ignores that setting, and the daemon waits
behind Ansible's processes on all boards. The weight of its autogroup has the same effect: sched(7).

This works only if the kernel's autogroups are on and the test runs in the root CPU cgroup.
"""

import os
import threading
from contextlib import contextmanager, suppress
from pathlib import Path

from tests.deployment.boards.bench import cgroups, layout

# Each step of nice is a factor of 1.25, so this is 9.3 times the usual weight, instead of 10.
NICE = -10
PERIOD_S = 0.2


def raise_weight(pid):
    """Give the session of this process the weight, if it runs and the kernel allows that."""
    with suppress(FileNotFoundError, ProcessLookupError, PermissionError):
        Path(f"/proc/{pid}/autogroup").write_text(str(NICE))


@contextmanager
def weighted_daemons():
    """Give the weight to all daemons, also to those that start during the block."""
    roots, end = cgroups.tree_roots(), threading.Event()
    pattern = f"{layout.NAMESPACE}-*/payload/system.slice/raftpi.service/cgroup.procs"

    def follow():
        while not end.wait(PERIOD_S):
            with suppress(OSError):  # a service has just stopped
                for group in (found for root in roots for found in root.glob(pattern)):
                    for pid in group.read_text().split():
                        # Just after its fork, a process is still in the session of systemd.
                        if os.getsid(int(pid)) == int(pid):
                            raise_weight(pid)

    thread = threading.Thread(target=follow)
    thread.start()
    try:
        yield
    finally:
        end.set()
        thread.join()
