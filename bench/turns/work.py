"""The kinds of work that can fill a turn. Each function does one, and checks that all was done."""

from collections.abc import Callable, Iterable
from itertools import count as numbers
from itertools import islice

from bench.turns.cluster import NODE_IDS, Cluster
from raftpi.command import Delete, Get, List, Operation, Put, Query, Stamp, pack_command, pack_query
from raftpi.coordination import (
    ClientCommand,
    DeletePrefix,
    Forget,
    Lock,
    Transaction,
    pack_extended,
)
from raftpi.history import ReadChangedKeys, ReadHistory, pack_history_query
from raftpi.rights import Rights
from raftpi.transport.client_protocol import (
    WATCH_KEYS,
    CallerRole,
    CommandRequest,
    NotLeaderReply,
    QueryRequest,
    RejectedReply,
    RenewRequest,
    Reply,
    Request,
    StateRequest,
    StatusRequest,
    SuccessReply,
    UnknownOutcomeReply,
    WatchRequest,
)

DAY_MS = 86_400_000
RIGHTS = Rights(owner="a sensor", read=(b"",), write=(b"",))
# So many requests wait at once, which is below the limit of a node.
WAITING_COUNT = 10_000


class Work:
    """Clients of a cluster. Transactions have `key_count` keys, and large values `value_bytes`."""

    def __init__(self, cluster: Cluster, key_count: int = 1000, value_bytes: int = 1 << 20) -> None:
        self._cluster = cluster
        self._key_count = key_count
        self._value_bytes = value_bytes
        self._numbers = numbers(1)

    def puts(self, count: int) -> None:
        self._write(Put(b"put/%07d" % number, b"21.5") for number in range(count))

    def deletes(self, count: int) -> None:
        self._write(Delete(b"put/%07d" % number) for number in range(count))

    def gets(self, count: int) -> None:
        self._read(Get(key=b"put/%07d" % number) for number in range(count))

    def statuses(self, count: int) -> None:
        self._ask(StatusRequest(request_id=number) for number in range(count))

    def transactions(self, count: int) -> None:
        self._write(map(self.transaction, range(count)))

    def transactions_with_rights(self, count: int) -> None:
        self._ask(map(self.command, map(self.transaction, range(count))), RIGHTS)

    def refused_transactions(self, count: int) -> None:
        """Write while the data is at its limit."""
        limits = self._cluster.settle().node.data_limits
        own_bytes, limits.own_bytes = limits.own_bytes, 1
        commands = [self.command(self.transaction(-1 - number)) for number in range(count)]
        self._expect(self._cluster.send(commands), RejectedReply)
        limits.own_bytes = own_bytes

    def prefix_deletions(self, count: int) -> None:
        """Delete what `transactions` has written."""
        prefixes = [b"%04d/" % number for number in range(count)]
        self._write(Transaction(operations=(DeletePrefix(prefix),)) for prefix in prefixes)

    def lists(self, count: int) -> None:
        """List the same keys with different queries, which share no answer."""
        self._read(List(prefix=b"0000/", after=b"0.%d" % one, limit=1000) for one in range(count))

    def backup_pages(self, count: int) -> None:
        self._ask(
            StateRequest(
                request_id=number,
                kind=WATCH_KEYS,
                prefix=b"0000/",
                exact=False,
                after_name=b"",
                revision=0,
            )
            for number in range(count)
        )

    def large_values(self, count: int) -> None:
        keys = [b"large/%d" % number for number in range(count)]
        self._write(Put(key, bytes(self._value_bytes)) for key in keys)
        self._read(Get(key=key) for key in keys)

    def changes(self, count: int) -> None:
        """Give ten new values to so many keys, which fills the history and makes it evict."""
        keys = [b"changed/%07d" % number for number in range(count)]
        self._write(Put(key, b"%d" % value) for value in range(10) for key in keys)

    def changing_transactions(self, count: int) -> None:
        """Give new values to the keys of `transactions`."""
        self._write(self.transaction(number, b"22.5") for number in range(count))

    def history_pages(self, count: int) -> None:
        """Read the history with different queries, which share no answer."""
        pages = (ReadHistory(prefix=b"", exact=False, after_key=b"%d" % n) for n in range(count))
        keys = (ReadChangedKeys(revision=number) for number in range(count))
        queries = map(pack_history_query, (*pages, *keys))
        self._ask(QueryRequest(request_id=1, query=query) for query in queries)

    def forgets(self, count: int) -> None:
        self._write(Forget(name=b"changed/%03d" % one, is_prefix=True) for one in range(count))

    def watches(self, count: int) -> None:
        """Wake so many watches with one write."""
        self._watch([b"watched"] * count)
        self._cluster.send([self.command(Put(b"watched", b"on"))])
        self._expect(count + 1)

    def watches_that_end(self, count: int) -> None:
        """Answer watches of different keys, because the leader has lost its followers."""
        self._watch([b"quiet/%d" % number for number in range(count)])
        self._without_followers(lambda: self._expect(count))

    def watches_that_resume(self, count: int) -> None:
        """Search so many changes for each of ten watches."""
        after = self._cluster.settle().node.applied_index
        self.puts(count)
        self._watch([b"quiet/%d" % number for number in range(10)], after, wait_ms=0)
        self._expect(10)

    def leases(self, count: int, ttl_ms: int = DAY_MS) -> None:
        """Write keys with a time to live."""
        puts = (Put(b"ttl/%07d" % number, b"on") for number in range(count))
        self._write(Transaction(operations=(put,), ttl_ms=ttl_ms) for put in puts)

    def renewals(self, count: int) -> None:
        leases = islice(self._cluster.settle().node.machine.lease_ttls(), count)
        self._ask([RenewRequest(request_id=lease, lease=lease) for lease in leases], RIGHTS)

    def locks(self, count: int) -> None:
        leases = islice(self._cluster.settle().node.machine.lease_ttls(), count)
        self._write([Lock(name=b"lock/%d" % lease, lease=lease) for lease in leases])

    def expiry(self, count: int) -> None:
        """Let so many keys expire at the same moment, which follows from a new leader."""
        self.leases(count, ttl_ms=3000)
        self.new_leader()
        machine = self._cluster.settle().node.machine
        assert machine.lease_count == count
        self._cluster.run_until(lambda: not machine.lease_count)

    def new_leader(self, _count: int = 0) -> None:
        leader = self._cluster.settle()
        self._cluster.stop(leader.id)
        self._cluster.settle()
        self._cluster.start(leader.id)

    def lost_leadership(self, count: int) -> None:
        """Let the leader step down while so many writes wait."""
        self._cluster.send(self.command(Put(b"lost", b"")) for _ in range(count))
        self._without_followers(lambda: self._expect(count, UnknownOutcomeReply, NotLeaderReply))

    def restart(self, _count: int = 0) -> None:
        self._cluster.stop(*NODE_IDS)
        self._cluster.start(*NODE_IDS)

    def catching_up(self, count: int) -> None:
        """Start a follower that has missed so many writes."""
        follower = self._followers()[0]
        self._cluster.stop(follower)
        self.puts(count)
        self._cluster.start(follower)

    def snapshot(self, _count: int = 0) -> None:
        """Make a snapshot and send it to a follower, as it happens after a restore."""
        follower, leader = self._followers()[0], self._cluster.settle().node
        self._cluster.stop(follower)
        index = leader.applied_index
        while leader.raft.state.log.snapshot_index <= index:
            self._write([Put(b"large/0", bytes(1 << 20))])
            self._cluster.settle()
        self._cluster.start(follower)

    def _followers(self) -> list[int]:
        leader = self._cluster.settle()
        return [node_id for node_id in NODE_IDS if node_id != leader.id]

    def _without_followers(self, wait: Callable[[], None]) -> None:
        boards = self._cluster.boards
        silent = {
            one: boards.pop(one) for one in NODE_IDS if boards[one].node.leader_node_id() != one
        }
        wait()
        boards.update(silent)

    def transaction(self, number: int, value: bytes = b"21.5") -> Transaction:
        puts = [Put(b"%04d/%03d" % (number, key), value) for key in range(self._key_count)]
        return Transaction(operations=tuple(puts))

    def command(self, command: Operation | ClientCommand) -> Request:
        number = next(self._numbers)
        stamp = Stamp(session_id=1, sequence=number, first_pending=number, began_index=0)
        if isinstance(command, Operation):
            return CommandRequest(request_id=number, command=pack_command(stamp, command))
        return CommandRequest(request_id=number, command=pack_extended(stamp, command))

    def _watch(self, keys: list[bytes], after: int = 0, wait_ms: int = 60_000) -> None:
        after = after or self._cluster.settle().node.applied_index
        self._cluster.send(
            WatchRequest(
                request_id=number,
                kind=WATCH_KEYS,
                prefix=key,
                exact=False,
                after=after,
                wait_ms=wait_ms,
                lease=0,
            )
            for number, key in enumerate(keys)
        )
        self._cluster.settle()

    def _write(self, commands: Iterable[Operation | ClientCommand]) -> None:
        self._ask(map(self.command, commands))

    def _read(self, queries: Iterable[Query]) -> None:
        self._ask(QueryRequest(request_id=1, query=pack_query(query)) for query in queries)

    def _ask(
        self, requests: Iterable[Request], role: CallerRole | Rights = CallerRole.LOCAL
    ) -> None:
        remaining = iter(requests)
        while count := self._cluster.send(islice(remaining, WAITING_COUNT), role):
            self._expect(count)

    def _expect(self, count: int, *kinds: type[Reply]) -> None:
        for reply in self._cluster.take_replies(count):
            assert isinstance(reply, kinds or SuccessReply), reply
