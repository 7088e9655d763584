"""Reading the keys of one node as they are at one revision, also without a majority.

The functions are calls as `routing/caller.py` describes them.
"""

from collections.abc import Callable
from dataclasses import replace

from raftpi.client.core.cluster.cluster_calls import ask_node
from raftpi.client.core.locking.lease_queries import ask_lease, ask_lease_times
from raftpi.client.core.routing.caller import FOREVER_US, Caller, Steps
from raftpi.client.core.watching.paged_read import PagedRead
from raftpi.client.core.watching.watch_calls import current_revision
from raftpi.client.core.watching.watch_requests import read_on
from raftpi.client.core.watching.watch_state import WatchState
from raftpi.coordination import DescribeLease, KeyChange, LeasedKey, LockState
from raftpi.errors import PermissionDenied, Refused, Unavailable, UsageError
from raftpi.transport.client_protocol import (
    WATCH_KEYS_WITH_LEASES,
    WATCH_LASTING_KEYS,
    StatusRequest,
)


def read_node(
    caller: Caller,
    node: int | str,
    take: Callable[[KeyChange], None],
    prefix: bytes,
    timeout_us: int,
    *,
    exact: bool,
    lasting: bool,
    stale: bool,
    with_leases: bool = False,
) -> Steps[int]:
    """Pass the keys of one node to `take`, and return their revision. See `Client.read_node`.

    `timeout_us` limits the time for each answer.
    """
    if not callable(take):
        raise UsageError(f"take must be a function, not {type(take).__name__}")
    revision = 0 if stale else (yield from current_revision(caller, timeout_us))
    # This learns where the node is, and says so if it does not answer.
    yield from ask_node(caller, node, StatusRequest(request_id=0), timeout_us)
    state = WatchState(locks=False, prefix=prefix, exact=exact, after=revision)
    if lasting:
        state.kind = WATCH_LASTING_KEYS
    elif with_leases:
        state.kind = WATCH_KEYS_WITH_LEASES
    endpoint = caller.nodes.endpoint_of(caller.nodes.resolve(node))
    caller.reasons.pop(endpoint, None)
    state.node.endpoint = endpoint
    state.answer_us = timeout_us

    def take_key(item: KeyChange | LockState) -> None:
        assert isinstance(item, KeyChange)
        take(item)

    read = PagedRead(revision, take_key)
    while (yield from read_on(caller, state, read, FOREVER_US)):
        if read.is_complete:
            return read.revision
        if caller.is_closing():
            raise Unavailable("the client was closed")
    if state.node.endpoint:
        raise Refused(f"the keys of node {node} change faster than they can be read; try again")
    reason = caller.reasons.get(endpoint) or "it has none yet, or is too slow"
    raise Unavailable(f"node {node} did not send its keys: {reason}")


def read_with_leases(
    caller: Caller,
    node: int,
    take: Callable[[KeyChange], None],
    prefix: bytes,
    timeout_us: int,
    *,
    exact: bool = False,
    stale: bool = False,
    with_time_left: bool = False,
) -> Steps[int]:
    """Do what `read_node` does. Keys with a TTL or a lease come as `LeasedKey`.

    Their `ttl_ms` is the whole TTL. `with_time_left` asks the leader, and makes it the time that is
    left, or a little more.
    """
    # Before the keys: afterwards, a lease that has expired could not be told from one whose key
    # was written again. Now a lease that is missing here is new, and has its whole time.
    left_ms = (
        (yield from _times_left_ms(caller, node, prefix, timeout_us)) if with_time_left else {}
    )

    def take_with_time(key: KeyChange) -> None:
        if isinstance(key, LeasedKey) and key.ttl_ms and key.lease in left_ms:
            # 0 would mean that it is no TTL.
            key = replace(key, ttl_ms=max(1, min(key.ttl_ms, left_ms[key.lease])))
        take(key)

    steps = read_node(
        caller,
        node,
        take_with_time if left_ms else take,
        prefix,
        timeout_us,
        exact=exact,
        lasting=False,
        stale=stale,
        with_leases=True,
    )
    return (yield from steps)


def _times_left_ms(
    caller: Caller, node: int, prefix: bytes, timeout_us: int
) -> Steps[dict[int, int]]:
    """Return the milliseconds that are left of leases, at least of the TTLs with this prefix."""
    try:
        return (yield from ask_lease_times(caller, timeout_us))
    except PermissionDenied:
        pass  # who may not read all keys may only ask for the lease of a key
    leases: dict[bytes, int] = {}

    def take(key: KeyChange) -> None:
        if isinstance(key, LeasedKey) and key.ttl_ms:
            leases[key.key] = key.lease

    yield from read_with_leases(caller, node, take, prefix, timeout_us)
    left_ms: dict[int, int] = {}
    for key, lease in leases.items():
        if lease not in left_ms:
            state = yield from ask_lease(caller, DescribeLease(key=key), timeout_us)
            if state is not None:
                left_ms[state.id] = state.left_ms
    return left_ms
