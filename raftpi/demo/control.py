"""What the demo does with its cluster: commands for keys and values, faults, drills, restarts.

`DemoSession` combines everything for the two interfaces, the screen and the text mode. It calls
`Actions` for faults, `DemoStoreClient` for keys and values, and `DemoCluster` for the processes.
"""

import asyncio
import threading
from collections.abc import Callable, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass

from raftpi.chaos import DrillPlan, Drills, DrillState, parse_boards
from raftpi.chaos.result import StatusEvent
from raftpi.client import Client
from raftpi.client.tools.text_commands import ListKeys, TextCommand
from raftpi.command import Get, Item, Written
from raftpi.demo.monitor import UPDATE_S, DemoMonitor
from raftpi.demo.services import ServiceMonitor
from raftpi.demo.text import (
    Action,
    Command,
    Control,
    ReadResult,
    WriteResult,
    done_text,
    failure_text,
    found_text,
    no_answer_reason,
    parse_line,
    pending_text,
)
from raftpi.errors import RaftpiError, UsageError
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.local_cluster.processes import DaemonDied

SLOW_MS = 500
# Partitions and delays end by themselves, in case the demo dies before it removes them. A node
# accepts ten minutes at most, so `renew_faults` requests them again from time to time.
_FAULT_DURATION_MS = 600_000
RENEW_INTERVAL_S = 240.0
# How often the demo looks for processes that ended.
_CHECK_INTERVAL_S = 1.0
TIMEOUT_S = 5.0


class DemoSession:
    """The running demo, without its interface. Must be closed before the cluster is stopped."""

    def __init__(
        self,
        *,
        names: dict[int, str],
        cluster: "DemoCluster",
        monitor: DemoMonitor,
        services: ServiceMonitor,
        store: "DemoStoreClient",
        actions: "Actions",
        clock_us: Callable[[], int],
        ending: threading.Event,
    ) -> None:
        """`names` are the nodes' names by id. `ending` is set when the demo ends."""
        self.names = names
        self.monitor = monitor
        self.services = services
        self._cluster = cluster
        self._store = store
        self._actions = actions
        self._clock_us = clock_us
        self._ending = ending
        # One thread each, so that commands run in the order in which they were typed. A drill may
        # take a minute, so it has its own thread.
        self._store_thread = ThreadPoolExecutor(1, "store")
        self._action_thread = ThreadPoolExecutor(1, "actions")
        self._drill_thread = ThreadPoolExecutor(1, "drill")
        self._monitor_thread = ThreadPoolExecutor(1, "monitor")
        self._monitoring: Future[None] | None = None
        self._check: Future[None] | None = None
        self._checked_us = self._renewed_us = clock_us()
        self._death_count = 0
        self._had_leader = False
        # The error because of which the cluster could not start. The interface must then end.
        self.failure: RaftpiError | None = None

    def start(self) -> None:
        """Start to follow the nodes and the services, in threads."""
        self.services.start()
        self._monitoring = self._monitor_thread.submit(self._follow_nodes)

    def is_over(self) -> bool:
        """Return whether the interface must end: on request, or because there was an error."""
        has_crashed = self._monitoring is not None and self._monitoring.done()
        return self._ending.is_set() or self.failure is not None or has_crashed

    def parse(self, line: str) -> Command | None:
        """Return the command in a typed line, or None if it is blank. Raises UsageError."""
        leader = self.monitor.leader()
        return parse_line(line, self.names, None if leader is None else leader.id)

    def run_command(self, command: TextCommand) -> "Future[str]":
        """Run a command for keys and values. The future returns the answer and never raises."""
        return self._store_thread.submit(self._run_command, command)

    def run_action(self, control: Control) -> "Future[str]":
        """Run an action on the cluster. The future returns its result and never raises."""
        is_drill = control.action in (Action.ROGUE, Action.DRILL)
        thread = self._drill_thread if is_drill else self._action_thread
        return thread.submit(self._run_action, control)

    def pending_text(self) -> str:
        """Return the text that is shown while a command waits for its answer."""
        return pending_text(self.monitor.online_statuses(), len(self.names))

    def headline(self) -> str:
        """Return who leads, in a few words."""
        leader = self.monitor.leader()
        if leader is None:
            return "no leader"
        return f"{leader.name} leads term {leader.term}"

    def close(self) -> None:
        """End all threads that use the cluster, and close the sockets.

        Raises the exception that ended the monitor thread, if there was one.
        """
        self._ending.set()
        threads = (
            self._monitor_thread,
            self._action_thread,
            self._drill_thread,
            self._store_thread,
        )
        for thread in threads:
            thread.shutdown(wait=False, cancel_futures=True)
        # This also ends the commands that still wait for an answer.
        self._store.close()
        for thread in threads:
            thread.shutdown(wait=True)
        self.monitor.close()
        if self._monitoring is not None and not self._monitoring.cancelled():
            self._monitoring.result()

    def _follow_nodes(self) -> None:
        while not self._ending.is_set():
            self.monitor.wait_and_update(UPDATE_S)
            for text in self.services.update(self.monitor.boards()):
                self.monitor.log(text)
            self._had_leader = self._had_leader or self.monitor.leader() is not None
            now_us = self._clock_us()
            is_due = now_us - self._checked_us >= _CHECK_INTERVAL_S * 1_000_000
            if is_due and (self._check is None or self._check.done()):
                self._checked_us = now_us
                self._check = self._start_check()

    def _start_check(self) -> "Future[None] | None":
        try:
            return self._action_thread.submit(self._check_processes)
        except RuntimeError:
            return None  # the session is being closed

    def _check_processes(self) -> None:
        """Log processes that ended, restart killed nodes, and renew the faults."""
        for death in self._cluster.new_deaths():
            self._death_count += 1
            last_line = f": {death.last_lines[-1]}" if death.last_lines else ""
            self.monitor.log(f"{death}{last_line}")
            if not self._had_leader and self._death_count * 2 >= len(self.names):
                self.failure = death
        try:
            self._actions.restart_killed()
        except (RaftpiError, OSError) as error:
            self.monitor.log(f"✗ watchdog: {error}")
        now_us = self._clock_us()
        if now_us - self._renewed_us >= RENEW_INTERVAL_S * 1_000_000:
            self._renewed_us = now_us
            self._actions.renew_faults()

    def _run_command(self, command: TextCommand) -> str:
        try:
            outcome = self._store.run(command)
        except RaftpiError as error:
            reason = no_answer_reason(self.monitor.online_statuses(), len(self.names))
            return failure_text(error, reason)
        if isinstance(outcome, WriteResult):
            return done_text(command, outcome)
        return found_text(command, outcome)

    def _run_action(self, control: Control) -> str:
        try:
            return self._actions.run(control)
        except (RaftpiError, OSError) as error:
            text = f"✗ {control.action.value}: {error}"
            self.monitor.log(text)
            return text


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeFaults:
    """The faults of one node: no connection to the nodes `cut_from`, and delayed messages.

    A duration of 0 removes all faults.
    """

    cut_from: tuple[int, ...] = ()
    delay_ms: int = 0
    duration_ms: int = _FAULT_DURATION_MS


class Actions:
    """The actions on the cluster. Each may take seconds, so call `run` in its own thread."""

    def __init__(
        self,
        cluster: "DemoCluster",
        monitor: DemoMonitor,
        names: dict[int, str],
        inject: Callable[[int, NodeFaults], None],
        drills: Drills,
        is_ending: Callable[[], bool],
    ) -> None:
        """`inject` sets the faults of a node. A running drill ends as soon as `is_ending()`."""
        self._cluster = cluster
        self._monitor = monitor
        self._names = names
        self._inject = inject
        self._drills = drills
        self._is_ending = is_ending
        self._cut: set[int] = set()
        self._slow: set[int] = set()
        self._killed: set[int] = set()
        self._has_watchdog = False

    def run(self, control: Control) -> str:
        """Run an action, log it, and return its result. Raises RaftpiError."""
        if control.node and control.node not in self._names:
            known = ", ".join(str(node_id) for node_id in self._names)
            raise UsageError(f"there is no node {control.node}; the nodes are {known}")
        functions: dict[Action, Callable[[int], str]] = {
            Action.KILL: self._kill,
            Action.RESTART: self._restart,
            Action.PARTITION: self._partition,
            Action.HEAL: self._heal,
            Action.SLOW: self._slow_down,
            Action.WATCHDOG: self._switch_watchdog,
        }
        if control.action is Action.ROGUE:
            return self._drill("rogue", str(control.node))
        if control.action is Action.DRILL:
            return self._drill(control.drill, control.targets)
        if control.action not in (Action.HEAL, Action.WATCHDOG):
            self._announce_faults()
        return functions[control.action](control.node)

    def renew_faults(self) -> None:
        """Request the current partitions and delays again, before they end by themselves."""
        for node_id in sorted(self._cut | self._slow):
            if node_id not in self._cluster.running():
                continue
            try:
                self._set_faults(node_id, cut=node_id in self._cut, slow=node_id in self._slow)
            except RaftpiError as error:
                name = self._names[node_id]
                self._monitor.log(f"✗ cannot renew the faults of {name}, they will end: {error}")

    def restart_killed(self) -> None:
        """Restart the killed nodes if the watchdog is on. Raises RaftpiError."""
        for node_id in sorted(self._killed) if self._has_watchdog else ():
            self._killed.discard(node_id)
            self._monitor.log(f"the watchdog restarts {self._names[node_id]}")
            self._cluster.start_node(node_id)

    def _announce_faults(self) -> None:
        """Let the nodes without faults know that the next elections are on purpose."""
        running = self._cluster.running()
        for status in self._monitor.online_statuses():
            # The request would end the faults that a node has.
            has_faults = status.mischief or status.id in self._cut | self._slow
            if status.id in running and not has_faults:
                with suppress(RaftpiError):  # then that node counts one election more
                    self._inject(status.id, NodeFaults())

    def _switch_watchdog(self, _node: int) -> str:
        self._has_watchdog = not self._has_watchdog
        if self._has_watchdog:
            return "watchdog on: killed nodes are restarted automatically"
        return "watchdog off: killed nodes stay down until `restart NODE`"

    def _kill(self, node_id: int) -> str:
        name = self._names[node_id]
        self._monitor.log(f"{name} is killed (SIGKILL)")
        if not self._cluster.kill(node_id):
            return f"{name} was not running"
        self._forget_faults(node_id)
        self._killed.add(node_id)
        if self._has_watchdog:
            return f"{name} killed; the watchdog restarts it"
        return f"{name} killed; try: restart {name}"

    def _restart(self, node_id: int) -> str:
        if node_id == 0:
            return self._restart_all()
        name = self._names[node_id]
        if node_id in self._cluster.running():
            self._monitor.log(f"{name} is killed (SIGKILL) and restarted")
            self._cluster.kill(node_id)
        else:
            self._monitor.log(f"{name} is restarted")
        self._forget_faults(node_id)
        self._cluster.start_node(node_id)
        return f"{name} is running again"

    def _restart_all(self) -> str:
        self._monitor.log("all nodes are killed (SIGKILL) at once")
        for node_id in self._names:
            self._cluster.kill(node_id)
            self._forget_faults(node_id)
        failures = []
        for node_id in self._names:
            try:
                self._cluster.start_node(node_id)
            except RaftpiError as error:
                failures.append(f"{self._names[node_id]}: {error}")
        if failures:
            raise RaftpiError("; ".join(failures))
        self._monitor.log("all nodes are running again")
        return "all nodes are running again; no confirmed write is lost; try: LIST"

    def _partition(self, node_id: int) -> str:
        name = self._names[node_id]
        self._require_running(node_id)
        self._set_faults(node_id, cut=True, slow=node_id in self._slow)
        self._monitor.log(f"{name} is cut off from the others")
        return f"{name} cut off; try: heal {name}"

    def _slow_down(self, node_id: int) -> str:
        name = self._names[node_id]
        self._require_running(node_id)
        self._set_faults(node_id, cut=node_id in self._cut, slow=True)
        self._monitor.log(f"{name} sends all messages {SLOW_MS} ms late")
        return f"{name} slowed by {SLOW_MS} ms; try: heal {name}"

    def _heal(self, node_id: int) -> str:
        healed = []
        for one in [node_id] if node_id else sorted(self._cut | self._slow):
            if one in self._cluster.running():
                self._set_faults(one, cut=False, slow=False)
                healed.append(self._names[one])
            else:
                self._forget_faults(one)
        if not healed:
            return "nothing to heal; a killed node needs `restart NODE`"
        self._monitor.log(f"healed: {', '.join(healed)}")
        return f"healed: {', '.join(healed)}"

    def _drill(self, name: str, targets: str) -> str:
        """Run a drill to its end. Its messages go to the event log."""
        ids = {node_name: node_id for node_id, node_name in self._names.items()}
        plan = DrillPlan(drill=name, watchdog=self._has_watchdog, **parse_boards(targets, ids))
        state = asyncio.run(self._follow_drill(plan))
        if state.phase not in ("done", "ended"):
            return "the drill was ended, because the demo ends"
        if state.verdict is None:
            return f"{state.title}: ended before the fault was injected"
        result = f"{'✓' if state.verdict.passed else '✗'} {state.verdict.text}"
        self._monitor.log(result)
        return result

    async def _follow_drill(self, plan: DrillPlan) -> DrillState:
        """Run a drill and log its messages. Return its state at its end, or when the demo ends."""
        state = await self._drills.begin(plan)
        self._monitor.log(f"drill: {state.title}")
        logged_count = 0
        try:
            while True:
                for text in state.said[logged_count:]:
                    if not isinstance(text, StatusEvent):  # the monitor logs those itself
                        self._monitor.log(text)
                logged_count = len(state.said)
                if state.phase in ("done", "ended") or self._is_ending():
                    return state
                await asyncio.sleep(UPDATE_S)
                state = self._drills.state(state.id) or state
        finally:
            await self._drills.close()

    def _set_faults(self, node_id: int, *, cut: bool, slow: bool) -> None:
        others = tuple(other for other in self._names if other != node_id)
        self._inject(
            node_id,
            NodeFaults(
                cut_from=others if cut else (),
                delay_ms=SLOW_MS if slow else 0,
                duration_ms=_FAULT_DURATION_MS if cut or slow else 0,
            ),
        )
        (self._cut.add if cut else self._cut.discard)(node_id)
        (self._slow.add if slow else self._slow.discard)(node_id)

    def _forget_faults(self, node_id: int) -> None:
        # A new process starts without faults.
        self._killed.discard(node_id)
        self._cut.discard(node_id)
        self._slow.discard(node_id)

    def _require_running(self, node_id: int) -> None:
        if node_id not in self._cluster.running():
            name = self._names[node_id]
            raise UsageError(f"{name} is not running; try: restart {name}")


class DemoCluster:
    """The processes of the demo's cluster. It reports each one that ended by itself once."""

    def __init__(self, cluster: LocalCluster) -> None:
        self._cluster = cluster
        self._reported: set[tuple[int, int | None]] = set()

    def start_all(self, ending: threading.Event) -> None:
        """Start every node without waiting, until `ending` is set. Raises PortInUse."""
        for node in self._cluster.nodes:
            if ending.is_set():
                return
            self._cluster.spawn(node.id)

    def kill(self, node_id: int) -> bool:
        """Send SIGKILL and wait until the process has ended. Return False if it was not running."""
        return self._cluster.kill(node_id)

    def start_node(self, node_id: int) -> bool:
        """Start a node and wait until it answers. Return False if it was already running."""
        return self._cluster.start_node(node_id)

    def running(self) -> tuple[int, ...]:
        """Return the ids of the nodes whose processes run."""
        return self._cluster.running()

    def new_deaths(self) -> tuple[DaemonDied, ...]:
        """Return an error for each process that ended by itself since the last call."""
        deaths = []
        for node in self._cluster.nodes:
            process = (node.id, node.pid)
            if process in self._reported:
                continue
            for death in self._cluster.died((node.id,)):
                self._reported.add(process)
                deaths.append(death)
        return tuple(deaths)


class DemoStoreClient:
    """The demo's client of the cluster. All methods may be called from several threads."""

    def __init__(self, endpoints: Sequence[str]) -> None:
        self.client = Client(list(endpoints), timeout_s=TIMEOUT_S)

    def run(self, command: TextCommand) -> WriteResult | ReadResult:
        """Run a command and wait for its outcome. Raises RaftpiError."""
        if isinstance(command, Get):
            return ReadResult(items=self.client.ask(command).items)
        if isinstance(command, ListKeys):
            return ReadResult(
                items=tuple(
                    Item(key=entry.key, value=entry.value, revision=entry.revision)
                    for entry in self.client.list(command.prefix)
                )
            )
        committed = self.client.submit(command)
        return WriteResult(
            changed=isinstance(committed.result, Written),
            index=committed.index,
            acks=committed.acks,
            voter_count=committed.voter_count,
        )

    def inject(self, node_id: int, faults: NodeFaults) -> None:
        """Set the faults of a node. They replace its old ones.

        Raises Refused if the node rejects this, Unavailable or Timeout if it does not answer.
        """
        self.client.chaos(
            node_id,
            blocked_in=faults.cut_from,
            blocked_out=faults.cut_from,
            delay_ms=faults.delay_ms,
            duration_ms=faults.duration_ms,
        )

    def close(self) -> None:
        """Close all connections. Calls that still wait end at once."""
        self.client.close()
