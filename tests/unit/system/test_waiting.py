"""Waiting for a signal."""

import subprocess
import sys

from tests import ROOT

# The handler interrupts the wait, and returns after its timeout, as SIGSTOP and SIGCONT would.
PROGRAM = """
import signal, time
from raftpi.system.waiting import wait_for_signal
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
signal.signal(signal.SIGALRM, lambda *_: time.sleep(0.2))
signal.setitimer(signal.ITIMER_REAL, 0.02)
print(wait_for_signal([signal.SIGTERM], 0.1))
"""


def test_a_pause_past_the_timeout_is_no_signal():
    printed = subprocess.check_output([sys.executable, "-c", PROGRAM], cwd=ROOT, text=True)
    assert printed == "None\n"
