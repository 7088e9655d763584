"""Find out whether the unit of a running service was edited since its start, and restart it.

The texts are compared, because the times of the files say too little: a generator writes its units
anew at each reload, and a restart without a reload runs the old unit again.
"""

import subprocess
from contextlib import suppress

from raftpi.one_board.entries import Entry
from raftpi.one_board.systemd.unit_files import CHECKSUM_COMMAND, Units
from raftpi.one_board.systemd.unit_state import is_job, is_stopped, load_failure, properties
from raftpi.system.systemctl import systemctl
from raftpi.system.waiting import wait_until

POLL_S = 0.2


def runs_old_unit(entry: Entry) -> bool:
    """Return whether the service runs here, and its unit or a drop-in has changed since it began.

    Raises RaftpiError and OSError.
    """
    own = Units(entry.name)
    if not entry.unit or is_stopped(own.fence) or is_stopped(entry.unit):
        return False
    if load_failure(entry.unit):  # it could not start again, and `apply` warns of that
        return False
    try:
        at_start = own.checksum.read_bytes()
    except FileNotFoundError:  # the holder has just ended
        return False
    return at_start != _checksum(entry.unit)


def restart(entry: Entry) -> None:
    """Restart the service if it still runs, while its holder keeps the lock.

    If the start fails or takes too long, the holder deals with it and reports it. Raises
    RaftpiError and OSError.
    """
    checksum = _checksum(entry.unit)
    systemctl("try-restart", "--no-block", entry.unit, may_fail=True)
    # The units that follow this one are stopped first.
    if not _leaves_state(entry.unit, "active", entry.start_s):
        return  # so the next `apply` looks again
    # The unit's own time to stop may be much longer than stop_s, or have no end.
    if not _leaves_state(entry.unit, "deactivating", entry.stop_s):
        systemctl("kill", "--signal=KILL", entry.unit, may_fail=True)
    with suppress(FileNotFoundError):  # the directory ends with the holder
        Units(entry.name).checksum.write_bytes(checksum)


def _leaves_state(unit: str, state: str, limit_s: float) -> bool:
    """Return whether a unit's job ends, or takes it out of this state, within this time."""

    def has_left() -> bool:
        found, job = properties(unit, "ActiveState", "Job")
        return found != state or not is_job(job)

    return wait_until(has_left, limit_s, POLL_S)


def _checksum(unit: str) -> bytes:
    words = ["sh", "-c", CHECKSUM_COMMAND.format(unit=unit)]
    return subprocess.run(words, capture_output=True, check=False).stdout
