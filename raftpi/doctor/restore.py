"""Reports an unfinished restore, also while it keeps the daemon stopped."""

from pathlib import Path

from raftpi.config.restore_mark import UNFINISHED, is_marked
from raftpi.doctor.finding import CheckResult, problem

RESTORE_NAME = "restore"


def check_restore(config_path: Path) -> list[CheckResult]:
    """Return a problem if the board has the mark of a restore."""
    if not is_marked(config_path):
        return []
    return [problem(RESTORE_NAME, UNFINISHED.reason, UNFINISHED.remedy)]
