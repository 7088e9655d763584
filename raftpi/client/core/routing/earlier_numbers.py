"""Keeps the revisions, tokens and lease ids of one cluster from meaning something in the next.

A cluster that is set up again counts from 1, so it gives the same numbers to other things. A
command is still sent there, but with a number that nothing has. So its caller gets the usual
answer: the condition does not hold, or the lease has ended.

A `LeaseCommand` and the condition of a lock name their cluster, so `for_cluster` protects them at
any time and in any client. Plain numbers do not. `without_numbers` protects these only in a call
that is under way during the change.
"""

from dataclasses import replace

from raftpi.command import Delete, Operation, Put
from raftpi.coordination import (
    ClientCommand,
    CommandWithLease,
    EndLease,
    Lock,
    LockIsHeld,
    RevisionIs,
    Transaction,
    TransactionCondition,
    Unlock,
)
from raftpi.frozen import frozen_dataclass

UNUSED_NUMBER = 1 << 62


@frozen_dataclass(kw_only=True)
class LeaseCommand:
    """A command whose `lease` was granted by the cluster with this id. See `LeaseTrust.bind`."""

    command: CommandWithLease
    cluster_id: int


Write = Operation | ClientCommand | LeaseCommand


def command_of(write: Write) -> Operation | ClientCommand:
    """Return the command without its cluster, to look at it. Only `for_cluster` is for sending."""
    return write.command if isinstance(write, LeaseCommand) else write


def for_cluster(write: Write, cluster_id: int) -> Operation | ClientCommand:
    """Return the command with `UNUSED_NUMBER` for each lease and token of another cluster."""
    command = command_of(write)
    if isinstance(write, LeaseCommand) and write.cluster_id != cluster_id:
        command = replace(write.command, lease=UNUSED_NUMBER)
    if isinstance(command, Transaction) and command.conditions:
        conditions = tuple(_condition_for_cluster(one, cluster_id) for one in command.conditions)
        return replace(command, conditions=conditions)
    return command


def _condition_for_cluster(
    condition: TransactionCondition, cluster_id: int
) -> TransactionCondition:
    if isinstance(condition, LockIsHeld) and condition.cluster_id not in (0, cluster_id):
        return LockIsHeld(condition.name, UNUSED_NUMBER)
    return condition


def without_numbers(command: Write) -> Write:
    """Return the command with `UNUSED_NUMBER` for each plain revision, token and lease."""
    if isinstance(command, LeaseCommand):
        if not isinstance(command.command, Transaction):
            return command
        conditions = tuple(map(_condition_without_number, command.command.conditions))
        return replace(command, command=replace(command.command, conditions=conditions))
    if isinstance(command, Put | Delete) and command.revision:
        return replace(command, revision=UNUSED_NUMBER)
    if isinstance(command, Lock | Unlock | EndLease):
        return replace(command, lease=UNUSED_NUMBER)
    if isinstance(command, Transaction):
        return replace(
            command,
            conditions=tuple(map(_condition_without_number, command.conditions)),
            lease=UNUSED_NUMBER if command.lease else 0,
        )
    return command


def _condition_without_number(condition: TransactionCondition) -> TransactionCondition:
    if isinstance(condition, RevisionIs) and condition.revision:
        return RevisionIs(condition.key, UNUSED_NUMBER)
    if isinstance(condition, LockIsHeld) and not condition.cluster_id:
        return LockIsHeld(condition.name, UNUSED_NUMBER)
    return condition
