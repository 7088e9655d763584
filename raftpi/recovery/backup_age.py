"""What the dates of a backup and of its restore say. Either clock may be wrong by years."""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from datetime import datetime

from raftpi.command import Item
from raftpi.kv.first_state import ExpiringItem
from raftpi.recovery.backup_file import BackupHeader
from raftpi.recovery.copies import CLOCK_SLACK_S
from raftpi.system.date import Date

# `made` has whole seconds, and two synchronised clocks may differ a little.
MARGIN_S = 2


def least_age_ms(header: BackupHeader | None, now: Date) -> int | None:
    """Return how old a backup is at least, or None unless both clocks were synchronised."""
    if header is None or not (header.is_clock_synchronised and now.is_synchronised):
        return None
    made_s = _made_s(header)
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
    is_behind = now.time_s + CLOCK_SLACK_S < (_made_s(header) or 0)
    return 0 if is_behind and not now.is_synchronised else now.time_s


def _made_s(header: BackupHeader) -> float | None:
    try:
        return datetime.strptime(header.made, "%Y-%m-%dT%H:%M:%S%z").timestamp()
    except ValueError:
        return None
