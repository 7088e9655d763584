"""Keep a write that was given up from overwriting a later write of the same client.

A write that was sent cannot be taken back: it may wait in a socket or at a node. A later command of
its session makes the cluster ignore it (`kv/sessions.py`), but a client has one session for each
concurrent call. So before another session writes the same keys, it commits a fence: a command that
changes nothing and has the stamp of the abandoned write. Only the first command with a stamp runs.
So the abandoned write has run before the fence, or it never runs.
"""

from collections.abc import Iterator
from typing import assert_never

from raftpi.command import CompareAndSwap, Delete, Operation, Put, Stamp, pack_command
from raftpi.coordination import (
    ClientCommand,
    DeletePrefix,
    EndLease,
    Forget,
    Lock,
    Transaction,
    Unlock,
    pack_extended,
)
from raftpi.text import common_prefix


class AbandonedWrites:
    """The writes of a client that may still arrive. All threads may use it at the same time.

    The fence of a write also stops the earlier writes of its session. So each session needs only
    one, with a prefix that all keys of these writes have.
    """

    def __init__(self) -> None:
        self._fences: dict[Stamp, tuple[bytes, bytes]] = {}  # the prefix and the command

    def __bool__(self) -> bool:
        return bool(self._fences)

    def add(self, stamp: Stamp, write: Operation | ClientCommand) -> None:
        """Remember a write whose outcome is unknown, if it changes keys."""
        names = _names(write)
        if not names:
            return
        if isinstance(write, Put | Delete | CompareAndSwap):
            # This deletes the key only if it does not exist. All releases know the command.
            fence = pack_command(stamp, Delete(write.key, revision=0))
        else:
            fence = pack_extended(stamp, Transaction())
        earlier = self._up_to(stamp)
        prefix = common_prefix([*names, *earlier.values()])
        self._fences[stamp] = (prefix, fence)
        for one in earlier:
            self._fences.pop(one, None)

    def remove_up_to(self, stamp: Stamp) -> None:
        """Forget the writes that cannot run after a command with this stamp was committed."""
        for one in self._up_to(stamp):
            self._fences.pop(one, None)

    def fences_before(
        self, write: Operation | ClientCommand, session_id: int
    ) -> Iterator[tuple[Stamp, bytes]]:
        """Yield the commands that must be committed before this session makes this write."""
        names = _names(write)
        for stamp, (prefix, fence) in self._fences.copy().items():
            overlaps = any(name.startswith(prefix) or prefix.startswith(name) for name in names)
            if overlaps and stamp.session_id != session_id:
                yield stamp, fence

    def _up_to(self, last: Stamp) -> dict[Stamp, bytes]:
        return {
            stamp: prefix
            for stamp, (prefix, _) in self._fences.copy().items()
            if stamp.session_id == last.session_id and stamp.sequence <= last.sequence
        }


def _names(write: object) -> list[bytes]:
    """Return the keys and prefixes that a command changes. It need not be valid."""
    if not isinstance(write, Operation | ClientCommand | DeletePrefix):
        return []
    match write:
        case Put() | Delete() | CompareAndSwap():
            return [write.key]
        case DeletePrefix():
            return [write.prefix]
        case Forget():
            return [write.name]
        case Transaction():
            operations = write.operations if isinstance(write.operations, tuple | list) else ()
            return [name for operation in operations for name in _names(operation)]
        case Lock() | Unlock() | EndLease():
            return []
        case _:
            assert_never(write)
