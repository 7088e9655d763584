"""Proves that the keys which a revert would delete did not exist at its revision.

The history does not record when a key with a TTL ends. So if the oldest record of a key is its
creation, a record "got a TTL" may have been dropped before it, and the key may still have had a
value at the revision. That is ruled out if the watch buffer has no change of the key between the
revision and the creation, or if the history has lost nothing of the key since it began.

The functions are calls as in `routing/caller.py`.
"""

from itertools import groupby

from raftpi.client.core.history import buffered_changes, history_calls
from raftpi.client.core.history.revert_plan import RevertPlan
from raftpi.client.core.routing.caller import Caller, Steps
from raftpi.errors import PermissionDenied, Refused
from raftpi.history import HistoryPage, ReadHistory, unpack_history_page
from raftpi.text import common_prefix, named_keys

# The search ends after so many keys, because each of them needs a request.
NAMED_COUNT = 10


def prove_absence(caller: Caller, plan: RevertPlan, until_us: int) -> Steps[None]:
    """Raise Refused unless all keys of `plan.first_creations` were absent at `plan.to`."""
    if not plan.first_creations:
        return
    assert plan.to is not None
    first_changes: dict[bytes, int] = {}
    is_whole = yield from buffered_changes.read_changes(
        caller,
        plan.name,
        plan.to,
        lambda change: first_changes.setdefault(change.key, change.revision),
        until_us,
        is_prefix=plan.is_prefix,
    )
    keys = [
        key
        for key, revision in plan.first_creations.items()
        if not (is_whole and first_changes.get(key) == revision)
    ]
    if not keys:
        return
    begin = yield from _history_begin(caller, until_us)
    if doubtful := (yield from _with_lost_changes(caller, keys, plan.to, begin, until_us)):
        raise Refused(
            "nothing was changed, because the history may have lost changes, and cannot tell "
            f"whether these keys had a value with a TTL at revision {plan.to}: "
            f"{named_keys(doubtful)}"
            f"{' and perhaps more' if len(doubtful) == NAMED_COUNT else ''}. "
            "If you do not need them, delete them, and revert again"
            f"{'' if begin else '. A client key with full rights may get further'}"
        )


def _history_begin(caller: Caller, until_us: int) -> Steps[int]:
    """Return the revision after which the history of a key is complete if it has lost nothing.

    That is the answer for the empty key. A client key with limited rights may not ask for it. It
    gets 0, so that only the watch buffer proves an absence.
    """
    try:
        page = yield from _page(caller, ReadHistory(prefix=b"", exact=True), until_us)
    except PermissionDenied:
        return 0
    return page.complete_after


def _with_lost_changes(
    caller: Caller, keys: list[bytes], to: int, begin: int, until_us: int
) -> Steps[list[bytes]]:
    """Return the first of the sorted keys whose history is complete only after `begin`.

    One request is enough for all keys of a prefix that has lost nothing.
    """
    found: list[bytes] = []
    groups = [keys]
    while groups and len(found) < NAMED_COUNT:
        group = groups.pop()
        name = common_prefix(group)
        query = ReadHistory(prefix=name, exact=len(group) == 1, after=to)
        page = yield from _page(caller, query, until_us)
        if page.complete_after <= begin and not page.has_more:
            continue
        if query.exact:
            found.append(name)
        else:
            groups += reversed(_divided(group, len(name) + 1))
    return found


def _divided(keys: list[bytes], length: int) -> list[list[bytes]]:
    """Divide sorted keys by their first bytes."""
    return [list(part) for _, part in groupby(keys, lambda key: key[:length])]


def _page(caller: Caller, query: ReadHistory, until_us: int) -> Steps[HistoryPage]:
    return unpack_history_page((yield from history_calls.ask(caller, query, until_us)))
