"""Calls for the lease or the time to live of any program: reading it, and letting it expire.

The functions are calls as `caller.py` describes them.
"""

from raftpi.client.core.caller import Caller, Steps
from raftpi.client.core.lease_calls import leader_name, run_command
from raftpi.client.core.retries import ReadCall
from raftpi.client.locks import LeaseView
from raftpi.coordination import DescribeLease, EndLease, LeaseState, NoLease, unpack_lease_state
from raftpi.errors import LeaseLost, Refused, Timeout, Unavailable, UsageError
from raftpi.formats.fixed_texts import UNKNOWN_QUERY
from raftpi.frozen import frozen_dataclass
from raftpi.text import Text, to_bytes, whole_number


@frozen_dataclass(kw_only=True)
class TimeToLive:
    """The time to live of a key, and what is left of it. Both are None if it does not expire."""

    ttl_s: float | None
    left_s: float | None


def ttl(caller: Caller, key: Text, timeout_us: int) -> Steps[TimeToLive | None]:
    """Return the time to live of a key, or None if the key does not exist."""
    state = yield from _ask(caller, DescribeLease(key=to_bytes(key, "key")), timeout_us)
    if state is None:
        return None
    if not state.id:
        return TimeToLive(ttl_s=None, left_s=None)
    return TimeToLive(ttl_s=state.ttl_s, left_s=state.left_s)


def describe_lease(
    caller: Caller, lease: LeaseView | int | None, key: Text | None, timeout_us: int
) -> Steps[LeaseState | None]:
    """Return a lease with its names, or None if there is none. See `Client.describe_lease`."""
    if (lease is None) == (key is None):
        raise UsageError("give either a lease or a key")
    if key is not None:
        query = DescribeLease(key=to_bytes(key, "key"), with_names=True)
    else:
        number = lease.id if isinstance(lease, LeaseView) else lease
        if type(number) is not int or number < 0:
            raise UsageError("the lease must be a Lease or its id; for a key, write key=...")
        if not number:
            return None
        query = DescribeLease(lease=number, with_names=True)
    state = yield from _ask(caller, query, timeout_us)
    return state if state is not None and state.id else None


def expire_lease(caller: Caller, lease: LeaseView | int, timeout_us: int) -> Steps[float | None]:
    """Stop the renewals of a lease, and return its seconds left. See `Client.expire_lease`."""
    number = whole_number(lease.id if isinstance(lease, LeaseView) else lease, "id of the lease")
    until_us = caller.now_us() + timeout_us
    result = yield from run_command(caller, EndLease(lease=number, by_owner=False), timeout_us)
    if isinstance(result, NoLease):
        raise LeaseLost(f"there is no lease {number}, or it has ended")
    try:
        state = yield from _ask(caller, DescribeLease(lease=number), until_us - caller.now_us())
    except (Refused, Timeout, Unavailable):  # these would deny that the command has taken effect
        return None
    return state.left_s if state else 0.0


def _ask(caller: Caller, query: DescribeLease, timeout_us: int) -> Steps[LeaseState | None]:
    try:
        reply, _ = yield from caller.ask_leader(ReadCall(query), timeout_us)
    except Refused as error:
        if not str(error).startswith(UNKNOWN_QUERY):
            raise
        name = leader_name(caller)
        caller.nodes.leader = 0  # it refuses this also as a follower, so the next call must search
        raise Refused(
            f"{name} runs an older release, which cannot describe a lease or a time to live: "
            "upgrade the cluster"
        ) from error
    return unpack_lease_state(reply.body)
