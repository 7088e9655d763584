"""Where each service is, as far as that is known. `status`, `show` and the dashboard use this rule.

A held lock is only a sign that a service runs: it outlasts a board that has lost its power. This
module has no clock and no I/O.
"""

from collections.abc import Iterable, Mapping
from enum import Enum, auto
from typing import NamedTuple

from raftpi.formats.json_documents import NodeView
from raftpi.health.problem_kinds import Kind
from raftpi.health.status_led import is_cut_off
from raftpi.one_board.report.lock_reads import Holders, Holding, printable
from raftpi.status import NodeStatus

# An answer of the cluster counts for this long, which is enough for an election on Wi-Fi.
CURRENT_US = 15_000_000
# Every client renews after a third of the time to live. With less than this share left, it is late.
LATE_SHARE = 0.5
# The holder of a service that the boards name renews every two seconds (rules/timing.py).
SERVICE_LATE_MS = 6_000


class State(Enum):
    """The values are in the dashboard's events."""

    RUNNING = "running"
    SILENT = "silent"  # the board that holds the lock does not answer
    CUT_OFF = "cut_off"  # that board answers, but reaches no majority
    RENEWED = "renewed"  # one of these two, but the lock is seen to be renewed
    NOT_RENEWED = "not_renewed"  # the board is well, but its holder is not
    UNCONFIRMED = "unconfirmed"  # it may have stopped, and no renewal was seen since
    STOPPING = "stopping"  # stopped by the owner, but the lock is still held
    STOPPED = "stopped"
    NO_HOLDER = "no_holder"
    WAITING = "waiting"  # for the end of the pause of locks
    NO_MAJORITY = "no_majority"
    NO_MAJORITY_SEEN = "no_majority_seen"  # the boards that do not answer could have one
    UNKNOWN = "unknown"  # the last answer of the cluster is too old, or no node answers


RUNNING_STATES = (State.RUNNING, State.RENEWED)
# In these states, the service moves when its lock ends.
HELD_STATES = (State.SILENT, State.CUT_OFF, State.NOT_RENEWED)


class Location(NamedTuple):
    """One service or job. `board` holds its lock, or held it at the last answer of the cluster.

    `left_s`: when the lock ends without a renewal, in HELD_STATES, if the leader has told it.
    For WAITING, when the pause ends.
    """

    name: str
    state: State
    board: str | None = None
    left_s: float | None = None


class Boards:
    """What the statuses say. `answering` has the age of each current status, by board."""

    def __init__(self, asked: Iterable[str], views: Iterable[NodeView]) -> None:
        """`asked` names the boards whose statuses would arrive if they answered."""
        self.asked = set(asked)
        self.answering: dict[str, int] = {}
        self.cut_off: set[str] = set()
        self.service_names: set[str] = set()
        self.job_names: set[str] = set()
        self.term = 0
        self.know_leader = False
        self.lock_pause_s: float | None = None
        self._voter_count = 0
        self._cut_off_voter_count = 0
        for view in views:
            if view.status is not None and view.is_online:
                self._add(view.status, view)

    def _add(self, status: NodeStatus, view: NodeView) -> None:
        self.answering[status.name] = view.age_us
        if is_cut_off(status, view.age_us):
            self.cut_off.add(status.name)
            if status.standing == "voter":
                self._cut_off_voter_count += 1
        if status.leader:
            self.know_leader = True
        if status.lock_pause_us > 0:
            self.lock_pause_s = status.lock_pause_us / 1e6
        self.service_names |= {printable(name.encode()) for name in status.report.service_names}
        self.job_names |= {printable(name.encode()) for name in status.report.job_names}
        self.term = max(self.term, status.term)
        self._voter_count = max(self._voter_count, status.voter_count)

    @property
    def lack_majority(self) -> bool:
        """Whether boards answer, and none of them reaches a majority."""
        return bool(self.answering) and self.cut_off == self.answering.keys()

    def state_without_majority(self, board: str | None) -> State:
        """Return the state of a service that was last on this board, given `lack_majority`."""
        others_may_have_one = 2 * self._cut_off_voter_count < self._voter_count
        if others_may_have_one and board not in self.cut_off:
            return State.NO_MAJORITY_SEEN
        return State.NO_MAJORITY

    def is_in_contact(self, board: str) -> bool:
        """Return whether a board answers and reaches a majority."""
        return board in self.answering and board not in self.cut_off


class Evidence(Enum):
    """What earlier answers of the cluster add to the last one."""

    RENEWED = auto()  # while its board was out of contact
    DOUBTED = auto()  # the service may have stopped, and a new leader gives its lock new time


def locate(
    holders: Holders | None, boards: Boards, now_us: int, evidence: Mapping[str, Evidence]
) -> list[Location]:
    """Return all services, and the jobs that run or are stopped, sorted by name.

    `holders` is the last answer of the cluster, if there was one. `evidence` is by name.
    """
    if holders is None:
        names = sorted(boards.service_names) if boards.lack_majority else []
        return [Location(name, boards.state_without_majority(None)) for name in names]
    locations = []
    for name in sorted(
        {*holders.holdings, *holders.waiting, *holders.stopped, *boards.service_names}
    ):
        holding = holders.holdings.get(name)
        state = _state(name, holders, boards, now_us, evidence.get(name))
        location = Location(name, state, holding.board if holding else None)
        if holding and holding.lease and state in HELD_STATES:
            left_s = holding.lease.left_s - (now_us - holders.read_us) / 1e6
            # After that time, a new leader must have begun to count anew.
            location = location._replace(left_s=left_s if left_s > 0 else None)
        if state is State.WAITING:
            location = location._replace(left_s=boards.lock_pause_s)
        locations.append(location)
    return locations


def _state(
    name: str, holders: Holders, boards: Boards, now_us: int, evidence: Evidence | None
) -> State:
    holding = holders.holdings.get(name)
    is_stopped = name in holders.stopped
    if is_stopped and holding is None:
        return State.STOPPED
    if boards.lack_majority:
        return boards.state_without_majority(holding.board if holding else None)
    if not boards.answering or now_us - holders.read_us > CURRENT_US:
        return State.UNKNOWN
    if holding is None:
        return State.WAITING if name in holders.waiting else State.NO_HOLDER
    if is_stopped:
        return State.STOPPING
    # Any computer can run `raftpi once`, and a board may have been added since the screen began.
    if holding.board not in boards.asked or boards.is_in_contact(holding.board):
        if is_late(name, holding, boards):
            return State.NOT_RENEWED
        return State.UNCONFIRMED if evidence is Evidence.DOUBTED else State.RUNNING
    if evidence is Evidence.RENEWED:
        return State.RENEWED
    return State.CUT_OFF if holding.board in boards.cut_off else State.SILENT


def is_late(name: str, holding: Holding, boards: Boards) -> bool:
    """Return whether the holder is known to have missed a renewal."""
    lease = holding.lease
    if lease is None:
        return False
    if name in boards.service_names and lease.ttl_ms - lease.left_ms > SERVICE_LATE_MS:
        return True
    return lease.left_ms < LATE_SHARE * lease.ttl_ms


def outdated_problem_ids(locations: Iterable[Location]) -> set[str]:
    """Return the problems that the regular check may still report, but that are over."""
    return {
        Kind.NO_HOLDER.id(location.name)
        for location in locations
        if location.board is not None or location.state in (State.STOPPED, State.WAITING)
    }
