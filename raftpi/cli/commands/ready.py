"""The command `ready`: whether the node of this board is ready, by exit code."""

import os
from argparse import Namespace
from contextlib import closing

from raftpi.cli.output import print_json, print_line
from raftpi.client.tools.cluster_monitor import StatusFeeds
from raftpi.config.file import Config, load_config
from raftpi.errors import RaftpiError
from raftpi.health.readiness import why_not_ready
from raftpi.status import NodeStatus
from raftpi.system import clock
from raftpi.system.durations import LONGEST_POLL_S

TIMEOUT_S = 1.0


def ready(arguments: Namespace) -> int:
    """Print one line, and return 0 or 1. Docker's HEALTHCHECK allows no other exit code."""
    try:
        config = load_config(arguments.config)
        reason = why_not_ready(_own_status(config, arguments.timeout or TIMEOUT_S))
    except RaftpiError as error:
        reason = "; ".join(str(error).splitlines())
    if arguments.json:
        print_json({"ready": not reason, "reason": reason})
    else:
        print_line(f"not ready: {reason}" if reason else "ready")
    return 1 if reason else 0


def _own_status(config: Config, timeout_s: float) -> NodeStatus | None:
    """Return the next status that the daemon publishes, or None if none comes in time.

    Raises RaftpiError if its Unix socket cannot be used.
    """
    path = config.node.runtime / "status.sock"
    if not os.access(path, os.R_OK | os.W_OK):
        raise RaftpiError(f"cannot open {path}: the daemon does not run, or you lack permission")
    deadline_us = clock.now_us() + timeout_s * 1e6
    with closing(StatusFeeds({config.node.id: f"ipc://{path}"})) as feeds:
        while not (statuses := feeds.read()) and (left_us := deadline_us - clock.now_us()) > 0:
            feeds.wait(min(left_us / 1e6, LONGEST_POLL_S))
    return statuses.get(config.node.id)
