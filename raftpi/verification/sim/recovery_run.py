"""The part of a run in which an operator restores backups and recovers the cluster.

The clients of `CoordinationRun` go on meanwhile, with all their checks. Several times, boards are
stopped, cut off or lose their cards, and one of them begins a new cluster. The others join it, or
the next one follows first. The operator gives `--min-revision` and `--longest-ttl` only where no
data directory that the command reads can know them.

The operator keeps the rule of the manual that no majority of a replaced cluster runs. But what
was set aside may be deleted, and single boards are switched on late with their old data.

The operator may restore any earlier backup, even one of feature level 1. A cluster may be replaced
again before it has granted its first lock. In addition, the run checks that
- each backup and each new cluster has the right keys, and none has lost time to live
- revisions and tokens only grow, and a lock has one holder, across all clusters
- each new cluster names all earlier ones that its backup and directories descend from, and stops
  their boards
- each watch gets a reset before anything of a new cluster

At last, other programs meet wiped boards and second clusters (other_clusters.py).
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from operator import itemgetter

from raftpi.command import Item
from raftpi.coordination import BASE_LEVEL, FEATURE_LEVEL, FIRST_LEVEL
from raftpi.fsck.held_state import kept_items, read_held_state
from raftpi.kv.first_state import ExpiringItem
from raftpi.recovery.backup_file import KeyFile
from raftpi.recovery.bounds import Bounds, set_aside_paths
from raftpi.recovery.new_cluster import NewCluster
from raftpi.storage.directory import DataDirectory
from raftpi.verification.sim.cluster import QuorumSets, VirtualCluster
from raftpi.verification.sim.cluster_record import ClusterRecord
from raftpi.verification.sim.coordination_client import KEY_PREFIX, LockUser, Watcher
from raftpi.verification.sim.coordination_run import CoordinationRun
from raftpi.verification.sim.disk import read_surviving_log
from raftpi.verification.sim.faults import Faults
from raftpi.verification.sim.network import NetworkConditions
from raftpi.verification.sim.node_driver import DIRECTORY, SimulatedNode
from raftpi.verification.sim.operator_commands import Operator
from raftpi.verification.sim.other_clusters import OtherClusters
from raftpi.verification.sim.plan import SimulationPlan
from raftpi.verification.sim.trace import CommitHistory
from raftpi.verification.sim.virtual_time import SeededRandom, Violation

# One client begins late, and asks for a time to live that is this many times that of the others.
LONG_TTLS = 3


class RecoveryRun:
    """Decides what the operator does and when, and checks the keys of each new cluster."""

    def __init__(
        self,
        cluster: VirtualCluster,
        plan: SimulationPlan,
        coordination: CoordinationRun,
        faults: Faults,
    ) -> None:
        """Create it before the boards are started."""
        assert plan.coordination is not None
        self._cluster = cluster
        self._plan = plan
        self._workload = plan.coordination
        self._coordination = coordination
        self._checks = coordination.checks
        self._faults = faults
        self._rng = SeededRandom(f"operator {plan.seed}")
        self._operator = Operator(cluster, self._rng.stream("commands"))
        self._boards = list(cluster.boards.values())
        self._records = [
            ClusterRecord(
                self._checks, cluster.context.commit_history, cluster.context.machine_settings
            )
        ]
        # Each backup, with the keys that the cluster had at its revision.
        self._backups: list[tuple[KeyFile, list[Item]]] = []
        # The boards that were added to the newest cluster, or are being added.
        self._members = list(self._boards)
        # For the id of each new cluster, those of the earlier ones that it must stop.
        self._replaced: dict[int, set[int]] = {}
        self._old_data_rng = SeededRandom(f"old data {plan.seed}")
        # A node knows from these to which boards it must say that their cluster was replaced.
        cluster.context.priorities = dict.fromkeys(cluster.boards, 0)
        if self._rng.happens(0.3):
            cluster.context.feature_level = FIRST_LEVEL

    def prepare(self) -> None:
        """Make the first backup. Then upgrade the boards if they know feature level 1 only."""
        cluster = self._cluster
        self._operator.put(KEY_PREFIX + b"0", b"the first value")
        self._repeat("a backup is made", self._back_up)
        if cluster.context.feature_level == FEATURE_LEVEL:
            return
        cluster.context.feature_level = FEATURE_LEVEL
        for board in self._boards:
            cluster.crash(board.node_id, hint=True)
            board.start()
        self._expect(
            "the feature level is raised", lambda: self._checks.reference.level == BASE_LEVEL
        )

    def run(self) -> None:
        """Replace the cluster as often as planned. At the end all boards are members again."""
        cluster, ttl_us = self._cluster, self._workload.ttl_us
        self._wait(ttl_us // 2)
        long_ttl_us = LONG_TTLS * ttl_us
        long_user = self._coordination.add_client(
            LockUser,
            replace(
                self._workload,
                ttl_us=long_ttl_us,
                hold_us=long_ttl_us,
                patience_us=long_ttl_us,
                think_us=ttl_us // 10,
            ),
        )
        for _ in range(self._plan.recovery_count):
            self._wait(ttl_us // 2)
            if self._rng.happens(0.4):
                self._operator.put_expiring(b"expiring", ttl_us)
                self._wait(ttl_us // 4)
                self._back_up()
            # Otherwise the next cluster follows before this one has granted a lock.
            if self._rng.happens(0.7):
                cluster.run_until(
                    lambda: not self._checks.reference.all_locks_lease, 2 * long_ttl_us
                )
                cluster.run_until(long_user.has_lock, long_ttl_us)
                self._wait(ttl_us // 2)
            self._replace_cluster()
            self._rebuild()
        self._wait(ttl_us)
        long_user.busy = False
        self._finish()

    def run_other_clusters(self) -> None:
        """Run the last part, after all clients have ended. It may destroy the cluster."""
        OtherClusters(self._cluster, self._plan, self._checks.reference).run()

    # --- backups ------------------------------------------------------------------------------

    def _back_up(self) -> bool:
        backup = self._operator.backup()
        if backup is None:
            return False
        assert backup.header is not None
        revision = backup.header.revision
        record = next(one for one in reversed(self._records) if one.first_index <= revision)
        items, what = list(backup.items()), f"the backup of revision {revision}"
        _compare(what, items, record.state_at(revision).kept_items(), self._checks.least_left_ms)
        self._backups.append((backup, items))
        return True

    # --- a new cluster ------------------------------------------------------------------------

    def _replace_cluster(self) -> None:
        """Stop or lose the boards, and start a new cluster on one of them."""
        cluster, rng = self._cluster, self._rng
        self._records[-1].history.check_all([one.node for one in self._members if one.node])
        self._isolate_holders()
        target, *others = rng.sample(self._boards, len(self._boards))
        unreachable = [one for one in others[:1] if rng.happens(0.4) and _needs_others(one)]
        for board in self._boards:
            if board in unreachable:
                board.log_fault("is cut off from the other boards, and goes on")
                cluster.isolate(board.node_id)
            else:
                cluster.crash(board.node_id, hint=rng.happens(0.5), tearing=self._plan.tearing)
        loss = rng.pick((0.0, 0.0, 0.3, 1.0))
        for board in self._boards:
            if board not in unreachable and rng.happens(loss):
                self._replace_card(board)
        # What was under way between the boards has arrived then.
        cluster.run_for_us(self._plan.timing.election_max_us)
        reachable = (target, *others[1 : 1 + rng.below(len(others))])
        sources = {board: held for board in reachable if (held := self._held_by(board))}
        cluster_ids = {board: self._cluster_id(held[0][0]) for board, held in sources.items()}
        if self._old_data_rng.happens(0.5):
            self._delete_set_aside(target)
        if sources and rng.happens(0.4):
            _, items = max(sources.values(), key=itemgetter(0))
            made = self._operator.recover(target, list(sources), self._bounds(list(sources)))
            read = set(cluster_ids.values())
        else:
            # The first backup knows the least.
            backup, items = rng.pick((self._backups[0], rng.pick(self._backups)))
            made = self._operator.restore(target, backup, self._bounds([target]))
            assert backup.header is not None
            read = {backup.header.cluster_id, cluster_ids.get(target, 0)} - {0}
        self._replaced[made.cluster_id] = read.union(*(self._replaced.get(i, ()) for i in read))
        self._begin(target, made, items)

    def _cluster_id(self, number: int) -> int:
        configuration = self._records[number].history.configuration
        assert configuration is not None
        return configuration.cluster_id

    def _delete_set_aside(self, board: SimulatedNode) -> None:
        for path in set_aside_paths(board.device.disk, DIRECTORY):
            self._operator.note(f"deletes {path} on {board.name}")
            board.device.disk.remove_tree(path)

    def _held_by(self, board: SimulatedNode) -> tuple[tuple[int, int, int], list[Item]] | None:
        """Return how new the data of a stopped board is, and its keys; None if it has none."""
        disk = board.device.disk
        directory = DataDirectory(disk, DIRECTORY)
        has_log = disk.exists(directory.log_path) and directory.generations()
        log = read_surviving_log(disk, DIRECTORY) if has_log else None
        if log is None:
            return None
        number = [record.history for record in self._records].index(board.commit_history)
        record = self._records[number]
        index = max([0, *directory.snapshot_indexes()])
        entries = [entry for entry in log.entries if entry.index > index]
        if not index and not entries:
            return None
        last = (entries[-1].term, entries[-1].index) if entries else (record.term_at(index), index)
        return (number, *last), record.state_at(index, entries).kept_items()

    def _bounds(self, read: Sequence[SimulatedNode]) -> Bounds:
        """Return the bounds that the directories of these boards cannot know."""
        record = self._records[-1]
        logs = [
            board.log
            for board in read
            if board.commit_history is record.history and board.log.last_index > record.first_index
        ]
        entry = record.longest_ttl_entry
        knows_ttl = any(entry is None or log.holds(*entry) for log in logs)
        return Bounds(
            min_revision=0 if logs else record.history.last_index,
            longest_ttl_ms=0 if knows_ttl else LONG_TTLS * self._workload.ttl_us // 1_000,
        )

    def _begin(self, board: SimulatedNode, made: NewCluster, items: list[Item]) -> None:
        """Check the new cluster on this board, and start it."""
        held, machine = read_held_state(board.device.disk, DIRECTORY)
        expected, items = items, list(kept_items(held, machine))
        # These times to live are too short for stored ages, so a recovery keeps them whole.
        _compare("the new cluster", items, expected, lambda _, left_ms: left_ms)
        assert held.configuration is not None
        if forgotten := self._replaced[made.cluster_id] - {*held.configuration.replaced_clusters}:
            raise Violation("split", f"the new cluster would not stop {min(forgotten):016x}")
        history = CommitHistory(made.index)
        history.configuration, history.configuration_index = held.configuration, made.index
        settings = self._cluster.context.machine_settings
        self._records.append(ClusterRecord(self._checks, history, settings, items))
        self._checks.cluster_replaced(self._records[-1].state_at(made.index))
        self._cluster.context.commit_history = board.commit_history = history
        self._faults.quorum_sets = QuorumSets(self._cluster.boards, history)
        self._members = [board]
        board.start()

    def _isolate_holders(self) -> None:
        """Let the holders of locks often hear nothing of what follows, so that they trust them."""
        for client in self._coordination.clients:
            if not client.has_lock() or self._rng.happens(0.2):
                continue
            machine, ttl_us = client.machine, client.workload.ttl_us
            if self._rng.happens(0.7):
                self._operator.note(f"client {client.number} is paused, and holds a lock")
                machine.pause()
                self._cluster.scheduler.after(ttl_us, machine.resume)
            else:
                self._operator.note(f"client {client.number} is cut off, and holds a lock")
                machine.link.is_cut_off = True
                self._cluster.scheduler.after(ttl_us, machine.link.repair)

    def _replace_card(self, board: SimulatedNode) -> None:
        board.log_fault("gets a fresh card")
        self._cluster.replace_disk(board.node_id)

    # --- the other boards ---------------------------------------------------------------------

    def _rebuild(self) -> None:
        """Do all or some of what follows the start of a new cluster, in any order."""
        rng = self._rng
        others = [board for board in self._boards if board not in self._members]
        old = rng.pick(others) if others else None
        is_alone = not any(board.node for board in others)
        if old is not None and is_alone and _needs_others(old) and rng.happens(0.5):
            old.log_fault("is switched on with its old data")
            old.start()
        if rng.happens(0.15):
            self._end_lock_pause()
        count = len(others) if rng.happens(0.7) else rng.below(len(others))
        for board in rng.sample(others, count):
            self._wait(self._workload.ttl_us // 4)
            self._rejoin(board)

    def _switch_on_late(self) -> None:
        """Start each board of a replaced cluster alone, and check that the new cluster stops it."""
        others = [board for board in self._boards if board not in self._members]
        for board in others:
            self._cluster.crash(board.node_id, hint=True)
        for board in filter(_needs_others, others):
            board.log_fault("is switched on late with its old data")
            board.start()
            self._expect(f"{board.name} stops", partial(self._needs_no_stop, board))
            self._cluster.crash(board.node_id, hint=True)

    def _needs_no_stop(self, board: SimulatedNode) -> bool:
        """Return whether an old board has stopped, or the new cluster has no way to stop it.

        It must know the board's cluster, and its first member must be asked for a vote.
        """
        old = board.node.configuration if board.node else None
        if old is None or old.cluster_id not in self._replaced[self._cluster_id(-1)]:
            return True
        voters = {one.node_id for one in old.members if one.replica_id in old.voters()}
        campaigns = board.replica_id in old.voters() and not board.is_in_doubt
        return not campaigns or self._members[0].node_id not in voters

    def _rejoin(self, board: SimulatedNode) -> bool:
        """Run `raftpi rejoin --force --start`. Return whether the board has a vote."""
        if board not in self._members:
            self._cluster.crash(board.node_id, hint=True)
            if not self._operator.set_aside(board):
                return False
            board.commit_history = self._records[-1].history
            self._members.append(board)
        if board.node is None:
            board.start()
        return self._operator.join(board)

    def _end_lock_pause(self) -> None:
        """Restart all programs that use locks, so that none trusts an old one. End the pause."""
        for client in self._coordination.clients:
            if isinstance(client, LockUser):
                client.start()
        self._operator.end_lock_pause()

    def _finish(self) -> None:
        """End all faults, let all boards join, and wait until the clients use the new cluster."""
        cluster, reference = self._cluster, self._checks.reference
        self._faults.stop()
        self._coordination.stop_faults()
        cluster.heal()
        cluster.network.conditions = NetworkConditions()
        for board in self._members:
            board.device.on_next_work = board.device.on_next_vote = None
            if board.node is None:
                board.start()
        self._switch_on_late()
        for board in (*self._members, *(one for one in self._boards if one not in self._members)):
            self._repeat(f"{board.name} joins", partial(self._rejoin, board))
        watchers = [one for one in self._coordination.clients if isinstance(one, Watcher)]
        ttl_ms, first_index = self._workload.ttl_us // 1_000, self._records[-1].first_index
        self._expect(
            "each watcher gets its reset",
            lambda: all(one.revision >= first_index for one in watchers),
        )
        self._expect("the pause of locks ends", lambda: not reference.all_locks_lease)
        self._expect(
            "each long lease ends",
            lambda: all(lease.ttl_ms <= ttl_ms for lease in reference.leases.values()),
        )

    # --- time ---------------------------------------------------------------------------------

    def _wait(self, longest_us: int) -> None:
        self._cluster.run_for_us(self._rng.below(longest_us))

    def _repeat(self, what: str, attempt: Callable[[], bool]) -> None:
        if not any(attempt() for _ in range(5)):
            raise Violation("liveness", f"after five attempts, it is not so that {what}")

    def _expect(self, what: str, condition: Callable[[], bool]) -> None:
        if not self._cluster.run_until(condition, 4 * LONG_TTLS * self._workload.ttl_us):
            raise Violation("liveness", f"after the last new cluster, it is not so that {what}")


def _needs_others(board: SimulatedNode) -> bool:
    """Return whether the board has the data of a cluster in which it is no majority by itself."""
    known = board.known_configuration()
    return known is not None and known[1].voters() != (board.replica_id,)


def _compare(
    what: str,
    found: Sequence[Item],
    expected: Sequence[Item],
    least_left_ms: Callable[[int, int], int],
) -> None:
    """`least_left_ms` returns the least time for the lease and the time of an expected key."""

    def fits(one: Item, model: Item) -> bool:
        if isinstance(one, ExpiringItem) and isinstance(model, ExpiringItem):
            is_in_time = least_left_ms(model.lease, model.left_ms) <= one.left_ms <= model.left_ms
            return is_in_time and replace(one, lease=model.lease, left_ms=model.left_ms) == model
        return one == model

    if len(found) != len(expected) or not all(map(fits, found, expected)):
        raise Violation("keys", f"{what} has {found}, and not {expected}")
