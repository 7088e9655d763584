"""Makes all changes of `raftpi import DIR` in one transaction."""

from raftpi.cli.key_import.target import TargetCluster
from raftpi.cli.key_import.wanted_keys import Changes
from raftpi.cli.output import shown
from raftpi.command import Delete, Put
from raftpi.coordination import (
    TRANSACTION_COUNT,
    Changed,
    ConditionFailed,
    RevisionIs,
    Transaction,
)
from raftpi.errors import Refused, Timeout
from raftpi.formats.units import shown_bytes

# Each key needs a condition and an operation.
MAX_KEY_COUNT = TRANSACTION_COUNT // 2
_IN_PARTS = (
    "Import one subdirectory at a time, each with its own --prefix, or first change some of the "
    "keys with `raftpi put` and `raftpi delete`"
)


def transaction_of(changes: Changes, limit_bytes: int) -> Transaction:
    """Return the transaction that makes the changes, unless somebody has changed their keys.

    Raises Refused if it would have too many keys, or more than `limit_bytes`.
    """
    if changes.count > MAX_KEY_COUNT:
        raise too_many_keys(changes.count)
    values = changes.wanted.values
    keys = (*changes.lasting, *changes.deleted)
    # Each key is also in its condition.
    size_bytes = 2 * sum(map(len, keys)) + sum(len(values[key]) for key in changes.lasting)
    if size_bytes > limit_bytes:
        raise _too_large(f"the differences have {size_bytes} bytes", shown_bytes(limit_bytes))
    puts = (Put(key, values[key]) for key in changes.lasting)
    return Transaction(
        conditions=tuple(RevisionIs(key, changes.found.revision(key)) for key in keys),
        operations=(*puts, *(Delete(key) for key in changes.deleted)),
    )


def too_many_keys(count: int) -> Refused:
    """Return the refusal for more keys than one transaction holds."""
    return _too_large(f"{count} keys differ", f"{MAX_KEY_COUNT} keys")


def _too_large(size: str, limit: str) -> Refused:
    return Refused(
        f"{size}, but one transaction holds at most {limit}. Nothing was changed. {_IN_PARTS}"
    )


def commit(target: TargetCluster, transaction: Transaction) -> int:
    """Run the transaction, and return its revision. Raises Refused, Timeout and Unavailable."""
    try:
        result = target.submit(transaction)
    except Refused as error:
        raise type(error)(f"{error}. Nothing was changed") from error
    except Timeout as error:
        raise Timeout(f"{error}. All of it or nothing was written; run this again") from error
    if isinstance(result, ConditionFailed):
        condition = transaction.conditions[result.position]
        assert isinstance(condition, RevisionIs)
        raise Refused(
            f"somebody has changed {shown(condition.key)} during this import. Nothing was "
            "changed. Look at it with --dry-run, and run this again"
        )
    assert isinstance(result, Changed)
    return result.revision
