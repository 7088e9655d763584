"""Faults in states of the cluster that are rare themselves.

Each kind of fault happens at random times, so two rare events seldom coincide: for example, that
leadership is transferred in the few milliseconds in which a joint configuration is not committed. A
combination first brings the cluster into such a state, and then causes one or two other events, at
once or a few messages later.
"""

from collections.abc import Callable
from dataclasses import dataclass

from raftpi.raft.events import DiskCapacity
from raftpi.raft.ready import Role
from raftpi.raft.state import ProgressState, ReplicaState
from raftpi.verification.sim.cluster import VirtualCluster
from raftpi.verification.sim.faults import Faults
from raftpi.verification.sim.node_driver import SimulatedNode
from raftpi.verification.sim.plan import SimulationPlan
from raftpi.verification.sim.virtual_time import SeededRandom

# The number of attempts to reach a state; how long each one waits for it, and how long the run
# continues afterwards, in election timeouts.
TRIES = 4
WAIT_TIMEOUTS = 1
AFTER_TIMEOUTS = 2
# How many events later the faults happen. A message is one event, the end of a write another.
EVENTS_LATER = (0, 0, 0, 1, 3)
SLOW_SYNC_US = (0, 5_000, 30_000)
# What happens in that state: a request of the administrator, or a fault, or both.
REQUESTS = ("transfer", "member")
FAULTS = (
    "power",
    "kill",
    "suspend",
    "stall",
    "card-full",
    "sync-error",
    "one-way",
    "isolate",
    "slow-link",
    "false-hint",
)


@dataclass(frozen=True, slots=True)
class RareState:
    """A rare state of the cluster, and the kinds of faults that lead to it.

    The kinds are tried in their order; the last one is repeated. `is_here` examines one board. It
    returns the replica that is involved in this state, or the board's own replica, or 0 if the
    board is not in this state.
    """

    text: str
    caused_by: tuple[str, ...]
    is_here: Callable[[SimulatedNode, ReplicaState], int]


class Combinations:
    """Causes combinations one after the other; all choices come from one random stream."""

    def __init__(self, cluster: VirtualCluster, faults: Faults, plan: SimulationPlan) -> None:
        self._cluster = cluster
        self._faults = faults
        self._plan = plan
        self._rng = SeededRandom(f"combinations {plan.seed}")

    def run_one(self) -> None:
        """Choose a rare state, and if it is reached cause faults in it and run on for a while."""
        rng, cluster = self._rng, self._cluster
        rare_state = rng.pick(rng.pick(RARE_STATES))
        kinds = _draw_kinds(rng, rare_state)
        events_later = rng.pick(EVENTS_LATER)
        if not self.reach(rare_state):
            return
        node_id, other = self._find(rare_state)
        text = f"on {cluster.boards[node_id].name} {rare_state.text}"
        cluster.context.trace.event(cluster.now_us, "sim", text)
        if other in (0, node_id):
            other = self._other_board(node_id)
        usual_us = self._slow_down(other)
        cluster.run_events(events_later)
        for kind in kinds:
            target_boards = (node_id, other) if rng.happens(0.5) else (other, node_id)
            self._faults.happen(kind, rng, target_boards)
        cluster.run_for_us(AFTER_TIMEOUTS * self._election_us())
        cluster.boards[other].device.sync_us = usual_us

    def _slow_down(self, node_id: int) -> int:
        """Make a board's disk slower so that others overtake it; return its usual sync duration."""
        card = self._cluster.boards[node_id].device
        usual_us = card.sync_us
        slow_us = self._rng.pick(SLOW_SYNC_US)
        if "slow-cards" not in self._plan.disabled:
            card.sync_us = max(usual_us, slow_us)
        return usual_us

    def reach(self, rare_state: RareState) -> bool:
        """Run until the cluster is in this state; return False if it does not get there."""
        limit_us = WAIT_TIMEOUTS * self._election_us()
        for attempt in range(TRIES):
            if rare_state.caused_by:
                kind = rare_state.caused_by[min(attempt, len(rare_state.caused_by) - 1)]
                if kind in REQUESTS:
                    self._cluster.run_until(self._has_settled_leader, limit_us)
                leader = self._cluster.leader()
                target_boards = (leader, self._other_board(leader)) if leader else None
                self._faults.happen(kind, self._rng, target_boards)
            if self._cluster.run_until(lambda: self._find(rare_state) != (0, 0), limit_us):
                return True
        return False

    def _other_board(self, node_id: int) -> int:
        """Return any other board, or the same one if there is no other."""
        others = [other for other in sorted(self._cluster.boards) if other != node_id]
        return self._rng.pick(others or [node_id])

    def _find(self, rare_state: RareState) -> tuple[int, int]:
        """Return the first board in this state and the other board involved, or zeros."""
        for board in self._cluster.boards.values():
            node = board.node
            if node is not None:
                replica_id = rare_state.is_here(board, node.raft.state)
                if replica_id != 0:
                    return board.node_id, node.node_id_of(replica_id)
        return 0, 0

    def _has_settled_leader(self) -> bool:
        """Whether there is a leader that can change the membership or transfer its leadership."""
        for node in self._cluster.live():
            state = node.raft.state
            if (
                _leads(state)
                and state.log.term_at(state.commit_index) == state.current_term
                and state.log.configuration_index <= state.commit_index
                and state.leadership.transfer_target == 0
            ):
                return True
        return False

    def _election_us(self) -> int:
        return self._cluster.context.timing.election_max_us


# --- how to recognize each state --------------------------------------------------------------


def _is_joint(board: SimulatedNode, state: ReplicaState) -> int:
    """Whether a leader has a joint configuration in its log that is not committed."""
    return _who_lacks_configuration(state) if state.cluster.is_joint else 0


def _leaves_joint(board: SimulatedNode, state: ReplicaState) -> int:
    """Whether a leader has the configuration that ends a change in its log, not yet committed."""
    before = state.log.configuration_before
    return _who_lacks_configuration(state) if before is not None and before.is_joint else 0


def _who_lacks_configuration(state: ReplicaState) -> int:
    """Return a voter that has not acknowledged the newest configuration, if not committed."""
    index = state.log.configuration_index
    if _leads(state) and index > state.commit_index:
        for member in state.cluster.members:
            progress = state.leadership.progress.get(member.replica_id)
            if member.voter and progress is not None and progress.match_index < index:
                return member.replica_id
    return 0


def _transfers(board: SimulatedNode, state: ReplicaState) -> int:
    """Return the target of a leadership transfer that still lacks entries."""
    leadership = state.leadership
    return 0 if leadership.timeout_now_sent else leadership.transfer_target


def _has_sent_timeout_now(board: SimulatedNode, state: ReplicaState) -> int:
    leadership = state.leadership
    return leadership.transfer_target if leadership.timeout_now_sent else 0


def _has_just_won(board: SimulatedNode, state: ReplicaState) -> int:
    """Whether a leader has not committed an entry of its term yet."""
    is_new = state.log.term_at(state.commit_index) != state.current_term
    return state.replica_id if _leads(state) and is_new else 0


def _writes_vote(board: SimulatedNode, state: ReplicaState) -> int:
    """Return the candidate of a vote that is not durable yet."""
    is_durable = state.durability.durable_hard_state == state.hard_state
    return 0 if is_durable else state.voted_for


def _sends_snapshot(board: SimulatedNode, state: ReplicaState) -> int:
    for peer, progress in state.leadership.progress.items():
        if progress.state is ProgressState.SNAPSHOT:
            return peer
    return 0


def _writes_snapshot(board: SimulatedNode, state: ReplicaState) -> int:
    """Whether a snapshot is being written, the replica's own or one from a leader."""
    return state.replica_id if board.is_writing_snapshot else 0


def _truncates(board: SimulatedNode, state: ReplicaState) -> int:
    """Whether the disk still has entries that a leader has replaced in memory."""
    index = board.log.last_index
    is_known = index >= state.log.first_index
    is_other = is_known and state.log.term_at(index) != board.log.term_at(index)
    return state.leader_id if is_other else 0


def _lacks_space(board: SimulatedNode, state: ReplicaState) -> int:
    return state.replica_id if state.disk.capacity is not DiskCapacity.ENOUGH else 0


def _is_stalled(board: SimulatedNode, state: ReplicaState) -> int:
    since_us = state.disk.writing_since_us
    is_long = since_us is not None and state.now_us - since_us > state.timing.heartbeat_us
    return state.replica_id if is_long else 0


def _is_in_doubt(board: SimulatedNode, state: ReplicaState) -> int:
    return state.leader_id if state.doubt_id != 0 else 0


def _leads(state: ReplicaState) -> bool:
    return state.role is Role.LEADER


# A group is chosen first, then a state in it.
RARE_STATES = (
    (
        RareState("a joint configuration is not committed", ("forget", "member"), _is_joint),
        RareState("the end of a joint configuration is not committed", ("member",), _leaves_joint),
    ),
    (
        RareState("the target of a transfer lacks entries", ("transfer",), _transfers),
        RareState("a TimeoutNow has left", ("transfer",), _has_sent_timeout_now),
    ),
    (
        RareState("a new leader has committed nothing", ("kill",), _has_just_won),
        RareState("a vote is being written", ("kill",), _writes_vote),
        RareState("entries are being replaced", ("isolate", "heal"), _truncates),
    ),
    (
        RareState("a snapshot is being sent", ("forget", "member"), _sends_snapshot),
        RareState("a snapshot is being written", (), _writes_snapshot),
    ),
    (
        RareState("a disk is full", ("card-full",), _lacks_space),
        RareState("a disk is stalled", ("stall",), _is_stalled),
        RareState("a replica is in doubt", ("doubt",), _is_in_doubt),
    ),
)


def _draw_kinds(rng: SeededRandom, rare_state: RareState) -> list[str]:
    """Choose what happens; not the request that led to this state, as it would be refused."""
    request = rng.pick([kind for kind in REQUESTS if kind not in rare_state.caused_by])
    fault = rng.pick(FAULTS)
    return rng.pick(([request], [request, fault], [request, fault], [fault]))
