"""Finds out which of the wanted keys a cluster lacks, and whether this client may write them."""

from collections.abc import Callable, Collection, Iterable
from itertools import groupby
from operator import itemgetter
from typing import TYPE_CHECKING

from raftpi.cli.expired_keys import UnexpiredKeys
from raftpi.cli.key_import.target import TargetCluster
from raftpi.cli.key_import.wanted_keys import Changes, FoundKeys, WantedKeys
from raftpi.cli.key_import.writer import ExpiringKeys
from raftpi.cli.node_read import read_keys
from raftpi.cli.output import shown
from raftpi.command import Delete, Put
from raftpi.coordination import KeyChange
from raftpi.errors import PermissionDenied, Refused
from raftpi.formats.fixed_texts import DATA_LIMIT
from raftpi.text import common_prefix

if TYPE_CHECKING:
    from raftpi.client import Client

# No key can have this revision, so a write that requires it changes nothing.
NEVER = 1 << 62


def find_changes(
    target: TargetCluster,
    wanted: WantedKeys,
    *,
    deletes_below: tuple[bytes, ...],
    tells_lasting: bool,
    keeps_old: bool,
    times: UnexpiredKeys | None = None,
) -> Changes:
    """Read the cluster, and return what must be written and deleted.

    `deletes_below`: other keys with these prefixes are deleted, unless written with a lease.
    `tells_lasting`: a wanted key without a TTL must not have one. Otherwise only its value counts.
    `keeps_old`: see `FoundKeys`. `times` is needed if wanted keys have a TTL.
    """
    found = FoundKeys(target, wanted, keeps_others=bool(deletes_below), keeps_old=keeps_old)
    if names := deletes_below or wanted.values.keys():
        _read(target, found, names)
    lasting = [
        key
        for key in wanted.values
        if key not in wanted.revisions
        and (key not in found.same or (tells_lasting and key in found.leases))
    ]
    expiring = [
        ExpiringKeys(left_ms, keys)
        for (_, left_ms), keys in wanted.groups.items()
        if times is None or not _is_kept(target.client, wanted, found, times, keys, left_ms)
    ]
    others = sorted(key for key in found.others if key.startswith(deletes_below))
    spared = {key for key, lease in found.leases.items() if not lease.ttl_ms}
    return Changes(
        wanted=wanted,
        found=found,
        lasting=lasting,
        expiring=expiring,
        deleted=[key for key in others if key not in spared],
        spared=[key for key in others if key in spared],
    )


def read_again(target: TargetCluster, wanted: WantedKeys, keys: Collection[bytes]) -> FoundKeys:
    """Compare at least these keys of the cluster with the wanted keys."""
    found = FoundKeys(target, wanted, keeps_others=True, keeps_old=False)
    _read(target, found, keys)
    return found


def existing_keys(target: TargetCluster, keys: Collection[bytes]) -> set[bytes]:
    """Return those of the keys that the cluster has."""
    found = _ExistingKeys(keys)
    if keys:
        _read(target, found, keys)
    return found.keys


class _ExistingKeys:
    """A `KeySink` that keeps only the wanted keys, without their values."""

    def __init__(self, wanted: Collection[bytes]) -> None:
        self.keys: set[bytes] = set()
        self.prefix = b""
        self._wanted = wanted

    def clear(self) -> None:
        self.keys = {key for key in self.keys if not key.startswith(self.prefix)}

    def take(self, change: KeyChange) -> None:
        if change.value is None:
            self.keys.discard(change.key)
        elif change.key in self._wanted:
            self.keys.add(change.key)


def _is_kept(
    client: "Client",
    wanted: WantedKeys,
    found: FoundKeys,
    times: UnexpiredKeys,
    keys: list[bytes],
    left_ms: int,
) -> bool:
    """Return whether the cluster has these keys with their values, and one TTL that fits the file.

    If not, all of them are written again, so that they still expire together.
    """
    if not all(key in found.same and key in found.leases for key in keys):
        return False
    lease = found.leases[keys[0]]
    if not lease.ttl_ms or any(found.leases[key].id != lease.id for key in keys):
        return False
    is_untouched = lease.key_revision == wanted.revisions[keys[0]] and lease.ttl_ms >= left_ms
    is_from_this_file = lease.ttl_ms == left_ms and not times.has_age
    return is_untouched or is_from_this_file or times.is_kept_by(client.ttl(keys[0]), left_ms)


def _read(
    target: TargetCluster, found: FoundKeys | _ExistingKeys, names: Collection[bytes]
) -> None:
    """Give `found` at least those keys of the cluster that begin with one of the names."""
    statuses = target.statuses

    def read(prefix: bytes) -> None:
        found.prefix = prefix
        read_keys(target.arguments, target.client, statuses, found, prefix, with_time_left=False)

    try:
        _within_rights(names, read)
    except PermissionDenied:
        if not target.arguments.dry_run:
            check_rights(target.client, names)  # the right to write is needed, and includes reading
        raise


def _within_rights(names: Iterable[bytes], use: Callable[[bytes], None]) -> None:
    """Call `use` with prefixes that cover all names: with longer ones where it is denied.

    A client does not know its rights. Raises PermissionDenied if a whole name is denied.
    """
    groups = [sorted(names)]
    while groups:
        group = groups.pop()
        prefix = common_prefix(group)
        try:
            use(prefix)
        except PermissionDenied:
            if prefix == group[0]:
                raise
            parts = groupby(group, itemgetter(slice(len(prefix) + 1)))
            groups += reversed([list(part) for _, part in parts])


def check_rights(client: "Client", names: Iterable[bytes]) -> None:
    """Raise PermissionDenied unless all names may be written. This changes nothing."""

    def probe(prefix: bytes) -> None:
        if not prefix:
            raise PermissionDenied("an empty name cannot be asked for")
        try:
            # Who may write a name may write all that begin with it.
            client.submit(Delete(key=prefix, revision=NEVER))
        except PermissionDenied as error:
            raise PermissionDenied(f"{error}. Nothing was changed") from error
        except Refused:
            return  # see `check_sizes`

    _within_rights(names, probe)


def check_sizes(target: TargetCluster, wanted: WantedKeys) -> None:
    """Raise Refused if the cluster does not allow the longest key or the largest value.

    This only reads.
    """
    if not wanted.values:
        return
    longest = max(wanted.values, key=len)
    try:
        target.client.get(longest)
    except Refused as error:
        raise _refusal(longest, error) from error
    limit_bytes = target.value_limit_bytes()
    if wanted.largest_bytes > limit_bytes:
        raise _refusal(
            wanted.largest_key,
            f"the value has {wanted.largest_bytes} bytes, but at most {limit_bytes} are allowed "
            "(cluster.value_bytes)",
        )


def try_largest_value(client: "Client", wanted: WantedKeys, *, gets_room: bool) -> None:
    """Raise Refused if the cluster would not store it. The write that asks changes nothing.

    `gets_room`: keys will be deleted before, so a full store is no reason.
    """
    key = wanted.largest_key
    try:
        client.submit(Put(key=key, value=wanted.values[key], revision=NEVER))
    except Refused as error:
        if not (gets_room and DATA_LIMIT in str(error)):
            raise _refusal(key, error) from error


def _refusal(key: bytes, reason: object) -> Refused:
    return Refused(f"the key {shown(key)}: {reason}. Nothing was changed")
