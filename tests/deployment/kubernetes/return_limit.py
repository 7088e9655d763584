"""How long writes may pause after a majority of the pods runs again.

That time is mostly nine starts of Python, so its limit follows a start on the same machine.
"""

SHORTEST_S = 5.0
# Half of the time of the DNS cache, so that a wait for it fails on any machine.
LONGEST_S = 15.0
# As if they ran in turn. On two cores, that leaves room for what Kubernetes does meanwhile.
START_COUNT = 9
# It prints the median time of three starts, in seconds.
MEASURE_START = """
import subprocess, sys, timeit
start = lambda: subprocess.run([sys.executable, "-c", "import raftpi.daemon.main"], check=True)
print(sorted(timeit.repeat(start, number=1, repeat=3))[1])
"""


def return_limit_s(start_s: float) -> float:
    """Return the limit on a machine on which a daemon needs `start_s` for its imports."""
    return min(max(START_COUNT * start_s, SHORTEST_S), LONGEST_S)
