"""For tests that start the guard of a program in pytest's own process."""

import pytest

# The command forks before its first thread, but a worker of pytest-xdist has threads of its own.
# From Python 3.15 on, a filter that makes warnings errors also applies to this one.
FORKS_WITH_THREADS = pytest.mark.filterwarnings("ignore:.*use of fork:DeprecationWarning")
