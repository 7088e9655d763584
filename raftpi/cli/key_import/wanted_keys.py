"""The keys of a file or a directory, and how those of the cluster differ from them."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import NamedTuple

from raftpi.cli.key_diff import KeyDifference
from raftpi.cli.key_import.spooled_values import SpooledValues
from raftpi.cli.key_import.target import TargetCluster
from raftpi.cli.key_import.writer import ExpiringKeys
from raftpi.cli.output import shown
from raftpi.command import Item
from raftpi.coordination import RECORD_PREFIXES, TRANSACTION_COUNT, KeyChange, LeasedKey
from raftpi.errors import Refused, UsageError
from raftpi.kv.first_state import ExpiringItem
from raftpi.kv.store import item_bytes
from raftpi.one_board.wishes import stopped_name

# From this size of the keys on, the cluster is asked whether they can fit at all.
LARGE_BYTES = 32 * 1024 * 1024


class WantedKeys:
    """The keys that the cluster shall have.

    `values` has all of them. `groups` has those with a TTL, by their lease in the file, or else
    their name, and the milliseconds that are left. `revisions` are those of these keys in the file.
    `left_alone` has the keys of the file that are below RECORD_PREFIXES, and so not wanted.
    `stops` has the services and jobs that those keys would stop.
    """

    def __init__(
        self,
        target: TargetCluster,
        items: Iterable[Item],
        prefixes: tuple[bytes, ...],
        mistake: Callable[[str], UsageError] = UsageError,
    ) -> None:
        """Read all items, and keep those with the prefixes.

        Raises `mistake(reason)` for the first wrong one, and Refused if they cannot fit.
        """
        self.values = SpooledValues(target)
        self.groups: dict[tuple[int | bytes, int], list[bytes]] = defaultdict(list)
        self.revisions: dict[bytes, int] = {}
        self.left_alone: list[bytes] = []
        self.stops: list[str] = []
        self.largest_key, self.largest_bytes = b"", -1
        size_bytes = 0
        for item in items:
            key, value = item.key, item.value
            if not key.startswith(prefixes):
                continue
            if key.startswith(RECORD_PREFIXES):
                self.left_alone.append(key)
                if name := stopped_name(key, value):
                    self.stops.append(name)
                continue
            if key in self.values:
                raise mistake(f"the key {shown(key)} is there twice")
            self.values[key] = value
            if isinstance(item, ExpiringItem):
                self.revisions[key] = item.revision
                group = self.groups[item.lease or key, item.left_ms]
                group.append(key)
                if len(group) > TRANSACTION_COUNT:
                    raise mistake(f"more than {TRANSACTION_COUNT} keys have the lease {item.lease}")
            if len(value) > self.largest_bytes:
                self.largest_key, self.largest_bytes = key, len(value)
            size_bytes += item_bytes(len(key), len(value))
            if size_bytes > LARGE_BYTES and not target.has_room_for(size_bytes):
                raise Refused(
                    f"the first {len(self.values)} keys alone take more memory than the cluster "
                    "has for all data (store.limit_bytes). Nothing was changed"
                )


class FoundLease(NamedTuple):
    """The lease of a key in the cluster. `ttl_ms` is 0 unless it is the TTL of keys."""

    id: int
    ttl_ms: int
    key_revision: int


class FoundKeys:
    """Takes the keys of the cluster, and compares them with the wanted keys. It is a `KeySink`.

    - `same`: the wanted keys that the cluster has with the same value
    - `others`: its keys that are not wanted, except those below RECORD_PREFIXES
    - `leases`: of those of both kinds that have a TTL or a lease
    - `prefix`: what is being read
    """

    def __init__(
        self, target: TargetCluster, wanted: WantedKeys, *, keeps_others: bool, keeps_old: bool
    ) -> None:
        """`keeps_old`: `revision` and `old_value` will be called."""
        self.same: set[bytes] = set()
        self.others: set[bytes] = set()
        self.leases: dict[bytes, FoundLease] = {}
        self.prefix = b""
        self._wanted = wanted.values
        self._keeps_others, self._keeps_old = keeps_others, keeps_old
        self._revisions: dict[bytes, int] = {}
        self._old_values = SpooledValues(target)

    def clear(self) -> None:
        """Forget the keys that begin with `prefix`."""
        for keys in (self.same, self.others, self.leases, self._revisions):
            for key in [key for key in keys if key.startswith(self.prefix)]:
                self._forget(key)

    def take(self, change: KeyChange) -> None:
        """Compare a key of the cluster. See `Client.read_node`."""
        key, value = change.key, change.value
        is_wanted = key in self._wanted
        if not is_wanted and (not self._keeps_others or key.startswith(RECORD_PREFIXES)):
            return
        self._forget(key)
        if value is None:
            return
        if isinstance(change, LeasedKey):
            self.leases[key] = FoundLease(change.lease, change.ttl_ms, change.revision)
        if not is_wanted:
            self.others.add(key)
        elif value == self._wanted[key]:
            self.same.add(key)
        if self._keeps_old:
            self._revisions[key] = change.revision
            if key not in self.same:
                self._old_values[key] = value

    def revision(self, key: bytes) -> int:
        """Return the revision of a key in the cluster, or 0 if it does not exist."""
        return self._revisions.get(key, 0)

    def old_value(self, key: bytes) -> bytes | None:
        """Return the value of a key in the cluster, or None if it does not exist."""
        if key in self.same:
            return self._wanted[key]
        return self._old_values[key] if key in self._revisions else None

    def _forget(self, key: bytes) -> None:
        self.same.discard(key)
        self.others.discard(key)
        self.leases.pop(key, None)
        self._revisions.pop(key, None)


@dataclass(frozen=True, slots=True, kw_only=True)
class Changes:
    """What makes the keys that were `found` equal to the `wanted` ones.

    - `lasting`: the keys to write without a TTL
    - `expiring`: the groups of keys to write with one lease each
    - `deleted`: the keys to delete. `spared` would be among them, but were written with a lease
    """

    wanted: WantedKeys
    found: FoundKeys
    lasting: list[bytes]
    expiring: list[ExpiringKeys]
    deleted: list[bytes]
    spared: list[bytes]

    @property
    def written_count(self) -> int:
        """How many keys are written."""
        return len(self.lasting) + sum(len(keys) for _, keys in self.expiring)

    @property
    def count(self) -> int:
        """How many keys are written or deleted."""
        return self.written_count + len(self.deleted)

    def differences(self) -> Iterator[KeyDifference]:
        """Yield each change, in the order of the keys. `found` must have kept the old values."""
        ttls_ms = {key: ttl_ms for ttl_ms, keys in self.expiring for key in keys}
        for key in sorted([*self.lasting, *ttls_ms, *self.deleted]):
            yield KeyDifference(
                key=key,
                old=self.found.old_value(key),
                new=self.wanted.values.get(key),
                was_leased=key in self.found.leases,
                ttl_ms=ttls_ms.get(key, 0),
            )
