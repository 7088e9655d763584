"""What a client key or an HTTP token with rights may read and write.

A right is a prefix of the names of keys and locks. Names are bytes and are compared as they are:
`..`, `/` and `%2F` mean nothing. The right to write includes the right to read, because a write
with a condition tells the value. The node and the gateway both decide with this module.
"""

from _blake2 import blake2s  # `hashlib` would load OpenSSL, which takes 4 MB in the daemon
from collections.abc import Iterable
from typing import assert_never

from raftpi.command import CompareAndSwap, Delete, Get, List, Operation, Put, Query
from raftpi.coordination import (
    ClientCommand,
    DeletePrefix,
    DescribeLease,
    EndLease,
    Forget,
    ListLeases,
    Lock,
    LockIsHeld,
    RevisionIs,
    StateRead,
    Transaction,
    TransactionCondition,
    Unlock,
    ValueIs,
    Watch,
)
from raftpi.errors import PermissionDenied, UsageError
from raftpi.frozen import frozen_dataclass
from raftpi.history import HistoryQuery, ReadChangedKeys, ReadHistory

# In files and options, this stands for all names. An empty prefix is refused there: it is more
# often a variable that was not set.
EVERYTHING = "*"
_SHOWN_BYTES = 200

Message = (
    Operation
    | Query
    | ClientCommand
    | TransactionCondition
    | DeletePrefix
    | Watch
    | StateRead
    | DescribeLease
    | ListLeases
    | HistoryQuery
)


@frozen_dataclass(kw_only=True)
class Rights:
    """The prefixes that may be read and written. `owner` is for messages: `the key sensor`.

    A listing, a watch or a deletion of a prefix is checked like a name: all of it must lie within
    one right. `lost_role`: the key had a role and was removed, but its connections are still open.
    """

    owner: str
    read: tuple[bytes, ...] = ()
    write: tuple[bytes, ...] = ()
    lost_role: bool = False

    @property
    def is_empty(self) -> bool:
        """Whether nothing at all is allowed."""
        return not (self.read or self.write)

    def summary(self) -> str:
        """Return the rights for people: `read 'set-points/'; write 'sensors/'`."""
        parts = [
            f"{right} {', '.join(_shown(one) if one else 'all keys' for one in prefixes)}"
            for right, prefixes in (("read", self.read), ("write", self.write))
            if prefixes
        ]
        return "; ".join(parts) or "no rights"

    def may_read(self, name: bytes) -> bool:
        """Return whether this name, and so every name that begins with it, may be read."""
        return name.startswith(self.read) or name.startswith(self.write)

    def check_read(self, name: bytes) -> None:
        """Raise PermissionDenied, which names the missing right, unless `may_read`."""
        if not self.may_read(name):
            raise self._denied("read", name)

    def check_write(self, name: bytes) -> None:
        """Raise PermissionDenied, which names the missing right, unless it may be written."""
        if not name.startswith(self.write):
            raise self._denied("write", name)

    def check_lease(self, lease: int, names: Iterable[bytes]) -> None:
        """Raise PermissionDenied unless all keys and locks of a lease may be written."""
        for name in names:
            if not name.startswith(self.write):
                # The name itself may be secret.
                shown = _shown(name) if self.may_read(name) else "all its keys and locks"
                raise PermissionDenied(
                    f"{self.owner} needs the right to write {shown} to use the lease {lease}"
                )

    def check(self, message: Message) -> None:
        """Raise PermissionDenied unless all names in a message are allowed.

        This does not check a lease that the message uses: see `lease_of` and `check_lease`.
        """
        match message:
            case Put() | Delete() | CompareAndSwap():
                self.check_write(message.key)
            case Get() | ValueIs() | RevisionIs():
                self.check_read(message.key)
            case List() | Watch() | StateRead():
                self.check_read(message.prefix)
            case DescribeLease():
                # A lease that is not asked for by a key, and its names, may be anybody's.
                self.check_read(b"" if message.lease or message.with_names else message.key)
            case ListLeases():
                self.check_read(b"")
            case DeletePrefix():
                self.check_write(message.prefix)
            case ReadHistory():
                self._check_history(message.prefix)
            case ReadChangedKeys():
                self._check_any_write()
                for prefix in message.prefixes:
                    self._check_history(prefix)
            case Forget():
                raise PermissionDenied(f"only an admin may forget old values, not {self.owner}")
            case Lock() | Unlock():
                self.check_write(message.name)
            case LockIsHeld():
                self.check_read(message.name)
            case Transaction():
                for operation in message.operations:
                    self.check(operation)
                for condition in message.conditions:
                    self.check(condition)
                self._check_any_write()  # last, because its refusal has no name
            case EndLease():
                self._check_any_write()
            case _:
                assert_never(message)

    def _check_history(self, name: bytes) -> None:
        """Ask for the right to write, since the history has old secrets and who was at home."""
        if not name.startswith(self.write):
            raise PermissionDenied(f"{self._denied('write', name)}, which its history needs")

    def _check_any_write(self) -> None:
        """Refuse a command without any name too: it is written to the log of every board."""
        if not self.write:
            raise PermissionDenied(f"{self.owner} has no right to write")

    def _denied(self, right: str, name: bytes) -> PermissionDenied:
        shown = _shown(name) if name else "all keys"
        return PermissionDenied(f"{self.owner} has no right to {right} {shown}")


def refused_by(board: str, reason: str) -> str:
    """Return a refusal with the board that made it: each board has its own files of rights."""
    is_named = reason.endswith(")") and " (refused by " in reason  # a node has refused the gateway
    return reason if is_named else f"{reason} (refused by {board})"


def lease_of(message: Message) -> int:
    """Return the existing lease that a message uses or ends, or 0."""
    if not isinstance(message, ClientCommand) or isinstance(message, Forget):
        return 0
    if isinstance(message, Transaction | Lock | Unlock | EndLease):
        return message.lease
    assert_never(message)


def rights_from(owner: str, read: object, write: object) -> Rights:
    """Return the rights for two lists of prefixes, as people write them. Raises UsageError."""
    return Rights(owner=owner, read=_prefixes("read", read), write=_prefixes("write", write))


def _prefixes(right: str, texts: object) -> tuple[bytes, ...]:
    if not isinstance(texts, list | tuple) or not all(isinstance(text, str) for text in texts):
        raise UsageError(f'{right} must be a list of prefixes, like ["sensors/attic/"]')
    for text in texts:
        if not text:
            raise UsageError(f'{right} has an empty prefix; for all keys, write "{EVERYTHING}"')
        if text != EVERYTHING and text.endswith(("*", "#")):
            raise UsageError(f"{right} takes prefixes, not patterns: {text!r} ends with {text[-1]}")
    try:
        return tuple(b"" if text == EVERYTHING else text.encode() for text in texts)
    except UnicodeEncodeError:
        raise UsageError(f"{right} has a prefix that is not UTF-8") from None


def _shown(name: bytes) -> str:
    """Return a name in quotes and on one line, so that it cannot forge a line of the journal."""
    text = repr(name[:_SHOWN_BYTES].decode(errors="backslashreplace"))
    return text + "…" * (len(name) > _SHOWN_BYTES)


def access_digest(grants: Iterable[tuple[str, str | Rights]]) -> str:
    """Return the digest of public keys or hashes of tokens, each with its role or its rights.

    Names and the order do not count, because they do not change who may do what.
    """
    lines = set()
    for who, what in grants:
        if isinstance(what, Rights):
            what = ascii((sorted({*what.read, *what.write}), sorted(set(what.write))))
        lines.add(f"{who} {what}")
    return blake2s("\n".join(sorted(lines)).encode(), digest_size=4).hexdigest()
