"""The command `notify`: the run of raftpi-notify.timer, or a test message."""

import fcntl
import os
from argparse import Namespace
from pathlib import Path

from raftpi.cli.connection import SURVEY_TIMEOUT_S, open_client, survey
from raftpi.cli.output import print_line
from raftpi.client.find_cluster import from_config
from raftpi.client.tools.comparison import compare_replicas
from raftpi.config.file import load_config
from raftpi.config.report_file import report_path, settings_path
from raftpi.errors import ConfigurationError, RaftpiError
from raftpi.health.replicas import Comparison
from raftpi.notify.check import Check
from raftpi.notify.delivery import failures, send_heartbeat, send_message
from raftpi.notify.settings import check_private, read_settings


def notify(arguments: Namespace) -> int:
    """Print only what was sent. Raises RaftpiError if the check or a delivery has failed."""
    if arguments.validate is not None:
        if not Path(arguments.validate).is_file():
            raise ConfigurationError(f"{arguments.validate}: no such file")
        read_settings(Path(arguments.validate))
        return 0
    config = load_config(arguments.config)
    settings = settings_path(arguments.config)
    _leave_root(settings, Path(config.node.data))
    if arguments.test:
        return _test(settings, config.me.name)
    lock_path = report_path(config).with_name("lock")
    lock_path.parent.mkdir(exist_ok=True)
    with lock_path.open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        check = Check(config, settings, lambda: survey(from_config(arguments.config), None))
        report = check.run(lambda: _compare(arguments.config))
    for text in check.sent:
        print_line(text)
    if report.delivery_failure:
        raise RaftpiError(f"cannot deliver to {report.delivery_failure}")
    if report.check_failure:
        raise RaftpiError(report.check_failure)
    return 0


def _compare(config_path: str) -> Comparison:
    cluster = from_config(config_path)
    with open_client(cluster.endpoints, SURVEY_TIMEOUT_S, cluster.key) as client:
        return compare_replicas(client)


def _test(path: Path, name: str) -> int:
    settings = read_settings(path)
    check_private(path)
    results = send_message(settings, f"Test message from raftpi on {name}.")
    results |= send_heartbeat(settings)
    if not results:
        raise ConfigurationError(
            f"there is no destination: set raftpi_notify_url in the inventory, or url in {path}"
        )
    for setting, failure in results.items():
        if not failure:
            print_line(f"{setting}: delivered")
    if failure := failures(results):
        raise RaftpiError(f"cannot deliver to {failure}")
    return 0


def _leave_root(settings: Path, data: Path) -> None:
    """Become the timer's user for good: it can edit the command, and must own the new files."""
    for path in (data, settings):
        if os.geteuid() == 0 and path.exists() and (owner := path.stat()).st_uid:
            os.setgroups([])
            os.setgid(owner.st_gid)
            os.setuid(owner.st_uid)
