"""The devices that lack the newest keys of their followed files, as problems of the cluster."""

import os
from typing import TYPE_CHECKING

from raftpi.cli.device_reports import read_reports
from raftpi.cli.output import shown
from raftpi.cli.shell_word import shell_word
from raftpi.coordination import DEVICES_PREFIX
from raftpi.health.problem import Problem
from raftpi.health.problem_kinds import Kind

if TYPE_CHECKING:
    from raftpi.client import Client


def device_problems(client: "Client") -> list[Problem]:
    """Return a problem for each host that has failed or stayed silent. See `read_reports`.

    It names only the host, because every client may read the status.
    """
    reports = read_reports(client)
    silent = {one.host for one in reports if one.report.missed}
    failed = {one.host for one in reports if one.report.failure}
    return [_problem(host, is_silent=host in silent) for host in sorted(silent | failed)]


def _problem(host: bytes, *, is_silent: bool) -> Problem:
    name = shown(host)
    command = f"`raftpi list {shell_word(os.fsdecode(DEVICES_PREFIX + host + b'/'))}`"
    if is_silent:
        reason = f"{name} has not confirmed an import"
        remedy = (
            f"start its `raftpi watch`. If that is gone for good, delete its key, which {command} "
            "shows"
        )
    else:
        reason = f"{name} has not applied its followed files"
        remedy = f"{command} shows why. Correct the keys or the device, or revert the keys"
    return Problem(Kind.FILES_BEHIND.id(name), reason, remedy)
