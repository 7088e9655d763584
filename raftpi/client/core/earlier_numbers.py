"""Keeps the revisions, tokens and lease ids of one cluster from meaning something in the next.

A cluster that is set up again counts from 1, so it gives the same numbers to other things. A
command that was under way is still sent there, but with a number that nothing has. So its caller
gets the usual answer: the condition does not hold, or the lease has ended.
"""

from dataclasses import replace

from raftpi.command import Delete, Operation, Put
from raftpi.coordination import (
    ClientCommand,
    EndLease,
    Lock,
    LockIsHeld,
    RevisionIs,
    Transaction,
    TransactionCondition,
    Unlock,
)

UNUSED_NUMBER = 1 << 62


def without_numbers(command: Operation | ClientCommand) -> Operation | ClientCommand:
    """Return the command with `UNUSED_NUMBER` in the place of each revision, token and lease."""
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
    if isinstance(condition, LockIsHeld):
        return LockIsHeld(condition.name, UNUSED_NUMBER)
    return condition
