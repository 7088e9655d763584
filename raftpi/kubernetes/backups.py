"""The daily backups of the Helm chart, and the choice of the one to restore.

`raftpi backup DIRECTORY --keep N` makes the copies. It fails without a quorum, and deletes only
copies of the cluster that it has just saved. So if all volumes are lost, the last good copy stays,
whatever cluster comes next.
"""

import subprocess
import sys
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

from raftpi.command import RECOVERED_INDEX_STEP
from raftpi.errors import RaftpiError, Refused
from raftpi.kubernetes.names import ADMIN_KEY, Paths
from raftpi.recovery.backup_file import BackupHeader, KeyFile
from raftpi.recovery.copies import Copy, copies_in

DAY_S = 86_400
# The pause between two looks at the clock. It doubles after each failed backup.
PAUSE_S, LONGEST_PAUSE_S = 5, 300

Report = Callable[[str], None]


@dataclass(frozen=True, slots=True)
class Backup:
    """A file that is a whole backup with `count` keys. `is_bare`: see `KeyFile.is_bare`."""

    path: Path
    header: BackupHeader
    count: int
    is_bare: bool

    @property
    def is_restored(self) -> bool:
        """Whether its cluster began with the data of another, by a restore or a recovery."""
        return self.header.revision >= RECOVERED_INDEX_STEP

    def __str__(self) -> str:
        return f"{self.path.name} (made {self.header.made}, keys: {self.count})"


def make_backup(paths: Paths, keep: int | None) -> tuple[int, str]:
    """Run `raftpi backup`, and return its exit code and output.

    With `keep` None, no copy is deleted. Each run is a new process, so it has the present keys and
    members, and gives its memory back.
    """
    words = ["backup", f"{paths.backups}/", "--key", str(paths.secret / ADMIN_KEY)]
    words += [] if keep is None else ["--keep", str(keep)]
    done = subprocess.run(
        [sys.executable, "-m", "raftpi", *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT
    )
    return done.returncode, done.stdout.decode(errors="replace").strip()


def keep_schedule(
    directory: Path, at_s: int, now_s: Callable[[], float], make: Callable[[], int], report: Report
) -> Iterator[int]:
    """Call `make` whenever the backup of the day is missing. Yield each pause, in seconds.

    `at_s` is the time of day in UTC, `now_s` returns the date, and `make` an exit code.
    """
    done_s, pause_s = None, PAUSE_S
    while True:
        due_s = (now_s() - at_s) // DAY_S * DAY_S + at_s
        if due_s == done_s or _has_backup_since(directory, due_s, now_s(), report) or make() == 0:
            done_s, pause_s = due_s, PAUSE_S
            yield pause_s
        else:
            report(f"the backup has failed; the next attempt is in {pause_s} s")
            yield pause_s
            pause_s = min(2 * pause_s, LONGEST_PAUSE_S)


def _has_backup_since(directory: Path, since_s: float, now_s: float, report: Report) -> bool:
    recent = [
        copy
        for copy in copies_in(directory)
        if copy.made_s >= since_s and copy.age_s(now_s) is not None
    ]
    return _first_whole(recent, report) is not None


def newest_backup(directory: Path, report: Report) -> Backup:
    """Return the backup to restore: the latest whole one of the cluster that was saved last.

    A cluster that was founded anew, and not restored, lacks the data of those before it. It may
    have been founded by mistake, so it never hides them: it is passed over while it is empty, and
    afterwards a person must choose. Raises Refused then, and if there is no backup.
    """
    copies = sorted(copies_in(directory), key=lambda copy: (copy.revision, copy.made_s))
    dates_s = {copy.path: copy.made_s for copy in copies}
    found = []
    for cluster_id in {copy.cluster_id for copy in copies}:
        ours = [copy for copy in reversed(copies) if copy.cluster_id == cluster_id]
        if backup := _first_whole(ours, report):
            found.append(backup)
    if not found:
        raise Refused(f"there is no whole backup in {directory}")
    found.sort(key=lambda backup: dates_s[backup.path])
    useful = [backup for backup in found if backup.is_restored or not backup.is_bare] or found[-1:]
    if useful[-1] != found[-1]:
        report(f"passed over {found[-1]}: its cluster was founded anew, and is empty")
    if len(useful) > 1 and not useful[-1].is_restored:
        raise Refused(
            "the newest backup is of a cluster that was founded anew, and lacks the data of an "
            f"earlier one. The last of each cluster: {'; '.join(map(str, reversed(useful)))}. "
            "Choose one: raftpi kubernetes newest-backup FILE"
        )
    return useful[-1]


def read_backup(path: Path) -> Backup:
    """Check a whole file. Raises OSError, and RaftpiError if it is damaged or no backup."""
    with path.open("rb") as file:
        keys = KeyFile(file, str(path))
        if keys.header is None:
            raise Refused(f"{path} is not a backup")
        return Backup(path, keys.header, keys.count, keys.is_bare())


def _first_whole(copies: Iterable[Copy], report: Report) -> Backup | None:
    for copy in copies:
        try:
            return read_backup(copy.path)
        except (OSError, RaftpiError) as error:
            report(f"passed over: {error}")
    return None
