"""Takes the time that has passed since a backup from its keys, and tells the user."""

from collections.abc import Iterator

from raftpi.cli.output import print_note
from raftpi.client.lease_reads import TimeToLive
from raftpi.command import Item
from raftpi.kv.first_state import ExpiringItem
from raftpi.recovery.backup_age import after, least_age_ms
from raftpi.recovery.backup_file import KeyFile
from raftpi.system import clock
from raftpi.system.date import Date


class UnexpiredKeys:
    """The keys of a file that are not known to have expired at one moment."""

    def __init__(self, source: KeyFile, now: Date) -> None:
        self._source = source
        self._age_ms = least_age_ms(source.header, now)
        self._now_us = clock.now_us()

    def __iter__(self) -> Iterator[Item]:
        """Read the file from its beginning. Raises what `KeyFile.items` does."""
        return after(self._source.items(), self._age_ms or 0)

    def is_kept_by(self, found: TimeToLive | None, left_ms: int) -> bool:
        """Return whether a key that was written since the backup expires, and not too early.

        `found` is what the cluster has just said of it, and `left_ms` what this object has yielded.
        """
        if found is None or found.ttl_s is None or found.left_s is None:
            return False
        if self._age_ms is None:  # then `left_ms` counts from the backup
            return round(1000 * found.ttl_s) >= left_ms
        return 1000 * found.left_s + (clock.now_us() - self._now_us) / 1000 >= left_ms

    def report(self, prefixes: tuple[bytes, ...] = (b"",)) -> list[bytes]:
        """Say what becomes of the keys with these prefixes, and return those that have expired."""
        header = self._source.header
        if header is None or not header.has_ttls:
            return []
        expiring = (
            item
            for item in self._source.items()
            if isinstance(item, ExpiringItem) and item.key.startswith(prefixes)
        )
        if self._age_ms is None:
            if count := sum(1 for _ in expiring):
                print_note(
                    f"keys that get the whole time that was left at the backup: {count}. Its age "
                    "is unknown, because a clock was not synchronised then or is not now"
                )
            return []
        expired = [item.key for item in expiring if item.left_ms <= self._age_ms]
        if expired:
            print_note(f"keys that have expired since the backup are left out: {len(expired)}")
        return expired
