"""The timer of the kernel, in a real process."""

import signal
import subprocess
import sys

PROGRAM = """
import signal, time
from raftpi.one_board.systemd.kill_timer import KillTimer
from raftpi.system.clock import now_us
timer = KillTimer()
timer.set(now_us() + {after_us})
"""


def exit_code(after_us, then):
    program = PROGRAM.format(after_us=after_us) + then
    return subprocess.call([sys.executable, "-c", program], timeout=60)


def test_the_kernel_kills_a_paused_process():
    assert exit_code(50_000, "signal.raise_signal(signal.SIGSTOP)") == -signal.SIGKILL


def test_a_cleared_timer_kills_nothing():
    assert exit_code(1_500_000, "timer.clear(); time.sleep(1.6)") == 0
