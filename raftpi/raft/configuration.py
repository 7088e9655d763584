"""The cluster configuration: its members, its timing, and the majorities that must agree.

The configuration is itself an entry of the replicated log (thesis 4.1), so all members share it.
While the set of voters changes, there are two majorities: one of the old and one of the new voters
(joint consensus, thesis 4.3). Count votes and acknowledgements only with the functions below, which
respect both.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from enum import Enum

LONG_TIMEOUT_HEARTBEAT_COUNT = 6


@dataclass(frozen=True, slots=True, kw_only=True)
class Timing:
    """Heartbeat interval and election timeout range, in microseconds.

    The election timeout is random, from `election_min_us` to `election_max_us` (paper 5.2), but see
    `roles.reset_leader_deadline`. Raises ValueError if the interval and the range do not fit
    together.
    """

    heartbeat_us: int
    election_min_us: int
    election_max_us: int

    def __post_init__(self) -> None:
        if not 0 < self.heartbeat_us * 2 <= self.election_min_us <= self.election_max_us:
            raise ValueError(
                "timing must satisfy 0 < 2 * heartbeat_us <= election_min_us <= election_max_us"
            )

    @property
    def has_long_timeout(self) -> bool:
        """Whether even the shortest election timeout outlasts a leader that only stalls."""
        return self.election_min_us >= LONG_TIMEOUT_HEARTBEAT_COUNT * self.heartbeat_us


# The profiles that a configuration file can name. `wifi` allows for the power-save mode of a
# Raspberry Pi's radio, `slow` for a processor with a tenth of the speed.
PROFILES: dict[str, Timing] = {
    "wired": Timing(heartbeat_us=50_000, election_min_us=150_000, election_max_us=300_000),
    "wifi": Timing(heartbeat_us=250_000, election_min_us=1_500_000, election_max_us=3_000_000),
    "slow": Timing(heartbeat_us=500_000, election_min_us=3_000_000, election_max_us=6_000_000),
}


def profile_name(timing: Timing) -> str:
    """Return the name of the profile with these values, or "custom"."""
    for name in sorted(PROFILES):
        if PROFILES[name] == timing:
            return name
    return "custom"


@dataclass(frozen=True, slots=True, kw_only=True)
class Member:
    """One member of the cluster: a replica, and the node that it runs on.

    `replica_id` is the random id of the data directory. It is the member's identity: a node that
    comes back with an empty directory is another member. `node_id` and `name` are those of the
    configuration file.

    - `voter`: the member has a vote. A member without one is a learner.
    - `outgoing`: the member is a voter of the old configuration while a joint configuration is in
      force (thesis 4.3). If it is not a `voter` too, it leaves the cluster when the change ends.
    - `joining`: the leader makes this learner a voter once it has caught up (thesis 4.2.1).
    - `replaces`: the replica id of the member that is removed when this learner becomes a voter, or
      0.
    - `cleared_doubt_id`: ends the doubt with this number, see `health.py`.
    """

    replica_id: int
    node_id: int
    name: str
    voter: bool = True
    outgoing: bool = False
    joining: bool = False
    replaces: int = 0
    cleared_doubt_id: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class Configuration:
    """The members and the settings that all of them share.

    Each replica uses the latest configuration in its log, committed or not (thesis 4.1).

    - `members` are sorted by node id.
    - `lease_reads`: the leader may answer reads while its lease lasts (thesis 6.4.1).
    - `machine_settings` belong to the state machine; this package does not read them.
    - `replaced_clusters` are the ids of the clusters that this one continues after a recovery or a
      restored backup, the newest last.
    """

    cluster_id: int
    members: tuple[Member, ...]
    timing: Timing
    lease_reads: bool = False
    machine_settings: bytes = b""
    replaced_clusters: tuple[int, ...] = ()
    # Whether this is the joint configuration C_old,new of a change of voters (thesis 4.3).
    is_joint: bool = field(init=False, repr=False, compare=False)
    # Computed once, because every step needs them.
    _electorates: tuple[tuple[int, ...], ...] = field(init=False, repr=False, compare=False)
    _voters: tuple[int, ...] = field(init=False, repr=False, compare=False)
    _others: dict[int, tuple[int, ...]] = field(init=False, repr=False, compare=False)
    _hash: int = field(init=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        """Compute the values that depend only on the members."""
        members = self.members
        incoming = tuple([member.replica_id for member in members if member.voter])
        outgoing = tuple([member.replica_id for member in members if member.outgoing])
        voters = tuple([m.replica_id for m in members if m.voter or m.outgoing])
        object.__setattr__(self, "is_joint", bool(outgoing))
        object.__setattr__(self, "_electorates", (incoming, outgoing) if outgoing else (incoming,))
        object.__setattr__(self, "_voters", voters)
        everyone = [member.replica_id for member in members]
        others = {one: tuple([peer for peer in everyone if peer != one]) for one in everyone}
        others[0] = tuple(everyone)
        object.__setattr__(self, "_others", others)
        object.__setattr__(self, "_hash", hash((self.cluster_id, members)))

    def __hash__(self) -> int:
        """Return the hash. It is computed once, because the search hashes logs all the time."""
        return self._hash

    def electorates(self) -> tuple[tuple[int, ...], ...]:
        """Return the sets of voters that must each have a majority: two if joint, else one."""
        return self._electorates

    def voters(self) -> tuple[int, ...]:
        """Return the replica ids of all voters, old and new."""
        return self._voters

    def others(self, replica_id: int) -> tuple[int, ...]:
        """Return the replica ids of all members except `replica_id`, which need not be a member."""
        return self._others.get(replica_id, self._others[0])

    def timing_for(self, own: Timing | None) -> Timing:
        """Return the timing of a member that prefers `own`, or has no preference (None).

        With `lease_reads` all use the stored timing, because the lease of a leader must end before
        the election timeout of every voter.
        """
        return self.timing if own is None or self.lease_reads else own

    def member(self, replica_id: int) -> Member | None:
        """Return the member with this replica id, or None."""
        for member in self.members:
            if member.replica_id == replica_id:
                return member
        return None

    def member_by_node_id(self, node_id: int) -> Member | None:
        """Return the member that runs on this node, or None.

        While one member of the node replaces another, this is the new one.
        """
        found: Member | None = None
        for member in self.members:
            if member.node_id == node_id and (found is None or member.replaces != 0):
                found = member
        return found


# The configuration of a replica whose log is empty. Without members no majority exists, so no
# replica can be elected and no entry committed; the timing does not matter.
NO_CONFIGURATION = Configuration(cluster_id=0, members=(), timing=PROFILES["wired"])


class VoteOutcome(Enum):
    """The result of an election so far."""

    WON = "won"
    LOST = "lost"
    PENDING = "pending"


def majority(count: int) -> int:
    """Return the smallest majority of `count` voters."""
    return count // 2 + 1


def vote_outcome(configuration: Configuration, votes: Mapping[int, bool]) -> VoteOutcome:
    """Return the result of an election so far. Only votes of voters count.

    In a joint configuration, a candidate needs both majorities (thesis 4.3).
    """
    outcome = VoteOutcome.WON
    for electorate in configuration.electorates():
        of_this = _outcome_in(electorate, votes)
        if of_this is VoteOutcome.LOST:
            return VoteOutcome.LOST
        if of_this is VoteOutcome.PENDING:
            outcome = VoteOutcome.PENDING
    return outcome


def quorum_value(configuration: Configuration, values: Mapping[int, int]) -> int:
    """Return the greatest value that a majority of each electorate has reached.

    For example, with the match index of each voter as `values`, this is the index up to which the
    log is stored on a majority. A voter without a value counts as 0.
    """
    reached = [_majority_value(electorate, values) for electorate in configuration.electorates()]
    return min(reached)


def is_quorum(configuration: Configuration, replica_ids: Collection[int]) -> bool:
    """Return whether these replicas are a majority of each electorate."""
    values = dict.fromkeys(replica_ids, 1)
    return quorum_value(configuration, values) == 1


def _outcome_in(electorate: tuple[int, ...], votes: Mapping[int, bool]) -> VoteOutcome:
    granted_count = 0
    refused_count = 0
    for voter in electorate:
        if voter in votes:
            if votes[voter]:
                granted_count += 1
            else:
                refused_count += 1
    if granted_count >= majority(len(electorate)):
        return VoteOutcome.WON
    if len(electorate) - refused_count < majority(len(electorate)):
        return VoteOutcome.LOST
    return VoteOutcome.PENDING


def _majority_value(electorate: tuple[int, ...], values: Mapping[int, int]) -> int:
    reached = sorted([values.get(voter, 0) for voter in electorate])
    return reached[-majority(len(reached))] if reached else 0
