"""Starts and ends the demo, and runs it without a terminal.

`run_session` starts the cluster and guarantees that all nodes are stopped at the end.
`TextInterface` is the demo for pipes and logs: it prints nodes and events as lines, and reads
commands from standard input.
"""

import contextlib
import os
import queue
import shutil
import signal
import stat
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from pathlib import Path
from types import FrameType
from typing import IO

from raftpi.chaos import Drills
from raftpi.client import AsyncClient
from raftpi.client.tools.cluster_monitor import StatusFeeds
from raftpi.demo.control import Actions, DemoCluster, DemoSession, DemoStoreClient
from raftpi.demo.monitor import UPDATE_S, DemoMonitor
from raftpi.demo.sample_service import SampleService
from raftpi.demo.text import USAGE, Action, Command, Control, log_line
from raftpi.errors import UsageError
from raftpi.local_cluster.cluster import LocalCluster, spawn_gateways
from raftpi.system import clock

STOP_LIMIT_S = 5.0
# How long the interface may take to end. Textual hangs for ever if its terminal has been closed:
# the thread that writes to the terminal ends with an error, and then its queue fills up.
INTERFACE_LIMIT_S = 3.0
EXIT_CODE_HANGUP = 128 + signal.SIGHUP
_ENDING_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)

# How long the first command waits for the first leader.
FIRST_LEADER_S = 20.0
# How long the text mode goes on after the last answer, to print what the command caused.
LINGER_S = 1.0
_PENDING_AFTER_S = 0.5


def run_session(
    nodes: int | None,
    directory: str | None,
    base_port: int | None,
    *,
    screen: bool,
    web: bool = False,
) -> int:
    """Start the cluster, run the interface until its end, and stop the cluster. Return 0.

    `web` also starts the HTTP gateways. However the demo ends, except by SIGKILL, all nodes are
    stopped before this returns or raises.
    """
    ending = threading.Event()
    with ended_by_signals(ending), _cluster(nodes, directory, base_port, web) as cluster:
        demo_cluster = DemoCluster(cluster)
        demo_cluster.start_all(ending)
        hint = str(cluster.directory)
        if web:
            spawn_gateways(cluster.directory)
            hint = next((node.http for node in cluster.nodes if node.http), hint)
        session = _make_session(cluster, demo_cluster, ending)
        interface_ended = threading.Event()

        def force_end() -> None:
            ending.wait()
            if not interface_ended.wait(INTERFACE_LIMIT_S):
                _end_process(session, cluster, is_temporary=directory is None)

        threading.Thread(target=force_end, daemon=True).start()
        try:
            session.start()
            _run_interface(session, ending, hint, screen=screen)
        finally:
            interface_ended.set()
            session.close()
        if session.failure is not None:
            raise session.failure
    return 0


def _run_interface(
    session: DemoSession, ending: threading.Event, hint: str, *, screen: bool
) -> None:
    if screen:
        from raftpi.demo.screen import DemoScreen

        DemoScreen(session, clock.now_us, hint).run()
        return
    print(f"raftpi demo: {len(session.names)} nodes at {hint}", flush=True)
    TextInterface(session, lambda line: print(line, flush=True), ending).run(sys.stdin)


def _make_session(
    cluster: LocalCluster, demo_cluster: DemoCluster, ending: threading.Event
) -> DemoSession:
    names = {node.id: node.name for node in cluster.nodes}

    def open_feeds() -> StatusFeeds:
        return StatusFeeds({node.id: node.status for node in cluster.nodes})

    monitor = DemoMonitor(names, open_feeds(), clock.now_us)
    store = DemoStoreClient(cluster.endpoints())
    drills = Drills(lambda: AsyncClient(cluster.endpoints()), open_feeds)
    return DemoSession(
        names=names,
        cluster=demo_cluster,
        monitor=monitor,
        services=SampleService(store.client, names.values(), ending),
        store=store,
        actions=Actions(demo_cluster, monitor, names, store.inject, drills, ending.is_set),
        clock_us=clock.now_us,
        ending=ending,
    )


def _end_process(session: DemoSession, cluster: LocalCluster, *, is_temporary: bool) -> None:
    """Stop the nodes and end the process, because the main thread hangs in its interface."""
    try:
        session.close()
    finally:
        try:
            cluster.stop_all(STOP_LIMIT_S)
            if is_temporary:
                shutil.rmtree(cluster.directory, ignore_errors=True)
        finally:
            os._exit(EXIT_CODE_HANGUP)


@contextlib.contextmanager
def _cluster(
    nodes: int | None, directory: str | None, base_port: int | None, web: bool
) -> Iterator[LocalCluster]:
    """Yield the cluster, not started yet. Stop it at the end, and remove a temporary directory."""
    home = Path(directory or tempfile.mkdtemp(prefix="raftpi-demo-"))
    cluster = None
    try:
        cluster = LocalCluster.open_or_create(home, nodes, base_port, chaos=True, web=web)
        yield cluster
    finally:
        if cluster is not None:
            _print_if_possible("raftpi demo: stopping the nodes …")
            cluster.stop_all(STOP_LIMIT_S)
        if directory is None:
            shutil.rmtree(home, ignore_errors=True)
        elif cluster is not None:
            _print_if_possible(
                f"raftpi demo: the data is kept in {home}; the same command continues with it"
            )


@contextlib.contextmanager
def ended_by_signals(ending: threading.Event) -> Iterator[None]:
    """Let SIGINT, SIGTERM and SIGHUP only set `ending`.

    This holds until the nodes are stopped, so that a second Ctrl-C does not leave any running.
    """

    def end(_number: int, _frame: FrameType | None) -> None:
        ending.set()

    before = {number: signal.signal(number, end) for number in _ENDING_SIGNALS}
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)


def _print_if_possible(text: str) -> None:
    # The terminal may have been closed.
    with contextlib.suppress(OSError, ValueError):
        print(text, flush=True)


class TextInterface:
    """Prints every change as a line, and runs the commands from its input one after the other."""

    def __init__(
        self,
        session: DemoSession,
        write_line: Callable[[str], None],
        ending: threading.Event,
        clock_s: Callable[[], float] = time.monotonic,
    ) -> None:
        """Create it; a signal sets `ending`."""
        self._session = session
        self._write_line = write_line
        self._ending = ending
        self._clock_s = clock_s
        self._printed: dict[int, str] = {}
        self._event_count = 0
        self._input: queue.SimpleQueue[str | None] = queue.SimpleQueue()

    def run(self, stream: IO[str] | None) -> None:
        """Run until the session is over, `quit` is read, or the input ends."""
        if stream is not None and ends_with_input(stream):
            threading.Thread(target=self._read, args=(stream,), daemon=True).start()
        self._wait(lambda: self._session.monitor.leader() is not None, FIRST_LEADER_S)
        while not self._session.is_over():
            self._print_changes()
            try:
                line = self._input.get(timeout=UPDATE_S)
            except queue.Empty:
                continue
            if line is None or not self._run_line(line):
                break
        self._wait(lambda: False, LINGER_S)

    def _read(self, stream: IO[str]) -> None:
        for line in stream:
            self._input.put(line)
        self._input.put(None)

    def _run_line(self, line: str) -> bool:
        """Run one line and print its answer. Return False for `quit`."""
        try:
            command = self._session.parse(line)
        except UsageError as error:
            self._write_line(f"> {line.strip()}\n✗ {error}")
            return True
        if command is None:
            return True
        self._write_line(f"> {line.strip()}")
        if isinstance(command, Control) and command.action is Action.QUIT:
            return False
        if isinstance(command, Control) and command.action is Action.HELP:
            self._write_line("\n".join(USAGE.values()))
            return True
        self._print_answer(command, self._start(command))
        return True

    def _start(self, command: Command) -> "Future[str]":
        if isinstance(command, Control):
            return self._session.run_action(command)
        return self._session.run_command(command)

    def _print_answer(self, command: Command, answer: "Future[str]") -> None:
        if not isinstance(command, Control):
            self._wait(answer.done, _PENDING_AFTER_S)
            if not answer.done() and not self._session.is_over():
                self._write_line(self._session.pending_text())
        self._wait(answer.done, None)
        if answer.done() and not answer.cancelled():
            self._print_changes()
            self._write_line(answer.result())

    def _wait(self, is_done: Callable[[], bool], limit_s: float | None) -> None:
        """Print changes until `is_done()`, the time limit, or the end of the session."""
        start_s = self._clock_s()
        while not self._session.is_over():
            self._print_changes()
            if is_done() or (limit_s is not None and self._clock_s() - start_s >= limit_s):
                return
            self._ending.wait(UPDATE_S)

    def _print_changes(self) -> None:
        monitor = self._session.monitor
        events, self._event_count = monitor.events_since(self._event_count)
        for event in events:
            self._write_line(event.line())
        for display in monitor.displays():
            line = log_line(display)
            if self._printed.get(display.id) != line:
                self._printed[display.id] = line
                self._write_line(f"          {line}")


def ends_with_input(stream: IO[str] | None) -> bool:
    """Return whether the demo ends when this input ends.

    Without input, or with /dev/null, it runs until a signal ends it.
    """
    if stream is None:
        return False
    try:
        mode = os.fstat(stream.fileno()).st_mode
    except (OSError, ValueError):
        return False
    return not stat.S_ISCHR(mode) or stream.isatty()
