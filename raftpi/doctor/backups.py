"""The check of the copies in the board's directory for backups."""

from pathlib import Path

from raftpi.doctor.finding import CheckResult, advice, ok, problem, unknown
from raftpi.formats.units import shown_duration
from raftpi.health.board_problems import BACKUP_DISK_REMEDY
from raftpi.recovery.copies import copies_in, newest_age_s
from raftpi.system.mounts import Medium, medium_of

NAME = "backups"
HOUR_S = 3600
# The timer makes a copy each day. The alert RaftpiBackupOld has the same limit.
OLD_S = 48 * HOUR_S
MAKE_ONE = "sudo systemctl start raftpi-backup; if that fails: journalctl -u raftpi-backup"


def check_backups(directory: Path, cluster_id: int, now_s: float) -> CheckResult:
    """Check that there is a recent copy of this cluster. `cluster_id` is 0 if it is unknown."""
    try:
        copies = copies_in(directory)
    except PermissionError:
        return unknown(NAME, f"no permission to read {directory}", "run this with sudo")
    except FileNotFoundError:
        return advice(NAME, f"there is no {directory}", MAKE_ONE)
    except OSError as error:
        return problem(NAME, f"cannot read {directory}: {error.strerror}", "check its disk")
    if medium_of(directory) is Medium.MEMORY:
        text = f"{directory} is in memory, so the backups are lost at power-off"
        return advice(NAME, text, BACKUP_DISK_REMEDY)
    if not cluster_id:
        return unknown(NAME, "the node does not say to which cluster it belongs")
    age_s = newest_age_s(copies, cluster_id, now_s)
    if age_s is None:
        if any(copy.is_private for copy in copies):
            text = f"no permission to read copies in {directory}; they may be of another cluster"
            return unknown(NAME, text, "run this with sudo")
        if any(copy.cluster_id == cluster_id for copy in copies):
            text = f"the copies in {directory} have dates in the future, so their age is unknown"
            return advice(NAME, text, f"check the clock, then: {MAKE_ONE}")
        return advice(NAME, f"{directory} has no copy of this cluster", MAKE_ONE)
    text = f"the newest copy in {directory} is {shown_duration(round(age_s * 1_000_000))} old"
    if age_s > OLD_S:
        return advice(NAME, text, MAKE_ONE)
    others = [one for one in copies if one.cluster_id != cluster_id and not one.is_private]
    if others:
        text += f"; files not of this cluster: {len(others)}, such as {others[0].path.name}"
        remedy = "they may be from before a restore; delete them when you no longer need them"
        return advice(NAME, text, remedy)
    return ok(NAME, text)
