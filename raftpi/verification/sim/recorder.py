"""Records a run of the simulator: a trace that also collects the steps for `recording.py`.

A step begins with what happens, for example with a message that arrives. Everything that the same
node does at the same virtual time belongs to it.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable

from raftpi.raft.messages import NodeMessage
from raftpi.raft.state import ReplicaState
from raftpi.verification.recording import (
    NEW_NODE,
    OFF,
    Document,
    Recording,
    describe_state,
    message_document,
)
from raftpi.verification.sim.trace import VIOLATED, Trace, Verbosity


class Recorder(Trace):
    """Records a cluster. It changes neither the run nor the hash of its trace."""

    __slots__ = (
        "_copies",
        "_cut",
        "_losses",
        "_message_count",
        "_node_ids",
        "_recording",
        "_replicas",
        "_step",
    )

    def __init__(
        self,
        node_ids: Iterable[int],
        on_line: Callable[[str], None] | None = None,
        verbosity: Verbosity = Verbosity.NOTHING,
        *,
        max_step_count: int = 0,
    ) -> None:
        """Record these nodes, which are off at first."""
        super().__init__(on_line, verbosity)
        self._node_ids = {f"pi{node_id}": node_id for node_id in node_ids}
        states = dict.fromkeys(self._node_ids.values(), NEW_NODE)
        self._recording = Recording(states, max_step_count=max_step_count)
        # The node id of each replica.
        self._replicas: dict[int, int] = {}
        # The numbers of the copies that are in flight, by target and message.
        self._copies: defaultdict[tuple[int, NodeMessage], list[int]] = defaultdict(list)
        self._message_count = 0
        self._cut: list[list[int]] = []
        # The step that is not complete yet, and the messages in it that are lost at once.
        self._step: Document | None = None
        self._losses: list[Document] = []

    def document(self, title: str = "") -> Document:
        """Return the recording so far."""
        self._end_step()
        return self._recording.document(title)

    def omit_all(self) -> None:
        """Leave out all steps so far, and begin with the current state."""
        self._end_step()
        self._recording.omit_all()

    # --- steps ------------------------------------------------------------------------------

    def _begin_step(self, now_us: int, cause: Document) -> Document:
        self._end_step()
        self._step = {"time_us": now_us} | cause
        return self._step

    def _step_of(self, now_us: int, node_id: int) -> Document:
        """Return the current step if it belongs to this node, otherwise a new one."""
        step = self._step
        if step is not None and step.get("node") == node_id and step["time_us"] == now_us:
            return step
        return self._begin_step(now_us, {"node": node_id, "event": "continues"})

    def _end_step(self) -> None:
        step, self._step = self._step, None
        # An input that had no effect is left out.
        if step is not None and step.keys() != {"time_us", "node", "event"}:
            self._add(step)
        for loss in self._losses:
            self._add(loss)
        self._losses.clear()

    def _add(self, step: Document) -> None:
        self._recording.add(step)

    # --- what is recorded -------------------------------------------------------------------

    def event(self, now_us: int, who: str, text: str) -> None:
        """Record a journal line, a violation, or what the simulator itself reports."""
        super().event(now_us, who, text)
        if who in self._node_ids:
            self._step_of(now_us, self._node_ids[who]).setdefault("journal", []).append(text)
        else:
            self._begin_step(now_us, {"violation" if who == VIOLATED else "event": text})

    def fault(self, now_us: int, who: str, text: str) -> None:
        """Record a fault."""
        super().event(now_us, who, text)
        node = {"node": self._node_ids[who]} if who in self._node_ids else {}
        self._begin_step(now_us, node | {"fault": text})

    def client(self, now_us: int, client: int, text: str) -> None:
        """Record a request or result of a client."""
        super().client(now_us, client, text)
        self._begin_step(now_us, {"client": client, "event": text})

    def input(self, now_us: int, node_id: int, text: str) -> None:
        """Record an input of a node."""
        self._begin_step(now_us, {"node": node_id, "event": text})

    def sent(self, now_us: int, source: int, target: int, message: NodeMessage) -> None:
        """Record one copy of a message."""
        self._message_count += 1
        self._copies[target, message].append(self._message_count)
        document = message_document(self._message_count, source, target, message)
        self._step_of(now_us, source).setdefault("sent", []).append(document)

    def message(
        self, now_us: int, fate: str, source: int, target: int, message: NodeMessage
    ) -> None:
        """Record the end of one copy of a message."""
        super().message(now_us, fate, source, target, message)
        copies = self._copies[target, message]
        number = copies.pop(0)
        if not copies:
            del self._copies[target, message]
        if fate == "delivered":
            self._begin_step(now_us, {"node": target, "received": number})
            return
        if self._step is not None and self._step["time_us"] != now_us:
            self._end_step()
        self._losses.append({"time_us": now_us, "lost": number})

    def node_changed(
        self, now_us: int, node_id: int, state: ReplicaState | None, *, is_suspended: bool = False
    ) -> None:
        """Record what has changed in the state of a node. This completes its step."""
        if state is None:
            found: Document = {"condition": OFF}
        else:
            self._replicas[state.replica_id] = node_id
            found = describe_state(state, self._replicas)
            if is_suspended:
                found["condition"] = "suspended"
        self._change(now_us, node_id, found)

    def _change(self, now_us: int, node_id: int, found: Document) -> None:
        changes = self._recording.changes(node_id, found)
        if changes:
            self._step_of(now_us, node_id)["nodes"] = [{"id": node_id} | changes]
        self._end_step()

    def links_changed(self, now_us: int, cut: Collection[tuple[int, int]]) -> None:
        """Record which links are cut."""
        found = [list(link) for link in sorted(cut)]
        if found == self._cut:
            return
        self._cut = found
        step = self._step
        if step is None or step["time_us"] != now_us:
            step = self._begin_step(now_us, {"event": "connections have changed"})
        step["cut"] = found
