"""Run all checks of `raftpi doctor`, and find the fastest timing profile that suits the board."""

import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from raftpi.config.file import Config
from raftpi.doctor.access import check_access
from raftpi.doctor.backups import check_backups
from raftpi.doctor.cluster import IN_USE_NAME, judge_cluster
from raftpi.doctor.dashboard import check_dashboard
from raftpi.doctor.disk import Latencies, check_health, check_set_aside, check_space, check_syncs
from raftpi.doctor.finding import CheckResult, HostSystem, Severity, advice, ok, problem, unknown
from raftpi.doctor.hardware import (
    SLOW_US,
    check_clock,
    check_gpio,
    check_power,
    check_watchdog,
    judge_processor,
    measure_processor_us,
)
from raftpi.doctor.network import (
    ClusterSurvey,
    ConnectResult,
    ask_members,
    check_host_names,
    check_wifi,
    endpoints_to_reach,
    find_causes,
    interfaces_to,
    judge_peers,
    proven_hints,
    reach_all,
    wifi_interfaces,
    worst_delay_us,
)
from raftpi.doctor.own_address import check_own_address, check_own_host_name
from raftpi.doctor.restore import check_restore
from raftpi.doctor.software import check_configuration, check_journal, check_keys, check_packages
from raftpi.doctor.strip import check_strip
from raftpi.doctor.units import stopped_units
from raftpi.formats.units import shown_duration
from raftpi.health.timings import timing_problems
from raftpi.raft.configuration import PROFILES, Timing
from raftpi.status import NodeStatus


@dataclass(frozen=True, slots=True, kw_only=True)
class NetworkFacts:
    """The results of the network checks; empty without a valid configuration."""

    reached: dict[str, ConnectResult]
    survey: ClusterSurvey
    interfaces: frozenset[str]

    @property
    def round_trip_us(self) -> int:
        """The longest round trip: of a TCP connection, or of a message according to the leader."""
        times_us = [t for reach in self.reached.values() for t in reach.round_trips_us]
        return max([*times_us, worst_delay_us(self.survey), 0])


def examine(config_path: Path, board: HostSystem) -> list[CheckResult]:
    """Run all checks; this takes less than ten seconds."""
    result, config = check_configuration(config_path)
    results = [result, *check_restore(config_path), check_packages(board)]
    processor_us = measure_processor_us(_clock_us)
    results.append(judge_processor(processor_us))
    syncs: Latencies | None = None
    network = NetworkFacts(reached={}, survey=ClusterSurvey(), interfaces=frozenset())
    if config is not None:
        data = config.node.data
        sync_result, syncs = check_syncs(data, board, _clock_us)
        network = _check_network(config, config_path, board)
        data_bytes = sum(s.data_bytes for s in network.survey.statuses if s.id == config.me.id)
        space = check_space(data, config.storage.segment_bytes, data_bytes)
        results += [sync_result, space, check_health(data, board), *check_set_aside(data)]
    results += [check_clock(board), *check_wifi(board, network.interfaces), check_power(board)]
    results += [check_watchdog(board), check_journal(board), check_gpio(board)]
    results += check_dashboard(board)
    if config is not None:
        results += check_strip(config, config_path, board)
        results += check_keys(config, config_path, board)
        results += check_host_names(config, board)
        results += check_own_address(config, board)
        results += check_own_host_name(config, board)
        causes = find_causes(config, network.reached, network.survey.hints)
        results += judge_peers(config, network.reached, causes)
        results += check_access(config, network.survey.statuses)
        if config.backup.directory is not None:
            own = (s.cluster_id for s in network.survey.statuses if s.id == config.me.id)
            results.append(check_backups(config.backup.directory, next(own, 0), time.time()))
        measured = Measured(
            syncs=syncs,
            round_trip_us=network.round_trip_us,
            processor_us=processor_us,
            over_wifi=bool(network.interfaces & set(wifi_interfaces(board))),
        )
        results += compare_timings(config, network.survey.statuses)
        in_use = next((s.timing for s in network.survey.statuses if s.id == config.me.id), "")
        results.append(judge_timing(config.cluster.timing_name, in_use, measured))
        results += judge_cluster(config, network.survey, results, stopped_units(board))
    return results


def problem_count(results: list[CheckResult]) -> int:
    """Return the number of problems."""
    return sum(result.severity is Severity.PROBLEM for result in results)


def _check_network(config: Config, config_path: Path, board: HostSystem) -> NetworkFacts:
    survey = ask_members(config, config_path, board)
    reached = reach_all(endpoints_to_reach(config), proven_hints(config, survey))
    addresses = [reach.address for reach in reached.values() if reach.address]
    return NetworkFacts(
        reached=reached,
        survey=survey,
        interfaces=interfaces_to(addresses, board),
    )


def _clock_us() -> int:
    return time.perf_counter_ns() // 1000


# --- timing ---------------------------------------------------------------------------------

TIMING_NAME = "timing"
# Wi-Fi loses single frames and pauses for scans. With a shorter election timeout, each such pause
# would start an election.
WIFI_ELECTION_MIN_US = 1_000_000
SYNC_PERCENT = 90


@dataclass(frozen=True, slots=True, kw_only=True)
class Measured:
    """The measured values that decide which timing fits; None or 0 if a value is missing."""

    syncs: Latencies | None
    round_trip_us: int
    processor_us: int
    over_wifi: bool


def misfit(timing: Timing, measured: Measured) -> str:
    """Return why this timing is too fast for the measured values, or "" if it fits.

    An election takes a sync of the candidate, a round trip and a sync of the voter. It must end
    before another node starts the next one. The answer to a heartbeat must arrive before the next
    heartbeat. Every SD card is slow sometimes, so the 90th percentile of the syncs counts: an
    election that fails is repeated.
    """
    sync_us = measured.syncs.percentile_us(SYNC_PERCENT) if measured.syncs else 0
    election_us = 2 * sync_us + measured.round_trip_us
    if election_us > timing.election_min_us:
        return (
            f"an election takes {shown_duration(election_us)} (two syncs and a round trip), "
            f"but must end within {shown_duration(timing.election_min_us)}"
        )
    if measured.round_trip_us > timing.heartbeat_us:
        return (
            f"round trips take up to {shown_duration(measured.round_trip_us)}, longer than the "
            f"heartbeat interval of {shown_duration(timing.heartbeat_us)}"
        )
    if measured.over_wifi and timing.election_min_us < WIFI_ELECTION_MIN_US:
        return "Wi-Fi is used, which sometimes pauses for longer than the election timeout"
    if measured.processor_us > SLOW_US and timing != _SLOWEST:
        return "the processor is too slow"
    return ""


def fitting(measured: Measured) -> str:
    """Return the fastest profile that fits, or "" if none does."""
    for name, timing in _BY_SPEED:
        if not misfit(timing, measured):
            return name
    return ""


def judge_timing(configured: str, in_use: str, measured: Measured) -> CheckResult:
    """Evaluate the profile `in_use` by this node; if that is unknown (""), the configured one."""
    if measured.syncs is None and not measured.round_trip_us:
        return unknown(TIMING_NAME, "nothing could be measured", "see `card, syncs` and `reach`")
    current = in_use or configured
    best = fitting(measured)
    basis = _basis(measured)
    if not best:
        why = misfit(_SLOWEST, measured)
        return problem(
            TIMING_NAME,
            f'even "slow" is too fast: {why}',
            "replace the SD card or repair the network",
        )
    if current not in PROFILES:
        return ok(TIMING_NAME, f'"{current}" is used; "{best}" would fit ({basis})')
    why = misfit(PROFILES[current], measured)
    if why:
        remedy = (
            f"set raftpi_timing: {best} in the inventory and run `make boards`, or set "
            f'timing = "{best}" in [cluster] on every board and restart one after the other'
        )
        return advice(
            TIMING_NAME, f'"{current}" is too fast: {why}; "{best}" fits ({basis})', remedy
        )
    if best == current:
        return ok(TIMING_NAME, f'"{current}" fits ({basis})')
    text = f'"{current}" fits; "{best}" would also fit, with a faster failover ({basis})'
    return ok(TIMING_NAME, text)


def compare_timings(config: Config, statuses: Sequence[NodeStatus]) -> list[CheckResult]:
    """Return advice if the nodes differ in their timing, or do not use that of their files."""
    found = timing_problems(statuses)
    named = config.cluster.timing_name
    own = next((status for status in statuses if status.id == config.me.id), None)
    if own and config.cluster.names_timing and named not in (own.timing, own.configured_timing):
        text = f'the configuration names "{named}", but the daemon still uses "{own.timing}"'
        remedy = "sudo systemctl restart raftpi"
        if config.cluster.lease_reads:
            remedy = f'with lease_reads the timing cannot change: set timing = "{own.timing}"'
        found.append((text, remedy))
    return [advice(IN_USE_NAME, text, remedy) for text, remedy in found]


def _basis(measured: Measured) -> str:
    parts = []
    if measured.syncs:
        sync_us = measured.syncs.percentile_us(SYNC_PERCENT)
        parts.append(f"sync p{SYNC_PERCENT} {shown_duration(sync_us)}")
    if measured.round_trip_us:
        parts.append(f"round trip {shown_duration(measured.round_trip_us)}")
    if measured.over_wifi:
        parts.append("over Wi-Fi")
    return ", ".join(parts)


_BY_SPEED = sorted(PROFILES.items(), key=lambda item: item[1].election_min_us)
_SLOWEST = _BY_SPEED[-1][1]
