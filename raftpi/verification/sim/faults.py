"""The random faults and membership changes of a run.

Each kind of fault happens at its own rate and draws from its own random stream, so leaving out one
kind does not change when and where the others happen.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial

from raftpi.node import RequestOutcome, RequestRejected
from raftpi.raft.configuration import Configuration, Member
from raftpi.verification.sim.cluster import QuorumSets, VirtualCluster
from raftpi.verification.sim.node_driver import SimulatedNode
from raftpi.verification.sim.plan import SECOND_US, SimulationPlan
from raftpi.verification.sim.virtual_time import SeededRandom

# The fraction of membership changes that make no sense, and that the leader must refuse.
INVALID_REQUEST_PROBABILITY = 0.1
# The probability that a fault is aimed at the leader.
LEADER_PROBABILITY = 0.3
# A crash that is planned for a piece of disk work comes during it or soon after, at most this many
# times its duration after its start.
AFTER_WORK = 3
# Target of a transfer to the most up-to-date follower, as when the leader's daemon is stopped.
ANY_FOLLOWER = 0


@dataclass(frozen=True, slots=True)
class AdminRequest:
    """A request of the administrator to a board."""

    board: SimulatedNode

    def answer(self, outcome: RequestOutcome) -> None:
        """Add a refusal to the trace."""
        if isinstance(outcome, RequestRejected):
            self.board.log_event(f"refuses: {outcome.reason}")


class RandomAdministrator:
    """Changes the membership and transfers leadership at random, through the current leader."""

    def __init__(
        self,
        cluster: VirtualCluster,
        quorum_sets: QuorumSets,
        replace_disk: Callable[[int, SeededRandom], None],
    ) -> None:
        """Create an administrator; `replace_disk` puts an empty disk into a former member."""
        self._cluster = cluster
        self._quorum_sets = quorum_sets
        self._replace_disk = replace_disk

    def transfer(self, target: int) -> None:
        """Request a transfer of leadership to this board, member or not; 0 means any follower."""
        leader = self._cluster.leader()
        if leader:
            board = self._cluster.boards[leader]
            board.log_event(
                f"is asked to hand over to {f'pi{target}' if target else 'any follower'}"
            )
            board.transfer(AdminRequest(board), target)

    def change_members(self, rng: SeededRandom) -> None:
        """Replace a member that has lost its disk; otherwise add, remove or promote a board."""
        leader = self._cluster.leader()
        verb = rng.pick(("add", "learn", "remove", "promote", "replace"))
        is_valid = not rng.happens(INVALID_REQUEST_PROBABILITY)
        everyone = sorted(self._cluster.boards)
        choice = rng.random()
        configuration = self._quorum_sets.configuration()
        if not leader or configuration is None:
            return
        lost = self._members_without_disk(configuration)
        if lost and is_valid:
            verb = "replace"
        candidates = self._candidates(verb, configuration, lost) if is_valid else everyone
        if not candidates:
            return
        node_id = candidates[int(choice * len(candidates))]
        member = configuration.member_by_node_id(node_id)
        if verb in ("add", "learn") and member is None and not self._is_unconfigured(node_id):
            # It is no member in the committed configuration, but may be needed in a later one.
            if self._quorum_sets.can_lose(node_id):
                self._replace_disk(node_id, rng)
        elif verb != "remove" or self._may_remove(configuration, member):
            board = self._cluster.boards[leader]
            board.log_event(f"is asked to {verb} pi{node_id}")
            board.change_members(AdminRequest(board), verb, node_id)

    def _candidates(self, verb: str, configuration: Configuration, lost: list[int]) -> list[int]:
        """Return the boards for which this change makes sense."""
        members = [member.node_id for member in configuration.members]
        if verb in ("add", "learn"):
            return [one for one in sorted(self._cluster.boards) if one not in members]
        if verb == "promote":
            return [member.node_id for member in configuration.members if not member.voter]
        return lost if verb == "replace" else members

    def _members_without_disk(self, configuration: Configuration) -> list[int]:
        """Return the members that have lost their disk."""
        usable = self._quorum_sets.usable_replica_ids()
        return [m.node_id for m in configuration.members if m.replica_id not in usable]

    def _is_unconfigured(self, node_id: int) -> bool:
        node = self._cluster.boards[node_id].node
        return node is not None and node.configuration is None

    def _may_remove(self, configuration: Configuration, member: Member | None) -> bool:
        """Whether the other voters could continue.

        The removal of a board that is no member is allowed: the leader must refuse it.
        """
        staying = [
            one.replica_id
            for one in configuration.members
            if one.voter and (member is None or one.replica_id != member.replica_id)
        ]
        return self._quorum_sets.can_be_voters(staying)


class Faults:
    """Causes faults from `begin` until `stop`.

    Boards in `protected`, and the links between them, have no more faults; once there are any, the
    membership does not change any more.
    """

    def __init__(self, cluster: VirtualCluster, plan: SimulationPlan) -> None:
        self.protected: tuple[int, ...] = ()
        self.quorum_sets = QuorumSets(cluster.boards, cluster.context.commit_history)
        self._administrator = RandomAdministrator(
            cluster, self.quorum_sets, self._install_empty_disk
        )
        self._cluster = cluster
        self._plan = plan
        self._is_running = False
        self._ids: Sequence[int] = sorted(cluster.boards)
        self._actions: dict[str, Callable[[SeededRandom], None]] = {
            "power": self._power,
            "kill": self._kill,
            "vote-cut": self._vote_cut,
            "start-cut": self._start_cut,
            "forget": self._forget,
            "sync-error": self._sync_error,
            "stall": self._stall,
            "card-full": self._card_full,
            "isolate": self._isolate,
            "one-way": self._one_way,
            "split": self._split,
            "slow-link": self._slow_link,
            "false-hint": self._false_hint,
            "transfer": self._transfer,
            "member": self._member,
            "doubt": self._doubt,
            "rot": self._rot,
            "read-error": self._read_error,
            "suspend": self._suspend,
            "heal": self._heal,
        }
        # The boards that the current fault is aimed at.
        self._target: tuple[int, int] | None = None

    def begin(self) -> None:
        """Let each kind of fault happen at its rate."""
        self._is_running = True
        rng = SeededRandom(f"faults {self._plan.seed}")
        for kind, rate in (*self._plan.rates, ("heal", self._plan.heal_rate)):
            if rate > 0:
                self._later(self._actions[kind], rate, rng.stream(kind))

    def stop(self) -> None:
        """Cause no more faults; existing ones remain."""
        self._is_running = False

    def happen(
        self, kind: str, rng: SeededRandom, target_boards: tuple[int, int] | None = None
    ) -> None:
        """Cause a fault of this kind now, unless the plan has disabled it.

        `target_boards` are the board that the fault hits, and the other one for faults of two
        boards.
        """
        if kind not in self._plan.disabled:
            self._target = target_boards
            self._actions[kind](rng)
            self._target = None

    def _later(
        self, action: Callable[[SeededRandom], None], rate: float, rng: SeededRandom
    ) -> None:
        def happen() -> None:
            if self._is_running:
                action(rng)
                self._later(action, rate, rng)

        self._cluster.scheduler.after(int(2 * SECOND_US / rate * rng.random()), happen)

    def _choose_board(self, rng: SeededRandom) -> int:
        """Return a board that may have a fault, often the leader; 0 if the choice is protected."""
        node_id = rng.pick(self._ids)
        if rng.happens(LEADER_PROBABILITY):
            node_id = self._cluster.leader() or node_id
        if self._target is not None:
            node_id = self._target[0]
        return 0 if node_id in self.protected else node_id

    def _choose_link(self, rng: SeededRandom) -> tuple[int, int]:
        """Return the two ends of a link."""
        two = rng.pick(self._ids), rng.pick(self._ids)
        return two if self._target is None else self._target

    def _trace_fault(self, text: str) -> None:
        self._cluster.context.trace.fault(self._cluster.now_us, "net", text)

    # --- boards -----------------------------------------------------------------------------

    def _power(self, rng: SeededRandom) -> None:
        self._take_down(rng, is_power=True)

    def _kill(self, rng: SeededRandom) -> None:
        self._take_down(rng, is_power=False)

    def _take_down(self, rng: SeededRandom, *, is_power: bool) -> None:
        """Stop a board now, or during or after its next disk work."""
        node_id = self._choose_board(rng)
        down_us, at_work, delay_fraction = self._down_us(rng), rng.happens(0.5), rng.random()
        if not node_id:
            return
        board = self._cluster.boards[node_id]

        crash = partial(self._crash, node_id, down_us, is_power=is_power)
        if at_work:
            board.device.on_next_work = self._crash_soon(crash, delay_fraction)
        else:
            crash()

    def _vote_cut(self, rng: SeededRandom) -> None:
        """Stop a board while it writes its next vote or soon after, and restart it at once."""
        node_id, delay_fraction, is_power = rng.pick(self._ids), rng.random(), rng.happens(0.5)
        down_us = rng.between(1, 3_000)
        if node_id not in self.protected:
            crash = partial(self._crash, node_id, down_us, is_power=is_power)
            self._cluster.boards[node_id].device.on_next_vote = self._crash_soon(
                crash, delay_fraction
            )

    def _crash_soon(
        self, crash: Callable[[], None], delay_fraction: float
    ) -> Callable[[int], None]:
        def on_work(duration_us: int) -> None:
            self._cluster.scheduler.after(int(AFTER_WORK * duration_us * delay_fraction), crash)

        return on_work

    def _crash(self, node_id: int, down_us: int, *, is_power: bool) -> None:
        if self._cluster.boards[node_id].node is not None and node_id not in self.protected:
            self._cluster.crash(node_id, hint=not is_power, tearing=self._plan.tearing)
            self._start_later(node_id, down_us)

    def _down_us(self, rng: SeededRandom) -> int:
        longest_s = rng.pick((0.002, 0.3, 3.0))
        return 1 + int(self._plan.time_scale * longest_s * SECOND_US * rng.random())

    def _start_later(self, node_id: int, down_us: int) -> None:
        board = self._cluster.boards[node_id]
        life = board.incarnation

        def start() -> None:
            if board.node is None and board.incarnation == life:
                board.start()
                if board.has_bit_errors and node_id not in self.protected:
                    # The node refuses to start, so its owner replaces the disk.
                    self._cluster.replace_disk(node_id)
                    board.log_fault("gets a fresh card")
                    board.start()

        self._cluster.scheduler.after(down_us, start)

    def _start_cut(self, rng: SeededRandom) -> None:
        node_id = self._choose_board(rng)
        effect_count, down_us = rng.below(24), self._down_us(rng)
        if not node_id:
            return
        board = self._cluster.boards[node_id]
        if board.node is not None:
            self._cluster.crash(node_id, tearing=self._plan.tearing)
        board.start_and_lose_power(effect_count, self._plan.tearing)
        self._start_later(node_id, down_us)

    def _forget(self, rng: SeededRandom) -> None:
        """Replace a disk by an empty one, unless the cluster needs it (see `QuorumSets`)."""
        node_id = self._choose_board(rng)
        if self._can_lose_disk(node_id):
            self._install_empty_disk(node_id, rng)

    def _can_lose_disk(self, node_id: int) -> bool:
        """Whether a board was chosen, and the cluster can continue without its disk."""
        quorum_sets = self.quorum_sets
        return bool(node_id and quorum_sets.voter_sets() and quorum_sets.can_lose(node_id))

    def _install_empty_disk(self, node_id: int, rng: SeededRandom) -> None:
        board = self._cluster.boards[node_id]
        down_us = self._down_us(rng)
        if board.node is not None:
            self._cluster.crash(node_id)
        board.log_fault("gets a fresh card")
        self._cluster.replace_disk(node_id)
        self._start_later(node_id, down_us)

    # --- disks ------------------------------------------------------------------------------

    def _doubt(self, rng: SeededRandom) -> None:
        """Cut a board's power and damage the last batch of its log, acknowledged or not."""
        node_id, down_us = self._choose_board(rng), self._down_us(rng)
        if not self._can_lose_disk(node_id):
            return
        board = self._cluster.boards[node_id]
        if board.node is not None:
            self._cluster.crash(node_id, tearing=self._plan.tearing)
        board.corrupt_log_end()
        self._start_later(node_id, down_us)

    def _rot(self, rng: SeededRandom) -> None:
        """Flip a bit on the disk of a board that is down."""
        node_id, down_us = self._choose_board(rng), self._down_us(rng)
        if not self._can_lose_disk(node_id):
            return
        board = self._cluster.boards[node_id]
        disk = board.device.disk
        if board.node is not None:
            self._cluster.crash(node_id, tearing=self._plan.tearing)
        paths = [path for path in disk.files() if disk.content(path)]
        if paths:
            path = rng.pick(paths)
            offset_bytes = rng.below(len(disk.content(path)))
            disk.flip_bits(path, offset_bytes, 1 << rng.below(8))
            board.has_bit_errors = True
            board.log_fault(f"has a bit turned over in {path} at {offset_bytes}")
        self._start_later(node_id, down_us)

    def _read_error(self, rng: SeededRandom) -> None:
        """Let a read fail at the next start of a board."""
        node_id, down_us, count = self._choose_board(rng), self._down_us(rng), rng.below(6)
        if not node_id:
            return
        board = self._cluster.boards[node_id]
        if board.node is not None:
            self._cluster.crash(node_id, tearing=self._plan.tearing)
        board.log_fault("will meet an error when it is read from")
        board.device.disk.fail_read(count)
        self._start_later(node_id, down_us)

    def _suspend(self, rng: SeededRandom) -> None:
        """Suspend a machine or stop its process; messages to it wait or are lost."""
        node_id = self._choose_board(rng)
        longest_s = rng.pick((0.1, 1.0, 10.0))
        span_us = int(self._plan.time_scale * longest_s * SECOND_US * rng.random())
        has_lost_frames = rng.happens(0.5)
        if not node_id:
            return
        board = self._cluster.boards[node_id]
        board.suspend()
        life = board.incarnation

        def resume() -> None:
            if board.incarnation == life:
                board.resume(has_lost_frames=has_lost_frames)

        self._cluster.scheduler.after(span_us, resume)

    def _sync_error(self, rng: SeededRandom) -> None:
        node_id = self._choose_board(rng)
        if node_id:
            board = self._cluster.boards[node_id]
            board.log_fault("will meet an error at its next sync")
            board.device.disk.fail_syncs(1, rng)

    def _stall(self, rng: SeededRandom) -> None:
        node_id = self._choose_board(rng)
        longest_s = rng.pick((0.2, 3.0, 20.0))
        stall_us = int(self._plan.time_scale * longest_s * SECOND_US * rng.random())
        if node_id:
            board = self._cluster.boards[node_id]
            board.log_fault(f"has a card that stalls for {stall_us // 1000} ms")
            board.device.stalled_until_us = self._cluster.now_us + stall_us

    def _card_full(self, rng: SeededRandom) -> None:
        """Let other programs fill the disk but for a few bytes, and free the space again later."""
        node_id = self._choose_board(rng)
        free_bytes = rng.pick((0, 700, 5_000, 40_000))
        longest_s = rng.pick((0.2, 3.0, 20.0))
        full_us = int(self._plan.time_scale * longest_s * SECOND_US * rng.random())
        if not node_id:
            return
        board = self._cluster.boards[node_id]
        disk = board.device.disk
        capacity_bytes = disk.capacity_bytes = disk.used_bytes + free_bytes
        board.log_fault(f"has {free_bytes} bytes free on its card for {full_us // 1000} ms")

        def free_space() -> None:
            if disk.capacity_bytes == capacity_bytes:
                disk.capacity_bytes = None
                board.log_fault("has room on its card")

        self._cluster.scheduler.after(full_us, free_space)

    # --- links ------------------------------------------------------------------------------

    def _isolate(self, rng: SeededRandom) -> None:
        node_id = self._choose_board(rng)
        if node_id:
            self._trace_fault(f"pi{node_id} is cut off")
            self._cluster.isolate(node_id)

    def _one_way(self, rng: SeededRandom) -> None:
        source, target = self._choose_link(rng)
        if source != target and not self._is_protected(source, target):
            self._trace_fault(f"nothing passes from pi{source} to pi{target}")
            self._cluster.network.cut(source, target)

    def _split(self, rng: SeededRandom) -> None:
        group = rng.sample(self._ids, rng.between(1, max(1, len(self._ids) - 1)))
        if self.protected:
            group = list(self.protected)
        rest = [node_id for node_id in self._ids if node_id not in group]
        names = " ".join(f"pi{node_id}" for node_id in sorted(group))
        self._trace_fault(f"the network parts: {names} on one side")
        for one in group:
            for other in rest:
                self._cluster.network.cut(one, other)
                self._cluster.network.cut(other, one)

    def _slow_link(self, rng: SeededRandom) -> None:
        source, target = self._choose_link(rng)
        slow_us = int(self._plan.time_scale * rng.pick((20_000, 200_000, 2_000_000)) * rng.random())
        if source != target and not self._is_protected(source, target):
            self._trace_fault(f"from pi{source} to pi{target} it takes {slow_us // 1000} ms more")
            self._cluster.network.extra_delay_us[(source, target)] = slow_us

    def _heal(self, rng: SeededRandom) -> None:
        if self._cluster.network.has_faults:
            self._trace_fault("every link is whole again")
            self._cluster.heal()

    def _is_protected(self, source: int, target: int) -> bool:
        return source in self.protected and target in self.protected

    # --- requests, and faults that only seem to be there ---------------------------------------

    def _false_hint(self, rng: SeededRandom) -> None:
        node_id, other = self._choose_board(rng), rng.pick(self._ids)
        if self._target is not None:
            other = self._target[1]
        if node_id and other != node_id and self._cluster.boards[node_id].node is not None:
            self._cluster.boards[node_id].log_fault(f"believes to have lost pi{other}")
            self._cluster.boards[node_id].lose_peer(other)

    def _transfer(self, rng: SeededRandom) -> None:
        target = rng.pick(self._ids)
        if self._target is not None:
            other = (
                self._target[0] if self._target[0] != self._cluster.leader() else self._target[1]
            )
            target = rng.pick((other, other, ANY_FOLLOWER))
        if not self.protected:
            self._administrator.transfer(target)

    def _member(self, rng: SeededRandom) -> None:
        if not self.protected:
            self._administrator.change_members(rng)
