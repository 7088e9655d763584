"""The health of the cluster, as `raftpi status --check` finds it, among the results of a board."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from raftpi import __version__
from raftpi.config.file import Config
from raftpi.doctor import access, backups, disk
from raftpi.doctor.finding import CheckResult, Severity, advice, ok, problem, unknown
from raftpi.doctor.network import ClusterSurvey
from raftpi.doctor.software import CONFIGURATION_NAME
from raftpi.health.access import KEYS, RIGHTS, TOKENS
from raftpi.health.cluster_health import NO_LEADER, assess
from raftpi.health.leader import leader_with_quorum
from raftpi.health.problem import Problem

CLUSTER_NAME, MORE_NAME = "cluster", "cluster, also"
IN_USE_NAME = "timing in use"
DAEMON_REMEDY = "sudo systemctl start raftpi; the reason is in the journal: journalctl -u raftpi"

# These kinds of problems must not fail a script that runs `doctor` after a restart or a repair.
ADVICE_KINDS = {
    *("elections", "crashes", "recurring"),  # they describe the past
    *("no_vote", "lag", "quorum_at_risk", "backup_old", "comparison_old"),  # they often just end
    *("timing", TOKENS, "injected_faults", "disk_wear"),  # they may be intended
}
# These kinds also arise if the other members are well, but cannot be asked.
KINDS_THAT_NEED_ALL = {"silent", "leader_unreached", NO_LEADER, "backup_old", "comparison_old"}
# The checks of this board that find the same problems.
CHECK_OF_KIND = {
    "config_invalid": CONFIGURATION_NAME,
    "disk_space": disk.SPACE_NAME,
    "disk_slow": disk.SYNCS_NAME,
    "timing": IN_USE_NAME,
    **dict.fromkeys(("disk_read_only", "disk_damage", "data_in_memory"), disk.HEALTH_NAME),
    **dict.fromkeys(("backup_failed", "backup_old"), backups.NAME),
    **dict.fromkeys((KEYS, RIGHTS, TOKENS), access.NAME),
}


def judge_cluster(
    config: Config, survey: ClusterSurvey, shown: Sequence[CheckResult] = ()
) -> list[CheckResult]:
    """Return the problems of the cluster, except those that the results in `shown` report.

    Only the first and most serious result has the name "cluster", by which programs look it up.
    """
    if survey.error and not survey.may_ask_all:
        return [unknown(CLUSTER_NAME, survey.error, "run this with sudo")]
    if survey.error or not survey.statuses:
        return [problem(CLUSTER_NAME, survey.error or "no node answers", DAEMON_REMEDY)]
    results = [*_health(config, survey, shown), *_versions(survey)]
    results.sort(key=lambda result: result.severity is not Severity.PROBLEM)
    first, *more = results or [_healthy(config, survey)]
    return [first, *(replace(result, name=MORE_NAME) for result in more)]


def _health(
    config: Config, survey: ClusterSurvey, shown: Sequence[CheckResult]
) -> Iterator[CheckResult]:
    name = config.me.name
    own = next((status for status in survey.statuses if status.id == config.me.id), None)
    problems = list(assess([*survey.statuses, *survey.offline]).problems)
    if own is None:
        problems = [one for one in problems if one.id != f"silent:{name}"]
        text = f"the daemon of this board ({name}) does not answer"
        yield problem(CLUSTER_NAME, text, DAEMON_REMEDY)
    elif not survey.may_ask_all and len(survey.statuses) < len(config.members):
        problems = [one for one in problems if one.kind not in KINDS_THAT_NEED_ALL]
        text = f"{name} has {'a' if own.leader else 'no'} leader; "
        text += "the others cannot be asked without a client key"
        remedy = "run this with sudo, or name a key in RAFTPI_KEY"
        yield (unknown if own.leader else problem)(CLUSTER_NAME, text, remedy)
    checks = [_reporting_check(one, name, shown) for one in problems]
    for one, check in zip(problems, checks, strict=True):
        if not check:
            result = advice if one.kind in ADVICE_KINDS else problem
            yield result(CLUSTER_NAME, one.reason, _remedy(one, survey))
    if checks and all(checks):
        names = " and ".join(f"`{check}`" for check in dict.fromkeys(checks))
        yield advice(CLUSTER_NAME, "needs attention", f"see {names}")


def _reporting_check(found: Problem, board: str, shown: Sequence[CheckResult]) -> str:
    """Return the name of the result that reports this problem at least as seriously, or ""."""
    if found.id not in (found.kind, f"{found.kind}:{board}"):
        return ""
    name = CHECK_OF_KIND.get(found.kind, "")
    severities = {result.severity for result in shown if result.name == name}
    is_advised = found.kind in ADVICE_KINDS and Severity.ADVICE in severities
    return name if is_advised or Severity.PROBLEM in severities else ""


def _remedy(found: Problem, survey: ClusterSurvey) -> str:
    # The check `reach` knows better why a member does not answer.
    if found.id == NO_LEADER and survey.offline:
        return "see `reach`. If only this board is cut off, the others may still have a leader"
    if any(found.id == f"silent:{member.name}" for member in survey.offline):
        return "see `reach`. If that is ok, compare the keys: `raftpi keys show /etc/raftpi`"
    return found.remedy


def _versions(survey: ClusterSurvey) -> Iterator[CheckResult]:
    if others := sorted({status.version for status in survey.statuses} - {__version__, ""}):
        text = f"this is raftpi {__version__}, but some run raftpi {', '.join(others)}"
        remedy = "install the same version on every board, one after the other"
        yield advice(CLUSTER_NAME, text, remedy)


def _healthy(config: Config, survey: ClusterSurvey) -> CheckResult:
    text = f"healthy: {len(survey.statuses)} of {len(config.members)} members answer"
    leader = leader_with_quorum(survey.statuses)
    return ok(CLUSTER_NAME, f"{text}, the leader is {leader.name}" if leader else text)
