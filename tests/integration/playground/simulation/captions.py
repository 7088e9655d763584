"""What a visitor sees at each caption of a lesson. It is read only from the recorded steps."""

from functools import cache

from playground.python.simulation.lessons import LESSONS
from playground.python.simulation.lessons.lesson import play
from playground.python.simulation.run import LiveRun


@cache
def played(name):
    """Return the run of a lesson and its captions. All tests share it, so none may change it."""
    return play(LESSONS[name])[:2]


def moments(name):
    """Return a `Moment` for each caption of a lesson."""
    run, captions = played(name)
    before_us = [-1, *[time_us for time_us, _ in captions]]
    return [
        Moment(run, time_us, since_us, text)
        for since_us, (time_us, text) in zip(before_us, captions, strict=False)
    ]


def repeat(run, end_us):
    """Return a new run with the same setup and actions, up to this time."""
    again = LiveRun(run.setup)
    for time_us, action in run.actions:
        if time_us <= end_us:
            again.run_to(time_us)
            again.act(action)
    again.run_to(end_us)
    return again


class Moment:
    """A run at `time_us`. `steps` are those after `since_us`, the time of the caption before."""

    def __init__(self, run, time_us, since_us, text=""):
        self.run, self.time_us, self.text = run, time_us, text
        so_far = [step for step in run.steps if step["time_us"] <= time_us]
        self.steps = [step for step in so_far if step["time_us"] > since_us]
        self.nodes, self.messages, self.labels, self.cut = {}, {}, {}, set()
        for step in so_far:
            for node in step.get("nodes", ()):
                self.nodes[node["id"]] = self.nodes.get(node["id"], {}) | node
            for message in step.get("sent", ()):
                self.messages[message["id"]] = message | {"time_us": step["time_us"]}
            for index, term, label in step.get("entries", ()):
                self.labels[index, term] = label
            self.cut = {tuple(link) for link in step.get("cut", self.cut)}
            if "pre_vote" in step:
                self.has_pre_vote = step["pre_vote"]

    def says(self, *phrases):
        """Return whether the caption contains these phrases."""
        return all(phrase in self.text for phrase in phrases)

    def each(self, field):
        """Return this field of each node that runs, by node id."""
        return {
            node_id: node[field]
            for node_id, node in self.nodes.items()
            if node["condition"] not in ("off", "absent")
        }

    def leaders(self):
        """Return the term of each node that believes that it leads."""
        roles = self.each("role")
        return {node: term for node, term in self.each("term").items() if roles[node] == "leader"}

    def log(self, node_id):
        """Return term and label of the entries in a node's memory."""
        node, found = self.nodes[node_id], []
        for index in range(node["snapshot_index"] + 1, node["last_index"] + 1):
            term = max(term for first, term in node["terms"] if first <= index)
            found.append((term, self.labels[index, term]))
        return found

    def sent(self, kind):
        """Return the messages of this kind that were sent in `steps`."""
        numbers = [message["id"] for step in self.steps for message in step.get("sent", ())]
        return self._of_kind(kind, numbers)

    def received(self, kind):
        """Return the messages of this kind that have arrived in `steps`."""
        return self._of_kind(kind, [step["received"] for step in self.steps if "received" in step])

    def _of_kind(self, kind, numbers):
        return [self.messages[one] for one in numbers if self.messages[one]["kind"] == kind]

    def answers(self):
        """Return what clients have heard in `steps`."""
        texts = [step["event"] for step in self.steps if "client" in step]
        return [text for text in texts if not text.startswith("asks")]

    def after(self, *actions, span_us=200_000):
        """Return the moment after a visitor has acted here, and waited after each action."""
        run = repeat(self.run, self.time_us)
        for action in actions:
            run.act(action)
            run.run_to(run.now_us + span_us)
        return Moment(run, run.now_us, self.time_us - 1)
