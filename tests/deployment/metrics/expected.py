"""What each alert and each panel must show in a state of the cluster.

Alerts that no fault of `faults.py` causes are tested with promtool, in alerts.yml.
"""

import math
from dataclasses import dataclass
from typing import NamedTuple

from tests.deployment.metrics.boards import NAMES
from tests.deployment.metrics.grafana import NO_DATA, Shown

JOB = "raftpi"
# No step of a graph has more commits. The log has a hundred times as many entries.
COMMITS_PER_STEP = 10


@dataclass(frozen=True, kw_only=True)
class Truth:
    """The state of the cluster, found without Prometheus.

    - `daemons`: the boards whose daemon runs
    - `gateways`: the boards whose gateway answers Prometheus
    - `statuses`: the statuses of the boards that are in both, by name
    - `is_stalled`: whether the leader's entries get lost
    - `lasted_s`: for how long, at least, this state has lasted
    - `step_s`: the time between two points of a graph
    """

    daemons: set[str]
    gateways: set[str]
    statuses: dict[str, dict]
    is_stalled: bool
    lasted_s: float
    step_s: float

    @property
    def has_leader(self):
        return len(self.daemons) >= 2

    @property
    def can_write(self):
        return self.has_leader and not self.is_stalled

    @property
    def leader(self):
        """The leader if Prometheus reaches it, or None."""
        leaders = [name for name, status in self.statuses.items() if status["role"] == "leader"]
        return leaders[0] if leaders else None

    @property
    def down(self):
        return set(NAMES) - self.daemons

    @property
    def missing(self):
        """The nodes of which Prometheus gets no metrics."""
        return set(NAMES) - set(self.statuses)


class Between(NamedTuple):
    """Equal to each number in this range."""

    low: float
    high: float = math.inf

    __hash__ = None

    def __eq__(self, number):
        return self.low <= number <= self.high


POSITIVE = Between(1e-9)
UNKNOWN = Shown("unknown", "orange")


def never(_truth):
    return set()


def job_if(condition):
    return {JOB} if condition else set()


# The boards for which each alert fires, or the job if it names no board.
ALERTS = {
    "RaftpiNoAnswer": lambda truth: job_if(not truth.statuses),
    "RaftpiNoLeader": lambda truth: job_if(truth.statuses and not truth.has_leader),
    "RaftpiNoWrites": lambda truth: job_if(truth.is_stalled),
    "RaftpiQuorumAtRisk": lambda truth: job_if(truth.leader and truth.down),
    "RaftpiMemberSilent": lambda truth: truth.down if truth.leader else set(),
    "RaftpiNodeDown": lambda truth: truth.gateways & truth.down,
    "RaftpiBoardDown": lambda truth: set(NAMES) - truth.gateways,
    "RaftpiLeadersChange": never,
    "RaftpiNodeLags": never,
    "RaftpiMemoryFull": never,
    "RaftpiCardFull": never,
    "RaftpiCardSlow": never,
    "RaftpiCardHangs": never,
    "RaftpiCardWearsOut": never,
    "RaftpiCardRots": never,
    "RaftpiBackupOld": never,
    "RaftpiNeedsPerson": never,
    "RaftpiProblem": lambda truth: job_if(truth.gateways and (truth.down or truth.is_stalled)),
}


def instance(name):
    return f"{name}.local:8000"


def each_node(truth, value):
    return {instance(name): value for name in truth.statuses}


def leader(truth):
    if truth.leader:
        return {instance(truth.leader): "blue"}
    return {"none": "red"} if truth.statuses and not truth.has_leader else {"unknown": "orange"}


def voters_alive(truth):
    if not truth.statuses:
        return {NO_DATA: UNKNOWN}
    return {"alive": Shown(len(truth.daemons), "text"), "of": Shown(3, "text")}


def term(truth):
    if not truth.statuses:
        return {NO_DATA: UNKNOWN}
    return {"term": Shown(max(status["term"] for status in truth.statuses.values()), "text")}


def nodes_that_speak(truth):
    silent = {instance(name): Shown("silent", "red") for name in truth.missing}
    return silent | each_node(truth, Shown("here", "green"))


def silent_boards(truth):
    if not truth.leader:
        return {"unknown": "orange"}
    return dict.fromkeys(truth.down, "red") or {"none": "green"}


def spare_voters(truth):
    if not truth.statuses:
        return {NO_DATA: UNKNOWN}
    if not truth.can_write:
        return {"voters": Shown("no writes", "red")}
    return {"voters": Shown(0, "red") if truth.down else Shown(1, "green")}


def rot(truth):
    unknown = {instance(name): UNKNOWN for name in truth.missing}
    return unknown | each_node(truth, Shown(0, "green"))


def commits(truth):
    if not truth.statuses:
        return {}
    return {"per second": Between(1e-9, COMMITS_PER_STEP / truth.step_s) if truth.can_write else 0}


def commit_times(truth):
    waiting = "waiting without any commit"
    if not truth.statuses:
        return {}
    if truth.can_write:
        return {"half within": POSITIVE, "99 % within": POSITIVE, waiting: Between(0, 5)}
    return {waiting: Between(30) if truth.is_stalled else 0}


def sync_times(truth):
    names = truth.statuses if truth.can_write else ()
    return {f"{instance(name)}, 99 % within": POSITIVE for name in names}


def silences(truth):
    # The last point of a graph may be a step old, and its sample too.
    rising = Between(max(truth.step_s, truth.lasted_s - 3 * truth.step_s))
    return {
        f"{instance(name)} of {peer}": rising if peer in truth.down else Between(0, 6)
        for name in truth.statuses
        for peer in NAMES
        if peer != name
    }


def refusals(truth):
    reasons = {reason for status in truth.statuses.values() for reason in status["counters"]}
    return dict.fromkeys(reasons, Between(0))


# What each panel shows now, by the legends. Tiles that show only names have only colours here.
PANELS = {
    "Leader": leader,
    "Voters alive": voters_alive,
    "Term": term,
    "Nodes that speak": nodes_that_speak,
    "Silent boards": silent_boards,
    "More voters may fail": spare_voters,
    # These boards make no backups.
    "Newest backup": lambda _truth: {NO_DATA: Shown("none known", "text")},
    "Backups": lambda truth: each_node(truth, Shown(0, "text")) or {NO_DATA: UNKNOWN},
    "Who led": lambda truth: {instance(name): name == truth.leader for name in truth.statuses},
    "Entries committed": commits,
    "From proposal to commit": commit_times,
    "One write of the card, with its sync": sync_times,
    "Committed entries that a node lacks": lambda truth: each_node(truth, Between(0, 2)),
    "Silence between boards": silences,
    "What the cards get": lambda truth: each_node(truth, POSITIVE if truth.can_write else 0),
    # The writes of a start would give a life of weeks.
    "A new card would last": lambda _truth: {NO_DATA: Shown("unknown", "text")},
    "Rotten places found": rot,
    "Requests over HTTP": lambda truth: {"200": POSITIVE} if truth.gateways else {},
    "Messages refused": refusals,
}
