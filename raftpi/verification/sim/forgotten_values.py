"""Checks that forgotten values leave the log and the snapshots of every running node.

`PasswordChanger` writes values that occur nowhere else, and forgets them, during all faults. The
check searches the bytes of the files for them. Random faults seldom leave a copy in an unusual
place, so each run also causes such cases: a follower with a full disk, or a broken transfer of a
snapshot and a power cut that tears the write of the value.
"""

import re
from collections.abc import Callable, Sequence
from itertools import count

from raftpi.client.core.routing.caller import Steps
from raftpi.command import Delete, Put
from raftpi.coordination import DeletePrefix, Forget, Transaction
from raftpi.errors import Refused
from raftpi.node.disk.snapshots import CHUNK_BYTES
from raftpi.raft.log import LogEntry
from raftpi.storage.directory import DataDirectory
from raftpi.verification.sim.cluster import VirtualCluster
from raftpi.verification.sim.coordination_checks import CoordinationChecks
from raftpi.verification.sim.coordination_client import CoordinationClient
from raftpi.verification.sim.node_driver import DIRECTORY, SimulatedNode
from raftpi.verification.sim.plan import SECOND_US, SimulationPlan
from raftpi.verification.sim.virtual_time import SeededRandom, Violation
from raftpi.verification.sim.worst_moments import AddClient, Expect

KEY = b"password"
PASSWORD = re.compile(rb"<hunter [\d.]+>")
# How long a purge may take after its pause, and how often the disks are searched meanwhile.
PURGE_US = 30 * SECOND_US
SEARCH_US = SECOND_US // 2
# A follower that misses so many writes lags far, unless the plan keeps the usual trailing entries.
MISSED_COUNT = 22
# A write of this size has several sectors, so a power cut can tear it.
TORN_BYTES = 2_000
POWER_CUT_COUNT = 6
# More of the log than any plan allows without a snapshot.
LONG_LOG_BYTES = 1 << 40

# It gets the leader, the follower that has the fault, and another follower.
Case = Callable[[SimulatedNode, SimulatedNode, SimulatedNode], None]


def _password(client: int, number: int, size_bytes: int = 0) -> bytes:
    """Return a value that repeats a unique text, because a mark in the log may split the first."""
    text = b"<hunter %d.%d>" % (client, number)
    return text * max(2, size_bytes // len(text))


class PasswordChanger(CoordinationClient):
    """Changes or deletes a password, and forgets the old ones."""

    is_admin = True

    def _run(self) -> Steps[None]:
        while self.busy:
            self._count += 1
            yield from self._command(Put(KEY, _password(self.number, self._count)))
            if self.rng.happens(0.2):
                yield from self._command(Delete(KEY))
            if self.rng.happens(0.5):
                yield from self._command(Forget(name=KEY))
            yield from self._pause(self.workload.ttl_us)


class _Admin(CoordinationClient):
    """Runs `commands` after each start, each until it is confirmed or refused."""

    is_admin = True
    commands: Sequence[Put | Delete | Forget | Transaction] = ()

    def _run(self) -> Steps[None]:
        for command in self.commands:
            yield from self._command(command)
            while self.failure is not None and not isinstance(self.failure, Refused):
                yield from self._command(command)
        self.busy = False


class ForgottenValues:
    """The check and its cases. Its methods need a healthy cluster, and raise Violation."""

    def __init__(
        self,
        cluster: VirtualCluster,
        plan: SimulationPlan,
        checks: CoordinationChecks,
        add_client: AddClient,
        expect: Expect,
    ) -> None:
        """`add_client` starts a program. `expect` runs the cluster until a condition holds."""
        self._cluster = cluster
        self._plan = plan
        self._checks = checks
        self._add_client = add_client
        self._expect = expect
        self._rng = SeededRandom(f"forgotten values {plan.seed}")
        self._began_us = cluster.now_us
        self._admin: _Admin | None = None
        self._numbers = count(1)
        # The last entry with each password. A repeated write can arrive after the forget.
        self._logged_indexes: dict[bytes, int] = {}
        checks.on_entry = self._note_entry

    def check_disks(self, excused: SimulatedNode | None = None) -> None:
        """Run until no running node, except `excused`, has a value that is forgotten by now."""
        reference = self._checks.reference
        revision = reference.history.last_forget(KEY, reference.index)
        forgotten = {
            password
            for change in reference.history.changes.get(KEY, ())
            if change.revision < revision
            for password in PASSWORD.findall(change.old_value or b"")[:1]
        }
        # The pause between purges doubles, so it is no longer than the run has been.
        end_us = 2 * self._cluster.now_us - self._began_us + PURGE_US
        while copies := self._copies(forgotten, revision, excused):
            if self._cluster.now_us > end_us:
                raise Violation("forget", f"a forgotten value is still in {copies[0]}")
            self._cluster.run_for_us(SEARCH_US)

    def run_cases(self) -> None:
        """Cause the cases that the plan allows, if the cluster can do without a follower."""
        cases: list[tuple[str, Case]] = [("card-full", self._full_disk)]
        if not self._plan.data_limit_bytes:  # these need large values
            cases = [("isolate", self._broken_transfer), ("power", self._torn_write)]
        for kind, case in cases:
            if kind not in self._plan.disabled:
                self._run_case(case)

    def _run_case(self, case: Case) -> None:
        # This makes room in a full store.
        self._run(Transaction(operations=(DeletePrefix(b"", allow_empty=True),)))
        leader = self._cluster.boards.get(self._cluster.leader())
        configuration = self._cluster.context.commit_history.configuration
        assert configuration is not None
        followers = [
            board
            for board in self._cluster.boards.values()
            if board is not leader
            and (member := configuration.member(board.replica_id)) is not None
            and member.voter
            and board.node is not None
        ]
        is_complete = len(followers) + 1 == len(configuration.voters())
        if leader is not None and is_complete and len(followers) > 1:
            case(leader, *self._rng.sample(followers, 2))
            self.check_disks()

    # --- the cases ----------------------------------------------------------------------------

    def _full_disk(self, _: SimulatedNode, follower: SimulatedNode, __: SimulatedNode) -> None:
        """Fill the disk of a follower. It answers but cannot catch up, and nobody may wait."""
        self._run(self._new_password())
        disk = follower.device.disk
        self._cluster.crash(follower.node_id, hint=True)
        follower.log_fault("starts with a full card")
        disk.capacity_bytes = 0
        follower.start()
        self._run(*[Delete(KEY)] * MISSED_COUNT, Forget(name=KEY))
        self.check_disks(excused=follower)
        follower.log_fault("has room on its card")
        disk.capacity_bytes = None

    def _torn_write(self, _: SimulatedNode, follower: SimulatedNode, __: SimulatedNode) -> None:
        """Tear the write of a password, so that the next start saves a copy of it."""
        directory = DataDirectory(follower.device.disk, DIRECTORY)
        earlier = directory.torn_copies()

        def cut_power() -> None:
            self._cluster.crash(follower.node_id, tearing=self._plan.tearing)
            follower.start()

        for _attempt in range(POWER_CUT_COUNT):
            self._await_all_of_log(follower)
            follower.device.on_next_work = lambda taken_us: self._cluster.scheduler.after(
                taken_us // 2, cut_power
            )
            self._run(self._new_password(TORN_BYTES))
            self._await_all_of_log(follower)
            follower.device.on_next_work = None
            if set(directory.torn_copies()).difference(earlier):
                break
        self._run(Delete(KEY), Forget(name=KEY))

    def _broken_transfer(
        self, leader: SimulatedNode, follower: SimulatedNode, other: SimulatedNode
    ) -> None:
        """Let a follower get a part of a snapshot, and then the entries from another leader."""
        cluster, wait_us = self._cluster, self._plan.shortest_ttl_us
        follower.log_fault("is cut off, until the leader has made a snapshot")
        cluster.isolate(follower.node_id)
        self._run(self._new_password(3 * CHUNK_BYTES), *[Delete(b"other")] * MISSED_COUNT)
        node, index = cluster.node(leader.node_id), self._checks.seen_index
        node.add_unused_log_bytes(LONG_LOG_BYTES)
        leader.advance()
        cluster.run_until(lambda: node.raft.state.snapshot_index >= index, wait_us)
        cluster.heal()
        disk = follower.device.disk
        directory = DataDirectory(disk, DIRECTORY)

        def has_part() -> bool:
            return any(disk.size(path) > CHUNK_BYTES for path in directory.unfinished_snapshots())

        receiver = cluster.node(follower.node_id)
        cluster.run_until(
            lambda: (
                receiver.applied_index >= index or (receiver.receives_snapshot() and has_part())
            ),
            wait_us,
        )
        follower.log_fault(f"gets no more large messages from {leader.name}")
        cluster.network.blocked_bulk.add((leader.node_id, follower.node_id))
        leader.transfer(None, other.node_id)
        cluster.run_until(lambda: receiver.applied_index >= index, wait_us)
        cluster.heal()
        self._run(Delete(KEY), Forget(name=KEY))

    # --- their steps --------------------------------------------------------------------------

    def _new_password(self, size_bytes: int = 0) -> Put:
        return Put(KEY, _password(0, next(self._numbers), size_bytes))

    def _run(self, *commands: Put | Delete | Forget | Transaction) -> None:
        if self._admin is None:
            client = self._add_client(_Admin, None)
            assert isinstance(client, _Admin)
            self._admin = client
        admin = self._admin
        admin.give_up()
        admin.commands, admin.busy = commands, True
        admin.start()
        while admin.busy:
            self._await_answer(admin)

    def _await_answer(self, admin: _Admin) -> None:
        before = admin.answered_count
        self._expect(
            "an admin is answered", lambda: admin.answered_count > before or not admin.busy
        )

    def _await_all_of_log(self, board: SimulatedNode) -> None:
        index = self._checks.seen_index
        self._expect(
            "a follower catches up",
            lambda: (
                board.node is not None and board.node.raft.state.durability.durable_index >= index
            ),
        )

    # --- the search ---------------------------------------------------------------------------

    def _note_entry(self, entry: LogEntry) -> None:
        if found := PASSWORD.search(entry.command):
            self._logged_indexes[found.group()] = entry.index

    def _copies(
        self, forgotten: set[bytes], revision: int, excused: SimulatedNode | None
    ) -> list[str]:
        """Return the places with a password that was forgotten at this revision."""
        # A recovery can keep a password whose entry was never committed.
        wanted = {one for one in forgotten if self._logged_indexes.get(one, 0) < revision}
        configuration = self._cluster.context.commit_history.configuration
        assert configuration is not None
        places = []
        for board in self._cluster.boards.values():
            node, disk = board.node, board.device.disk
            if node is None or board is excused or not wanted:
                continue
            # Nobody tells a node that is no member of the forget.
            if configuration.member(board.replica_id) is None and node.applied_index < revision:
                continue
            directory, log = DataDirectory(disk, DIRECTORY), node.raft.state.log
            contents = {
                path: disk.content(path)
                for path in disk.files()
                if path.startswith((f"{directory.log_path}/", f"{directory.snapshots_path}/"))
                and path not in directory.repair_backups()
            }
            entries = log.between(log.first_index, log.last_index)
            contents["the log in memory"] = b"".join([entry.command for entry in entries])
            places += [
                f"{place} of {board.name}"
                for place, content in contents.items()
                if wanted.intersection(PASSWORD.findall(content))
            ]
        return places
