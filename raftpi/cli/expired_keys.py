"""Takes the time that has passed since a backup or an export from its keys, and tells the user."""

from collections.abc import Iterator

from raftpi.cli.output import print_note
from raftpi.client.lease_reads import TimeToLive
from raftpi.command import Item
from raftpi.kv.first_state import ExpiringItem
from raftpi.recovery.backup_age import after, least_age_ms, parse_made
from raftpi.recovery.backup_file import KeyFile
from raftpi.recovery.key_documents import WRONG_DATE, DatedItem
from raftpi.system import clock
from raftpi.system.date import Date

# A key may end this much later than its file says, as after an import that took long, or an
# election. It also ends later by a part of its time, which allows for the drift of clocks.
LATE_MS, LATE_PERCENT = 600_000, 10


class UnexpiredKeys:
    """The keys of a file that are not known to have expired at one moment.

    `expired` has the others, once all keys were read. `has_age` then says whether the age of all
    keys with a TTL is known. A key of unknown age gets all its time.
    """

    def __init__(self, source: KeyFile, now: Date, prefixes: tuple[bytes, ...] = (b"",)) -> None:
        """Only keys with these prefixes count."""
        self.expired: list[bytes] = []
        self._source, self._prefixes = source, prefixes
        self.has_age = True
        self._now, self._now_us = now, clock.now_us()
        self._is_undated = False

    def __iter__(self) -> Iterator[Item]:
        """Read the file from its beginning. Raises what `KeyFile.items` does."""
        self.expired = []
        for item in self._source.items():
            if not item.key.startswith(self._prefixes):
                continue
            if not isinstance(item, ExpiringItem):
                yield item
                continue
            dated = item if isinstance(item, DatedItem) else self._source.header
            if isinstance(item, DatedItem) and parse_made(item.made) is None:
                raise self._source.mistake(WRONG_DATE)
            age_ms = least_age_ms(dated, self._now)
            if age_ms is None:
                self.has_age = False
                self._is_undated |= dated is None
            if left := list(after([item], age_ms or 0)):
                yield from left
            else:
                self.expired.append(item.key)

    def is_kept_by(self, found: TimeToLive | None, left_ms: int) -> bool:
        """Return whether a key of the cluster expires with the file's key, or a little later.

        `found` is what the cluster has just said of it, and `left_ms` what this object has yielded.
        """
        if found is None or found.left_s is None:
            return False
        late_ms = 1000 * found.left_s + (clock.now_us() - self._now_us) / 1000 - left_ms
        return 0 <= late_ms <= LATE_MS + left_ms * LATE_PERCENT / 100

    def report(self) -> None:
        """Say what has become of the keys with a TTL, once all keys were read."""
        kind = "export" if self._source.header is None else "backup"
        if self.expired:
            count = len(self.expired)
            print_note(f"keys that have expired since the {kind} are left out: {count}")
        if self._is_undated:
            print_note("the file has no date, so a key with a TTL gets all the time that was left")
        elif not self.has_age:
            print_note(
                f"the age of the {kind} is unknown, because a clock was not synchronised then or "
                "is not now. So any key that is written gets the whole time that was left then"
            )
