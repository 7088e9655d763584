"""Whether the boards that have jobs agree on the local time, by their clocks and time zones."""

from collections.abc import Iterable, Sequence

from raftpi.health.majority import outside_majority
from raftpi.health.problem import Problem
from raftpi.health.problem_kinds import Kind
from raftpi.status import NodeStatus
from raftpi.system.durations import shown_duration

SECOND_US = 1_000_000
# Clocks without internet drift apart, and a job may be this late anyway.
CLOCK_DIFFERENCE_LIMIT_US = 900 * SECOND_US
# A board finds these by its own local time.
JOB_KINDS = (Kind.JOB_FAILED, Kind.JOB_OVERDUE)


def local_time_problems(statuses: Iterable[NodeStatus]) -> list[Problem]:
    """Return a problem for each board whose clock or time zone is not that of a majority."""
    clocks_us = {}
    zones = {}
    for status in sorted(statuses, key=lambda status: status.id):
        report = status.report
        # Without a timer, nothing would replace the report of a single run by hand.
        if report.written_us_ago < 0:
            continue
        if report.written_s is not None:
            clocks_us[status.name] = report.written_s * SECOND_US + report.written_us_ago
        if report.utc_offsets_s:
            zones[status.name] = report.utc_offsets_s
    return [*_clock_problems(clocks_us), *_zone_problems(zones)]


def misled_boards(statuses: Sequence[NodeStatus]) -> set[str]:
    """Return the boards whose findings about jobs do not count, as others know the time better."""
    named = {problem.subject for problem in local_time_problems(statuses)}
    with_jobs = {status.name for status in statuses if status.report.job_names}
    return named if with_jobs - named else set()


def _clock_problems(clocks_us: dict[str, int]) -> Iterable[Problem]:
    for name, others in outside_majority(clocks_us, _do_clocks_differ).items():
        ahead_us = clocks_us[name] - clocks_us[others[0]]
        direction = "ahead of" if ahead_us > 0 else "behind"
        reason = (
            f"the clock of {name} is {shown_duration(abs(ahead_us))} {direction} that of "
            f"{others[0]}, so jobs can run at the wrong time or not at all"
        )
        remedy = "see `timedatectl` there. Give the board a time server, or set its clock"
        yield Problem(Kind.CLOCK_DIFFERS.id(name), reason, remedy)


def _do_clocks_differ(first_us: int, second_us: int) -> bool:
    return abs(first_us - second_us) > CLOCK_DIFFERENCE_LIMIT_US


def _zone_problems(zones: dict[str, tuple[int, ...]]) -> Iterable[Problem]:
    for name, others in outside_majority(zones).items():
        reason = (
            f"the time zone of {name} ({_shown_zone(zones[name])}) differs from that of "
            f"{others[0]} ({_shown_zone(zones[others[0]])}), so jobs can run at the wrong time"
        )
        remedy = (
            "give all boards the same one with `sudo timedatectl set-timezone ZONE`, and wait two "
            "minutes for the next check"
        )
        yield Problem(Kind.TIME_ZONE_DIFFERS.id(name), reason, remedy)


def _shown_zone(offsets_s: tuple[int, ...]) -> str:
    """Return a text like "UTC+1/+2", or "UTC+5.5" for a zone without daylight saving."""
    hours = [f"{offset_s / 3600:+g}" for offset_s in dict.fromkeys(offsets_s)]
    return f"UTC{'/'.join(hours)}"
