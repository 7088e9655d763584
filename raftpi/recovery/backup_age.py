"""What the dates of a file and of its restore say. Either clock may be wrong by years."""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from datetime import UTC, datetime
from functools import lru_cache

from raftpi.command import Item
from raftpi.kv.first_state import ExpiringItem
from raftpi.recovery.backup_file import BackupHeader
from raftpi.recovery.copies import CLOCK_SLACK_S
from raftpi.recovery.key_documents import DatedItem
from raftpi.system.date import Date

# `made` has whole seconds, and two synchronised clocks may differ a little.
MARGIN_S = 2


def made_text(time_s: float) -> str:
    """Return the field `made` for a time in seconds since 1970."""
    return datetime.fromtimestamp(time_s, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


@lru_cache(maxsize=1)  # all keys of a file have the same date
def parse_made(made: str) -> float | None:
    """Return the seconds since 1970 in the field `made`, or None if it has no date."""
    try:
        return datetime.strptime(made, "%Y-%m-%dT%H:%M:%S%z").timestamp()
    except ValueError:
        return None


def least_age_ms(dated: BackupHeader | DatedItem | None, now: Date) -> int | None:
    """Return the least age of a backup or a key, or None unless both clocks were synchronised."""
    if dated is None or not (dated.is_clock_synchronised and now.is_synchronised):
        return None
    made_s = parse_made(dated.made)
    return None if made_s is None else max(0, int(1000 * (now.time_s - made_s - MARGIN_S)))


def after(items: Iterable[Item], age_ms: int) -> Iterator[Item]:
    """Yield the keys that are left after this time, each with the rest of its time to live."""
    for item in items:
        if not isinstance(item, ExpiringItem):
            yield item
        elif item.left_ms > age_ms:
            yield replace(item, left_ms=item.left_ms - age_ms)


def date_of_restore_s(header: BackupHeader, now: Date) -> float:
    """Return the date, or 0 if the backup shows that this clock is behind.

    Without a time server, a board begins with the same old date on each new SD card.
    """
    is_behind = now.time_s + CLOCK_SLACK_S < (parse_made(header.made) or 0)
    return 0 if is_behind and not now.is_synchronised else now.time_s
