"""The command `notify`: the run of raftpi-notify.timer, or a test message."""

import fcntl
import os
from argparse import Namespace
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

from raftpi.cli.connection import SURVEY_TIMEOUT_S, open_client, survey
from raftpi.cli.device_problems import device_problems
from raftpi.cli.output import print_line, print_note
from raftpi.client.find_cluster import ClusterEndpoints, from_config
from raftpi.client.tools.comparison import compare_replicas
from raftpi.config.environment import DEFAULT_PATH
from raftpi.config.file import Config, load_config
from raftpi.config.report_file import SERVICE_RUNTIME, report_path, settings_path
from raftpi.errors import ConfigurationError, RaftpiError
from raftpi.health.entries import NO_ENTRIES
from raftpi.health.problem import Problem
from raftpi.health.replicas import Comparison
from raftpi.notify.check import Check
from raftpi.notify.delivery import failures, send_heartbeat, send_message
from raftpi.notify.settings import check_private, read_settings
from raftpi.notify.state import tested_path
from raftpi.one_board import FILE_NAME
from raftpi.status import ReportStatus
from raftpi.system.durable_file import replace_file

LAST_VALID = Path(f"{SERVICE_RUNTIME}-notify/last-valid.toml")
WEBHOOK_HINT = (
    "a webhook of Home Assistant drops plain text. In place of the URL, set the command "
    "`curl -fsS --data-urlencode message@- URL`"
)
SANDBOX_HINT = (
    ". On a board the command runs in a sandbox, in which msmtp and s-nail can send mail, but "
    "bsd-mailx cannot: see docs/MONITORING.md"
)


def notify(arguments: Namespace) -> int:
    """Print only what was sent. Raises RaftpiError if the check or a delivery has failed."""
    if arguments.validate is not None:
        if not Path(arguments.validate).is_file():
            raise ConfigurationError(f"{arguments.validate}: no such file")
        read_settings(Path(arguments.validate))
        return 0
    is_board = os.path.realpath(arguments.config) == os.path.realpath(DEFAULT_PATH)
    if arguments.test and is_board and (code := _test_in_unit()) is not None:
        return code
    config, source = _load(arguments.config, is_board)
    settings = settings_path(arguments.config)
    _leave_root(settings, Path(config.node.data))
    if arguments.test:
        return _test(settings, config)
    if is_board and source == arguments.config:
        with suppress(OSError):  # only the service has this directory
            replace_file(LAST_VALID, Path(source).read_bytes())
    cluster = partial(from_config, arguments.config, copy=source)
    lock_path = report_path(config).with_name("lock")
    lock_path.parent.mkdir(exist_ok=True)
    with lock_path.open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        entries_path = settings.with_name(FILE_NAME)
        check = Check(
            config,
            settings,
            lambda: survey(cluster(), None),
            partial(_stored_problems, cluster, config, entries_path),
            unit_problems=partial(_unit_problems, config, entries_path) if is_board else list,
            entries_report=partial(_entries_report, entries_path),
        )
        report = check.run(lambda: _compare(cluster()))
    for text in check.sent:
        print_line(text)
    if report.delivery_failure:
        raise RaftpiError(f"cannot deliver to {report.delivery_failure}")
    if report.check_failure:
        raise RaftpiError(report.check_failure)
    return 0


def _load(path: str, is_board: bool) -> tuple[Config, str]:
    """Return the configuration and its file. A mistake in it must not silence its own warning."""
    try:
        return load_config(path), path
    except ConfigurationError:
        # root must not follow a file that the user raftpi can write.
        if not (is_board and os.geteuid() and os.access(LAST_VALID, os.R_OK)):
            raise
        return load_config(str(LAST_VALID)), str(LAST_VALID)


def _stored_problems(
    find: Callable[[], ClusterEndpoints], config: Config, path: Path
) -> list[Problem]:
    """Return the problems of services, jobs and followed files, which the keys show."""
    cluster = find()
    problems = []
    with open_client(cluster.endpoints, SURVEY_TIMEOUT_S, cluster.key) as client:
        if path.exists():
            from raftpi.one_board.report.problems import entry_problems

            problems += entry_problems(client, config, path)
        with suppress(RaftpiError):  # other problems say why the cluster does not answer
            problems += device_problems(client)
    return problems


def _unit_problems(config: Config, path: Path) -> list[Problem]:
    if not path.exists():
        return []
    from raftpi.one_board.report.comparison import unit_problems

    return unit_problems(path, config.me.name)


def _entries_report(path: Path) -> ReportStatus:
    if not path.exists():
        return ReportStatus(entries_digest=NO_ENTRIES)
    from raftpi.one_board.report.comparison import entries_report

    return entries_report(path)


def _compare(cluster: ClusterEndpoints) -> Comparison:
    with open_client(cluster.endpoints, SURVEY_TIMEOUT_S, cluster.key) as client:
        return compare_replicas(client)


def _test_in_unit() -> int | None:
    """Run the test as the timer would, and return its exit code, or None if that is impossible."""
    from raftpi.notify.unit_copy import TIMER, installed_unit, is_timer_stopped, run_test

    if is_timer_stopped():
        print_note(f"no real message is sent, because {TIMER} is stopped or its service is masked")
    if unit := installed_unit():
        if os.geteuid() == 0:
            return run_test(unit)
        print_note("only as root does this test run in the sandbox of the real messages")
    return None


def _test(path: Path, config: Config) -> int:
    settings = read_settings(path)
    check_private(path)
    results = send_message(settings, f"Test message from raftpi on {config.me.name}.")
    results |= send_heartbeat(settings)
    if not results:
        raise ConfigurationError(
            f"there is no destination: set raftpi_notify_url in the inventory, or url in {path}"
        )
    for setting, failure in results.items():
        if not failure:
            print_line(f"{setting}: delivered")
    if "/api/webhook/" in settings.url:
        print_note(WEBHOOK_HINT)
    if failure := failures(results):
        raise RaftpiError(
            f"cannot deliver to {failure}{SANDBOX_HINT * bool(results.get('command'))}"
        )
    with suppress(OSError):  # without the directory, no delivery waits
        tested_path(config).touch()
    return 0


def _leave_root(settings: Path, data: Path) -> None:
    """Become the timer's user for good: it can edit the command, and must own the new files."""
    for path in (data, settings):
        if os.geteuid() == 0 and path.exists() and (owner := path.stat()).st_uid:
            os.setgroups([])
            os.setgid(owner.st_gid)
            os.setuid(owner.st_uid)
