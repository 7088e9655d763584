"""The latest changes of keys and locks, for watches. They are in memory only.

The buffer begins where the machine was made: with an empty state, or from a snapshot.
"""

from bisect import bisect_right
from collections import deque
from collections.abc import Iterator, Sequence
from operator import attrgetter, itemgetter
from typing import Any, NamedTuple

from raftpi.attribution import without_attribution
from raftpi.coordination import KeyChange, LeasedKey, LockState, Watch, Watched
from raftpi.kv.store import ANSWER_BYTES, ANSWER_ITEMS, ITEM_OVERHEAD_BYTES
from raftpi.kv.validation import PUT_KEY, PUT_VALUE, parse_puts

# The limits of the buffer. The step that was added last is always in it.
BUFFER_COUNT = 10_000
BUFFER_BYTES = 4 * 1024 * 1024
# How many steps one write may make the buffer forget, since that takes time.
FORGOTTEN_COUNT = 1_000
# The most that is sent of one revision. After a larger one, a watch reads the state anew.
REVISION_BYTES = 32 * 1024 * 1024
# After so much work (see `KeyValueMachine.take_cost`), a search goes on in another call. To pass
# over a change costs only a part of what it costs to decode or to send it.
SEARCH_COST = 1_000
PASSED_DIVISOR = 16
# How many forgets are remembered. The buffer begins after the last of the others.
FORGET_COUNT = 256

# A revision, a key, and its new value, or None if it was deleted.
WrittenKey = tuple[int, bytes, bytes | None]


class _Changes(NamedTuple):
    """Changes in their order.

    `is_expired`: the keys were deleted because their lease ended. Those that were written belong
    to `lease`, unless it is 0. `ttl_ms`: see `LeasedKey`.
    """

    keys: Sequence[WrittenKey]
    locks: Sequence[LockState] = ()
    is_expired: bool = False
    lease: int = 0
    ttl_ms: int = 0


class WatchBuffer:
    """The changes after the revision `begin`, complete up to the last applied command.

    A step has the changes of one or several consecutive commands: its last revision, its size in
    bytes, and either a `_Changes` or encoded Puts. Every write makes a step, so it is only a tuple,
    and Puts are not decoded before somebody asks for them. The log has the same bytes in memory.

    Invariant: the steps have `_count` changes and `_size_bytes`. `_decoded` has the changes of some
    steps with Puts, by their last revision.
    """

    __slots__ = (
        "_count",
        "_decoded",
        "_forgets",
        "_joined_keys",
        "_limit_count",
        "_size_bytes",
        "_steps",
        "_taken_revision",
        "begin",
        "cost",
    )

    def __init__(self, begin: int, limit_count: int | None = None) -> None:
        """Keep at most `limit_count` changes, by default BUFFER_COUNT."""
        self.begin = begin
        self.cost = 0
        self._limit_count = limit_count or BUFFER_COUNT
        self._steps: deque[tuple[int, int, _Changes | Sequence[bytes]]] = deque()
        self._decoded: dict[int, _Changes] = {}
        self._joined_keys: dict[int, bytes] = {}
        # The revision of each forget, with its name and whether that is a prefix.
        self._forgets: deque[tuple[int, bytes, bool]] = deque()
        self._count = 0
        self._size_bytes = 0
        self._taken_revision = begin

    def add_puts(self, last_revision: int, puts: Sequence[bytes]) -> None:
        """Add consecutive commands, which were all run. They are valid Puts, as in the log."""
        size_bytes = sum(map(len, puts))
        self._steps.append((last_revision, size_bytes, puts))
        self._size_bytes += size_bytes
        self._count += len(puts)
        if self._count > self._limit_count or self._size_bytes > BUFFER_BYTES:
            self._forget_oldest()

    def add(
        self,
        keys: Sequence[WrittenKey],
        locks: Sequence[LockState] = (),
        *,
        is_expired: bool = False,
        lease: int = 0,
        ttl_ms: int = 0,
    ) -> None:
        """Add the changes of commands. There must be at least one change."""
        size_bytes = sum([len(key) + len(value or b"") for _, key, value in keys])
        last_revision = keys[-1][0] if keys else locks[-1].revision
        changes = _Changes(keys, locks, is_expired, lease, ttl_ms)
        self._steps.append((last_revision, size_bytes, changes))
        self._size_bytes += size_bytes
        self._count += len(keys) + len(locks)
        if self._count > self._limit_count or self._size_bytes > BUFFER_BYTES:
            self._forget_oldest()

    def add_forget(self, revision: int, name: bytes, is_prefix: bool) -> None:
        """Note that the old values of a key, or of all keys with a prefix, were forgotten."""
        self._forgets.append((revision, name, is_prefix))
        if len(self._forgets) > FORGET_COUNT:
            oldest_revision, _, _ = self._forgets.popleft()
            self.begin = max(self.begin, oldest_revision)

    def before_forgets(self, changes: Sequence[KeyChange]) -> Iterator[KeyChange]:
        """Yield those of these changes, which are in their order, that a later forget has named."""
        for revision, name, is_prefix in reversed(self._forgets):
            count = bisect_right(changes, revision, key=attrgetter("revision"))
            if not count:
                return
            self.cost += count // PASSED_DIVISOR
            yield from (one for one in changes[:count] if _fits(one.key, name, not is_prefix))

    def changes_since(self, watch: Watch, applied_index: int) -> Watched | None:
        """Return the wanted changes, as many as fit into one answer, or None if there are none.

        A revision is never divided. Only the first steps of a long buffer are searched, so the
        result may be without changes. `cost` grows by the work.
        """
        if watch.after < self.begin:
            return Watched(revision=applied_index, is_reset=True)
        found: list[Any] = []
        size_bytes = 0
        revision = applied_index
        steps: list[_Changes] = []
        cost_limit = self.cost + SEARCH_COST
        for last_revision, changes in self._steps_after(watch.after):
            self.cost += 1
            if changes.locks or self._may_have(last_revision, changes, watch.prefix):
                steps.append(changes)
                self.cost += _count_of(changes) // PASSED_DIVISOR
            if self.cost >= cost_limit and last_revision < self._steps[-1][0]:
                revision = last_revision
                break
        for change in _wanted(watch, steps):
            is_full = len(found) >= ANSWER_ITEMS or size_bytes >= ANSWER_BYTES
            if is_full and change.revision != found[-1].revision:
                revision = found[-1].revision
                break
            found.append(change)
            name = change.name if watch.locks else change.key
            size_bytes += len(name) + len(change.value or b"") + ITEM_OVERHEAD_BYTES
        self.cost += len(found)
        if not found and revision == applied_index:
            return None
        if size_bytes > REVISION_BYTES:
            return Watched(revision=applied_index, is_reset=True)
        if watch.locks:
            return Watched(revision=revision, locks=tuple(found))
        return Watched(revision=revision, keys=tuple(found))

    def take_changed_names(self) -> tuple[list[bytes], list[bytes]] | None:
        """Return the keys and the locks that have changed since the last call.

        Return None if some of these changes are forgotten already.
        """
        after = self._taken_revision
        self.skip_changed_names()
        if after < self.begin:
            return None
        keys: list[bytes] = []
        locks: list[bytes] = []
        for _, changes in self._steps_after(after):
            keys += [key for _, key, _ in changes.keys]
            locks += [lock.name for lock in changes.locks]
        return keys, locks

    def skip_changed_names(self) -> None:
        """Let `take_changed_names` return only later changes."""
        if self._steps:
            self._taken_revision = self._steps[-1][0]

    def _forget_oldest(self) -> None:
        """Forget so much that the buffer does not reach its limits again with the next write."""
        steps = self._steps
        kept_count = max(1, len(steps) - FORGOTTEN_COUNT)
        while len(steps) > kept_count and (
            self._count > self._limit_count * 3 // 4 or self._size_bytes > BUFFER_BYTES * 3 // 4
        ):
            revision, size_bytes, changes = steps.popleft()
            self.begin = max(self.begin, revision)
            self._size_bytes -= size_bytes
            self._count -= _count_of(changes)
            self._decoded.pop(revision, None)
            self._joined_keys.pop(revision, None)

    def _steps_after(self, revision: int) -> Iterator[tuple[int, _Changes]]:
        """Yield the last revision and the changes of all steps that end after this revision."""
        steps = self._steps
        for position in range(bisect_right(steps, revision, key=itemgetter(0)), len(steps)):
            last_revision, _, changes = steps[position]
            if not isinstance(changes, _Changes):
                changes = self._decode(last_revision, changes)
            yield last_revision, changes

    def _may_have(self, last_revision: int, changes: _Changes, prefix: bytes) -> bool:
        """Return False if no key of this step has the prefix. One search covers all its keys."""
        if len(changes.keys) < PASSED_DIVISOR:
            return True
        if last_revision not in self._joined_keys:
            self._joined_keys[last_revision] = b"".join([key for _, key, _ in changes.keys])
        return prefix in self._joined_keys[last_revision]

    def _decode(self, last_revision: int, puts: Sequence[bytes]) -> _Changes:
        changes = self._decoded.get(last_revision)
        if changes is None:
            self.cost += len(puts) // 2
            first_revision = last_revision - len(puts) + 1
            commands = list(map(without_attribution, puts))
            keys = [
                (revision, put[PUT_KEY], put[PUT_VALUE])
                for revision, put in enumerate(parse_puts(commands), first_revision)
                if put is not None
            ]
            changes = self._decoded[last_revision] = _Changes(keys)
        return changes


def _wanted(watch: Watch, steps: Sequence[_Changes]) -> Iterator[Any]:
    """Yield each KeyChange or LockState that the watch wants, in their order."""
    name, after, is_exact = watch.prefix, watch.after, watch.exact
    for changes in steps:
        if watch.locks:
            for lock in changes.locks:
                is_wanted = watch.lease in (0, lock.lease) and _fits(lock.name, name, is_exact)
                if lock.revision > after and is_wanted:
                    yield lock
            continue
        lease, ttl_ms = changes.lease, changes.ttl_ms
        is_hidden = watch.lasting and lease
        for revision, key, value in changes.keys:
            if revision <= after or not _fits(key, name, is_exact):
                continue
            if lease and watch.with_leases and value is not None:
                yield LeasedKey(key=key, value=value, revision=revision, lease=lease, ttl_ms=ttl_ms)
            else:
                yield KeyChange(
                    key=key,
                    value=None if is_hidden else value,
                    revision=revision,
                    is_expired=changes.is_expired,
                )


def _count_of(changes: _Changes | Sequence[bytes]) -> int:
    if isinstance(changes, _Changes):
        return len(changes.keys) + len(changes.locks)
    return len(changes)


def _fits(name: bytes, wanted: bytes, is_exact: bool) -> bool:
    return name == wanted if is_exact else name.startswith(wanted)
