"""The states of a small cluster, and the steps between them.

A step changes only one replica. So its result is stored by (state of that replica, event), and most
steps are a look-up. A state of the cluster is a tuple of small integers, which costs little to copy
and compare: the number of each replica's state, the messages in flight as the bits of one integer,
the interventions left, and the number of the history of commits (`checks.History`).
"""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from enum import IntEnum

from raftpi.raft.bootstrap import bootstrap_entry
from raftpi.raft.configuration import PROFILES, Configuration, Member, Timing
from raftpi.raft.driver import Driver
from raftpi.raft.invariants import InvariantError
from raftpi.raft.log import LogEntry
from raftpi.raft.messages import Heartbeat, Message
from raftpi.raft.ready import HardState
from raftpi.raft.state import ReplicaState
from raftpi.verification.search import checks
from raftpi.verification.search.actions import AUTOMATIC, possible_actions
from raftpi.verification.search.budget import UNLIMITED, Budget
from raftpi.verification.search.disk_contents import DiskContents
from raftpi.verification.search.messages import (
    is_already_handled,
    is_answer,
    is_answer_awaited,
    is_outdated,
    is_term_notice,
    term_notice,
)
from raftpi.verification.search.replica import (
    Action,
    Replica,
    ReplicaStep,
    Rules,
    start_raft,
)

# (a state for each replica, messages, interventions left, history)
ClusterState = tuple[int, ...]
MESSAGES_AT, BUDGET_AT, HISTORY_AT = -3, -2, -1
# The number of a message that arrives, or an action.
Event = int | Action

# Time passes for all replicas equally.
ALL_REPLICAS = -1
TIME_PASSES: Action = ("later",)
LOSE_LAST_WRITE: Action = ("lose last write",)
PUT_BACK = "put back"


@dataclass(frozen=True, slots=True, kw_only=True)
class Setting:
    """The members of a cluster, and which events are possible.

    - `others`: replicas that are not members at the start.
    - `interventions`: how often each kind can happen; `total`: how often all together, or 0.
    - `lost`: the types of messages that never arrive.
    """

    voters: tuple[int, ...] = (1, 2, 3)
    others: tuple[int, ...] = ()
    interventions: Mapping[str, int] = field(default_factory=dict)
    total: int = 0
    rules: Rules = field(default_factory=Rules)
    lost: tuple[type, ...] = ()
    lease_reads: bool = False
    timing: Timing = PROFILES["wired"]
    # With False, no message is dropped, except notices of a newer term.
    forgets_messages: bool = True


class Pruning(IntEnum):
    """Which messages are dropped because they cannot have an effect any more.

    - FULL: all of them.
    - CAUTIOUS: replicas can still restart, so keep messages whose effect a restart may undo.
    - FAST: do not try out answers to see whether they have an effect. That takes longer than a
      random walk stays in one state.
    """

    FULL = 0
    CAUTIOUS = 1
    FAST = 2


@dataclass(slots=True)
class ReplicaRecord:
    """One state of one replica, with what was computed for it.

    - `outcomes`: the result of each event so far. `actions`: the possible actions and their costs.
    - `without_effect`: messages that change nothing in this state.
    - `checked`, `droppable`: for each `Pruning`, the messages that were checked, and those of them
      that can be dropped.
    """

    replica: Replica
    outcomes: dict[Event, "StepOutcome"] = field(default_factory=dict)
    actions: list[tuple[Action, int]] | None = None
    without_effect: int = 0
    checked: list[int] = field(default_factory=lambda: [0] * len(Pruning))
    droppable: list[int] = field(default_factory=lambda: [0] * len(Pruning))


@dataclass(frozen=True, slots=True)
class StepOutcome:
    """The result of a step: the replica's next state, its messages and reads, and a fault or "".

    The reads are in the form that `checks.record_reads` takes.
    """

    state: int
    sent: int
    reads_started: tuple[int, ...]
    reads: tuple[tuple[int, int], ...]
    reads_lost: tuple[int, ...]
    fault: str


class StateSpace:
    """All states that were computed so far for one `Setting`."""

    def __init__(self, setting: Setting) -> None:
        self.setting = setting
        self.ids = setting.voters + setting.others
        self.budget = Budget(setting.interventions, setting.total)
        self.messages: list[Message] = []
        self.records: list[ReplicaRecord] = []
        self.histories: list[checks.History] = []
        self._state_numbers: dict[object, int] = {}
        self._message_numbers: dict[Message, int] = {}
        self._history_numbers: dict[checks.History, int] = {}
        self._checked: dict[tuple[int, int], tuple[int, str]] = {}
        self._in_doubt: set[int] = set()
        # For each position: the messages to that replica, and those to or from it.
        self._to = [0] * len(self.ids)
        self._of = [0] * len(self.ids)
        # The costs of interventions after which a replica can have lost part of its state.
        costs = self.budget.costs
        self._forgetting = [costs[kind] for kind in ("restart", "lose last write") if kind in costs]

    # --- states of the cluster --------------------------------------------------------------------

    def new_cluster(self) -> ClusterState:
        """Return a cluster without a leader, in which every voter has the bootstrap entry."""
        members = [Member(replica_id=i, node_id=i, name=f"pi{i}") for i in self.setting.voters]
        entry = bootstrap_entry(
            Configuration(
                cluster_id=7,
                members=tuple(members),
                timing=self.setting.timing,
                lease_reads=self.setting.lease_reads,
            )
        )
        states = [self._first_state(replica_id, entry) for replica_id in self.ids]
        return (*states, 0, self.budget.whole, self._number_history(checks.History()))

    def _first_state(self, replica_id: int, entry: LogEntry) -> int:
        if replica_id in self.setting.voters:
            disk = DiskContents(hard_state=HardState(term=1, voted_for=0), entries=(entry,))
        else:
            disk = DiskContents(hard_state=HardState(term=0, voted_for=0), entries=())
        replica = Replica(
            driver=Driver(start_raft(replica_id, disk)),
            disk=disk,
            before=disk if self.setting.rules.remembers_last_write else None,
        )
        step = ReplicaStep(replica, self.setting.rules)
        step.normalize()
        return self._intern(step.replica)

    def unlimited(self, cluster: ClusterState) -> ClusterState:
        """Return the same state, but with any number of interventions left."""
        return (*cluster[:BUDGET_AT], UNLIMITED, cluster[HISTORY_AT])

    def limited(self, cluster: ClusterState) -> ClusterState:
        """Return the same state, but with all interventions left that the setting allows."""
        return self._pruned((*cluster[:BUDGET_AT], self.budget.whole, cluster[HISTORY_AT]))

    def messages_in_flight(self, cluster: ClusterState) -> list[Message]:
        """Return the messages that can still arrive."""
        return [
            one for number, one in enumerate(self.messages) if cluster[MESSAGES_AT] >> number & 1
        ]

    def without_messages_to(self, replica_id: int, cluster: ClusterState) -> ClusterState:
        """Return the same state, but with the messages to this replica lost."""
        sent = cluster[MESSAGES_AT] & ~self._to[self.ids.index(replica_id)]
        return (*cluster[:MESSAGES_AT], sent, *cluster[BUDGET_AT:])

    def with_earlier_messages_to(
        self, replica_id: int, cluster: ClusterState, earlier: ClusterState
    ) -> ClusterState:
        """Return the same state, and add the messages in flight to this replica in `earlier`."""
        late = earlier[MESSAGES_AT] & self._to[self.ids.index(replica_id)]
        return (*cluster[:MESSAGES_AT], cluster[MESSAGES_AT] | late, *cluster[BUDGET_AT:])

    def replicas(self, cluster: ClusterState) -> list[Replica]:
        """Return the replicas, in the order of `ids`."""
        return [self.records[number].replica for number in cluster[:MESSAGES_AT]]

    def states(self, cluster: ClusterState) -> list[ReplicaState]:
        """Return the state of the algorithm on each replica."""
        return [replica.state for replica in self.replicas(cluster)]

    # --- steps ------------------------------------------------------------------------------------

    def events(self, cluster: ClusterState) -> Iterator[tuple[int, Event]]:
        """Yield every possible event, each after the position of its replica."""
        sent, left = cluster[MESSAGES_AT], cluster[BUDGET_AT]
        for position, to_it in enumerate(self._to):
            record = self.records[cluster[position]]
            arriving = sent & to_it & ~record.without_effect
            while arriving:
                lowest = arriving & -arriving
                arriving ^= lowest
                yield position, lowest.bit_length() - 1
            if record.actions is None:
                record.actions = self._actions(record.replica)
            for action, cost in record.actions:
                if cost and not self.budget.is_enough(left, cost):
                    continue
                if action == LOSE_LAST_WRITE and not self._in_doubt.isdisjoint(
                    cluster[:MESSAGES_AT]
                ):
                    continue  # no algorithm is safe if a majority loses its last write
                yield position, action
            if record.replica.copy is not None:
                for action in self._put_back_actions(cluster, position):
                    yield position, action
        if self.setting.rules.has_clock:
            yield ALL_REPLICAS, TIME_PASSES

    def _put_back_actions(self, cluster: ClusterState, position: int) -> Iterator[Action]:
        """Yield how a replica can start from the older copy of its disk.

        No algorithm is safe without one of the two conditions in docs/RAFT.md: the others have
        committed an entry without this replica, or its first message is a heartbeat of the leader
        that has counted its acknowledgements.
        """
        if not self.budget.is_enough(cluster[BUDGET_AT], self.budget.costs.get(PUT_BACK, 0)):
            return
        committed = self.histories[cluster[HISTORY_AT]].committed
        disk = self.records[cluster[position]].replica.disk
        compacted_index = disk.snapshot.index if disk.snapshot is not None else 0
        if any(entry not in disk.entries for entry, _ in committed[compacted_index:]):
            yield PUT_BACK, "any message"
        states = self.states(cluster)
        leader = max(states, key=lambda state: state.current_term)
        progress = leader.leadership.progress.get(self.ids[position])
        if (
            progress is not None
            and progress.match_index >= leader.commit_index == len(committed)
            and leader.log.term_at(leader.commit_index) == leader.current_term
        ):
            heartbeat = Heartbeat(
                sender=leader.replica_id,
                receiver=self.ids[position],
                term=leader.current_term,
                round=leader.leadership.heartbeat_round,
                commit_index=leader.commit_index,
                leader_commit_index=leader.commit_index,
            )
            yield PUT_BACK, "a heartbeat of its leader", self._number_message(heartbeat)

    def is_intervention(self, event: Event) -> bool:
        """Return whether an event is neither a message nor automatic."""
        return not isinstance(event, int) and event[0] not in AUTOMATIC

    def apply(
        self, cluster: ClusterState, position: int, event: Event
    ) -> tuple[ClusterState | None, str]:
        """Return the state after an event, or None if nothing changes, and the fault or ""."""
        if position == ALL_REPLICAS:
            return self._later(cluster), ""
        number = cluster[position]
        outcome = self.outcome(number, event)
        if outcome.fault:
            return cluster, outcome.fault
        sent, left, history = cluster[MESSAGES_AT:]
        new = outcome.sent & ~sent
        state = outcome.state
        if state == number and not new and not outcome.reads:
            if not outcome.sent and isinstance(event, int):
                self.records[number].without_effect |= 1 << event
            return None, ""
        history, fault = self._check_promises(history, position, outcome)
        if not isinstance(event, int) and event[0] == PUT_BACK:
            sent &= ~self._of[position]  # the replica was off for longer than messages travel
        sent |= new
        pruning = self._pruning_for(left)
        if left != UNLIMITED and not isinstance(event, int):
            left -= self.budget.costs.get(str(event[0]), 0)
            if pruning != self._pruning_for(left):
                pruning = Pruning.FULL
                new = sent
        states = (*cluster[:position], state, *cluster[position + 1 : MESSAGES_AT])
        sent = self._without_droppable(states, sent, new, position, pruning)
        after = (*states, sent, left, history)
        return (None if after == cluster else after), fault

    def _later(self, cluster: ClusterState) -> ClusterState | None:
        """Return the state after some time, or None if nothing changes."""
        states = [self.outcome(number, TIME_PASSES).state for number in cluster[:MESSAGES_AT]]
        after = self._pruned((*states, *cluster[MESSAGES_AT:]))
        return None if after == cluster else after

    def _pruned(self, cluster: ClusterState) -> ClusterState:
        """Return the same state without the messages that can be dropped."""
        states, (sent, left, history) = cluster[:MESSAGES_AT], cluster[MESSAGES_AT:]
        sent = self._without_droppable(states, sent, sent, ALL_REPLICAS, self._pruning_for(left))
        return (*states, sent, left, history)

    def _pruning_for(self, left: int) -> Pruning:
        if left == UNLIMITED:
            return Pruning.FAST
        for cost in self._forgetting:
            if self.budget.is_enough(left, cost):
                return Pruning.CAUTIOUS
        return Pruning.FULL

    def outcome(self, number: int, event: Event) -> StepOutcome:
        """Return the result of an event for a replica in the state with this number."""
        record = self.records[number]
        outcome = record.outcomes.get(event)
        if outcome is None:
            outcome = record.outcomes[event] = self.compute_outcome(record.replica, event)
        return outcome

    def compute_outcome(self, replica: Replica, event: Event) -> StepOutcome:
        """Run the algorithm to get the result of an event."""
        try:
            step = self.run(replica, event)
        except InvariantError as error:
            return StepOutcome(0, 0, (), (), (), str(error))
        sent = 0
        for message in step.sent:
            if message.receiver in self.ids and not isinstance(message, self.setting.lost):
                sent |= 1 << self._number_message(message)
        return StepOutcome(
            state=self._intern(step.replica),
            sent=sent,
            reads_started=tuple(step.reads_started),
            reads=tuple([(read.read_id, read.index) for read in step.reads]),
            reads_lost=tuple(step.reads_lost),
            fault="",
        )

    def run(self, replica: Replica, event: Event) -> ReplicaStep:
        """Let a replica handle an event. Raises InvariantError if an invariant is broken."""
        step = ReplicaStep(replica, self.setting.rules)
        if isinstance(event, int):
            step.deliver(self.messages[event])
        else:
            step.perform(event)
            if event[0] == PUT_BACK and len(event) > 2:
                step.deliver(self.messages[int(event[2])])
        term = step.replica.disk.hard_state.term
        if term > replica.disk.hard_state.term:
            me = replica.state.replica_id
            step.sent += [term_notice(me, other, term) for other in self.ids if other != me]
        step.normalize()
        return step

    # --- numbers for states, messages and histories -----------------------------------------------

    def _intern(self, replica: Replica) -> int:
        key = replica.key()
        number = self._state_numbers.get(key)
        if number is None:
            number = self._state_numbers[key] = len(self.records)
            self.records.append(ReplicaRecord(replica))
            if replica.state.doubt_id != 0:
                self._in_doubt.add(number)
        return number

    def _number_message(self, message: Message) -> int:
        number = self._message_numbers.get(message)
        if number is None:
            number = self._message_numbers[message] = len(self.messages)
            self.messages.append(message)
            self._to[self.ids.index(message.receiver)] |= 1 << number
            self._of[self.ids.index(message.receiver)] |= 1 << number
            self._of[self.ids.index(message.sender)] |= 1 << number
        return number

    def _number_history(self, history: checks.History) -> int:
        number = self._history_numbers.get(history)
        if number is None:
            number = self._history_numbers[history] = len(self.histories)
            self.histories.append(history)
        return number

    def _check_promises(self, history: int, position: int, outcome: StepOutcome) -> tuple[int, str]:
        """Return the number of the history after a step, and the fault or ""."""
        key = (history, outcome.state)
        checked = self._checked.get(key)
        if checked is None:
            state = self.records[outcome.state].replica.state
            after, fault = checks.record_state(self.histories[history], state)
            checked = self._checked[key] = (self._number_history(after), fault)
        history, fault = checked
        if fault or not (outcome.reads_started or outcome.reads or outcome.reads_lost):
            return history, fault
        after, fault = checks.record_reads(
            self.histories[history],
            self.ids[position],
            started=outcome.reads_started,
            answers=outcome.reads,
            lost=outcome.reads_lost,
        )
        return self._number_history(after), fault

    def _without_droppable(
        self, states: tuple[int, ...], sent: int, new: int, changed: int, pruning: Pruning
    ) -> int:
        """Return the messages that can still have an effect.

        Only `new` ones, and those to or from the replica that has `changed`, can have lost theirs.
        """
        for position, of_it in enumerate(self._of):
            messages = (sent if position == changed else new) & of_it
            if messages:
                record = self.records[states[position]]
                unseen = messages & ~record.checked[pruning]
                if unseen:
                    self._check_messages(states[position], unseen, pruning)
                sent &= ~record.droppable[pruning]
        return sent

    def _check_messages(self, number: int, messages: int, pruning: Pruning) -> None:
        """Find out which of these messages can be dropped in this state."""
        record = self.records[number]
        record.checked[pruning] |= messages
        while messages:
            lowest = messages & -messages
            messages ^= lowest
            if self._is_droppable(number, lowest.bit_length() - 1, pruning):
                record.droppable[pruning] |= lowest

    def _is_droppable(self, number: int, message_number: int, pruning: Pruning) -> bool:
        replica, message = self.records[number].replica, self.messages[message_number]
        state = replica.state
        is_sender = message.sender == state.replica_id
        if not self.setting.forgets_messages:
            return is_term_notice(message) and not is_sender and message.term <= state.current_term
        if is_sender:
            return not is_answer_awaited(message, state)
        may_forget = pruning is Pruning.CAUTIOUS
        if is_outdated(message, replica.lowest_term if may_forget else state.current_term):
            return True
        if not may_forget and is_already_handled(message, state):
            return True
        if pruning is Pruning.FAST or not is_answer(message):
            return False
        outcome = self.outcome(number, message_number)
        return outcome.state == number and not (outcome.sent or outcome.reads or outcome.fault)

    def _actions(self, replica: Replica) -> list[tuple[Action, int]]:
        """Return the possible actions of a replica, each with its cost."""
        costs = self.budget.costs
        return [
            (action, costs.get(str(action[0]), 0))
            for action in possible_actions(replica, self.ids, self.setting.rules)
            if action[0] in costs or action[0] in AUTOMATIC
        ]


def deliver_all(
    space: StateSpace, cluster: ClusterState, paused: tuple[int, ...] = ()
) -> ClusterState:
    """Deliver all messages until nothing changes any more, without interventions."""
    return deliver_until(space, cluster, lambda _: False, paused)


def deliver_until(
    space: StateSpace,
    cluster: ClusterState,
    until: Callable[[ClusterState], bool],
    paused: tuple[int, ...] = (),
) -> ClusterState:
    """Deliver messages in a fixed order until the condition holds, without interventions.

    The `paused` replicas do nothing. Raises AssertionError if that leads to a fault.
    """
    while not until(cluster):
        for position, event in space.events(cluster):
            if space.is_intervention(event) or position == ALL_REPLICAS:
                continue
            if space.ids[position] in paused:
                continue
            after, fault = space.apply(cluster, position, event)
            assert not fault, fault
            if after is not None:
                cluster = after
                break
        else:
            return cluster
    return cluster
