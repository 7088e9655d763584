"""Reading and forgetting the history of keys. The functions are calls as in `routing/caller.py`."""

from collections.abc import Callable
from dataclasses import replace
from operator import attrgetter

from raftpi.client.core.locking.lease_calls import run_command
from raftpi.client.core.routing.caller import Caller, Steps
from raftpi.client.core.routing.leader_requests import ReadCall
from raftpi.coordination import Changed, Forget
from raftpi.errors import Unavailable, UsageError
from raftpi.history import (
    Forgotten,
    History,
    HistoryChange,
    HistoryPage,
    HistoryQuery,
    ReadHistory,
    unpack_history_page,
)
from raftpi.text import Text, to_bytes, whole_number

REPLACED = "the cluster was replaced while its history was read"


def checked_name(key: Text, is_prefix: bool, empty_means: str = "") -> bytes:
    """Return a key or a prefix. Raises UsageError if it is empty.

    An empty prefix is accepted, unless `empty_means` says what it would do.
    """
    if not isinstance(is_prefix, bool):
        raise UsageError(
            f"prefix must be True or False, not {type(is_prefix).__name__}; the prefix itself is "
            "the first argument"
        )
    name = to_bytes(key, "prefix" if is_prefix else "key")
    if not name and not is_prefix:
        raise UsageError("the key is empty")
    if not name and empty_means:
        raise UsageError(f"an empty prefix would {empty_means}; give a longer prefix")
    return name


def ask(caller: Caller, query: HistoryQuery, until_us: int) -> Steps[bytes]:
    """Return the packed answer of the leader."""
    reply, _ = yield from caller.ask_leader(ReadCall(query), max(0, until_us - caller.now_us()))
    return reply.body


def read_pages(
    caller: Caller, query: ReadHistory, take: Callable[[HistoryPage], None], until_us: int
) -> Steps[None]:
    """Give all pages of one cluster to `take`. Later pages may have later revisions."""
    page = unpack_history_page((yield from ask(caller, query, until_us)))
    epoch = caller.epoch
    take(page)
    while page.has_more:
        query = replace(query, after_key=page.keys[-1].key)
        page = unpack_history_page((yield from ask(caller, query, until_us)))
        if caller.epoch is not epoch:
            raise Unavailable(REPLACED)
        take(page)


class _Collector:
    """Joins pages to the history at the revision of the first, and keeps the newest changes."""

    def __init__(self, limit_count: int | None, limit_bytes: int | None) -> None:
        self._limit_count = limit_count
        self._limit_bytes = limit_bytes
        self._revision: int | None = None
        self._complete_after = 0
        self._changes: list[HistoryChange] = []
        self._forgotten: tuple[Forgotten, ...] = ()

    def take(self, page: HistoryPage) -> None:
        if self._revision is None:
            self._revision, self._forgotten = page.revision, page.forgotten
        self._complete_after = max(self._complete_after, page.complete_after)
        self._changes += [
            change
            for key in page.keys
            for change in key.changes
            if change.revision <= self._revision
        ]
        if self._limit_count or self._limit_bytes:
            self._drop_oldest()

    def history(self) -> History:
        assert self._revision is not None
        return History(
            revision=self._revision,
            complete_after=min(self._complete_after, self._revision),
            changes=tuple(sorted(self._changes, key=attrgetter("revision"))),
            forgotten=self._forgotten,
        )

    def _drop_oldest(self) -> None:
        changes = self._changes
        changes.sort(key=attrgetter("revision"))
        kept_count = size_bytes = 0
        for change in reversed(changes[-(self._limit_count or len(changes)) :]):
            size_bytes += len(change.key) + len(change.old_value or b"") + len(change.value or b"")
            if kept_count and self._limit_bytes and size_bytes > self._limit_bytes:
                break
            kept_count += 1
        if dropped_count := len(changes) - kept_count:
            self._complete_after = max(self._complete_after, changes[dropped_count - 1].revision)
            del changes[:dropped_count]


def history(
    caller: Caller,
    key: Text,
    is_prefix: bool,
    limit_count: int | None,
    timeout_us: int,
    limit_bytes: int | None = None,
) -> Steps[History]:
    """See `Client.history`. `limit_bytes` limits the keys and values, but leaves one change."""
    if limit_count is not None and whole_number(limit_count, "limit") < 1:
        raise UsageError(f"the limit must be at least 1, not {limit_count}")
    query = ReadHistory(prefix=checked_name(key, is_prefix), exact=not is_prefix)
    collector = _Collector(limit_count, limit_bytes)
    yield from read_pages(caller, query, collector.take, caller.deadline_us(timeout_us))
    return collector.history()


def forget(caller: Caller, key: Text, is_prefix: bool, timeout_us: int) -> Steps[int]:
    """See `Client.forget`."""
    name = checked_name(key, is_prefix, "forget the history of all keys")
    result = yield from run_command(caller, Forget(name=name, is_prefix=is_prefix), timeout_us)
    assert isinstance(result, Changed)
    return result.revision
