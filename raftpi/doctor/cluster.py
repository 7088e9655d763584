"""The health of the cluster, as `raftpi status --check` finds it, among the results of a board."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace

from raftpi import __version__
from raftpi.config.file import Config
from raftpi.doctor.finding import CheckResult, Severity, advice, ok, problem, unknown
from raftpi.doctor.network import ClusterSurvey
from raftpi.doctor.own_address import ADDRESS_NAME
from raftpi.doctor.restore import RESTORE_NAME
from raftpi.health.cluster_health import assess
from raftpi.health.leader import leader_with_quorum
from raftpi.health.problem import Problem
from raftpi.health.problem_kinds import Kind, Level
from raftpi.system.wording import join_names

CLUSTER_NAME, MORE_NAME = "cluster", "cluster, also"
IN_USE_NAME = "timing in use"
MORE_VOTERS = "unless this is intended, add boards to the inventory, and run `make boards`"
KEY_REMEDY = "run this with sudo, or name a key in RAFTPI_KEY"


def judge_cluster(
    config: Config,
    survey: ClusterSurvey,
    shown: Sequence[CheckResult] = (),
    stopped_units: Sequence[str] = (),
) -> list[CheckResult]:
    """Return the problems of the cluster, except those that the results in `shown` report.

    Only the first and most serious result has the name "cluster", by which programs look it up.
    The advice to start the daemon also names `stopped_units`.
    """
    if survey.error and not survey.may_ask_all:
        return [unknown(CLUSTER_NAME, survey.error, KEY_REMEDY)]
    start_daemon = _daemon_remedy(shown, stopped_units)
    if survey.error or not survey.statuses:
        return [problem(CLUSTER_NAME, survey.error or "no node answers", start_daemon)]
    health = assess([*survey.statuses, *survey.offline])
    results = [*_health(config, survey, health.problems, shown, start_daemon), *_versions(survey)]
    results.sort(key=lambda result: result.severity is not Severity.PROBLEM)
    first, *more = results or [_healthy(config, survey)]
    more += [advice(MORE_NAME, note, MORE_VOTERS) for note in health.notes]
    return [first, *(replace(result, name=MORE_NAME) for result in more)]


def _health(
    config: Config,
    survey: ClusterSurvey,
    problems: Sequence[Problem],
    shown: Sequence[CheckResult],
    start_daemon: str,
) -> Iterator[CheckResult]:
    name = config.me.name
    own = next((status for status in survey.statuses if status.id == config.me.id), None)
    if own is None:
        problems = [one for one in problems if one.id != Kind.SILENT.id(name)]
        text = f"the daemon of this board ({name}) does not answer"
        yield problem(CLUSTER_NAME, text, start_daemon)
    elif not survey.may_ask_all and len(survey.statuses) < len(config.members):
        problems = [one for one in problems if not one.row.needs_all]
        text = f"{name} has {'a' if own.leader else 'no'} leader; "
        text += "the others cannot be asked without a client key"
        remedy = KEY_REMEDY
        yield (unknown if own.leader else problem)(CLUSTER_NAME, text, remedy)
    checks = [_reporting_check(one, name, shown) for one in problems]
    for one, check in zip(problems, checks, strict=True):
        if not check:
            result = advice if one.row.level is Level.ADVICE else problem
            yield result(CLUSTER_NAME, one.reason, _remedy(one, survey))
    if checks and all(checks):
        names = join_names(f"`{check}`" for check in dict.fromkeys(checks))
        yield advice(CLUSTER_NAME, "needs attention", f"see {names}")


def _daemon_remedy(shown: Sequence[CheckResult], stopped_units: Sequence[str]) -> str:
    if any(result.name == RESTORE_NAME for result in shown):
        return f"see `{RESTORE_NAME}`"
    advised = {result.name for result in shown if result.severity is Severity.ADVICE}
    if ADDRESS_NAME in advised:
        return f"see `{ADDRESS_NAME}`"
    # What has stopped the daemon, such as a mistake in raftpi.toml, has often stopped these too.
    units = " ".join(["raftpi", *stopped_units])
    return f"sudo systemctl start {units}; the reason is in the journal: journalctl -u raftpi"


def _reporting_check(found: Problem, board: str, shown: Sequence[CheckResult]) -> str:
    """Return the name of the result that reports this problem at least as seriously, or ""."""
    name = found.row.doctor_check
    if name is None or found.subject not in ("", board):
        return ""
    severities = {result.severity for result in shown if result.name == name}
    is_advised = found.row.level is Level.ADVICE and Severity.ADVICE in severities
    return name if is_advised or Severity.PROBLEM in severities else ""


def _remedy(found: Problem, survey: ClusterSurvey) -> str:
    # The check `reach` knows better why a member does not answer.
    if found.kind is Kind.NO_LEADER and survey.offline:
        return "see `reach`. If only this board is cut off, the others may still have a leader"
    if any(found.id == Kind.SILENT.id(member.name) for member in survey.offline):
        return "see `reach`. If that is ok, compare the keys: `raftpi keys show /etc/raftpi`"
    return found.remedy


def _versions(survey: ClusterSurvey) -> Iterator[CheckResult]:
    if versions := {status.version for status in survey.statuses} - {__version__, ""}:
        others = sorted(versions, key=lambda one: [int(part) for part in re.findall(r"\d+", one)])
        text = f"this is raftpi {__version__}, but some run raftpi {', '.join(others)}"
        remedy = "install the same version on every board, one after the other"
        yield advice(CLUSTER_NAME, text, remedy)


def _healthy(config: Config, survey: ClusterSurvey) -> CheckResult:
    text = f"healthy: {len(survey.statuses)} of {len(config.members)} members answer"
    leader = leader_with_quorum(survey.statuses)
    return ok(CLUSTER_NAME, f"{text}, the leader is {leader.name}" if leader else text)
