"""The copies that `raftpi backup DIRECTORY` makes: their names, their age, and which of them stay.

A board's clock may be years ahead or behind, and several boards and clusters may share a directory.
So the cluster and the revision in the first line of a copy say which one is older, not its date.

The daemon imports this module, so it imports little: `backup_file` loads OpenSSL.
"""

import re
import time
import zlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import count
from pathlib import Path

NAME_FORMAT = "raftpi-%Y%m%dT%H%M%SZ.jsonl.gz"  # in UTC
_NAME = re.compile(r"raftpi-\d{8}T\d{6}Z\.jsonl\.gz", re.ASCII)
# The first line of a copy ends within so many bytes, compressed or not.
HEAD_BYTES = 4096
# The clocks of a board and a file server may differ by so much, and neither is wrong.
CLOCK_SLACK_S = 300
# An unfinished copy whose date is so far from now belongs to a backup that was interrupted.
FORGOTTEN_S = 86_400
DAY_S = 86_400


@dataclass(frozen=True, slots=True, kw_only=True)
class Copy:
    """A file with the name of a copy.

    `cluster_id` is None if its first line cannot be read. `is_private`: that is because it belongs
    to another user. `made_s` is its date, in seconds since 1970.
    """

    path: Path
    made_s: float
    cluster_id: int | None = None
    revision: int = 0
    is_private: bool = False

    def age_s(self, now_s: float) -> float | None:
        """Return the age, or None if the date is in the future: then one of the clocks is wrong."""
        return max(0.0, now_s - self.made_s) if self.made_s <= now_s + CLOCK_SLACK_S else None


def names_from(now_s: float) -> Iterator[str]:
    """Yield the name for a copy of this moment, and then those to use if it is taken."""
    return (time.strftime(NAME_FORMAT, time.gmtime(second)) for second in count(int(now_s)))


def copies_in(directory: Path) -> list[Copy]:
    """Return the copies in a directory, in the order of their names. Raises OSError."""
    paths = sorted(path for path in directory.iterdir() if _NAME.fullmatch(path.name))
    return [copy for copy in map(_read, paths) if copy is not None]


def _read(path: Path) -> Copy | None:
    """Return what a file says of itself. None: it is no regular file, or was deleted meanwhile."""
    import json

    try:
        if not path.is_file():
            return None
        # `cp` gives an old copy a new date, but not a new name.
        made_s = min(path.stat().st_mtime, _date_in_name_s(path.name))
    except OSError:
        return None
    try:
        with path.open("rb") as file:
            head = zlib.decompressobj(16 + zlib.MAX_WBITS).decompress(
                file.read(HEAD_BYTES), HEAD_BYTES
            )
        first = json.loads(head.partition(b"\n")[0])
        cluster_id, revision = int(first["cluster_id"], 16), int(first["revision"])
    except PermissionError:
        return Copy(path=path, made_s=made_s, is_private=True)
    except (OSError, zlib.error, ValueError, KeyError, TypeError, OverflowError, RecursionError):
        return Copy(path=path, made_s=made_s)
    return Copy(path=path, made_s=made_s, cluster_id=cluster_id, revision=revision)


def _date_in_name_s(name: str) -> float:
    from datetime import datetime

    try:
        return datetime.fromisoformat(name.removeprefix("raftpi-").partition(".")[0]).timestamp()
    except ValueError:
        return float("inf")


def newest_age_s(copies: Sequence[Copy], cluster_id: int, now_s: float) -> float | None:
    """Return the age of the newest copy of this cluster, or None if no copy has a known one.

    A copy that cannot be read may be of any cluster, so it does not count.
    """
    ours = (copy for copy in copies if copy.cluster_id == cluster_id)
    return min((age_s for copy in ours if (age_s := copy.age_s(now_s)) is not None), default=None)


@dataclass(frozen=True, slots=True, kw_only=True)
class Choice:
    """What happens to the copies that are older than a new one. Only `surplus` is deleted.

    - `surplus`: enough newer copies of the same cluster are whole. The oldest comes first.
    - `damaged`: they do not count, and stay as long as a whole copy in their place would.
    - `foreign`: the new copy cannot replace them. They are of another cluster (a restored cluster
      is another one), have a higher revision, or do not say of which cluster they are.
    """

    surplus: list[Path]
    damaged: list[Path]
    foreign: list[Path]


def choose(
    earlier: Iterable[Copy],
    *,
    cluster_id: int,
    revision: int,
    keep: int,
    day_count: int = 0,
    now_s: float,
    is_whole: Callable[[Path], bool],
) -> Choice:
    """Choose so that `keep` whole copies stay, including the new one of this cluster and revision.

    The newest whole copy of each of the last `day_count` days that have one stays too, so that many
    copies of one day do not displace the older ones. The days are those of UTC, as in the names.

    `earlier` must have been listed before the keys for the new copy were read. Then two backups
    that run at the same time cannot both delete the copy of the other.
    """
    choice = Choice(surplus=[], damaged=[], foreign=[])
    ours = []
    for copy in earlier:
        if copy.cluster_id == cluster_id and copy.revision <= revision:
            ours.append(copy)
        else:
            choice.foreign.append(copy.path)
    # Copies of the same revision have the same keys. Of these, one with a wrong date goes first.
    ours.sort(key=lambda copy: (copy.revision, copy.age_s(now_s) is not None, copy.made_s))
    kept_count = 1
    kept_days = {now_s // DAY_S}
    for copy in reversed(ours):
        day = copy.made_s // DAY_S
        is_day_wanted = day not in kept_days and len(kept_days) < day_count
        if kept_count >= keep and not is_day_wanted:
            choice.surplus.append(copy.path)
        elif is_whole(copy.path):
            kept_count += 1
            kept_days.add(day)
        else:
            choice.damaged.append(copy.path)
    choice.surplus.reverse()
    return choice


def forgotten_in(directory: Path, now_s: float) -> Iterator[Path]:
    """Yield the unfinished files that interrupted backups have left. Raises OSError.

    `now_s` is the time by the clock that dates the files, which is that of a file server.
    """
    for path in directory.glob(".raftpi-*.jsonl.gz.*"):
        try:
            if abs(now_s - path.stat().st_mtime) > FORGOTTEN_S:
                yield path
        except FileNotFoundError:
            continue  # another board has finished its copy
