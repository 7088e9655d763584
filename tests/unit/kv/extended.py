"""A state machine of the newest feature level that takes one command after the other."""

from raftpi.command import Delete, Put, Result, Stamp, pack_command, unpack_result
from raftpi.coordination import (
    FEATURE_LEVEL,
    Changed,
    ClientCommand,
    ExpireLeases,
    ExtendedResult,
    KeyChange,
    LockState,
    RaiseLevel,
    StatePage,
    StateRead,
    Transaction,
    Watch,
    Watched,
    pack_extended,
    unpack_extended_result,
)
from raftpi.errors import ProtocolError
from raftpi.kv.state_machine import KeyValueMachine

TERM = 5


class Driver:
    """Gives each command the next index, and a stamp of session 1. The first one has index 2."""

    def __init__(
        self, election_max_us: int = 0, *, cluster_id: int = 0, level: int = FEATURE_LEVEL
    ) -> None:
        self.machine = KeyValueMachine()
        self.machine.configure(b"", election_max_us, cluster_id)
        self.index = 0
        self.lead(RaiseLevel(level=level))

    def stamp(self) -> Stamp:
        return Stamp(1, self.index, self.index, 0)

    def run(self, command: ClientCommand) -> ExtendedResult | Result:
        """Apply a command of feature level 2."""
        self.index += 1
        packed = pack_extended(self.stamp(), command)
        answer = self.machine.apply_extended(self.index, TERM, packed)
        try:
            return unpack_extended_result(answer)
        except ProtocolError:
            return unpack_result(answer)

    def lead(self, command: ExpireLeases | RaiseLevel, term: int = TERM) -> None:
        """Apply a command of the leader of `term`."""
        self.index += 1
        packed = pack_extended(None, command)
        assert self.machine.apply_extended(self.index, term, packed) == b""

    def expire(self, *leases: int) -> None:
        self.lead(ExpireLeases(term=TERM, leases=leases))

    def plain(self, operation: Put | Delete) -> None:
        """Apply a plain command."""
        self.index += 1
        self.machine.apply_all(self.index, [pack_command(self.stamp(), operation)])

    def put(self, key: bytes, value: bytes = b"v", *, lease: int = 0, ttl_ms: int = 0) -> int:
        """Write a key in a transaction, and return the revision."""
        operations = (Put(key=key, value=value),)
        result = self.run(Transaction(operations=operations, lease=lease, ttl_ms=ttl_ms))
        assert isinstance(result, Changed)
        return result.revision

    def grant(self, ttl_ms: int = 5_000) -> int:
        """Return a new lease."""
        result = self.run(Transaction(ttl_ms=ttl_ms))
        assert isinstance(result, Changed)
        return result.revision

    def page(self, *, locks: bool = False, prefix: bytes = b"", after: bytes = b"") -> StatePage:
        read = StateRead(locks=locks, prefix=prefix, exact=False, after_name=after, revision=0)
        return self.machine.state_page(read)

    def content(self) -> dict[bytes, bytes | None]:
        return {item.key: item.value for item in self.page().keys}

    def lock(self, name: bytes) -> LockState | None:
        states = self.page(locks=True, prefix=name).locks
        return states[0] if states else None

    def changes(
        self, after: int = 0, *, locks: bool = False, prefix: bytes = b"", exact: bool = False
    ) -> Watched | None:
        watch = Watch(locks=locks, prefix=prefix, exact=exact, after=after)
        return self.machine.changes_since(watch)

    def key_changes(self, after: int = 0) -> tuple[KeyChange, ...]:
        watched = self.changes(after)
        return () if watched is None else watched.keys
