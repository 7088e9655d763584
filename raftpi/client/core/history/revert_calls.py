"""Putting keys back to a revision. The functions are calls as in `routing/caller.py`."""

from raftpi.client.core.history import history_calls
from raftpi.client.core.history.absence_proof import prove_absence
from raftpi.client.core.history.revert_plan import RevertPlan, refuse_reserved
from raftpi.client.core.list_calls import LeasedEntry, page_with_leases
from raftpi.client.core.locking.lease_calls import run_command
from raftpi.client.core.routing.caller import Caller, Steps
from raftpi.coordination import Changed, ConditionFailed, Transaction
from raftpi.errors import Refused, Timeout, Unavailable, UsageError
from raftpi.history import ReadChangedKeys, ReadHistory, Reverted, unpack_changed_keys
from raftpi.text import Text, named_keys, whole_number

# How often the transaction is sent, if a key is written again with the same value in between.
ATTEMPT_COUNT = 5


def revert(
    caller: Caller, key: Text, to: int | None, is_prefix: bool, is_dry_run: bool, timeout_us: int
) -> Steps[Reverted]:
    """See `Client.revert`."""
    name = history_calls.checked_name(key, is_prefix, "revert all keys")
    if to is None and is_prefix:
        raise UsageError("to revert a prefix, name the revision to go back to")
    if to is not None and not 0 <= whole_number(to, "revision") < 1 << 63:
        raise UsageError(f"{to} is no revision")
    refuse_reserved([name])
    until_us = caller.deadline_us(timeout_us)
    plan, transaction = yield from _plan(caller, name, to, is_prefix, until_us)
    assert plan.to is not None
    epoch = caller.epoch
    keys_with_ttl: tuple[bytes, ...] = ()
    other_keys: tuple[bytes, ...] = ()
    try:
        if is_prefix:
            keys_with_ttl = yield from _written_with_ttl(caller, name, plan.to, until_us)
        elif to is None:
            other_keys = yield from _changed_beside(caller, name, plan.to + 1, until_us)
    except Timeout as error:  # of a read
        raise Unavailable(f"nothing was changed: {error}") from error
    revision = 0
    for attempt in range(1, ATTEMPT_COUNT + 1):
        if is_dry_run or not plan.changes:
            break
        if epoch.is_over:
            raise Unavailable(history_calls.REPLACED)
        result = yield from run_command(caller, transaction, max(0, until_us - caller.now_us()))
        if isinstance(result, Changed):
            revision = result.revision
            break
        assert isinstance(result, ConditionFailed)
        again, transaction = yield from _plan(caller, name, plan.to, is_prefix, until_us)
        if again.last_revisions != plan.last_revisions or attempt == ATTEMPT_COUNT:
            written = named_keys([plan.changes[result.position].key])
            raise Refused(f"nothing was changed, because {written} was written meanwhile")
    return Reverted(
        revision=revision,
        to=plan.to,
        changes=tuple(plan.changes),
        keys_with_ttl=keys_with_ttl,
        other_keys=other_keys,
    )


def _plan(
    caller: Caller, name: bytes, to: int | None, is_prefix: bool, until_us: int
) -> Steps[tuple[RevertPlan, Transaction]]:
    plan = RevertPlan(name, to, is_prefix=is_prefix)
    query = ReadHistory(prefix=name, exact=not is_prefix, after=to or 0)
    try:
        yield from history_calls.read_pages(caller, query, plan.take, until_us)
        transaction, epoch = plan.transaction(), caller.epoch
        yield from prove_absence(caller, plan, until_us)
    except Timeout as error:  # that would say that the revert may have been done
        raise Unavailable(f"nothing was changed: {error}") from error
    if caller.epoch is not epoch:
        raise Unavailable(history_calls.REPLACED)
    return plan, transaction


def _written_with_ttl(
    caller: Caller, prefix: bytes, revision: int, until_us: int
) -> Steps[tuple[bytes, ...]]:
    """Return the keys with a TTL that were written after a revision. The history lacks them."""
    keys: list[bytes] = []
    after: bytes | None = b""
    while after is not None:
        left_us = max(0, until_us - caller.now_us())
        entries, after, _ = yield from page_with_leases(caller, prefix, after, left_us)
        keys += [
            one.key for one in entries if isinstance(one, LeasedEntry) and one.revision > revision
        ]
    return tuple(keys)


def _changed_beside(
    caller: Caller, key: bytes, revision: int, until_us: int
) -> Steps[tuple[bytes, ...]]:
    """Return the other keys that were changed at this revision."""
    body = yield from history_calls.ask(caller, ReadChangedKeys(revision=revision), until_us)
    return tuple(one for one in unpack_changed_keys(body) if one != key)
