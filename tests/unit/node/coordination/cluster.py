"""Clusters of the newest feature level, and clients that use their leases, locks and watches."""

from raftpi.command import Operation, Put, Stamp, pack_command
from raftpi.coordination import (
    FEATURE_LEVEL,
    Changed,
    EndLease,
    ExtendedResult,
    Lock,
    StateRead,
    Transaction,
    Unlock,
    Watch,
    pack_extended,
    unpack_extended_result,
)
from raftpi.node import CommandCommitted, RequestOutcome
from raftpi.verification.sim.cluster import VirtualCluster

TTL_US = 2_000_000


def new_cluster(seed: int, count: int = 3, *, lease_reads: bool = False) -> VirtualCluster:
    """Return a cluster in which all nodes use the newest feature level."""
    cluster = VirtualCluster(count, seed=seed, lease_reads=lease_reads)
    cluster.elect()
    assert cluster.run_until(lambda: all(n.machine.level == FEATURE_LEVEL for n in cluster.live()))
    return cluster


class Session:
    """Sends commands of one session to the leader."""

    def __init__(self, cluster: VirtualCluster, session_id: int = 5) -> None:
        self.cluster = cluster
        self.session_id = session_id
        self.sequence = 0

    def stamp(self) -> Stamp:
        self.sequence += 1
        return Stamp(self.session_id, self.sequence, self.sequence, 0)

    def ask(self, command: Operation | Transaction | Lock | Unlock) -> RequestOutcome:
        """Return the outcome of a command at the leader."""
        stamp = self.stamp()
        if isinstance(command, Operation):
            packed = pack_command(stamp, command)
        else:
            packed = pack_extended(stamp, command)
        leader = self.cluster.elect()
        return call(self.cluster, leader, lambda board: board.submit(stamp, packed))

    def run(self, command: Transaction | Lock | Unlock) -> ExtendedResult:
        """Return the result of a command that must be accepted."""
        outcome = self.ask(command)
        assert isinstance(outcome, CommandCommitted), outcome
        return unpack_extended_result(outcome.result)

    def put(self, key: bytes) -> bytes:
        """Return a command that writes a key."""
        return pack_command(self.stamp(), Put(key=key, value=b"v"))

    def put_or_transaction(self, number: int) -> bytes:
        """Return a command that writes a key: a Put if the number is even."""
        put = Put(key=b"key", value=b"%d" % number)
        if number % 2 == 0:
            return pack_command(self.stamp(), put)
        return pack_extended(self.stamp(), Transaction(operations=(put,)))

    def end(self, lease: int) -> bytes:
        """Return a command that ends a lease."""
        return pack_extended(self.stamp(), EndLease(lease=lease))

    def grant(self, ttl_us: int = TTL_US) -> int:
        """Return a new lease."""
        granted = self.run(Transaction(ttl_ms=ttl_us // 1000))
        assert isinstance(granted, Changed)
        return granted.revision


def call(cluster, node_id, ask, limit_us=10_000_000) -> RequestOutcome:
    """Let `ask(board)` send a request, and return its outcome."""
    board = cluster.boards[node_id]
    board.outcomes.clear()
    ask(board)
    assert cluster.run_until(lambda: bool(board.outcomes), limit_us), "no outcome"
    return board.outcomes.pop()


def renew(cluster, lease, node_id=0) -> RequestOutcome:
    return call(cluster, node_id or cluster.elect(), lambda board: board.renew("renewal", lease))


def keys(prefix: bytes = b"", after: int = 0, *, exact: bool = False) -> Watch:
    return Watch(locks=False, prefix=prefix, exact=exact, after=after)


def read_keys(revision: int = 0) -> StateRead:
    return StateRead(locks=False, prefix=b"", exact=False, after_name=b"", revision=revision)
