"""How old the newest copy is that `raftpi backup DIRECTORY` has made.

The daemon reports the age and the number, so that somebody notices when there is no new one. It
looks at the directory in a thread of its own, because that may be on a network drive that does not
answer.
"""

import os
import threading
import time
from contextlib import suppress
from pathlib import Path

from raftpi.health.board_problems import BACKUP_DISK_REMEDY
from raftpi.health.problem import OVERDUE_US
from raftpi.health.problem_kinds import Kind
from raftpi.recovery.copies import Copy, copies_in, newest_age_s
from raftpi.status import ProblemStatus
from raftpi.system import clock
from raftpi.system.mounts import Medium, device_number, medium_of

LOOK_S = 60.0
HANG_US = 300_000_000
# systemd creates this directory only for the first backup. Any other must exist before.
STATE_DIRECTORY = Path("/var/lib/raftpi-backup")


class BackupMonitor:
    """Knows the age and the number of the copies in a directory."""

    def __init__(self) -> None:
        self._directory: Path | None = None
        self._thread: threading.Thread | None = None
        self._is_changed = threading.Event()
        self._found: tuple[dict[int, int], int] = ({}, 0)  # see `_look`
        self._failure = ""
        self._configured_us = 0
        self._looks_since_us: int | None = None
        self._had_copies: Path | None = None
        self._device: str | None = None
        self._medium = Medium.UNKNOWN

    def use(self, directory: Path | None, config_path: str = "") -> None:
        """Look at this directory from now on; None means that there is none.

        The file `config_path` has named it at least since its last change. Counting from then, a
        board that restarts every day also notices that its first backup is overdue.
        """
        if directory != self._directory:
            self._configured_us = clock.now_us() - _age_us(config_path)
        self._directory = directory
        self._is_changed.set()
        if directory is not None and self._thread is None:
            self._thread = threading.Thread(target=self._run, name="raftpi backups", daemon=True)
            self._thread.start()

    def status(self, now_us: int, cluster_id: int) -> tuple[int, int]:
        """Return the age of this cluster's newest copy, or -1, and the number of all copies."""
        newest_us, count = self._found
        made_us = newest_us.get(cluster_id)
        return (-1 if made_us is None else max(0, now_us - made_us)), count

    def expected_us(self, now_us: int) -> int:
        """Return for how long, at least, backups have been configured, or -1 if they are not."""
        return -1 if self._directory is None else max(0, now_us - self._configured_us)

    def failure(self, now_us: int) -> str:
        """Return what is wrong with the directory, or ""."""
        if self._directory is None:
            return ""
        since_us = self._looks_since_us
        if since_us is not None and now_us - since_us > HANG_US:
            return "the backup directory does not answer"
        return self._failure

    def problems(self, name: str) -> list[ProblemStatus]:
        """Return a problem if the backups are only in memory. `name` is that of this board."""
        if self._medium is not Medium.MEMORY:
            return []
        reason = f"the backups of {name} are in memory, so they are lost at power-off"
        problem_id = Kind.BACKUP_IN_MEMORY.id(name)
        return [ProblemStatus(id=problem_id, reason=reason, remedy=BACKUP_DISK_REMEDY)]

    def _run(self) -> None:
        while True:
            self._is_changed.clear()
            self._looks_since_us = clock.now_us()
            self._update(self._directory)
            self._looks_since_us = None
            self._is_changed.wait(LOOK_S)

    def _update(self, directory: Path | None) -> None:
        copies, failure = [], ""
        try:
            copies = copies_in(directory) if directory is not None else []
        except OSError as error:
            if directory != STATE_DIRECTORY or not isinstance(error, FileNotFoundError):
                failure = f"cannot read the backup directory {directory}: {error.strerror}"
        # A directory that the sandbox hides would seem to be in memory.
        self._update_medium(None if failure else directory)
        if copies:
            self._had_copies = directory
        elif directory is not None and directory == self._had_copies:
            # The mount point of a missing disk is an empty directory.
            failure = failure or f"all backups in {directory} are gone"
        elif self.expected_us(clock.now_us()) > OVERDUE_US:
            # This also holds after a restart, and while other boards have backups.
            failure = failure or f"there is no backup in {directory}"
        self._failure, self._found = failure, _look(copies)

    def _update_medium(self, directory: Path | None) -> None:
        """Read the table of mounts, but only if the directory is on another file system now."""
        if directory is None:
            self._device = None
            self._medium = Medium.UNKNOWN
            return
        with suppress(OSError):
            device = device_number(directory if directory.exists() else directory.parent)
            if device != self._device:
                self._device = device
                self._medium = medium_of(directory)


def _age_us(path: str) -> int:
    """Return the time since a file was changed, or 0 if that is not known."""
    try:
        # Unlike the modification time, this one is not copied from another computer.
        changed_s = os.stat(path).st_ctime  # noqa: PTH116  # Path("") is the current directory
    except OSError:
        return 0
    return max(0, int((time.time() - changed_s) * 1_000_000))  # noqa: TID251


def _look(copies: list[Copy]) -> tuple[dict[int, int], int]:
    """Return when the newest copy of each cluster was made, by `system.clock`, and the number."""
    # A file may be older than this boot, so only the wall clock tells its age.
    now_s, now_us = time.time(), clock.now_us()  # noqa: TID251
    newest_us = {}
    for cluster_id in {copy.cluster_id for copy in copies if copy.cluster_id}:
        if (age_s := newest_age_s(copies, cluster_id, now_s)) is not None:
            newest_us[cluster_id] = now_us - int(age_s * 1_000_000)
    return newest_us, len(copies)
