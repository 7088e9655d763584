"""What holds for every test: no settings of the user or of other tests, and a time limit."""

import gc
import importlib
import os
import pkgutil
import signal
import time
from collections.abc import Generator
from pathlib import Path

import pytest
from hypothesis import settings

import raftpi

# How long a test may take before it fails, so that one that hangs is named and not the run.
LIMIT_S = 120
SLOW_LIMIT_S = 900
SCHEDSTAT_PATH = Path("/proc/self/schedstat")  # only on Linux
# It stays open, because some tests use up all file descriptors.
SCHEDSTAT = os.open(SCHEDSTAT_PATH, os.O_RDONLY) if SCHEDSTAT_PATH.exists() else None
IS_FULL_SOAK = bool(os.environ.get("SOAK"))  # see support/soak.py

# Meant for the tests themselves: where the virtual boards lie, a file for their table, a browser.
FOR_TESTS = ("RAFTPI_BENCH_HOME", "RAFTPI_PI_HOME", "RAFTPI_SHOW_TABLE", "RAFTPI_CHROMIUM")

# The person's own cluster is nobody's test subject.
for variable in [name for name in os.environ if name.startswith(("RAFTPI_", "GPIOZERO_"))]:
    if variable not in FOR_TESTS:
        del os.environ[variable]

# A shell lets the commands that it starts in the background ignore SIGINT, and their children, too.
# Then the tests of Ctrl-C would fail.
if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)
if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:  # by nohup
    signal.signal(signal.SIGHUP, signal.SIG_DFL)

# Machines differ in speed, so no deadline; in CI the same examples every time.
settings.register_profile(
    "raftpi",
    max_examples=100 if IS_FULL_SOAK else 40,
    deadline=None,
    print_blob=True,
    derandomize=os.environ.get("CI") is not None,
)
settings.load_profile("raftpi")

# With the default of 700 objects, the garbage collector takes a tenth of the processor time.
gc.set_threshold(10_000)


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Begin with the client's tests. They mostly wait, so one worker runs them beside the rest."""
    items.sort(key=lambda item: not item.nodeid.startswith("tests/unit/client/"))


def pytest_collection_finish() -> None:
    """Hide the collected tests from the garbage collector.

    Otherwise each full collection stops all threads for a quarter of a second. On a busy machine
    that is longer than the short leases and timeouts of some tests.
    """
    gc.collect()
    gc.freeze()


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_terminal_summary(terminalreporter) -> Generator[None, object, object]:
    """Say in the last lines which tests were skipped and why, such as for a missing program."""
    result = yield
    files_by_reason: dict[str, list[str]] = {}
    for report in terminalreporter.stats.get("skipped", []):
        reason = report.longrepr[2].removeprefix("Skipped: ")
        files_by_reason.setdefault(reason, []).append(report.fspath)
    if files_by_reason:
        terminalreporter.section("skipped tests", yellow=True)
    for reason, files in sorted(files_by_reason.items()):
        places = set(files) if len(set(files)) <= 3 else set(map(os.path.dirname, files))
        terminalreporter.line(f"{len(files)} in {', '.join(sorted(places))}: {reason}")
    return result


@pytest.fixture(scope="session")
def whole_package() -> None:
    """Import every module of raftpi (a second)."""
    for module in pkgutil.walk_packages(raftpi.__path__, "raftpi."):
        if not module.name.endswith(".__main__"):
            importlib.import_module(module.name)


@pytest.fixture
def monkeypatch(whole_package: None, monkeypatch: pytest.MonkeyPatch) -> pytest.MonkeyPatch:
    """Return pytest's fixture, once nothing of raftpi is left to import.

    raftpi imports many modules late. One that is first imported under a patch copies the patched
    value with `from ... import`, and keeps it for all later tests.
    """
    return monkeypatch


def limit_s_of(item: pytest.Item) -> float:
    """How many seconds each phase of this test may take; 0 means for ever."""
    marker = item.get_closest_marker("limit_s")
    if marker is not None:
        return float(marker.args[0])
    if item.get_closest_marker("soak") is not None:
        return 0.0 if IS_FULL_SOAK or item.get_closest_marker("boards") else 2 * SLOW_LIMIT_S
    slow = any(item.get_closest_marker(name) is not None for name in ("slow", "root"))
    return SLOW_LIMIT_S if slow else LIMIT_S


def own_time_s() -> float:
    """Return the monotonic time, less the time in which the main thread waited for a processor."""
    waited_ns = 0 if SCHEDSTAT is None else int(os.pread(SCHEDSTAT, 100, 0).split()[1])
    return time.monotonic() - waited_ns / 1e9


def limited(item: pytest.Item) -> Generator[None, object, object]:
    """Let one phase run, and fail the test when it takes too long.

    The time in which the test waits for a busy processor does not count. The alarm's exception is
    pytest's own, which `except Exception` does not swallow.
    """
    limit_s = limit_s_of(item)
    end_s = own_time_s() + limit_s

    def ring(_signal: int, _frame: object) -> None:
        if (left_s := end_s - own_time_s()) > 0:
            signal.setitimer(signal.ITIMER_REAL, left_s)
            return
        pytest.fail(f"still not done after {limit_s:g} s (tests/conftest.py: limit_s)")

    before = signal.signal(signal.SIGALRM, ring)
    signal.setitimer(signal.ITIMER_REAL, limit_s)
    try:
        return (yield)
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.signal(signal.SIGALRM, before)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_setup(item: pytest.Item) -> Generator[None, object, object]:
    """Fixtures are limited like tests."""
    return (yield from limited(item))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, object, object]:
    """A test that hangs fails."""
    return (yield from limited(item))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item: pytest.Item) -> Generator[None, object, object]:
    """So does one whose cleaning up hangs."""
    return (yield from limited(item))
