"""The mark that `make boards-restore` keeps on a board until it has finished (docs/FORMAT.md)."""

import os
from pathlib import Path

from raftpi.config.environment import DEFAULT_PATH
from raftpi.health.problem_kinds import Kind
from raftpi.status import ProblemStatus

MARK = "/opt/raftpi/restoring"
# It names no board, so that the verdict has one line for all of them.
UNFINISHED = ProblemStatus(
    id=Kind.RESTORE_UNFINISHED.id(),
    reason="a restore is not finished, so boards, services, backups and notifications may be off",
    remedy="unless it still runs, repeat the same `make boards-restore` command. If the cluster "
    "already has the right keys, `make boards` finishes it too",
)
FOUNDING_REFUSAL = (
    "a restore is not finished, and no node with data answers. This node starts no empty cluster: "
    "repeat the same `make boards-restore` command"
)


def is_marked(config_path: str | Path) -> bool:
    """Return whether this is the configuration of a board whose restore is not finished.

    Other nodes on that board, such as a practice cluster, are not part of the restore.
    """
    path = os.path.abspath(config_path)  # noqa: PTH100  # the file may be a link
    return path.endswith(DEFAULT_PATH) and os.path.lexists(path.removesuffix(DEFAULT_PATH) + MARK)
