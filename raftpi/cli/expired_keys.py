"""Takes the time that has passed since a backup from its keys, and tells the user."""

from collections.abc import Iterator

from raftpi.cli.output import print_note
from raftpi.command import Item
from raftpi.kv.first_state import ExpiringItem
from raftpi.recovery.backup_age import after, least_age_ms
from raftpi.recovery.backup_file import KeyFile
from raftpi.system.date import Date


class UnexpiredKeys:
    """The keys of a file that are not known to have expired at one moment."""

    def __init__(self, source: KeyFile, now: Date) -> None:
        self._source = source
        self._age_ms = least_age_ms(source.header, now)

    def __iter__(self) -> Iterator[Item]:
        """Read the file from its beginning. Raises what `KeyFile.items` does."""
        return after(self._source.items(), self._age_ms or 0)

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
