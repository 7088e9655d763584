"""The plan of a run: everything that is drawn from the seed before the run begins.

`PlanOverrides` are the changes to a seed's plan that a user or `shrink` makes, and the command-line
options for them.
"""

from dataclasses import dataclass, replace

from raftpi.errors import UsageError
from raftpi.kv.validation import MachineSettings
from raftpi.kv.watch_buffer import BUFFER_COUNT
from raftpi.node.budget import TURN_COST
from raftpi.raft.configuration import PROFILES, Timing, profile_name
from raftpi.raft.state import Limits
from raftpi.system.durations import plain_number
from raftpi.verification.sim.client import Workload
from raftpi.verification.sim.coordination_client import CoordinationWorkload
from raftpi.verification.sim.disk import Tearing
from raftpi.verification.sim.network import NetworkConditions
from raftpi.verification.sim.virtual_time import SeededRandom

CLUSTER_SIZES = (1, 3, 3, 3, 5, 5, 7)
SECOND_US = 1_000_000
USUAL_ELECTION_MAX_US = 300_000

# Faults and requests that happen repeatedly, with their maximum number in ten seconds.
EVENT_RATES: dict[str, float] = {
    "power": 12.0,
    "kill": 12.0,
    "vote-cut": 60.0,
    "start-cut": 6.0,
    "forget": 2.0,
    "sync-error": 2.0,
    "stall": 3.0,
    "isolate": 10.0,
    "one-way": 10.0,
    "split": 8.0,
    "slow-link": 8.0,
    "false-hint": 20.0,
    "transfer": 10.0,
    "member": 25.0,
}
# The rates of these are drawn from streams of their own. They were added later, and so what a seed
# draws for everything else has not changed.
LATER_EVENT_RATES: dict[str, float] = {
    "doubt": 4.0,
    "rot": 3.0,
    "read-error": 3.0,
    "card-full": 3.0,
    "suspend": 5.0,
}
# Properties of the network, the disks and the clocks during the whole run.
CONDITIONS = ("loss", "duplication", "reordering", "delay", "sender-loss", "drift", "slow-cards")
# Faults that are planned for rare states of the cluster, see combinations.py.
COMBINATION = "combination"
# Clients are paused, killed or cut off, in runs with watches, leases and locks.
CLIENT = "client"
KINDS = (*EVENT_RATES, *LATER_EVENT_RATES, *CONDITIONS, COMBINATION, CLIENT)
# The faults of boards and links in runs with restores. The others would start a board that the
# operator has switched off, or let a replaced cluster commit much later.
RECOVERY_KINDS = ("power", "kill", "vote-cut", "isolate", "one-way", "split", "transfer")
# The faults before the checks of progress. After them, every board is still a voter.
PROGRESS_KINDS = (*RECOVERY_KINDS, "stall", "suspend", "slow-link", "false-hint")
# The shortest time to live of a lease, in longest election timeouts.
TTL_TIMEOUTS = 5
# What the bulk connection of a daemon has under way at most, see `transport/peer_sockets.py`.
BULK_UNDER_WAY_BYTES = 46_000
LARGEST_CLUSTER = 9
# Leases and reads are right as long as no clock runs faster or slower than this.
MAX_DRIFT_PPM = 50_000


@dataclass(frozen=True, slots=True, kw_only=True)
class ProgressPlan:
    """The conditions of a run that checks progress, see `progress_run.py`.

    `links` is the network during these checks. `turn_us` is the longest turn of a slow node. Each
    board draws one of `timings` at each start. The cluster is created with `stored_timing`.
    """

    links: NetworkConditions
    turn_us: int
    timings: tuple[Timing, ...]
    stored_timing: Timing
    snapshot_log_bytes: int

    def line(self) -> str:
        """Return a line about this for the head of a trace."""
        return (
            f"progress: links of {plain_number(self.links.bytes_per_ms * 8 / 1_000)} Mbit/s and "
            f"{self.links.delay_min_us}-{self.links.delay_max_us} us, turns of up to "
            f"{self.turn_us} us, timings {', '.join(map(profile_name, self.timings))}, "
            f"stored timing {profile_name(self.stored_timing)}"
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class SimulationPlan:
    """The plan of one run.

    `rates` is how many times per second each kind of event happens, 0 for never. Faults continue
    for `faults_us` before they must stop in a majority. `drift_ppm` is the maximum drift of a clock
    in either direction. `spares` is the number of boards that are no members at first. `sync_us`
    has at least one value for each board. `combination_count` is the number of faults that are
    planned for rare states. `disabled` are the kinds of faults that the user has excluded. With
    `coordination`, the clients use watches, leases, locks and transactions. `data_limit_bytes` and
    `buffer_count`: see `SimulationContext`. With `recovery_count`, an operator replaces the
    cluster so many times, from a backup or from a data directory. `turn_cost`: see `Budget`.
    With `compare`, the run checks the comparison of replicas.
    """

    seed: int
    boards: int
    spares: int
    timing: Timing
    faults_us: int
    heal_rate: float
    rates: tuple[tuple[str, float], ...]
    conditions: NetworkConditions
    workload: Workload
    drift_ppm: int
    sync_us: tuple[int, ...]
    jitter: float
    tearing: Tearing
    settings: MachineSettings
    lease_reads: bool
    segment_bytes: int
    limits: Limits
    priorities: tuple[tuple[int, int], ...]
    snapshot_entry_count: int
    combination_count: int
    disabled: tuple[str, ...] = ()
    coordination: CoordinationWorkload | None = None
    data_limit_bytes: int = 0
    buffer_count: int | None = None
    recovery_count: int = 0
    progress: ProgressPlan | None = None
    turn_cost: int = TURN_COST
    compare: bool = False

    @property
    def time_scale(self) -> float:
        """How many times longer this cluster's election timeout is than the usual one."""
        return self.timing.election_max_us / USUAL_ELECTION_MAX_US

    @property
    def shortest_ttl_us(self) -> int:
        """The shortest time to live that the cluster grants."""
        stored = self.timing if self.progress is None else self.progress.stored_timing
        return TTL_TIMEOUTS * stored.election_max_us

    def without(self, kinds: tuple[str, ...]) -> "SimulationPlan":
        """Return the plan without these kinds of faults. Raises UsageError for unknown kinds."""
        for kind in kinds:
            if kind not in KINDS:
                raise UsageError(
                    f"{kind!r} is no kind of fault; there are: {', '.join(sorted(KINDS))}"
                )
        conditions = replace(self.conditions)
        for kind in kinds:
            if kind in ("loss", "duplication", "reordering"):
                setattr(conditions, kind, 0.0)
        if "sender-loss" in kinds:
            conditions.sender_loss = 0.0
        if "delay" in kinds:
            conditions.delay_min_us, conditions.delay_max_us = 200, 500
        plain_cards = "slow-cards" in kinds
        coordination = self.coordination
        if coordination is not None:
            coordination = replace(
                coordination,
                drift_ppm=0 if "drift" in kinds else coordination.drift_ppm,
                fault_us=0 if CLIENT in kinds else coordination.fault_us,
            )
        return replace(
            self,
            rates=tuple((kind, 0.0 if kind in kinds else rate) for kind, rate in self.rates),
            conditions=conditions,
            workload=replace(self.workload, loss=0.0) if "loss" in kinds else self.workload,
            drift_ppm=0 if "drift" in kinds else self.drift_ppm,
            spares=0 if "member" in kinds else self.spares,
            sync_us=tuple(500 for _ in self.sync_us) if plain_cards else self.sync_us,
            combination_count=0 if COMBINATION in kinds else self.combination_count,
            disabled=tuple(sorted({*self.disabled, *kinds})),
            coordination=coordination,
        )

    def lines(self) -> list[str]:
        """Return the plan as text, for the head of a trace."""
        network = self.conditions
        often = [f"{kind} {rate:.2f}/s" for kind, rate in self.rates if rate > 0]
        timing, sync_us = self.timing, self.sync_us[: self.boards + self.spares]
        lines = [
            f"seed {self.seed}: {self.boards} boards and {self.spares} spare, "
            f"{self.workload.clients} clients on {self.workload.keys} keys, election timeout "
            f"{timing.election_min_us // 1000}-{timing.election_max_us // 1000} ms, faults for "
            f"{self.faults_us / SECOND_US:.1f} s",
            f"network: {network.delay_min_us}-{network.delay_max_us} us, "
            f"loss {plain_number(network.loss)}, "
            f"duplication {plain_number(network.duplication)}, "
            f"reordering {plain_number(network.reordering)}, "
            f"dropped by the sender {plain_number(network.sender_loss)}",
            f"cards: syncs of {', '.join(str(us) for us in sync_us)} us, torn by "
            f"{self.tearing.value}; snapshots after {self.snapshot_entry_count} entries; "
            f"clocks: off by {self.drift_ppm} ppm at most",
            f"befalls it: {', '.join(often) or 'nothing'}",
            f"then {self.combination_count} faults are planned for rare moments",
        ]
        if self.turn_cost != TURN_COST:
            lines.append(f"a turn has a budget of {self.turn_cost} instead of {TURN_COST}")
        if self.coordination is not None:
            lines.append(self.coordination.line())
            lines.append(
                f"limits: {self.data_limit_bytes or 'no limit of'} bytes of data, "
                f"{self.buffer_count or BUFFER_COUNT} changes in the watch buffer"
            )
        if self.recovery_count:
            lines.append(f"an operator makes a new cluster {self.recovery_count} times")
        if self.progress is not None:
            lines.append(self.progress.line())
        return lines


def draw(seed: int, profile: str = "") -> SimulationPlan:
    """Return the plan of a seed; other random streams decide when each fault happens."""
    rng = SeededRandom(f"plan {seed}")
    boards = rng.pick(CLUSTER_SIZES)
    drawn_profile = rng.pick(("wired", "wired", "wired", "wifi", "slow"))
    timing = PROFILES[profile or drawn_profile]
    time_scale = timing.election_max_us / USUAL_ELECTION_MAX_US
    rates = [(kind, _rate(rng, most / 10) / time_scale) for kind, most in EVENT_RATES.items()]
    for kind, most in LATER_EVENT_RATES.items():
        rates.append((kind, _rate(SeededRandom(f"plan {seed} {kind}"), most / 10) / time_scale))
    return SimulationPlan(
        seed=seed,
        boards=boards,
        spares=rng.pick((0, 1, 2)),
        timing=timing,
        faults_us=int(time_scale * rng.between(2 * SECOND_US, 6 * SECOND_US)),
        heal_rate=(0.5 + 2.5 * rng.random()) / time_scale,
        rates=tuple(rates),
        conditions=_draw_conditions(rng, time_scale),
        workload=_workload(rng, time_scale),
        drift_ppm=rng.pick((0, 100, 1_000, 40_000)),
        sync_us=tuple(rng.pick((100, 500, 500, 5_000, 30_000)) for _ in range(boards + 2)),
        jitter=0.5,
        tearing=rng.pick((Tearing.SECTORS, Tearing.PAGES)),
        settings=_settings(rng),
        lease_reads=rng.happens(0.25),
        segment_bytes=rng.pick((4 * 1024, 16 * 1024, 256 * 1024)),
        limits=_limits(rng, time_scale),
        priorities=_priorities(rng, boards),
        snapshot_entry_count=rng.pick((10, 40, 200, 100_000)),
        combination_count=SeededRandom(f"plan {seed} {COMBINATION}").between(0, 6),
        turn_cost=SeededRandom(f"plan {seed} budget").pick((TURN_COST, TURN_COST, 10, 1)),
    )


def with_coordination(plan: SimulationPlan) -> SimulationPlan:
    """Return the plan of the same seed for clients that use watches, leases and locks.

    `plan.workload.clients` is then the number of those that use locks.
    """
    rng = SeededRandom(f"plan {plan.seed} coordination")
    # With fewer faults, a leader often leads for longer than a lease lives without renewals.
    calm = rng.pick((0.02, 0.1, 0.3, 1.0))
    ttl_us = plan.shortest_ttl_us
    return replace(
        plan,
        workload=replace(plan.workload, clients=rng.between(2, 4)),
        faults_us=int(ttl_us * (1 + 1.5 * rng.random())),
        rates=tuple((kind, rate * calm) for kind, rate in plan.rates),
        combination_count=min(plan.combination_count, rng.pick((0, 0, 2))),
        drift_ppm=rng.pick((0, MAX_DRIFT_PPM, MAX_DRIFT_PPM)),
        data_limit_bytes=rng.pick((0, 10_000, 20_000)),
        buffer_count=(buffer_count := rng.pick((None, 1, 4, 30))),
        coordination=CoordinationWorkload(
            writers=rng.between(1, 2),
            watchers=rng.between(1, 3),
            locks=rng.pick((1, 1, 2)),
            keys=rng.pick((3, 12)),
            value_bytes=rng.pick((8, 2_000, 2_000)),
            ttl_us=ttl_us,
            hold_us=int(ttl_us * rng.pick((0.05, 0.5, 2.0))),
            think_us=int(ttl_us * rng.pick((0.05, 0.1, 0.5))),
            patience_us=int(ttl_us * rng.pick((0.5, 5.0, 5.0))),
            fault_us=int(ttl_us * rng.pick((0.3, 1.0))),
            drift_ppm=MAX_DRIFT_PPM,
            has_short_buffer=buffer_count is not None,
            has_small_history=rng.happens(0.6),
        ),
    )


def with_recovery(seed: int) -> SimulationPlan:
    """Return the plan of a seed for a run with restores and recoveries, see `recovery_run.py`."""
    # A new cluster grants no lock for at least 10 s. With this timing that takes few events.
    plan = with_coordination(draw(seed, "wifi"))
    rng = SeededRandom(f"plan {seed} recovery")
    workload = plan.coordination
    assert workload is not None
    return replace(
        plan,
        boards=rng.pick((3, 3, 3, 5)),
        timing=replace(plan.timing, heartbeat_us=plan.timing.election_min_us // 3),
        sync_us=plan.sync_us * 2,
        spares=0,
        rates=tuple((kind, rate / 3 * (kind in RECOVERY_KINDS)) for kind, rate in plan.rates),
        combination_count=0,
        recovery_count=rng.between(1, 4),
        coordination=replace(workload, think_us=max(workload.think_us, workload.ttl_us // 4)),
    )


def with_progress(seed: int) -> SimulationPlan:
    """Return the plan of a seed for a run that checks progress, see `progress_run.py`."""
    # The limits of a run follow the timing of its plan, so that is the slowest one.
    plan = draw(seed, "wifi")
    rng = SeededRandom(f"plan {seed} progress")
    profiles = rng.pick((("wifi",), ("wifi", "wired"), ("wifi", "wired")))
    # The round trips must fit the shortest election timeout.
    slowness = 1 if "wired" in profiles else rng.pick((1, 5))
    return replace(
        plan,
        boards=rng.pick((3, 3, 3, 3, 5)),
        spares=0,
        sync_us=plan.sync_us * 2,
        faults_us=plan.faults_us // 8,
        rates=tuple((kind, 3 * rate * (kind in PROGRESS_KINDS)) for kind, rate in plan.rates),
        heal_rate=3 * plan.heal_rate,
        combination_count=0,
        workload=replace(plan.workload, clients=rng.between(1, 3), value_bytes=rng.pick((8, 100))),
        settings=MachineSettings(),
        limits=Limits(trailing_count=rng.pick((0, 0, 5_000))),
        snapshot_entry_count=100_000,
        progress=ProgressPlan(
            links=NetworkConditions(
                delay_min_us=5_000 * slowness,
                delay_max_us=25_000 * slowness,
                bytes_per_ms=rng.pick((125, 125, 500, 2_500)),
                shared_queue_bytes=BULK_UNDER_WAY_BYTES,
            ),
            turn_us=rng.pick((5_000, 30_000)) * slowness,
            timings=tuple(PROFILES[name] for name in profiles),
            snapshot_log_bytes=rng.pick((60_000, 120_000)),
            stored_timing=PROFILES[rng.pick(profiles)],
        ),
    )


def with_progress_and_coordination(seed: int) -> SimulationPlan:
    """Return the plan of a seed for locks on slow boards that each have a timing of their own."""
    plan = with_progress(seed)
    assert plan.progress is not None
    # The hard case: after a change from `wired`, a lease can be shorter than an election.
    progress = replace(
        plan.progress,
        timings=(PROFILES["wifi"], PROFILES["wired"]),
        stored_timing=PROFILES["wired"],
        turn_us=min(plan.progress.turn_us, 30_000),
    )
    mixed = with_coordination(replace(plan, progress=progress, lease_reads=False))
    return replace(mixed, rates=plan.rates)


def with_comparison(seed: int) -> SimulationPlan:
    """Return the plan of a seed for a short run that compares replicas, see `comparison_run.py`."""
    drawn = draw(seed, "wired")
    plan = with_coordination(drawn)
    workload = plan.coordination
    assert workload is not None
    return replace(
        plan,
        compare=True,
        boards=SeededRandom(f"plan {seed} comparison").pick((3, 3, 3, 5)),
        spares=0,
        sync_us=plan.sync_us * 2,
        faults_us=workload.ttl_us * 5 // 4,
        rates=tuple((kind, rate / 2 * (kind in PROGRESS_KINDS)) for kind, rate in drawn.rates),
        combination_count=0,
        data_limit_bytes=0,
        workload=replace(plan.workload, clients=0),
        coordination=replace(
            workload,
            writers=1,
            watchers=0,
            value_bytes=8,
            fault_us=0,
            think_us=workload.ttl_us // 15,
        ),
    )


def _rate(rng: SeededRandom, most: float) -> float:
    """Draw a rate; it is often 0, so that some runs have only one kind of fault."""
    return round(most * rng.random(), 3) if rng.happens(0.6) else 0.0


def _draw_conditions(rng: SeededRandom, time_scale: float) -> NetworkConditions:
    calm = rng.happens(0.3)
    slow = rng.pick((1, 1, 4, 20))
    return NetworkConditions(
        delay_min_us=200,
        delay_max_us=500 * slow,
        loss=0.0 if calm else rng.pick((0.0, 0.02, 0.1)),
        duplication=0.0 if calm else rng.pick((0.0, 0.0, 0.05, 0.3)),
        reordering=0.0 if calm else rng.pick((0.0, 0.0, 0.1, 0.5)),
        late_us=int(time_scale * rng.pick((5_000, 30_000, 200_000))),
        bytes_per_ms=rng.pick((500, 10_000)),
        queue_bytes=rng.pick((64 * 1024, 1024 * 1024)),
        sender_loss=rng.pick((0.0, 0.0, 0.05)),
    )


def _workload(rng: SeededRandom, time_scale: float) -> Workload:
    return Workload(
        clients=rng.between(1, 8),
        keys=rng.pick((10, 10, 20)),
        value_bytes=rng.pick((8, 8, 100, 3_000)),
        think_us=int(time_scale * rng.pick((10_000, 30_000, 100_000))),
        back_off_us=int(time_scale * rng.pick((50_000, 400_000))),
        timeout_us=int(time_scale * rng.pick((500_000, 3_000_000))),
        loss=rng.pick((0.0, 0.02)),
        renewal=rng.pick((0.0, 0.02, 0.2)),
    )


def _limits(rng: SeededRandom, time_scale: float) -> Limits:
    return Limits(
        append_bytes=rng.pick((1_000, 256 * 1024)),
        inflight_count=rng.pick((1, 4, 64)),
        commit_count=rng.pick((3, 4096)),
        trailing_count=rng.pick((0, 20, 5_000)),
        disk_stall_us=int(time_scale * rng.pick((200_000, 2_000_000))),
    )


def _priorities(rng: SeededRandom, boards: int) -> tuple[tuple[int, int], ...]:
    if rng.happens(0.7):
        return ()
    return tuple((node_id, rng.below(3)) for node_id in range(1, boards + 1))


def _settings(rng: SeededRandom) -> MachineSettings:
    """Draw limits for sessions: mostly the default, sometimes so low that sessions are evicted."""
    return MachineSettings(
        session_limit=rng.pick((4096, 4096, 10)), session_window=rng.pick((1024, 2))
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class PlanOverrides:
    """Changes to a plan: kinds of faults to leave out, and numbers, of which 0 changes nothing.

    With `coordination`, the clients use watches, leases, locks and transactions. With `recovery`
    they do so too, and an operator restores backups and recovers the cluster. With `progress`,
    links are narrow and nodes slow. With `compare`, the replicas are compared.
    """

    without: tuple[str, ...] = ()
    boards: int = 0
    clients: int = 0
    faults_us: int = 0
    coordination: bool = False
    recovery: bool = False
    progress: bool = False
    compare: bool = False

    def apply(self, plan: SimulationPlan) -> SimulationPlan:
        """Return the changed plan. Raises UsageError for values that no cluster can have."""
        if self.compare:
            if self.recovery or self.progress:
                raise UsageError("--compare cannot be combined with --recovery or --progress")
            if self.boards in (1, 2):
                raise UsageError("--compare needs at least 3 boards, so that a majority is equal")
            plan = with_comparison(plan.seed)
        elif self.progress:
            if self.recovery:
                raise UsageError("--progress cannot be combined with --recovery")
            if self.boards in (1, 2):
                raise UsageError("--progress needs at least 3 boards, so that one may fail")
            make = with_progress_and_coordination if self.coordination else with_progress
            plan = make(plan.seed)
        elif self.recovery:
            plan = with_recovery(plan.seed)
        elif self.coordination:
            plan = with_coordination(plan)
        plan = plan.without(self.without)
        if self.boards:
            if self.boards > LARGEST_CLUSTER:
                raise UsageError(f"a cluster has 1 to {LARGEST_CLUSTER} boards, not {self.boards}")
            sync_us = plan.sync_us * LARGEST_CLUSTER
            plan = replace(plan, boards=self.boards, sync_us=sync_us)
        if self.clients:
            plan = replace(plan, workload=replace(plan.workload, clients=self.clients))
        if self.faults_us:
            plan = replace(plan, faults_us=self.faults_us)
        return plan

    def options(self) -> str:
        """Return the options of `raftpi sim` for these changes, each preceded by a space."""
        options = " --coordination" if self.coordination else ""
        options += " --recovery" if self.recovery else ""
        options += " --progress" if self.progress else ""
        options += " --compare" if self.compare else ""
        options += f" --without {','.join(self.without)}" if self.without else ""
        options += f" --boards {self.boards}" if self.boards else ""
        options += f" --clients {self.clients}" if self.clients else ""
        options += f" --faults {plain_number(self.faults_us / SECOND_US)}" if self.faults_us else ""
        return options


def command_for(seed: int, adjustment: PlanOverrides) -> str:
    """Return the command that repeats a run."""
    return f"raftpi sim --seed {seed}{adjustment.options()}"
