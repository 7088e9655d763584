"""What the leader's watch buffer knows about keys with a TTL, which the history lacks.

The buffer has only recent changes. The functions are calls as in `routing/caller.py`.
"""

from collections.abc import Callable
from dataclasses import replace

from raftpi.client.core.routing.caller import Caller, Steps
from raftpi.client.core.routing.leader_requests import PlainCall
from raftpi.client.core.watching.watch_calls import current_revision
from raftpi.coordination import KeyChange, LeasedKey, unpack_watched
from raftpi.transport.client_protocol import WATCH_KEYS_WITH_LEASES, WatchRequest


def read_changes(
    caller: Caller,
    name: bytes,
    after: int,
    take: Callable[[KeyChange], object],
    until_us: int,
    *,
    is_prefix: bool,
) -> Steps[bool]:
    """Give `take` the changes after a revision, in their order. Return False if some are gone."""
    epoch = caller.epoch
    newest = yield from current_revision(caller, max(0, until_us - caller.now_us()))
    while after < newest:
        request = WatchRequest(
            request_id=0,
            kind=WATCH_KEYS_WITH_LEASES,
            prefix=name,
            exact=not is_prefix,
            after=after,
            wait_ms=0,
        )
        reply, _ = yield from caller.ask_leader(_call(request), max(0, until_us - caller.now_us()))
        watched = unpack_watched(reply.body)
        if watched.is_reset or caller.epoch is not epoch:
            return False
        for change in watched.keys:
            take(change)
        if watched.revision <= after:  # this node lags, so find the node that leads now
            yield from current_revision(caller, max(0, until_us - caller.now_us()))
        after = max(after, watched.revision)
    return True


def deleted_keys(
    caller: Caller, prefix: bytes, after: int, timeout_us: int
) -> Steps[list[bytes] | None]:
    """Return the keys that somebody has deleted after a revision, or None if that is unknown.

    Keys that have expired or exist again are left out, and so are those whose first write after
    the revision had no TTL. Of the others, a revert brings back all that had no TTL.
    """
    is_wanted: dict[bytes, bool] = {}
    is_deleted: dict[bytes, bool] = {}

    def take(change: KeyChange) -> None:
        is_wanted.setdefault(change.key, change.value is None or isinstance(change, LeasedKey))
        is_deleted[change.key] = change.value is None and not change.is_expired

    until_us = caller.deadline_us(timeout_us)
    if not (yield from read_changes(caller, prefix, after, take, until_us, is_prefix=True)):
        return None
    return sorted(key for key in is_deleted if is_deleted[key] and is_wanted[key])


def _call(request: WatchRequest) -> PlainCall:
    return PlainCall(lambda request_id: replace(request, request_id=request_id))
