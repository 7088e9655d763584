"""Records a path through the search, see `raftpi.verification.recording`, and prints it as text."""

from raftpi.raft.invariants import InvariantError
from raftpi.raft.messages import Message
from raftpi.verification.recording import Document, Recording, describe_state, message_document
from raftpi.verification.search.descriptions import describe_action, describe_changes
from raftpi.verification.search.exhaustive import EventPath
from raftpi.verification.search.state_space import ALL_REPLICAS, ClusterState, Event, StateSpace

# The actions that are faults.
FAULTS = (
    "restart",
    "lose last write",
    "put back",
    "full",
    "slow",
    "connection lost",
    "message dropped",
)


def record(space: StateSpace, start: ClusterState, path: EventPath, *, title: str = "") -> Document:
    """Return the recording of a path that begins at `start`."""
    cluster = start
    # The number of each message that was sent or received so far.
    numbers: dict[Message, int] = {}
    in_flight = _messages(space, space.messages_in_flight(cluster), numbers)
    recording = Recording(_states(space, cluster), in_flight)
    for position, event in path:
        step = _cause(space, position, event)
        if isinstance(event, int):
            step["received"] = numbers[space.messages[event]]
        if position != ALL_REPLICAS:
            step |= _effects(space, cluster, position, event, numbers)
        after, violation = space.apply(cluster, position, event)
        cluster = after if after is not None else cluster
        changes = {
            node_id: recording.changes(node_id, state)
            for node_id, state in _states(space, cluster).items()
        }
        step["nodes"] = [{"id": one} | changed for one, changed in changes.items() if changed]
        if violation:
            step["violation"] = violation
        recording.add({name: value for name, value in step.items() if value != []})
    return recording.document(title)


def lines(document: Document) -> list[str]:
    """Return a recording as text, one line for each step."""
    messages = _sent_messages(document)
    found: list[str] = []
    for step in document["steps"][1:]:
        changes = "; ".join(step.get("journal", []))
        text = _describe_cause(step, messages)
        found.append(f"{text} -> {changes}" if changes else text)
    return found


def _describe_cause(step: Document, messages: dict[int, Document]) -> str:
    node = f"pi{step['node']}" if "node" in step else ""
    if "received" in step:
        message = messages[step["received"]]
        return f"{node} receives {message['kind']} from pi{message['from']}: {message['text']}"
    text: str = step.get("event") or step["fault"]
    return f"{node}: {text}" if node else text


def _sent_messages(document: Document) -> dict[int, Document]:
    sent = [message for step in document["steps"] for message in step.get("sent", ())]
    return {message["id"]: message for message in sent}


def _cause(space: StateSpace, position: int, event: Event) -> Document:
    """Return the fields of a step that tell what happens. A message in it has no number yet."""
    who = {} if position == ALL_REPLICAS else {"node": space.ids[position]}
    if isinstance(event, int):
        message = space.messages[event]
        return who | {"received": message_document(0, message.sender, message.receiver, message)}
    return who | {"fault" if event[0] in FAULTS else "event": describe_action(event)}


def _effects(
    space: StateSpace,
    cluster: ClusterState,
    position: int,
    event: Event,
    numbers: dict[Message, int],
) -> Document:
    replica = space.replicas(cluster)[position]
    try:
        step = space.run(replica, event)
    except InvariantError:
        return {}  # this step is the violation, so it has no result
    return {
        "sent": _messages(space, step.sent, numbers),
        "journal": describe_changes(replica.state, step.replica.state),
    }


def _messages(
    space: StateSpace, messages: list[Message], numbers: dict[Message, int]
) -> list[Document]:
    """Return those messages that can arrive in this scenario."""
    return [
        message_document(numbers.setdefault(one, len(numbers) + 1), one.sender, one.receiver, one)
        for one in messages
        if one.receiver in space.ids and not isinstance(one, space.setting.lost)
    ]


def _states(space: StateSpace, cluster: ClusterState) -> dict[int, Document]:
    node_ids = {one: one for one in space.ids}
    return {state.replica_id: describe_state(state, node_ids) for state in space.states(cluster)}
