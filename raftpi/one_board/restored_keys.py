"""The keys of a restored cluster: those of the backup, with the stops and runs of the old data."""

import math
from collections.abc import Iterable, Iterator
from contextlib import suppress

from raftpi.command import Item
from raftpi.coordination import RESERVED_PREFIX
from raftpi.one_board.jobs.runs import parse_run
from raftpi.one_board.wishes import stopped_name

_OTHER, _FUTURE_RUN, _RUN, _STOP = range(4)


class RestoredKeys:
    """The keys of a backup, changed so that no job is repeated and no stop ends.

    A stop stays if the backup or any old data has it, also if another one has a later start. Of
    the runs of a job, the one that began last stays, unless its date is known to be wrong. All
    other keys come from the backup alone.

    `stopped` names the entries that are stopped, once all keys were read.
    """

    def __init__(
        self, backup: Iterable[Item], old: Iterable[Item], latest_s: float = math.inf
    ) -> None:
        """`backup` is read again in each pass. `old` may have a key several times, in any order.

        No run can have begun after `latest_s`, in seconds since 1970.
        """
        self._latest_s = latest_s
        self.stopped: list[str] = []
        self._backup = backup
        self._old: dict[bytes, Item] = {}
        for item in old:
            if item.key.startswith(RESERVED_PREFIX) and self._rank(item)[0] != _OTHER:
                # Without a TTL, whose lease would mean nothing beside those of the backup.
                lasting = Item(key=item.key, value=item.value, revision=max(1, item.revision))
                self._old[item.key] = max(self._old.get(item.key, lasting), lasting, key=self._rank)

    @property
    def old_revision(self) -> int:
        """The highest revision of a key that may be taken from the old data, or 0."""
        return max((item.revision for item in self._old.values()), default=0)

    def __iter__(self) -> Iterator[Item]:
        """Yield the keys in their order."""
        self.stopped = []
        for item in self._merged():
            if item.key.startswith(RESERVED_PREFIX) and (
                name := stopped_name(item.key, item.value)
            ):
                self.stopped.append(name)
            yield item

    def _merged(self) -> Iterator[Item]:
        waiting = [self._old[key] for key in sorted(self._old, reverse=True)]
        for item in self._backup:
            while waiting and waiting[-1].key < item.key:
                yield waiting.pop()
            if waiting and waiting[-1].key == item.key:
                yield max(item, waiting.pop(), key=self._rank)
            else:
                yield item
        yield from reversed(waiting)

    def _rank(self, item: Item) -> tuple[int, ...]:
        """Return what orders the values of one key. The highest stays.

        Revisions come last, because the backup may be that of an unrelated cluster.
        """
        if stopped_name(item.key, item.value):
            return _STOP, item.revision
        with suppress(ValueError):
            run = parse_run(item.value)
            kind = _RUN if run.began_s <= self._latest_s else _FUTURE_RUN
            return kind, run.began_s, run.is_done, item.revision
        return (_OTHER,)
