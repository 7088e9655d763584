"""Records a live run, with the optional fields of docs/FORMAT.md "Recordings"."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import fields
from typing import NamedTuple

from playground.python.simulation.explanation import START, Explainer
from raftpi.command import Put, unpack_command
from raftpi.raft.configuration import Configuration
from raftpi.raft.log import EntryKind, LogEntry, RaftLog, SnapshotMeta
from raftpi.raft.messages import NodeMessage
from raftpi.raft.state import ReplicaState
from raftpi.verification.recording import MAX_SHOWN_ENTRIES, NEW_NODE, Document, Recording
from raftpi.verification.sim.node_driver import SimulatedNode
from raftpi.verification.sim.recorder import Recorder
from raftpi.verification.sim.trace import ADDRESS_FIELDS, Trace

ABSENT = "absent"
# A node that is off, with an empty disk.
OFF_NODE: Document = NEW_NODE | {
    "timer": None,
    "progress": [],
    "voters": [],
    "learners": [],
    "is_armed": False,
}
SPARE_NODE: Document = OFF_NODE | {"condition": ABSENT, "is_unplugged": False}
# Larger numbers are random ids, which JavaScript would round.
MAX_NUMBER = 1 << 32


class Flight(NamedTuple):
    """A message that is under way, and how the recording shows it."""

    message: NodeMessage
    document: Document


class LiveRecorder(Recorder):
    """A recorder whose `steps` grow while the run goes on. A step in them never changes.

    `flights` are the messages that are under way, by their id. `boards` are those of the cluster.
    """

    def __init__(self, node_ids: Collection[int]) -> None:
        """Record these nodes, which are absent at first."""
        super().__init__(node_ids)
        self._recording = Recording(dict.fromkeys(node_ids, SPARE_NODE))
        self.steps: list[Document] = []
        self.flights: dict[int, Flight] = {}
        self.boards: Mapping[int, SimulatedNode] = {}
        self.explainer = Explainer()
        # Fields for the next step that begins.
        self._marks: Document = {}
        self._timers: dict[int, list[int] | None] = dict.fromkeys(node_ids)
        self._known_entries: set[tuple[int, int]] = set()
        # The state of the node whose step ends.
        self._state: ReplicaState | None = None

    def begin(self) -> None:
        """Leave out all steps so far, and begin at time 0 with the current state."""
        self.flush()
        entries = [entry for step in self.steps for entry in step.get("entries", ())]
        for step in self.steps:
            self._recording.add(step)
        self.omit_all()
        (first,) = super().document()["steps"]
        self.steps = [first | {"time_us": 0, "entries": entries, "pre_vote": True, "why": START}]

    def flush(self) -> None:
        """Complete the current step. Call it only after all events of a microsecond."""
        self._end_step()

    def document(self, title: str = "") -> Document:
        """Return the recording so far."""
        return super().document(title) | {"omitted": 0, "steps": self.steps}

    # --- actions ----------------------------------------------------------------------------

    def action(self, now_us: int, text: str) -> None:
        """Add an action to the hash. The next step shows it."""
        Trace.event(self, now_us, "action", text)
        self.mark(action=text)

    def mark(self, **marks: object) -> None:
        """Add fields to the next step."""
        self._marks |= marks

    def set_state(self, now_us: int, node_id: int, **state: object) -> None:
        """Record a state of a board that its node does not know. This completes its step."""
        super()._change(now_us, node_id, state)

    def lose(self, now_us: int, number: int) -> None:
        """Record that exactly this message will not arrive."""
        message, document = self.flights.pop(number)
        self._copies[document["to"], message].remove(number)
        self._losses.append({"time_us": now_us, "lost": number})

    # --- steps ------------------------------------------------------------------------------

    def _begin_step(self, now_us: int, cause: Document) -> Document:
        marks, self._marks = self._marks, {}
        return super()._begin_step(now_us, cause | marks)

    def _add(self, step: Document) -> None:
        step["why"] = self.explainer.explain(step)
        self.steps.append(step)

    # --- messages ---------------------------------------------------------------------------

    def sent(self, now_us: int, source: int, target: int, message: NodeMessage) -> None:
        """Record one copy of a message, with its fields."""
        super().sent(now_us, source, target, message)
        document = self._step_of(now_us, source)["sent"][-1]
        document["fields"] = {
            field.name: _describe_field(getattr(message, field.name))
            for field in fields(message)
            if field.name not in ADDRESS_FIELDS
        }
        self.flights[document["id"]] = Flight(message, document)

    def under_way(self, arrives_us: int) -> None:
        """Record when the last message will arrive."""
        self.flights[self._message_count].document["arrives_us"] = arrives_us

    def message(
        self, now_us: int, fate: str, source: int, target: int, message: NodeMessage
    ) -> None:
        """Record the end of one copy of a message."""
        copies = self._copies[target, message]
        if "arrives_us" not in self.flights[copies[-1]].document:
            copies.insert(0, copies.pop())  # lost at once, while equal ones may be under way
        del self.flights[copies[0]]
        super().message(now_us, fate, source, target, message)

    # --- nodes ------------------------------------------------------------------------------

    def node_changed(
        self, now_us: int, node_id: int, state: ReplicaState | None, *, is_suspended: bool = False
    ) -> None:
        """Record what has changed in the state of a node. This completes its step."""
        self._state = state
        if state is not None and (entries := self._new_entries(state.log)):
            self._step_of(now_us, node_id)["entries"] = entries
        super().node_changed(now_us, node_id, state, is_suspended=is_suspended)
        self.explainer.end_input()

    def _change(self, now_us: int, node_id: int, found: Document) -> None:
        state = self._state
        found["timer"] = self._timer(now_us, node_id, state)
        if state is None:
            found |= OFF_NODE | self._on_disk(node_id)
        else:
            members = state.cluster.members
            found["voters"] = [one.node_id for one in members if one.voter or one.outgoing]
            found["learners"] = [one.node_id for one in members if not (one.voter or one.outgoing)]
            found["progress"] = [
                [self._replicas[replica_id], progress.next_index, progress.match_index]
                for replica_id, progress in state.leadership.progress.items()
            ]
        super()._change(now_us, node_id, found)

    def _on_disk(self, node_id: int) -> Document:
        """Return the part of a node's state that its next start will find."""
        log = self.boards[node_id].log
        terms: list[list[int]] = []
        for index in range(log.snapshot_index + 1, log.last_index + 1):
            if not terms or terms[-1][1] != log.term_at(index):
                terms.append([index, log.term_at(index)])
        return {
            "term": log.hard_state.term,
            "voted_for": self._replicas.get(log.hard_state.voted_for, 0),
            "snapshot_index": log.snapshot_index,
            "terms": terms,
            "last_index": log.last_index,
            "durable_index": log.last_index,
            "commit_index": log.snapshot_index,
        }

    def _timer(self, now_us: int, node_id: int, state: ReplicaState | None) -> list[int] | None:
        """Return start and end of the election timer. A node without a log does not use it."""
        end_us = state.timers.election_us if state and state.configuration else None
        timer = self._timers[node_id]
        if end_us is None:
            timer = None
        elif timer is None or timer[1] != end_us:
            timer = [max(now_us, 0), end_us]
        self._timers[node_id] = timer
        return timer

    def _new_entries(self, log: RaftLog) -> list[list[object]]:
        """Return index, term and label of the entries that no log has had before."""
        found: list[list[object]] = []
        for index in range(log.last_index, log.snapshot_index, -1):
            entry = log.entry(index)
            if (index, entry.term) in self._known_entries:
                break
            self._known_entries.add((index, entry.term))
            found.append([index, entry.term, label_of(entry)])
        return found[::-1]


def label_of(entry: LogEntry) -> str:
    """Return "config", "no-op", or a write as "x=1"."""
    if entry.kind is not EntryKind.COMMAND:
        return "no-op" if entry.kind is EntryKind.NOOP else "config"
    _, put = unpack_command(entry.command)
    assert isinstance(put, Put), "a live run has no other commands"
    return f"{put.key.decode()}={put.value.decode()}"


def _describe_entries(entries: Sequence[LogEntry]) -> str:
    texts = [f"entry {one.index} of term {one.term} ({label_of(one)})" for one in entries]
    if len(texts) > MAX_SHOWN_ENTRIES:
        return f"{texts[0]} to {texts[-1]}"
    return ", ".join(texts) or "none"


def _describe_field(value: object) -> int | str:
    match value:
        case bool():
            return "true" if value else "false"
        case int():
            return value if value < MAX_NUMBER else f"{value:016x}"
        case tuple():
            return _describe_entries(value)
        case bytes():
            return f"{len(value)} bytes"
        case SnapshotMeta():
            return f"up to entry {value.index} of term {value.term}"
        case Configuration():
            return ", ".join([member.name for member in value.members])
    return "none" if value is None else str(value)
