"""Runs drills: one at a time, each from its first write to its result.

`Drills` starts them and keeps the last ones with their reports. A report is a JSON document from
which its SVG image can be drawn later.

All of this runs in one event loop, without threads or sockets of its own, so that it also runs in a
browser tab.
"""

import asyncio
import platform
import secrets
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack, suppress
from dataclasses import asdict
from typing import TYPE_CHECKING, Any

from raftpi import __version__
from raftpi.chaos.leadership import (
    LeadershipHistory,
    StatusTracker,
    find_problem,
    member_names,
)
from raftpi.chaos.plan import CATALOGUE, DrillKind, DrillPlan, FaultOrder, make_fault_orders
from raftpi.chaos.result import (
    DrillResult,
    DrillState,
    RogueResult,
    StatusEvent,
    judge,
    longest_gap_us,
)
from raftpi.chaos.workload import DrillWorkload
from raftpi.client.tools.status_changes import LatestStatuses, StatusSource
from raftpi.errors import RaftpiError, Refused, Timeout, Unavailable
from raftpi.health.leader import leader_with_lease
from raftpi.status import NodeStatus
from raftpi.system import clock

if TYPE_CHECKING:
    from raftpi.client import AsyncClient

LOOK_EVERY_S = 0.005
# Every node that runs sends its first status well within this time.
FIRST_STATUS_US = 3_000_000
BASELINE_US = 1_000_000
HEALTHY_TIMEOUT_US = 5_000_000
# A drill ends when all boards have been healthy for this long. The drill waits at most RECOVERY_US,
# and some election timeouts more, for them to recover.
HEALTHY_US = 1_500_000
RECOVERY_US = 20_000_000
RECOVERY_TIMEOUT_COUNT = 10
# These drills last at least so many election timeouts, or they could not show what they promise.
SHORTEST_TIMEOUT_COUNTS = {"rogue": 4, "slow-network": 2}
# The writes are counted in steps of at least this length, about this many in all.
STEP_MS = 20
STEP_COUNT = 240
PREFIX = b"raftpi/drill/"
KEPT_COUNT = 10
# Keys with the prefix that do not change for this long were left by a process that has ended.
ABANDONED_S = 0.3


class DrillRun:
    """A drill under way. Run `execute` as a task.

    Each injected fault ends by itself on its board, even if this process ends.
    """

    def __init__(
        self,
        number: int,
        plan: DrillPlan,
        client: "AsyncClient",
        workload: DrillWorkload,
        watch_statuses: Callable[[], LatestStatuses],
        clock_us: Callable[[], int],
        release: Callable[[], Awaitable[object]],
    ) -> None:
        """Prepare a drill with a workload that is not started; `release` is called at the end."""
        self.plan = plan
        self.workload = workload
        self.leadership = LeadershipHistory()
        self.verdict: DrillResult | None = None
        self.gap_us = (0, 0)
        self.nodes = plan.nodes
        # The events and the phases, with their times.
        self.said: list[tuple[int, str]] = []
        # When a rogue board had begun how many rounds of pre-votes.
        self.pre_votes: list[tuple[int, int]] = []
        self.phases: list[tuple[int, str]] = [(clock_us(), "before")]
        self._number = number
        self.client = client
        self._watch_statuses = watch_statuses
        self._clock_us = clock_us
        self._release = release
        self._statuses = watch_statuses()
        self._duration_us = int(plan.duration_s * 1_000_000)
        self._is_end_requested = False
        self._orders: list[FaultOrder] = []
        self._killed: set[int] = set()
        # The names of the boards whose fault neither an answer nor a status has confirmed.
        self._unconfirmed: dict[int, str] = {}
        self._leader_at_fault: NodeStatus | None = None
        self._problem = ""
        self._healthy_since_us: int | None = None
        self._refusals: dict[int, asyncio.Task[None]] = {}
        self._first_pre_vote_count = 0

    @property
    def phase(self) -> str:
        """The current phase, see `DrillState`."""
        return self.phases[-1][1]

    @property
    def is_over(self) -> bool:
        return self.phase in ("done", "ended")

    @property
    def can_end(self) -> bool:
        """Whether `end` would end the faults. No request reaches a node that stays killed."""
        return not (self.phase == "fault" and any(order.down_ms for order in self._orders))

    def phase_start_us(self, phase: str) -> int | None:
        """Return when this phase began, or None if it has not."""
        return next((at_us for at_us, name in self.phases if name == phase), None)

    def state(self) -> DrillState:
        acknowledged_count, failed_count, unknown_count = self.workload.counts()
        fault_us = self.phase_start_us("fault")
        now_us = self.phases[-1][0] if self.is_over else self._clock_us()
        return DrillState(
            id=self._number,
            drill=self.plan.drill,
            title=self.plan.kind().title,
            nodes=self.nodes,
            phase=self.phase,
            elapsed_ms=0 if fault_us is None else (now_us - fault_us) // 1000,
            duration_ms=self._duration_us // 1000,
            said=tuple(text for _, text in self.said),
            acknowledged_count=acknowledged_count,
            failed_count=failed_count,
            unknown_count=unknown_count,
            verdict=self.verdict,
            can_end=self.can_end,
        )

    def now_us(self) -> int:
        """Return the time of the drill's clock."""
        return self._clock_us()

    def _count_pre_votes(self, now_us: int) -> None:
        """Note when the rogue board would have increased its term without pre-vote."""
        count = self._read_pre_vote_count() - self._first_pre_vote_count
        if count > (self.pre_votes[-1][1] if self.pre_votes else 0):
            self.pre_votes.append((now_us, count))

    def versions(self) -> dict[str, str]:
        """Return the version that each board runs, by name."""
        return {status.name: status.version for _, (status, _, _) in sorted(self._statuses.items())}

    def end(self) -> None:
        """End the faults at once, and evaluate what was observed so far."""
        self._is_end_requested = True

    async def execute(self) -> None:
        """Run the drill until it has a result.

        Never raises RaftpiError: errors become events of the drill.
        """
        self.workload.start()
        try:
            while self.phase != "judging":
                await self.step()
                await asyncio.sleep(LOOK_EVERY_S)
        except RaftpiError as error:
            self._add_event(f"✗ {error}")
        finally:
            if self.phase != "judging":
                # An error has ended the drill early.
                self.end()
                self._begin_phase("judging")
            if self._is_end_requested:
                await self._end_faults()
            await self.workload.stop()
            if self.phase_start_us("fault") is not None:
                self.verdict = await self._judge()
            await self._remove_keys()
            await asyncio.gather(*self._refusals.values())
            await self._release()
            self._begin_phase("ended" if self._is_end_requested else "done")

    # --- the phases ---------------------------------------------------------------------------

    async def step(self) -> None:
        """Read the statuses, and do what is due in this phase."""
        now_us = self._clock_us()
        self._statuses = self._watch_statuses()
        self._add_event(StatusEvent(self.leadership.update(self._statuses, now_us)))
        self._report_restarts(now_us)
        self._confirm_faults()
        since_us = now_us - self.phases[-1][0]
        if self._is_end_requested:
            self._begin_phase("judging")
        elif self.phase == "before" and since_us >= BASELINE_US:
            # The connections that deliver the statuses may not be complete yet.
            if not find_problem(self._statuses) or since_us >= HEALTHY_TIMEOUT_US:
                await self._inject_faults()
        elif self.phase == "fault":
            if self.plan.drill == "rogue":
                self._count_pre_votes(now_us)
            self._check_refusals()
            if since_us >= self._duration_us:
                self._add_event(self._describe_recovery())
                self._begin_phase("after")
        elif self.phase == "after":
            self._problem = find_problem(self._statuses)
            if self._problem:
                self._healthy_since_us = None
            elif self._healthy_since_us is None:
                self._healthy_since_us = now_us
            elif now_us - self._healthy_since_us >= HEALTHY_US:
                self._begin_phase("judging")
            patience_us = RECOVERY_US + RECOVERY_TIMEOUT_COUNT * self._election_us()
            if self._problem and since_us >= patience_us:
                self._add_event(f"✗ {self._problem}")
                self._begin_phase("judging")

    async def _inject_faults(self) -> None:
        """Inject all faults at once. Raises RaftpiError if the plan does not fit the cluster now.

        The drill goes on if any board may have got its fault, because that board must recover.
        """
        self._leader_at_fault = leader_with_lease(self._statuses)
        if self._leader_at_fault is None:
            raise Unavailable("there is no leader, so no fault can be injected")
        names = member_names(self._leader_at_fault)
        orders = make_fault_orders(self.plan, names, self._leader_at_fault.id, self._election_us())
        self._orders = orders
        self.nodes = tuple(order.node for order in orders)
        shortest_us = SHORTEST_TIMEOUT_COUNTS.get(self.plan.drill, 0) * self._election_us()
        self._duration_us = max(self._duration_us, shortest_us)
        if self.plan.drill == "rogue":
            self._first_pre_vote_count = self._read_pre_vote_count()
        await self._tell_witnesses(self._duration_us)
        self._begin_phase("fault")
        errors = await asyncio.gather(*map(self._inject_fault, orders))
        outcomes = list(zip(orders, errors, strict=True))
        self._unconfirmed = {order.node: names[order.node] for order, error in outcomes if error}
        if self._unconfirmed:
            texts = [_outcome_text(names[order.node], order, error) for order, error in outcomes]
        else:
            texts = [order.description for order in orders]
        self.said += [(self.phases[-1][0], text) for text in texts if text]
        self._orders = [
            order for order, error in outcomes if not error or isinstance(error, Timeout)
        ]
        self._killed = {order.node for order in self._orders if order.down_ms is not None}
        if not self._orders:
            self.end()

    async def _tell_witnesses(self, duration_us: int) -> None:
        """Tell the boards without a fault how long the drill lasts, so they count no election."""
        requests = [
            self._tell_witness(node, duration_us)
            for node, (status, _, connected) in self._statuses.items()
            # The request would end the faults of another drill.
            if connected and node not in self.nodes and not status.mischief
        ]
        await asyncio.gather(*requests)

    async def _tell_witness(self, node: int, duration_us: int) -> None:
        with suppress(RaftpiError):  # it may not allow faults, which the drill does not need
            await self.client.chaos(node, duration_ms=duration_us // 1000)

    async def _inject_fault(self, order: FaultOrder) -> RaftpiError | None:
        """Send one board its fault. Return the error if the board has not confirmed it."""
        try:
            if order.down_ms is not None:
                await self.client.crash(order.node, down_ms=order.down_ms)
            else:
                duration_ms = self._duration_us // 1000
                await self.client.chaos(order.node, **order.chaos, duration_ms=duration_ms)
        except RaftpiError as error:
            return error
        return None

    def _confirm_faults(self) -> None:
        """Accept a status that shows a fault in place of an answer that did not come in time."""
        for order in self._orders:
            sight = self._statuses.get(order.node)
            if order.chaos and sight and sight[0].mischief:
                self._unconfirmed.pop(order.node, None)

    def _report_restarts(self, now_us: int) -> None:
        """Report each killed board whose process has started after the fault."""
        for node in sorted(self._killed & set(self._statuses)):
            status, age_us, connected = self._statuses[node]
            if connected and status.uptime_us + age_us < now_us - (
                self.phase_start_us("fault") or 0
            ):
                self._killed.discard(node)
                self._unconfirmed.pop(node, None)
                self._add_event(StatusEvent(f"{status.name} is back"))

    def _check_refusals(self) -> None:
        """Send one write to each board without a majority, and report its answer."""
        for node, (status, _, connected) in self._statuses.items():
            # Until then the board reports that it is in an election.
            is_alone = connected and status.quorum_silence_us > 2 * status.election_max_us
            if self.plan.drill == "partition" and is_alone and node not in self._refusals:
                self._refusals[node] = asyncio.create_task(self._report_refusal(status))

    async def _report_refusal(self, status: NodeStatus) -> None:
        try:
            reason = await self.client.refusal(status.id)
        except RaftpiError as error:
            reason = _reason_of(error)
        self._add_event(f"{status.name} rejects writes: {reason}" if reason else "")

    def _describe_recovery(self) -> str:
        if self.plan.drill == "partition":
            return "all boards can reach each other again"
        if self.plan.drill == "rogue":
            name = self._statuses[self.nodes[0]][0].name
            return f"{name} is connected again and tries to become leader"
        return "" if self._orders[0].down_ms is not None else "the fault has ended"

    async def _end_faults(self) -> None:
        for order in self._orders:
            if order.down_ms is None:
                try:
                    await self.client.chaos(order.node, duration_ms=0)
                except RaftpiError as error:
                    text = f"the fault of board {order.node} was not removed; it ends automatically"
                    self._add_event(f"✗ {text}: {_reason_of(error)}")
        if self.phase_start_us("fault") is not None:
            await self._tell_witnesses(0)

    # --- the result ---------------------------------------------------------------------------

    async def _judge(self) -> DrillResult:
        from_us, until_us = self.phase_start_us("fault") or 0, self.phase_start_us("judging") or 0
        acknowledged_count, failed_count, unknown_count = self.workload.counts()
        writes_us = self.workload.acknowledged_us()
        self.gap_us = longest_gap_us(writes_us, from_us, until_us)
        try:
            lost_count = await self.workload.lost_count()
            linearizable = await self.workload.linearizable()
        except RaftpiError as error:
            self._add_event(f"✗ the writes cannot be read back: {_reason_of(error)}")
            lost_count, linearizable = -1, "undecided"
        facts = DrillResult(
            leaderless_ms=self.leadership.leaderless_us(from_us, until_us, writes_us) // 1000,
            longest_gap_ms=(self.gap_us[1] - self.gap_us[0]) // 1000,
            acknowledged_count=acknowledged_count,
            failed_count=failed_count,
            unknown_count=unknown_count,
            lost_count=lost_count,
            linearizable=linearizable,
            terms=self.leadership.terms(from_us),
            rogue=self._rogue_result() if self.plan.drill == "rogue" else None,
        )
        names = {status.id: status.name for status, _, _ in self._statuses.values()}
        return judge(
            facts,
            problem=self._problem,
            unconfirmed=list(self._unconfirmed.values()),
            rogue_name=names.get(self.nodes[0], "") if self.nodes else "",
            leader_name=self._leader_at_fault.name if self._leader_at_fault else "",
        )

    def _rogue_result(self) -> RogueResult | None:
        if self._leader_at_fault is None:
            return None
        now = leader_with_lease(self._statuses)
        term_after = now.term if now is not None else self._leader_at_fault.term
        count = self._read_pre_vote_count() - self._first_pre_vote_count
        return RogueResult(
            term_before=self._leader_at_fault.term,
            term_after=term_after,
            pre_vote_count=count,
            term_without_pre_vote=self._leader_at_fault.term + count,
            leader_changed=now is None
            or (now.id, now.term) != (self._leader_at_fault.id, self._leader_at_fault.term),
        )

    def _read_pre_vote_count(self) -> int:
        """Return the number of pre-vote rounds since the start of the board's process."""
        sight = self._statuses.get(self.nodes[0])
        return 0 if sight is None else sight[0].pre_vote_count

    # --- helpers ------------------------------------------------------------------------------

    async def _remove_keys(self) -> None:
        try:
            await self.workload.remove()
        except RaftpiError as error:
            self._add_event(
                f"✗ the keys raftpi/drill/… are only deleted by the next drill: {_reason_of(error)}"
            )

    def _election_us(self) -> int:
        return max((status.election_max_us for status, _, _ in self._statuses.values()), default=0)

    def _add_event(self, text: str) -> None:
        if text:
            self.said.append((self._clock_us(), text))

    def _begin_phase(self, phase: str) -> None:
        self.phases.append((self._clock_us(), phase))


def _outcome_text(name: str, order: FaultOrder, error: RaftpiError | None) -> str:
    """Return what is known about the fault of one board, after its request has ended."""
    is_kill = order.down_ms is not None
    if error is None:
        return f"{name} {'is killed' if is_kill else 'has the fault'}"
    if isinstance(error, Timeout):
        return f"{name} may {'be killed' if is_kill else 'have the fault'}: {_reason_of(error)}"
    return f"✗ {name} {'is not killed' if is_kill else 'has no fault'}: {_reason_of(error)}"


def _reason_of(error: RaftpiError) -> str:
    """Return why a call failed, without the addresses and the advice that programmers get."""
    if isinstance(error, Timeout):
        return "no answer in time"
    if isinstance(error, Unavailable) and error.missing:
        return f"no {error.missing}"
    return str(error)


def report(run: DrillRun) -> dict[str, Any]:
    """Return the drill's state, plan, versions and timeline.

    All `…_ms` of the timeline count from the drill's first write. `acknowledged` is the number of
    acknowledged writes in each step of `step_ms`; `pre_votes` are those of a rogue board.
    """
    origin_us = run.phases[0][0]

    def at_ms(at_us: int) -> int:
        return (at_us - origin_us) // 1000

    until_us = run.phase_start_us("judging") or run.now_us()
    length_ms = at_ms(until_us)
    step_ms = max(STEP_MS, -(-length_ms // STEP_COUNT))
    counts = [0] * (length_ms // step_ms + 1)
    for moment_us in run.workload.acknowledged_us():
        if moment_us <= until_us:
            counts[at_ms(moment_us) // step_ms] += 1
    return {
        "state": asdict(run.state()),
        "plan": asdict(run.plan),
        "versions": {"raftpi": __version__, "python": platform.python_version()},
        "boards": run.versions(),
        "timeline": {
            "length_ms": length_ms,
            "phases": [{"at_ms": at_ms(at_us), "phase": phase} for at_us, phase in run.phases],
            "said": [{"at_ms": at_ms(at_us), "text": text} for at_us, text in run.said],
            "reigns": [
                {
                    "name": period.name,
                    "term": period.term,
                    "from_ms": at_ms(period.from_us),
                    "until_ms": at_ms(period.until_us),
                }
                for period in run.leadership.periods
            ],
            "step_ms": step_ms,
            "acknowledged": counts,
            "pre_votes": [
                {"at_ms": at_ms(at_us), "count": count} for at_us, count in run.pre_votes
            ],
            "gap": {"from_ms": at_ms(run.gap_us[0]), "until_ms": at_ms(run.gap_us[1])},
        },
    }


class Drills:
    """Starts drills, one at a time, as tasks of the running event loop."""

    def __init__(
        self,
        make_client: Callable[[], "AsyncClient"],
        open_statuses: Callable[[], StatusSource],
        clock_us: Callable[[], int] = clock.now_us,
    ) -> None:
        """Create it; both functions are called for each drill, which closes their results.

        A drill needs the statuses more often than a screen does, so it has a source of its own.
        `clock_us` is monotonic.
        """
        self._make_client = make_client
        self._open_statuses = open_statuses
        self._clock_us = clock_us
        self._runs: dict[int, DrillRun] = {}
        self._begun_count = 0
        self._is_beginning = False
        self._task: asyncio.Task[None] | None = None

    @property
    def catalogue(self) -> tuple[DrillKind, ...]:
        """Every drill there is."""
        return CATALOGUE

    async def begin(self, plan: DrillPlan) -> DrillState:
        """Start a drill on a healthy cluster.

        Raises UsageError for a plan that makes no sense for this cluster; Refused if another drill
        is running, or a board is not healthy or does not allow fault injection; Unavailable and
        Timeout.
        """
        plan.kind()
        if self._is_beginning:
            raise Refused("another drill is about to start")
        current = self._current()
        if current is not None and not current.is_over:
            raise Refused(f"a drill is already running: {current.state().title}")
        self._is_beginning = True
        try:
            return await self._begin(plan)
        finally:
            self._is_beginning = False

    def end(self) -> None:
        """End the faults of the current drill at once, and evaluate what was observed so far.

        Raises Refused while the drill keeps nodes down.
        """
        run = self._current()
        if run is None:
            return
        if not run.can_end:
            raise Refused("this drill cannot end early: killed nodes stay down for its duration")
        run.end()

    def current(self) -> DrillState | None:
        """Return the current drill, otherwise the last one, or None before the first."""
        run = self._current()
        return None if run is None else run.state()

    def state(self, number: int) -> DrillState | None:
        """Return the drill with this id, or None if it is not one of the last ones."""
        run = self._runs.get(number)
        return None if run is None else run.state()

    async def report(self, number: int) -> dict[str, Any] | None:
        """Return the drill's report for JSON and for `draw_report`, or None, as in `state`."""
        run = self._runs.get(number)
        return None if run is None else report(run)

    def states(self) -> list[DrillState]:
        """Return the last drills, the oldest first."""
        return [run.state() for run in self._runs.values()]

    async def close(self, patience_s: float = 2.0) -> None:
        """End the current drill; keys that it cannot remove in time are removed by the next one."""
        run = self._current()
        if run is not None and self._task is not None:
            run.end()
            await asyncio.wait({self._task}, timeout=patience_s)
            await run.client.close()
            await self._task

    def _current(self) -> DrillRun | None:
        return self._runs.get(self._begun_count)

    async def _begin(self, plan: DrillPlan) -> DrillState:
        async with AsyncExitStack() as stack:
            client = self._make_client()
            stack.push_async_callback(client.close)
            source = self._open_statuses()
            stack.callback(source.close)
            tracker = StatusTracker(source, self._clock_us)
            await self._check(plan, client, await self._first_statuses(tracker))
            # The drill owns both from here on, and closes them at its end.
            ending = stack.pop_all()
        number = self._begun_count + 1
        workload = DrillWorkload(
            client, PREFIX + secrets.token_hex(4).encode() + b"/", self._clock_us
        )
        run = DrillRun(number, plan, client, workload, tracker.read, self._clock_us, ending.aclose)
        self._runs = dict([*self._runs.items(), (number, run)][-KEPT_COUNT:])
        self._begun_count = number
        self._task = asyncio.create_task(run.execute())
        return run.state()

    async def _first_statuses(self, tracker: StatusTracker) -> LatestStatuses:
        """Return the statuses once all boards are healthy, or after three seconds."""
        until_us = self._clock_us() + FIRST_STATUS_US
        while find_problem(tracker.read()) and self._clock_us() < until_us:
            await asyncio.sleep(LOOK_EVERY_S)
        return tracker.read()

    async def _check(
        self, plan: DrillPlan, client: "AsyncClient", statuses: LatestStatuses
    ) -> None:
        problem, leader = find_problem(statuses), leader_with_lease(statuses)
        if problem or leader is None:
            raise Refused(f"a drill needs a healthy cluster: {problem}")
        given = make_fault_orders(plan, member_names(leader), leader.id, leader.election_max_us)
        await _remove_abandoned_keys(client)
        # A board that does not allow fault injection refuses now, before anything has begun.
        for order in given:
            await client.chaos(order.node, duration_ms=0)


async def _remove_abandoned_keys(client: "AsyncClient") -> None:
    """Remove the keys of a drill whose process has ended. Raises Refused if they still change."""
    left = await client.list(PREFIX)
    if left:
        await asyncio.sleep(ABANDONED_S)
        if await client.list(PREFIX) != left:
            raise Refused("another program is running a drill")
    for entry in left:
        await client.delete(entry.key)
