"""`LocalCluster` starts, stops and observes the daemons of a cluster in one directory.

The daemons are processes of their own and continue when this process ends. Each node may have an
HTTP gateway, a further process that also survives the end of its daemon.
"""

import signal
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager
from enum import Enum
from pathlib import Path
from typing import TYPE_CHECKING, Self
from urllib.parse import urlsplit

from raftpi.client.find_cluster import NoCluster
from raftpi.errors import RaftpiError, Unavailable
from raftpi.formats.endpoint import parse_endpoint
from raftpi.health.leader import newest_leader
from raftpi.local_cluster import files, processes
from raftpi.local_cluster.files import (
    ClusterRecord,
    LocalNode,
    locked,
    read_record,
    record_path,
    write_record,
)
from raftpi.local_cluster.processes import (
    WEB,
    DaemonDied,
    PortInUse,
    last_lines,
    size_bytes,
)
from raftpi.system.durations import plain_number
from raftpi.system.paths import quoted

if TYPE_CHECKING:
    from raftpi.status import NodeStatus

# Requests the statuses from these client endpoints, for at most this many seconds. Members that do
# not answer are missing in the result.
AskStatuses = Callable[[Sequence[str], float], "Sequence[NodeStatus]"]

POLL_S = 0.05
ASK_S = 0.5
# Once there is a leader, every running daemon has this long to report that it knows it.
AGREEMENT_S = 1.0
START_TIMEOUT_S = 15.0
KILL_WAIT_S = 5.0
Command = Callable[[str, str], Sequence[str]]
DEFAULT_NODE_COUNT = 3
STOP_LIMIT_S = 10.0
# The sockets of a daemon that was just killed may exist for this long.
PORT_GRACE_S = 0.5
# After a daemon has ended at its start, the others have this long to elect a leader.
DEATH_GRACE_S = 3.0
SHOWN_LOG_LINES = 15


def ask_statuses(endpoints: Sequence[str], timeout_s: float) -> "Sequence[NodeStatus]":
    """Return the statuses of all members that answer in time, found through these endpoints."""
    from raftpi.client import Client

    with Client(endpoints, timeout_s=timeout_s) as client:
        return client.status()


class StopResult(Enum):
    """How `stop` ended for one node."""

    CLEANLY = "stopped"
    BY_FORCE = "killed"
    NOT_RUNNING = "not running"


class LocalCluster:
    """A cluster of daemon processes, described by DIR/cluster.json.

    The daemons continue when this object is gone; `clean` stops them and removes what `create`
    made.

    Invariant: a signal is only sent to a process that was verified to be a daemon of this cluster.
    """

    def __init__(
        self,
        directory: Path,
        record: ClusterRecord,
        *,
        command: Callable[[str], Sequence[str]] = processes.daemon_command,
        ask: AskStatuses = ask_statuses,
    ) -> None:
        """Use `create` or `open` instead; tests pass their own `command` and `ask`."""
        self.directory = directory
        self._record = record
        self._command = command
        self._ask = ask
        self._log_starts: dict[int, int] = {}
        self._started_pids: dict[int, int] = {}

    # --- creating and opening ---------------------------------------------------------------

    @classmethod
    def create(
        cls,
        directory: str | Path,
        nodes: int = DEFAULT_NODE_COUNT,
        base_port: int | None = None,
        *,
        chaos: bool = False,
        timing: str = "wired",
        web: bool = False,
        command: Callable[[str], Sequence[str]] = processes.daemon_command,
        ask: AskStatuses = ask_statuses,
    ) -> Self:
        """Create the files of a new cluster in `directory`, without starting it.

        With `web` the nodes may have gateways. Raises UsageError, also if there is a cluster
        already, and PortInUse.
        """
        path = Path(directory).resolve()
        record = files.create_files(path, nodes, base_port, chaos=chaos, timing=timing, web=web)
        return cls(path, record, command=command, ask=ask)

    @classmethod
    def open(
        cls,
        directory: str | Path,
        *,
        command: Callable[[str], Sequence[str]] = processes.daemon_command,
        ask: AskStatuses = ask_statuses,
    ) -> Self:
        """Return the cluster in `directory`. Raises NoCluster."""
        path = Path(directory).resolve()
        return cls(path, read_record(path), command=command, ask=ask)

    @classmethod
    def open_or_create(
        cls,
        directory: str | Path,
        nodes: int | None = None,
        base_port: int | None = None,
        *,
        chaos: bool = False,
        timing: str | None = None,
        web: bool = False,
        command: Callable[[str], Sequence[str]] = processes.daemon_command,
        ask: AskStatuses = ask_statuses,
    ) -> Self:
        """Return the cluster in `directory`, created if there is none.

        Raises ClusterMismatch if the existing cluster differs from an argument; None and False
        match any cluster.
        """
        path = Path(directory).resolve()
        if record_path(path).exists():
            record = read_record(path)
            files.check_matches(
                path, record, node_count=nodes, base_port=base_port, chaos=chaos, timing=timing
            )
        else:
            count = DEFAULT_NODE_COUNT if nodes is None else nodes
            timing = timing or "wired"
            record = files.create_files(path, count, base_port, chaos=chaos, timing=timing, web=web)
        return cls(path, record, command=command, ask=ask)

    # --- nodes and their state --------------------------------------------------------------

    @property
    def nodes(self) -> tuple[LocalNode, ...]:
        """The nodes in the order of their ids."""
        return self._record.nodes

    def node(self, node_id: int) -> LocalNode:
        """Return one node. Raises ClusterMismatch."""
        return self._record.node(node_id)

    def endpoints(self) -> tuple[str, ...]:
        """Return the client endpoints of all nodes, running or not."""
        return tuple(node.client for node in self.nodes)

    def is_running(self, node_id: int) -> bool:
        """Whether the daemon of this node runs; a paused one does."""
        return self.pid(node_id) is not None

    def running(self) -> tuple[int, ...]:
        """Return the ids of the nodes whose daemons run."""
        return tuple(node.id for node in self.nodes if self.is_running(node.id))

    def pid(self, node_id: int) -> int | None:
        """Return the process id of this node's daemon, or None if it does not run."""
        self._reload_record()
        node = self.node(node_id)
        return node.pid if processes.is_running(node.pid, node.config) else None

    def exit_code(self, node_id: int) -> int | None:
        """Return the exit code of a daemon that this object has started, otherwise None.

        A negative number is the signal that ended it.
        """
        return processes.exit_code(self._started_pids.get(node_id))

    def home(self, node_id: int) -> Path:
        """Return DIR/piN, which contains all files of a node."""
        return self.directory / self.node(node_id).name

    def log(self, node_id: int) -> Path:
        """Return the file with the daemon's standard output and error output."""
        return self.home(node_id) / files.LOG_NAME

    def statuses(self, timeout_s: float = 1.0) -> "Sequence[NodeStatus]":
        """Return the statuses of all nodes that answer."""
        try:
            return self._ask(self.endpoints(), timeout_s)
        except RaftpiError:
            return ()

    # --- starting -----------------------------------------------------------------------------

    def start(self, timeout_s: float = START_TIMEOUT_S) -> "NodeStatus":
        """Start every node that does not run, wait for a leader and return its status.

        Daemons that end are no error if the others have a leader: see `died`. Raises PortInUse,
        OSError, and what `wait_for_leader` raises.
        """
        with self.undone_on_failure():
            for node in self.nodes:
                self.spawn(node.id)
            return self.wait_for_leader(timeout_s)

    @contextmanager
    def undone_on_failure(self) -> Iterator[None]:
        """If the `with` block fails, also by Ctrl-C, stop the nodes that it has started.

        After Unavailable they continue, because they may soon have a leader.
        """
        before = self.running()
        try:
            yield
        except Unavailable:
            raise
        except BaseException:
            self.stop_all(node_ids=[one for one in self._started_pids if one not in before])
            raise

    def start_node(self, node_id: int, timeout_s: float = START_TIMEOUT_S) -> bool:
        """Start one node and wait until it answers; return False if it was already running.

        Raises PortInUse, DaemonDied if the daemon ends instead, Unavailable after `timeout_s`.
        """

        def check() -> None:
            for death in self.died((node_id,)):
                raise death

        with self.undone_on_failure():
            started = self.spawn(node_id)
            node = self.node(node_id)
            answer = wait_for_answer(node.client, node_id, timeout_s, self._ask, check)
        if answer is None:
            raise Unavailable(
                f"{node.name} runs (pid {node.pid}) but does not answer at {node.client} "
                f"after {plain_number(timeout_s)} s; its log is {self.log(node_id)}"
            )
        return started

    def spawn(self, node_id: int) -> bool:
        """Start the daemon of one node without waiting; return False if it is already running.

        Raises PortInUse, OSError, and NoCluster if the directory was removed meanwhile.
        """
        with locked(self.directory):
            # Another process may have started the daemon and updated the record.
            self._record = read_record(self.directory)
            node = self.node(node_id)
            if processes.is_running(node.pid, node.config):
                return False
            _wait_for_ports(node)
            home = self.home(node_id)
            for name in (files.DATA_NAME, files.RUNTIME_NAME):
                (home / name).mkdir(exist_ok=True)
            self._log_starts[node_id] = size_bytes(self.log(node_id))
            with _interrupts_delayed():
                pid = processes.spawn(self._command(node.config), self.log(node_id))
                try:
                    record = self._record.with_pid(node_id, pid)
                    write_record(self.directory, record)
                except OSError:
                    # The disk is full. Without the record, nobody would find this daemon.
                    processes.send(pid, node.config, signal.SIGKILL, KILL_WAIT_S)
                    raise
                self._record = record
                self._started_pids[node_id] = pid
        return True

    def wait_for_leader(self, timeout_s: float = START_TIMEOUT_S) -> "NodeStatus":
        """Return the leader's status as soon as all nodes that answer know it.

        Raises DaemonDied if a daemon that was started here has ended and too few are left for a
        quorum, or there is no leader soon after; Unavailable after `timeout_s`.
        """
        patience = time.monotonic() + DEATH_GRACE_S

        def living() -> Sequence[str]:
            return [node.client for node in self.nodes if self.is_running(node.id)]

        def check() -> None:
            hopeless = len(self.running()) * 2 <= len(self.nodes)
            if hopeless or time.monotonic() > patience:
                for death in self.died():
                    raise death

        leader = wait_for_leader(living, timeout_s, self._ask, check)
        if leader is not None:
            return leader
        raise Unavailable(
            f"no leader after {plain_number(timeout_s)} s "
            f"({len(self.running())} of {len(self.nodes)} daemons run); "
            f"see: raftpi cluster logs --dir {quoted(self.directory)}"
        )

    def died(self, node_ids: Sequence[int] | None = None) -> tuple[DaemonDied, ...]:
        """Return an error for each daemon that this object has started and that ended by itself."""
        deaths = []
        for node in self.nodes:
            asked_for = node_ids is None or node.id in node_ids
            if asked_for and node.id in self._started_pids and not self.is_running(node.id):
                since_bytes = self._log_starts.get(node.id, 0)
                lines = last_lines(self.log(node.id), SHOWN_LOG_LINES, since_bytes)
                deaths.append(DaemonDied(node.name, self.exit_code(node.id), lines))
        return tuple(deaths)

    # --- stopping and injecting faults ----------------------------------------------------------

    def stop(self, node_id: int, limit_s: float = STOP_LIMIT_S) -> StopResult:
        """Send SIGTERM and wait for the end; send SIGKILL after `limit_s`."""
        return self.stop_all(limit_s, (node_id,))[node_id]

    def stop_all(
        self, limit_s: float = STOP_LIMIT_S, node_ids: Sequence[int] | None = None
    ) -> dict[int, StopResult]:
        """Stop all nodes, or only these, at the same time; return the results by node id.

        Their gateways are stopped as well.
        """
        ids = [node.id for node in self.nodes] if node_ids is None else list(node_ids)
        results = dict.fromkeys(ids, StopResult.NOT_RUNNING)
        signalled = [node_id for node_id in ids if self._send(node_id, signal.SIGTERM)]
        deadline = time.monotonic() + limit_s
        for node_id in signalled:
            # A paused daemon handles the SIGTERM only after it continues.
            self._send(node_id, signal.SIGCONT)
        for node_id in signalled:
            node = self.node(node_id)
            remaining_s = max(0.0, deadline - time.monotonic())
            results[node_id] = StopResult.CLEANLY
            if not processes.wait_for_end(node.pid, node.config, remaining_s):
                self._send(node_id, signal.SIGKILL, KILL_WAIT_S)
                results[node_id] = StopResult.BY_FORCE
            self._started_pids.pop(node_id, None)
        stop_gateways(
            [self.node(node_id) for node_id in ids], max(1.0, deadline - time.monotonic())
        )
        return results

    def kill(self, node_id: int) -> bool:
        """Send SIGKILL and wait until the process has ended; return False if it was not running."""
        killed = self._send(node_id, signal.SIGKILL, KILL_WAIT_S)
        if killed:  # on request, so the health check must not count it as a crash
            from raftpi.storage.directory import START_COUNT

            (self.home(node_id) / files.DATA_NAME / START_COUNT).unlink(missing_ok=True)
        self._started_pids.pop(node_id, None)
        return killed

    def pause(self, node_id: int) -> bool:
        """Send SIGSTOP: the daemon is silent, but its connections stay open.

        Return False if it does not run.
        """
        pid = self.node(node_id).pid if self._send(node_id, signal.SIGSTOP) else None
        return pid is not None and processes.wait_until_paused(pid)

    def resume(self, node_id: int) -> bool:
        """Send SIGCONT after `pause`; return False if the daemon does not run."""
        return self._send(node_id, signal.SIGCONT)

    def clean(self, limit_s: float = STOP_LIMIT_S) -> tuple[Path, ...]:
        """Stop all nodes and delete their files; return the files that belong to something else."""
        self.stop_all(limit_s)
        return files.remove(self.directory, self._record)

    # --- signals and the record -----------------------------------------------------------------

    def _send(self, node_id: int, number: signal.Signals, wait_s: float = 0.0) -> bool:
        self._reload_record()
        node = self.node(node_id)
        return processes.send(node.pid, node.config, number, wait_s)

    def _reload_record(self) -> None:
        """Read the record again, because another process may have started a node meanwhile."""
        try:
            self._record = read_record(self.directory)
        except NoCluster:
            # The cluster was removed. The old record still helps to stop daemons that run.
            return


@contextmanager
def _interrupts_delayed() -> Iterator[None]:
    """Let Ctrl-C take effect only after the `with` block."""
    before = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


def _wait_for_ports(node: LocalNode) -> None:
    """Wait until the node's ports are free. Raises PortInUse if one remains in use."""
    deadline = time.monotonic() + PORT_GRACE_S
    for what, endpoint in (("peer", node.peer), ("client", node.client), ("status", node.status)):
        parts = parse_endpoint(endpoint)
        port, host = parts.port, parts.host
        while not processes.is_free(port, host):
            if time.monotonic() >= deadline:
                raise PortInUse(
                    f"port {port} on {host}, the {what} port of {node.name}, is in use by another "
                    "program; stop that program, or create the cluster in another directory (--dir)"
                )
            time.sleep(0.02)


def wait_for_leader(
    endpoints: Callable[[], Sequence[str]],
    timeout_s: float,
    ask: AskStatuses,
    check: Callable[[], None] = lambda: None,
) -> "NodeStatus | None":
    """Return the leader's status when every running daemon knows it, or has had time to.

    `endpoints` is called before each request and returns the endpoints to ask; `check` may raise an
    exception to stop waiting. Return None if there is no leader after `timeout_s`.
    """
    deadline = time.monotonic() + timeout_s
    agreed_by: float | None = None
    while True:
        check()
        living = endpoints()
        statuses = _ask(ask, living, deadline)
        now = time.monotonic()
        leader = newest_leader(statuses)
        if leader is not None:
            agreed_by = agreed_by or min(now + AGREEMENT_S, deadline)
            agreed = [status for status in statuses if status.leader == leader.id]
            if len(agreed) >= len(living) or now >= agreed_by:
                return leader
        if now >= deadline:
            return None
        time.sleep(min(POLL_S, max(0.0, deadline - now)))


def wait_for_answer(
    endpoint: str, node_id: int, timeout_s: float, ask: AskStatuses, check: Callable[[], None]
) -> "NodeStatus | None":
    """Return the status of this node as soon as it answers, or None after `timeout_s`."""
    deadline = time.monotonic() + timeout_s
    while True:
        check()
        for status in _ask(ask, (endpoint,), deadline):
            if status.id == node_id:
                return status
        now = time.monotonic()
        if now >= deadline:
            return None
        time.sleep(min(POLL_S, max(0.0, deadline - now)))


def _ask(ask: AskStatuses, endpoints: Sequence[str], deadline: float) -> "Sequence[NodeStatus]":
    if not endpoints:
        return ()
    remaining_s = max(0.05, min(ASK_S, deadline - time.monotonic()))
    try:
        return ask(endpoints, remaining_s)
    except RaftpiError:
        return ()  # no node answers yet


def spawn_gateways(
    directory: Path,
    node_ids: Collection[int] | None = None,
    command: Command = processes.gateway_command,
) -> tuple[LocalNode, ...]:
    """Start the gateways that do not run, of all nodes or only of these.

    Return all nodes that have a gateway.
    """
    with locked(directory), _interrupts_delayed():
        before = record = read_record(directory)
        try:
            for node in before.nodes:
                is_wanted = node.http is not None and (node_ids is None or node.id in node_ids)
                if is_wanted and not processes.is_running(node.http_pid, node.config, WEB):
                    if not processes.is_free(_port(node)):
                        continue  # `wait_for_gateways` reports it
                    words = command(node.config, urlsplit(node.http or "").netloc)
                    pid = processes.spawn(words, directory / node.name / files.WEB_LOG_NAME)
                    record = record.with_http_pid(node.id, pid)
            write_record(directory, record)
        except OSError:
            new = [node for node in record.nodes if node not in before.nodes]
            stop_gateways(new, STOP_LIMIT_S)
            raise
    return tuple(node for node in record.nodes if node.http is not None)


def wait_for_gateways(
    directory: Path, nodes: Sequence[LocalNode], timeout_s: float = START_TIMEOUT_S
) -> tuple[str, ...]:
    """Wait until the gateways listen; return one sentence for each that does not."""
    deadline = time.monotonic() + timeout_s
    problems = []
    for node in nodes:
        port = _port(node)
        while processes.is_running(node.http_pid, node.config, WEB):
            if processes.is_answering(port) or time.monotonic() >= deadline:
                break
            time.sleep(0.02)
        else:
            why = last_lines(directory / node.name / files.WEB_LOG_NAME, 1)
            if processes.is_answering(port):
                why = [f"port {port} is in use by another program"]
            problems.append(f"{node.name} has no HTTP gateway: {''.join(why)}")
    return tuple(problems)


def gateway_addresses(directory: Path) -> dict[int, str]:
    """Return the address of each gateway that runs, by the id of its node."""
    return {
        node.id: node.http
        for node in read_record(directory).nodes
        if node.http is not None and processes.is_running(node.http_pid, node.config, WEB)
    }


def _port(node: LocalNode) -> int:
    return urlsplit(node.http or "").port or 0


def stop_gateways(nodes: Sequence[LocalNode], limit_s: float) -> None:
    """Send SIGTERM to all gateways, and SIGKILL to those that do not end in time."""
    deadline = time.monotonic() + limit_s
    signalled = [
        node for node in nodes if processes.send(node.http_pid, node.config, signal.SIGTERM, 0, WEB)
    ]
    for node in signalled:
        remaining_s = max(0.0, deadline - time.monotonic())
        if not processes.wait_for_end(node.http_pid, node.config, remaining_s, WEB):
            processes.send(node.http_pid, node.config, signal.SIGKILL, KILL_WAIT_S, WEB)
