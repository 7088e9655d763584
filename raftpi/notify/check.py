"""One run of the timer: check the cluster, send what is due, and compare the replicas."""

import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import replace
from pathlib import Path

from raftpi.config.file import Config
from raftpi.config.report_file import Report, report_path, write_report
from raftpi.errors import ConfigurationError, RaftpiError
from raftpi.health.cluster_health import ClusterHealth, assess, without_removed
from raftpi.health.problem import Problem
from raftpi.health.replicas import Comparison
from raftpi.notify.delivery import failures, send_heartbeat, send_message
from raftpi.notify.settings import Settings, check_private, read_settings
from raftpi.notify.state import load_state, save_state
from raftpi.status import NodeStatus, Offline, ReportStatus
from raftpi.system import clock

PERIOD_S = 120


def now_s() -> tuple[float, float]:
    """Return the uptime and the wall clock."""
    return clock.now_us() / 1e6, time.time()  # noqa: TID251  # days must outlast a restart


class Check:
    """One run on one board. `sent` has the texts that it has delivered."""

    def __init__(
        self,
        config: Config,
        settings_path: Path,
        survey: Callable[[], Sequence[NodeStatus | Offline]],
    ) -> None:
        self.sent: list[str] = []
        self._config, self._survey = config, survey
        self._state = load_state(config, now_s()[0])
        self._settings = Settings()
        self._check_failure = self._delivery_failure = ""
        try:
            self._settings = read_settings(settings_path)
            check_private(settings_path)
        except ConfigurationError as error:
            self._check_failure = str(error)

    def run(self, compare: Callable[[], Comparison]) -> ReportStatus:
        """Do all that is due, and return the report. Raises OSError if that cannot be written."""
        found = self._notify()
        statuses = [one for one in found if isinstance(one, NodeStatus)]
        own_id, (uptime_s, wall_s) = self._config.node.id, now_s()
        reports = {one.id: one.report for one in statuses if one.id != own_id}
        ages_s = [one.compared_us_ago / 1e6 for one in reports.values() if one.compared_us_ago >= 0]
        rank = sum(n < own_id and one.written_us_ago >= 0 for n, one in reports.items())
        comparisons = self._state.comparisons
        # A missing board is a problem already, and would only make the comparison fail.
        is_whole = 0 < len(found) == sum(bool(one.leader) for one in statuses)
        if is_whole and comparisons.begin(ages_s, rank=rank, uptime_s=uptime_s, wall_s=wall_s):
            self._save()
            # Much data takes many minutes, and the timer starts no second run meanwhile.
            with ThreadPoolExecutor(1) as pool:
                result = pool.submit(compare)
                while wait([result], PERIOD_S).not_done:
                    self._notify()
                    self._save()
            comparisons.finish(result.result(), now_s()[1])
        return self._save()

    def _notify(self) -> Sequence[NodeStatus | Offline]:
        """Send the message and the heartbeat that are due, and return the survey."""
        try:
            found = without_removed(self._survey())
            health = assess([_without_delivery_failure(one) for one in found])
        except RaftpiError as error:
            found, name, self._check_failure = [], self._config.me.name, str(error)
            reason = f"{name} cannot check the cluster: {error}"
            remedy = "run `sudo raftpi doctor` there"
            health = ClusterHealth((Problem(f"check_failed:{name}", reason, remedy),))
        statuses = [one for one in found if isinstance(one, NodeStatus)]
        self._delivery_failure = self._send(health, statuses) if self._settings.can_send else ""
        if health.is_healthy and not self._delivery_failure and not self._check_failure:
            self._delivery_failure = failures(send_heartbeat(self._settings))
        return found

    def _send(self, health: ClusterHealth, statuses: list[NodeStatus]) -> str:
        """Send a message if one is due. Return the failure, or ""."""
        own_id, schedule = self._config.node.id, self._state.schedule
        others = {one.id: one.report for one in statuses if one.id != own_id}
        # Without its daemon, a board cannot show the others what it has sent, so it comes last.
        is_last = len(others) == len(statuses)
        uptime_s, wall_s = now_s()
        message = schedule.step(
            {one.id for one in health.problems},
            [(one.message_number, one.message_digest) for one in others.values()],
            rank=sum(one.can_send and (is_last or n < own_id) for n, one in others.items()),
            uptime_s=uptime_s,
            wall_s=wall_s,
        )
        if message is None:
            return ""
        text = f"{health.text()}\nSent by raftpi on {self._config.me.name}."
        if not (failure := failures(send_message(self._settings, text))):
            schedule.delivered(message)
            self.sent.append(text)
        return failure

    def _save(self) -> ReportStatus:
        try:
            save_state(self._config, self._state, now_s()[0])
        except OSError as error:
            self._check_failure = f"cannot write {error.filename}: {error.strerror}"
        comparisons, message = self._state.comparisons, self._state.schedule.last
        report = ReportStatus(
            differing=tuple(f"{one:016x}" for one in comparisons.last.differing),
            has_majority=comparisons.last.has_majority,
            check_failure=self._check_failure or comparisons.failure,
            delivery_failure=self._delivery_failure,
            can_send=self._settings.can_send,
            message_number=message.number,
            message_digest=message.digest,
        )
        write_report(report_path(self._config), Report(report, comparisons.last.wall_s))
        return report


def _without_delivery_failure(one: NodeStatus | Offline) -> NodeStatus | Offline:
    # Otherwise one failed heartbeat would stop those of all boards, and cause two messages.
    if isinstance(one, Offline):
        return one
    return replace(one, report=replace(one.report, delivery_failure=""))
