"""What can happen to a replica besides messages: its possible actions in each state.

An intervention happens only as often as the scenario allows: a client's request, or a failure.
Automatic actions, such as the end of a write, can always happen.
"""

from collections.abc import Iterator, Sequence

from raftpi.raft.election import repeats_requests
from raftpi.raft.events import DiskCapacity
from raftpi.raft.ready import Role
from raftpi.raft.state import ReplicaState
from raftpi.verification.search.replica import NOW_US, Action, Replica, Rules, open_read_ids

# The reads that wait at one replica: one for an answer under way, and a later one that must not
# use that answer.
OPEN_READ_LIMIT_COUNT = 2

# A write ends, a received snapshot is installed, a disk has free space or is fast again, and time
# passes.
AUTOMATIC = ("written", "install", "space", "fast", "later")

INTERVENTIONS = (
    "restart",
    "lose last write",
    "full",
    "slow",
    "snapshot",
    "read",
    "read overdue",
    "propose",
    "election timeout",
    "repeat requests",
    "heartbeat",
    "no quorum",
    "connection lost",
    "message dropped",
    "transfer",
    "transfer timeout",
    "add",
    "remove",
    "replace",
)


def possible_actions(replica: Replica, ids: Sequence[int], rules: Rules) -> Iterator[Action]:
    """Yield everything that can happen to a replica now. `ids` are all replicas of the scenario."""
    state = replica.state
    if replica.writing:
        yield ("written",)
    if replica.received:
        yield ("install",)
    for written_count in range(len(replica.writing) + 1):
        yield ("restart", written_count)
    if replica.before is not None:
        yield ("lose last write",)
    if state.log.configuration_index == 0:
        return
    if state.disk.capacity is DiskCapacity.ENOUGH:
        yield ("full", DiskCapacity.VOTES.value)
        yield ("full", DiskCapacity.NONE.value)
    else:
        yield ("space",)
    if state.disk.writing_since_us is None:
        yield ("slow",)
    else:
        yield ("fast",)
    if state.commit_index > state.snapshot_index:
        yield ("snapshot",)
    if state.leader_id != 0 and len(open_read_ids(state)) < OPEN_READ_LIMIT_COUNT:
        yield ("read",)
    if state.role is Role.LEADER:
        yield from _leader_actions(state, ids)
    else:
        yield from _non_leader_actions(state, rules)


def _non_leader_actions(state: ReplicaState, rules: Rules) -> Iterator[Action]:
    election_us = state.timers.election_us
    is_due = election_us is not None and (not rules.has_clock or election_us <= NOW_US)
    if is_due and state.may_campaign:
        yield ("election timeout",)
    if repeats_requests(state):
        yield ("repeat requests",)
    if state.leader_id != 0:
        yield ("connection lost", state.leader_id)
    if state.reads.forwarded:
        yield ("read overdue",)


def _leader_actions(state: ReplicaState, ids: Sequence[int]) -> Iterator[Action]:
    configuration = state.cluster
    yield ("heartbeat",)
    yield ("no quorum",)
    yield ("propose",)
    for peer in state.peers():
        yield ("message dropped", peer)
    if state.leadership.transfer_target != 0:
        yield ("transfer timeout",)
    else:
        for voter in configuration.voters():
            if voter != state.replica_id:
                yield ("transfer", voter)
    for new in ids:
        if configuration.member(new) is not None:
            yield ("remove", new)
            continue
        yield ("add", new)
        for old in configuration.voters():
            if old != state.replica_id:
                yield ("replace", new, old)
