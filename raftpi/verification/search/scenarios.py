"""The scenarios of `raftpi search`: the state at the start, and the possible interventions."""

from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum
from itertools import combinations

from raftpi.raft.configuration import PROFILES
from raftpi.raft.events import DiskCapacity
from raftpi.raft.messages import (
    AppendEntries,
    Heartbeat,
    HeartbeatResponse,
    InstallSnapshot,
    RequestReadIndex,
)
from raftpi.raft.ready import Role
from raftpi.verification.search.actions import INTERVENTIONS
from raftpi.verification.search.replica import Rules
from raftpi.verification.search.state_space import (
    ALL_REPLICAS,
    TIME_PASSES,
    ClusterState,
    Event,
    Setting,
    StateSpace,
    deliver_all,
    deliver_until,
)

# Only reads and doubts need heartbeats. Everywhere else, other messages contain the same, and far
# fewer states are reachable without heartbeats.
HEARTBEATS = (Heartbeat,)


class Size(Enum):
    """How long it takes to visit every state. `make test-slow` searches the quick scenarios."""

    QUICK = "quick: seconds each"
    LARGE = "large: up to some minutes each"
    PAIRS = "pairs: two of the differences from the paper in docs/RAFT.md at once"
    ENDLESS = "too large to end: for --walk, or with --limit"


@dataclass(frozen=True, slots=True, kw_only=True)
class Scenario:
    """One scenario. `description` describes it to users."""

    description: str
    start: Callable[[StateSpace], ClusterState]
    setting: Setting
    size: Size = Size.QUICK


# --- start states ---------------------------------------------------------------------------------


def new_cluster(space: StateSpace) -> ClusterState:
    """Return a cluster without a leader, in which every voter has the bootstrap entry."""
    return space.new_cluster()


def elected(space: StateSpace) -> ClusterState:
    """Return a cluster in which pi1 leads, and all have the same log."""
    cluster = space.unlimited(space.new_cluster())
    if space.setting.rules.has_clock:
        # An election timeout, in two halves.
        cluster = _apply(
            space, _apply(space, cluster, ALL_REPLICAS, TIME_PASSES), ALL_REPLICAS, TIME_PASSES
        )
    return _step_and_deliver(space, cluster, 0, ("election timeout",))


def serves_reads(space: StateSpace) -> ClusterState:
    """Return `elected` after pi2 has answered a read, while an entry is in flight only to pi2."""
    cluster = _step_and_deliver(space, space.unlimited(elected(space)), 1, ("read",))
    cluster = _apply(space, space.unlimited(cluster), 0, ("propose",))
    return space.limited(space.without_messages_to(3, cluster))


def lease_relies_on_pi2(space: StateSpace) -> ClusterState:
    """Return `elected` half a timeout later, after a heartbeat that only pi2 has received.

    So pi3 is free to vote during the lease, which relies on pi2 alone.
    """
    cluster = _apply(space, space.unlimited(elected(space)), ALL_REPLICAS, TIME_PASSES)
    cluster = _apply(space, cluster, 0, ("heartbeat",))
    return space.limited(deliver_all(space, space.without_messages_to(3, cluster)))


def learning(space: StateSpace) -> ClusterState:
    """Return `elected` after pi1 has started to replace pi3 by pi4, which is a learner."""
    cluster = space.unlimited(elected(space))
    return space.limited(_apply(space, cluster, 0, ("replace", 4, 3)))


def joint(space: StateSpace) -> ClusterState:
    """Return `learning` after pi4 has caught up, with the joint configuration in force."""
    return _deliver_until_joint(space, learning(space))


def four(space: StateSpace) -> ClusterState:
    """Return `elected` after pi4 has become the fourth voter."""
    cluster = space.unlimited(elected(space))
    return _step_and_deliver(space, cluster, 0, ("add", 4))


def fifth_joint(space: StateSpace) -> ClusterState:
    """Return `four` with the joint configuration in force that makes pi5 the fifth voter."""
    cluster = _apply(space, space.unlimited(four(space)), 0, ("add", 5))
    return _deliver_until_joint(space, cluster)


def taken_over(space: StateSpace) -> ClusterState:
    """Return a cluster led by pi2. It has replaced an entry that only its predecessor pi1 had."""
    cluster = _apply(space, space.unlimited(elected(space)), 0, ("propose",))
    for follower in (2, 3):
        cluster = space.without_messages_to(follower, cluster)
    return _step_and_deliver(space, cluster, 1, ("election timeout",))


def taken_over_late(space: StateSpace) -> ClusterState:
    """Return five voters led by pi2, while an entry of the earlier leader pi1 is in flight to pi5.

    pi5 did not vote, so it entered the term of pi2 with an entry.
    """
    before = _apply(space, space.unlimited(elected(space)), 0, ("propose",))
    cluster = before
    for follower in (2, 3, 4, 5):
        cluster = space.without_messages_to(follower, cluster)
    cluster = _apply(space, cluster, 1, ("election timeout",))

    def campaigns(cluster: ClusterState) -> bool:
        return space.states(cluster)[1].role is Role.CANDIDATE

    cluster = deliver_until(space, cluster, campaigns)
    for follower in (1, 5):
        cluster = space.without_messages_to(follower, cluster)
    cluster = deliver_all(space, cluster)
    return space.limited(space.with_earlier_messages_to(5, cluster, before))


def copied(space: StateSpace) -> ClusterState:
    """Return `elected`, with a copy of pi2's disk from before an entry that pi3 lacks."""
    cluster = _apply(space, space.unlimited(elected(space)), 1, ("copy",))
    cluster = space.without_messages_to(3, _apply(space, cluster, 0, ("propose",)))
    return space.limited(space.without_messages_to(3, deliver_all(space, cluster)))


def copied_before_takeover(space: StateSpace) -> ClusterState:
    """Return `taken_over`, with a copy of pi1's disk that still has the replaced entry."""
    cluster = _apply(space, space.unlimited(elected(space)), 0, ("propose",))
    cluster = _apply(space, cluster, 0, ("copy",))
    for follower in (2, 3):
        cluster = space.without_messages_to(follower, cluster)
    return _step_and_deliver(space, cluster, 1, ("election timeout",))


def doubt_cleared(space: StateSpace) -> ClusterState:
    """Return `elected` after a doubt of pi2 was cleared, and pi2 has learnt that."""
    cluster = _apply(space, space.unlimited(elected(space)), 1, ("lose last write",))
    cluster = _step_and_deliver(space, cluster, 0, ("propose",))
    return _step_and_deliver(space, space.unlimited(cluster), 0, ("propose",))


def snapshot_sent(space: StateSpace) -> ClusterState:
    """Return `elected` after pi1 has sent a snapshot to pi3, which lacks the last entry in it."""
    cluster = _apply(space, space.unlimited(elected(space)), 0, ("propose",))
    cluster = deliver_all(space, space.without_messages_to(3, cluster))
    for event in (("snapshot",), ("message dropped", 3), ("heartbeat",)):
        cluster = _apply(space, cluster, 0, event)

    def is_sent(cluster: ClusterState) -> bool:
        return any(isinstance(one, InstallSnapshot) for one in space.messages_in_flight(cluster))

    return space.limited(deliver_until(space, cluster, is_sent))


def confirming(space: StateSpace) -> ClusterState:
    """Return `elected` after a heartbeat, so that requests for a read index confirm the leader."""
    return _step_and_deliver(space, space.unlimited(elected(space)), 0, ("heartbeat",))


def read_answered(space: StateSpace) -> ClusterState:
    """Return `confirming` with a request of pi2 and its answer in flight, after a later commit."""
    cluster = _without_messages(space, space.unlimited(confirming(space)))
    answered = _deliver_to(space, _apply(space, cluster, 1, ("read",)), 1)
    cluster = deliver_all(space, _apply(space, answered, 0, ("propose",)), paused=(2,))
    cluster = space.with_earlier_messages_to(1, _without_messages(space, cluster), answered)
    return space.limited(space.with_earlier_messages_to(2, cluster, answered))


def minority(space: StateSpace) -> ClusterState:
    """Return five voters led by pi3, while pi2 still follows pi1."""
    return space.limited(_elect_pi3(space, confirming(space), unaware=(1, 2)))


def minority_joint(space: StateSpace) -> ClusterState:
    """Return a cluster led by pi3, while pi1 and pi4 have the joint configuration of `joint`."""
    cluster = _apply(space, space.unlimited(joint(space)), 0, ("heartbeat",))
    cluster = deliver_all(space, cluster, paused=(2, 3))
    return space.limited(_elect_pi3(space, cluster, unaware=(1, 4)))


def term_forgotten(space: StateSpace) -> ClusterState:
    """Return a cluster led by pi3. pi1 does not know that, and pi2 has forgotten it.

    pi2 has an older copy of its disk, without an entry that it has acknowledged to pi1. The next
    entry of pi1 is in flight.
    """
    cluster = _apply(space, space.unlimited(elected(space)), 1, ("copy",))
    cluster = _elect_pi3(space, _step_and_deliver(space, cluster, 0, ("propose",)), unaware=(1,))
    cluster = _apply(space, cluster, 1, ("put back",))
    return space.limited(_apply(space, cluster, 0, ("propose",)))


def doubt_forgotten(space: StateSpace) -> ClusterState:
    """Return `term_forgotten` after pi2 has named a doubt, could not store it, and restarted."""
    cluster = space.unlimited(term_forgotten(space))
    cluster = _apply(space, cluster, 1, ("full", DiskCapacity.NONE.value))
    cluster = _apply(space, cluster, 0, ("heartbeat",))
    # Until pi1 has found where the older log ends. Its heartbeats then begin no new doubt.
    while space.states(cluster)[0].leadership.progress[2].match_index != 2:
        cluster = _deliver_to(space, _deliver_to(space, cluster, 2), 1)
    return space.limited(_without_messages(space, _apply(space, cluster, 1, ("restart", 0))))


def commit_unknown(space: StateSpace) -> ClusterState:
    """Return a cluster led by pi2, which does not know that pi1 has committed the last command.

    pi3 has acknowledged the first entry of the new term, and pi2 is still writing it.
    """
    cluster = _step_and_deliver(space, space.unlimited(elected(space)), 0, ("propose",))
    cluster = _without_messages(space, space.unlimited(cluster))
    cluster = _apply(space, cluster, 1, ("election timeout",))

    def leads(cluster: ClusterState) -> bool:
        return space.states(cluster)[1].role is Role.LEADER

    cluster = deliver_all(space, deliver_until(space, cluster, leads), paused=(1, 2))
    return space.limited(_without_messages(space, _deliver_to(space, cluster, 2)))


def entry_replaced(space: StateSpace) -> ClusterState:
    """Return a cluster led by pi3, while pi1 has an entry that the others have replaced."""
    cluster = _apply(space, space.unlimited(elected(space)), 0, ("propose",))
    cluster = _elect_pi3(space, cluster, unaware=(1,))
    return space.limited(_apply(space, cluster, 2, ("heartbeat",)))


def _elect_pi3(space: StateSpace, cluster: ClusterState, unaware: tuple[int, ...]) -> ClusterState:
    """Let pi3 win and commit without the `unaware` replicas. All other messages are lost."""
    cluster = _without_messages(space, space.unlimited(cluster))
    cluster = _apply(space, cluster, 2, ("election timeout",))
    return _without_messages(space, deliver_all(space, cluster, paused=unaware))


def _without_messages(space: StateSpace, cluster: ClusterState) -> ClusterState:
    for replica_id in space.ids:
        cluster = space.without_messages_to(replica_id, cluster)
    return cluster


def _deliver_to(space: StateSpace, cluster: ClusterState, replica_id: int) -> ClusterState:
    """Deliver the messages in flight to one replica, while nothing happens on its disk."""
    before = cluster
    for position, event in space.events(before):
        if isinstance(event, int) and space.ids[position] == replica_id:
            after, fault = space.apply(cluster, position, event)
            assert not fault, fault
            cluster = after or cluster
    assert cluster != before, f"no message has an effect on pi{replica_id}"
    return cluster


def _apply(space: StateSpace, cluster: ClusterState, position: int, event: Event) -> ClusterState:
    after, fault = space.apply(cluster, position, event)
    assert after is not None and not fault, f"{event} leads to {fault or 'nothing'}"
    return after


def _step_and_deliver(
    space: StateSpace, cluster: ClusterState, position: int, event: Event
) -> ClusterState:
    return space.limited(deliver_all(space, _apply(space, cluster, position, event)))


def _deliver_until_joint(space: StateSpace, cluster: ClusterState) -> ClusterState:
    def is_joint(cluster: ClusterState) -> bool:
        return any(state.cluster.is_joint for state in space.states(cluster))

    return space.limited(deliver_until(space, space.unlimited(cluster), is_joint))


# --- interventions --------------------------------------------------------------------------------

ELECTION = {"election timeout": 1}
TRANSFER = {"transfer": 1, "transfer timeout": 1}
# A follower repeats a request that is overdue when the next heartbeat arrives.
READ = {"read": 1, "read overdue": 1}
# Each kind once.
ANYTHING = dict.fromkeys(INTERVENTIONS, 1)

WRITES_TAKE_TIME = Rules(writes_take_time=True)
DOUBTS = Rules(remembers_last_write=True, counts_starts=True)
CLOCK = Rules(has_clock=True)

SCENARIOS: dict[str, Scenario] = {
    # --- the members change
    "replacement-transfer": Scenario(
        description="pi4 takes the place of pi3 while leadership is transferred",
        start=joint,
        setting=Setting(others=(4,), interventions=TRANSFER, lost=HEARTBEATS),
    ),
    "replacement-election": Scenario(
        description="pi4 takes the place of pi3 while another leader is elected",
        start=joint,
        setting=Setting(others=(4,), interventions=ELECTION, lost=HEARTBEATS),
    ),
    "growth": Scenario(
        description="three voters have become four, and become five",
        start=four,
        setting=Setting(others=(4, 5), interventions={"add": 1}, lost=HEARTBEATS),
    ),
    # --- disks
    "restarts": Scenario(
        description="two restarts, each with any part of the last writes lost, and an election",
        start=elected,
        setting=Setting(
            interventions=ELECTION | {"restart": 2}, lost=HEARTBEATS, rules=WRITES_TAKE_TIME
        ),
    ),
    "doubt": Scenario(
        description="the end of a log is damaged, and another leader is elected",
        start=elected,
        setting=Setting(
            interventions=ELECTION | {"lose last write": 1, "propose": 1},
            lost=HEARTBEATS,
            rules=DOUBTS,
        ),
    ),
    "doubt-overwritten": Scenario(
        description="the end of a log is damaged, and an entry that it had replaced is back",
        start=taken_over,
        setting=Setting(interventions={"lose last write": 1, "heartbeat": 1}, rules=DOUBTS),
    ),
    "doubt-late": Scenario(
        description="the end of a log is damaged, and an append of an earlier leader comes late",
        start=taken_over_late,
        setting=Setting(
            voters=(1, 2, 3, 4, 5),
            interventions={"lose last write": 1, "heartbeat": 1},
            # Otherwise pi5 would learn the new term before the entry of its leader arrives.
            lost=(HeartbeatResponse,),
            rules=DOUBTS,
        ),
    ),
    "doubt-cleared": Scenario(
        description="a member is removed after a doubt, and the end of a log is damaged again",
        start=doubt_cleared,
        setting=Setting(
            interventions=ELECTION | {"lose last write": 1, "remove": 1},
            lost=HEARTBEATS,
            rules=DOUBTS,
        ),
    ),
    "old-copy": Scenario(
        description="an older copy of a disk is put back, and another leader is elected",
        start=copied,
        setting=Setting(
            interventions=ELECTION | {"put back": 1, "propose": 1},
            lost=HEARTBEATS,
            rules=Rules(counts_starts=True),
        ),
    ),
    "old-copy-overwritten": Scenario(
        description="the same, and an entry that was replaced is back",
        start=copied_before_takeover,
        setting=Setting(
            interventions=ELECTION | {"put back": 1, "heartbeat": 1},
            rules=Rules(counts_starts=True),
        ),
    ),
    "full-disk": Scenario(
        description="a disk is full for a while, during an election and a transfer",
        start=elected,
        setting=Setting(interventions=ELECTION | {"full": 1, "transfer": 1}, lost=HEARTBEATS),
    ),
    "full-disk-writing": Scenario(
        description="a disk becomes full while a write is under way",
        start=elected,
        setting=Setting(
            interventions={"full": 1, "propose": 1}, lost=HEARTBEATS, rules=WRITES_TAKE_TIME
        ),
    ),
    "full-disk-snapshot": Scenario(
        description="a follower whose disk is full needs a snapshot",
        start=elected,
        setting=Setting(interventions={"full": 1, "snapshot": 1, "propose": 1}, lost=HEARTBEATS),
    ),
    "slow-disk": Scenario(
        description="a disk is slow for a while, during an election and a transfer",
        start=elected,
        setting=Setting(
            interventions=ELECTION | {"slow": 1, "transfer": 1, "heartbeat": 1}, lost=HEARTBEATS
        ),
    ),
    "snapshot-late": Scenario(
        description="a snapshot comes late, when two more leaders have been elected",
        start=snapshot_sent,
        setting=Setting(interventions={"election timeout": 2}),
    ),
    "snapshot": Scenario(
        description="a follower needs a snapshot while another leader is elected",
        start=elected,
        setting=Setting(interventions=ELECTION | {"snapshot": 1, "propose": 1}, lost=HEARTBEATS),
    ),
    # --- the network
    "connections": Scenario(
        description="connections drop and messages are lost while another leader is elected",
        start=elected,
        setting=Setting(
            interventions=ELECTION | {"connection lost": 2, "message dropped": 1, "propose": 1},
            lost=HEARTBEATS,
        ),
    ),
    # --- reads
    "read": Scenario(
        description="any replica is read from while another leader is elected",
        start=elected,
        setting=Setting(interventions=ELECTION | {"read": 1}),
    ),
    "read-election": Scenario(
        description="a follower's request confirms its leader while another one is elected",
        start=confirming,
        setting=Setting(interventions=READ | ELECTION, lost=(HeartbeatResponse,)),
    ),
    "read-transfer": Scenario(
        description="the same while leadership is transferred",
        start=confirming,
        setting=Setting(interventions=READ | TRANSFER, lost=(HeartbeatResponse,)),
    ),
    "read-late": Scenario(
        description="a follower reads again or restarts, and an earlier read index comes late",
        start=read_answered,
        setting=Setting(
            interventions=READ | {"restart": 1, "heartbeat": 1},
            lost=(HeartbeatResponse,),
            rules=Rules(counts_starts=True),
            forgets_messages=False,
        ),
    ),
    "read-overlap": Scenario(
        description="a second read begins while the first one waits, and a client writes",
        start=confirming,
        setting=Setting(interventions=READ | {"read": 2, "propose": 1}),
    ),
    "read-no-quorum": Scenario(
        description="a leader with waiting reads steps down, because no quorum answers",
        start=confirming,
        setting=Setting(
            interventions=READ | ELECTION | {"no quorum": 1}, lost=(HeartbeatResponse,)
        ),
    ),
    "read-minority": Scenario(
        description="a follower asks a replaced leader, and they are two of five voters",
        start=minority,
        setting=Setting(voters=(1, 2, 3, 4, 5), interventions=READ),
    ),
    "read-joint": Scenario(
        description="the same, and they are a majority only of the new voters",
        start=minority_joint,
        setting=Setting(others=(4,), interventions=READ),
    ),
    "read-old-copy": Scenario(
        description="a follower with an older copy of its disk asks a replaced leader",
        start=term_forgotten,
        setting=Setting(interventions=READ | {"heartbeat": 1}, rules=Rules(counts_starts=True)),
    ),
    "read-doubt-lost": Scenario(
        description="the same, and only that leader remembers the follower's doubt",
        start=doubt_forgotten,
        setting=Setting(interventions=READ | {"heartbeat": 1}, rules=Rules(counts_starts=True)),
    ),
    "read-new-leader": Scenario(
        description="a follower asks a leader that has committed nothing in its term",
        start=commit_unknown,
        setting=Setting(
            interventions=READ | {"heartbeat": 1}, lost=(HeartbeatResponse,), rules=WRITES_TAKE_TIME
        ),
    ),
    "read-overwritten": Scenario(
        description="a follower has another entry at its read index than the leader",
        start=entry_replaced,
        setting=Setting(interventions=READ),
    ),
    "commit-index": Scenario(
        description="a follower that serves reads learns of a commit, and the leader loses a write",
        start=serves_reads,
        setting=Setting(
            interventions=ELECTION | {"restart": 1},
            lost=(HeartbeatResponse,),
            rules=WRITES_TAKE_TIME,
        ),
    ),
    "lease-election": Scenario(
        description="a leader reads by its lease while another one is elected",
        start=elected,
        setting=Setting(
            interventions=ELECTION | {"read": 1},
            lost=(RequestReadIndex,),
            lease_reads=True,
            rules=CLOCK,
        ),
    ),
    "lease-long-timeout": Scenario(
        description="a leader reads by its lease while the shortest timeout of Wi-Fi replaces it",
        start=lease_relies_on_pi2,
        setting=Setting(
            interventions=ELECTION | {"read": 1, "repeat requests": 1},
            lost=(RequestReadIndex,),
            lease_reads=True,
            timing=PROFILES["wifi"],
            rules=CLOCK,
        ),
    ),
    "repeated-requests": Scenario(
        description="a candidate repeats its requests while another one asks, and writes take time",
        start=new_cluster,
        setting=Setting(
            interventions={"election timeout": 2, "repeat requests": 1},
            lost=(*HEARTBEATS, AppendEntries),
            timing=PROFILES["wifi"],
            rules=WRITES_TAKE_TIME,
        ),
    ),
    "lease-transfer": Scenario(
        description="a leader reads by its lease while it transfers its leadership",
        start=elected,
        setting=Setting(
            interventions=TRANSFER | {"read": 1},
            lost=(RequestReadIndex,),
            lease_reads=True,
            rules=CLOCK,
        ),
    ),
    # --- larger ones
    "replacement": Scenario(
        description="pi4 is asked for in the place of a voter, and leadership is transferred",
        start=elected,
        setting=Setting(others=(4,), interventions={"replace": 1, "transfer": 1}, lost=HEARTBEATS),
        size=Size.LARGE,
    ),
    "snapshot-elections": Scenario(
        description="a follower needs a snapshot while two leaders are elected",
        start=elected,
        setting=Setting(
            interventions={"election timeout": 2, "snapshot": 1, "propose": 1}, lost=HEARTBEATS
        ),
        size=Size.LARGE,
    ),
    "restart-write": Scenario(
        description="a client writes, any part of the last writes is lost, and a leader is elected",
        start=elected,
        setting=Setting(
            interventions=ELECTION | {"restart": 1, "propose": 1},
            lost=HEARTBEATS,
            rules=WRITES_TAKE_TIME,
        ),
        size=Size.LARGE,
    ),
    "connections-elections": Scenario(
        description="connections drop and messages are lost while two leaders are elected",
        start=elected,
        setting=Setting(
            interventions={
                "election timeout": 2,
                "connection lost": 2,
                "message dropped": 1,
                "propose": 1,
            },
            lost=HEARTBEATS,
        ),
        size=Size.LARGE,
    ),
    "growth-transfer": Scenario(
        description="four voters become five while leadership is transferred",
        start=fifth_joint,
        setting=Setting(others=(4, 5), interventions=TRANSFER, lost=HEARTBEATS),
        size=Size.ENDLESS,
    ),
    "anything": Scenario(
        description="a newly formed cluster of three, a spare node, and everything that can happen",
        start=new_cluster,
        setting=Setting(others=(4,), interventions=ANYTHING, rules=DOUBTS),
        size=Size.ENDLESS,
    ),
    "anything-five": Scenario(
        description="the same with five voters, where writes take time",
        start=new_cluster,
        setting=Setting(
            voters=(1, 2, 3, 4, 5),
            others=(6,),
            interventions=ANYTHING,
            rules=Rules(writes_take_time=True, remembers_last_write=True, counts_starts=True),
        ),
        size=Size.ENDLESS,
    ),
}


# --- pairs ----------------------------------------------------------------------------------------

# The differences from the paper, with their headings in docs/RAFT.md. Two of them can be wrong
# together even if each alone is correct, so each pair is a scenario.
DEPARTURES: dict[str, tuple[str, dict[str, int]]] = {
    "hint": ("The hint", {"connection lost": 1, "election timeout": 1}),
    "slow-disk": ("Slow and full disks", {"slow": 1, "heartbeat": 1}),
    "full-disk": ("Slow and full disks", {"full": 1}),
    "learner": ("New members learn first", {}),
    "read": ("Reads", {"read": 1}),
    "snapshot": ("Snapshots", {"snapshot": 1, "propose": 1}),
    "doubt": ("A replica in doubt", {"lose last write": 1}),
    "transfer": ("Leadership transfer", {"transfer": 1}),
    "pipeline": ("First appends", {"message dropped": 1, "propose": 1, "election timeout": 1}),
}


def _pair(one: str, other: str) -> Scenario:
    (first_name, first), (second_name, second) = DEPARTURES[one], DEPARTURES[other]
    both = (one, other)
    return Scenario(
        description=f'"{first_name}" and "{second_name}"',
        start=joint if "learner" in both else elected,
        setting=Setting(
            others=(4,) if "learner" in both else (),
            interventions=first | second,
            # Reads need heartbeats.
            lost=() if "read" in both else HEARTBEATS,
            rules=DOUBTS if "doubt" in both else Rules(),
        ),
        size=Size.PAIRS,
    )


SCENARIOS |= {f"{one}+{other}": _pair(one, other) for one, other in combinations(DEPARTURES, 2)}
