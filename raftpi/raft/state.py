"""The state of one replica (paper figure 2), in parts that can be copied and compared.

`ReplicaState` at the end combines all parts. The rules of the algorithm are in the other modules,
which read and change them.

Between two steps `outbox` is empty, so a copy of the state continues exactly like the original, and
two states with equal `key()` react equally to every event. `raftpi search` relies on both: add a
new field to `key()`, unless no later decision depends on it.

All times are microseconds of the driver's clock.
"""

from collections import deque
from dataclasses import dataclass
from enum import Enum
from typing import Protocol, Self

from raftpi.raft.configuration import Configuration, Timing
from raftpi.raft.events import DiskCapacity
from raftpi.raft.log import RaftLog, SnapshotMeta
from raftpi.raft.messages import InstallSnapshot, Message, RequestPreVote
from raftpi.raft.ready import HardState, PersistTracker, ReadReady, Role, RoleChange

NO_PROBE = -1
# The slowest link that is planned for has 1 Mbit/s, and two followers share it.
SLOW_LINK_US_PER_BYTE = 16


class ProgressState(Enum):
    """How the leader sends log entries to one follower.

    - PROBE: one AppendEntries at a time, to find the last entry that both logs share (paper 5.3).
    - REPLICATE: many at a time, without waiting for the answers (pipelining, thesis 10.2.2).
    - SNAPSHOT: the entries that the follower needs are compacted, so it gets a snapshot.
    """

    PROBE = "probe"
    REPLICATE = "replicate"
    SNAPSHOT = "snapshot"


class Progress:
    """What the leader knows about one follower (paper figure 2: nextIndex and matchIndex).

    - `probe_end_index`: where the probe under way ends. `inflight`: the (last index, size in bytes)
      of each AppendEntries that is not yet acknowledged. `inflight_bytes` is their sum, or the
      size of the chunk under way. `confirmed_bytes` counts what has arrived; only drivers read it.
    - `heard_us`: when the last answer of this term arrived. `acked_round`: the newest heartbeat
      round that the follower answered. `delay_us`: how long that answer took, or -1.
    - `sent_round`, `round_sent_us`: the last round that it was sent, and when. `open_round_count`:
      how many it was sent since it had answered all.
    - `checked_us`: when a heartbeat response last led to a check for lost messages, or None.
      `appended_since_heartbeat`: whether replication has made progress since then.
    - `disk_healthy`: as in the follower's last answer. `doubt_id`: the last doubt that it has
      named, also after that was cleared. See `health.py`.
    - `snapshot_index` and `snapshot_offset`: the next chunk to send in state SNAPSHOT.
      `chunk_sent`: whether the leader waits for the answer to it.
    - `serves_reads_until_us`: until then the follower gets each new commit index at once.
      `sent_commit_index` is the last one that it was sent during that time.

    Invariant: match_index < next_index.
    """

    def __init__(self, *, next_index: int, now_us: int) -> None:
        self.state = ProgressState.PROBE
        self.next_index = next_index
        self.match_index = 0
        self.probe_sent = False
        self.probe_end_index = NO_PROBE
        self.inflight: deque[tuple[int, int]] = deque()
        self.inflight_bytes = 0
        self.confirmed_bytes = 0
        self.heard_us = now_us
        self.acked_round = 0
        self.delay_us = -1
        self.sent_round = 0
        self.round_sent_us = now_us
        self.open_round_count = 0
        self.checked_us: int | None = None
        self.appended_since_heartbeat = False
        self.disk_healthy = True
        self.doubt_id = 0
        self.snapshot_index = 0
        self.snapshot_offset = 0
        self.chunk_sent = False
        self.serves_reads_until_us = 0
        self.sent_commit_index = 0
        # Learners: the current round of catching up (thesis 4.2.1). The end is 0 between rounds.
        self.round_end_index = 0
        self.round_start_us = 0
        self.caught_up = False

    def copy(self) -> Self:
        other = object.__new__(type(self))
        other.__dict__.update(self.__dict__)
        other.inflight = deque(self.inflight)
        return other

    def key(self) -> tuple[object, ...]:
        """Return everything that can influence later decisions. `delay_us` is only displayed."""
        return (
            self.state,
            self.next_index,
            self.match_index,
            self.probe_sent,
            self.probe_end_index,
            tuple(self.inflight),
            self.inflight_bytes,
            self.heard_us,
            self.acked_round,
            self.sent_round,
            self.round_sent_us,
            self.open_round_count,
            self.checked_us,
            self.appended_since_heartbeat,
            self.disk_healthy,
            self.doubt_id,
            self.snapshot_index,
            self.snapshot_offset,
            self.chunk_sent,
            self.serves_reads_until_us,
            self.sent_commit_index,
            self.round_end_index,
            self.round_start_us,
            self.caught_up,
        )

    def become_probe(self, next_index: int) -> None:
        """Send one AppendEntries at a time, from `next_index` on."""
        self.state = ProgressState.PROBE
        self.next_index = max(next_index, self.match_index + 1)
        self.probe_sent = False
        self.probe_end_index = NO_PROBE
        self.inflight.clear()
        self.inflight_bytes = 0

    def reset(self, next_index: int) -> None:
        """Forget which part of the log the follower has."""
        self.match_index = 0
        self.caught_up = False
        self.become_probe(next_index)

    def become_snapshot(self, index: int) -> None:
        """Send the snapshot that ends at `index`, from its first chunk on."""
        self.state = ProgressState.SNAPSHOT
        self.snapshot_index = index
        self.snapshot_offset = 0
        self.chunk_sent = False
        self.probe_sent = False
        self.inflight.clear()
        self.inflight_bytes = 0

    def become_replicate(self) -> None:
        """Send without waiting for answers: the logs match up to `next_index - 1`."""
        self.state = ProgressState.REPLICATE
        self.probe_sent = False

    def record_sent(self, last_index: int, size_bytes: int) -> None:
        """Record that an AppendEntries was sent whose entries end at `last_index`.

        While replicating, the next one continues after it, as if it had arrived already.
        """
        if self.state is ProgressState.PROBE:
            self.probe_sent = True
            self.probe_end_index = last_index
            return
        if size_bytes == 0:
            return
        self.next_index = last_index + 1
        self.inflight.append((last_index, size_bytes))
        self.inflight_bytes += size_bytes

    def record_match(self, match_index: int) -> None:
        """Record that the follower durably has the leader's log up to `match_index`, or more."""
        self.match_index = max(self.match_index, match_index)
        self.next_index = max(self.next_index, self.match_index + 1)
        while self.inflight and self.inflight[0][0] <= match_index:
            size_bytes = self.inflight.popleft()[1]
            self.inflight_bytes -= size_bytes
            self.confirmed_bytes += size_bytes

    def is_answer_to_probe(self, match_index: int) -> bool:
        """Return whether this answers the probe, and not an AppendEntries sent before it.

        Many of those can still be answered. If each answer restarted the pipeline, the leader would
        send the same entries again and again.
        """
        return self.state is ProgressState.PROBE and match_index == self.probe_end_index

    def can_send(self, max_count: int, max_bytes: int) -> bool:
        """Return whether another AppendEntries with entries may be sent now."""
        if self.state is ProgressState.SNAPSHOT:
            return False
        if self.state is ProgressState.PROBE:
            return not self.probe_sent
        return len(self.inflight) < max_count and self.inflight_bytes < max_bytes


@dataclass(frozen=True, slots=True, kw_only=True)
class Limits:
    """The limits of one replica. They may differ between replicas.

    - `append_bytes`: the maximum size of the entries in one AppendEntries. A larger entry is sent
      alone.
    - `inflight_count`, `inflight_bytes`: how many AppendEntries, and how many bytes in them, may be
      sent to one follower before it answers.
    - `probe_bytes`: the most data in a message that may be sent in vain: a probe, or a chunk that
      is sent again.
    - `commit_count`: how many committed entries a node applies before it handles new events.
    - `group_wait_us`: the longest time for which a node collects commands after an append.
    - `hint_delay_us`: the maximum delay of the early pre-vote after the connection to the leader
      was lost, see `election.on_connection_lost`.
    - `hint_retry_us`, `hint_attempt_count`: the average time between early pre-votes, and their
      number.
    - `trailing_count`, `trailing_bytes`: how many entries before a snapshot's end stay in memory,
      for followers that lag only a little.
    - `disk_stall_us`: a leader transfers its leadership when a write takes this long.
    - `unwritten_bytes`: how many bytes of entries a follower accepts while its disk is full.
    - `timing`: the timing that this replica prefers to the stored one, see `ReplicaState.timing`.
    """

    append_bytes: int = 64 * 1024
    inflight_count: int = 64
    inflight_bytes: int = 2 * 1024 * 1024
    probe_bytes: int = 1024
    commit_count: int = 4096
    group_wait_us: int = 100_000
    hint_delay_us: int = 3_000
    hint_retry_us: int = 8_000
    hint_attempt_count: int = 10
    trailing_count: int = 5_000
    trailing_bytes: int = 4 * 1024 * 1024
    disk_stall_us: int = 2_000_000
    unwritten_bytes: int = 8 * 1024 * 1024
    timing: Timing | None = None


class Timers:
    """When each timer expires, and when the last message of a leader arrived.

    `election_us` is None for a leader, and for a candidate until its own vote is durable.
    `heartbeat_us` is also when a pre-candidate or candidate repeats its requests.
    """

    def __init__(self, *, now_us: int) -> None:
        self.election_us: int | None = now_us
        self.heartbeat_us = now_us
        self.quorum_us = now_us
        self.transfer_us = now_us
        self.leader_contact_us = now_us

    def copy(self) -> Self:
        other = object.__new__(type(self))
        other.__dict__.update(self.__dict__)
        return other

    def key(self) -> tuple[object, ...]:
        return (
            self.election_us,
            self.heartbeat_us,
            self.quorum_us,
            self.transfer_us,
            self.leader_contact_us,
        )


class Random(Protocol):
    """The source of random numbers, for example `random.Random(seed)`."""

    def random(self) -> float:
        """Return a number from 0 up to, but not including, 1."""


class LeaderState:
    """The state that only a leader has (paper figure 2), initialized after each election."""

    def __init__(self) -> None:
        self.progress: dict[int, Progress] = {}
        # The number of the last heartbeat round, the first being 1, and when recent ones were sent.
        self.heartbeat_round = 0
        self.round_sent_us: dict[int, int] = {}
        # The lease begins when the newest round that a quorum has answered was sent; -1: no lease.
        self.lease_start_us = -1
        # Whether a TimeoutNow was sent: then no lease of this term may be used any more.
        self.is_lease_revoked = False
        # Whether the configuration in force needs no further change.
        self.is_membership_settled = False
        # Whether a follower may be in state SNAPSHOT.
        self.sends_snapshots = False
        # Leadership transfer: its target or 0, and whether the target was sent a TimeoutNow.
        self.transfer_target = 0
        self.timeout_now_sent = False

    def copy(self) -> Self:
        other = object.__new__(type(self))
        other.__dict__.update(self.__dict__)
        other.progress = {peer: known.copy() for peer, known in self.progress.items()}
        other.round_sent_us = dict(self.round_sent_us)
        return other

    def key(self) -> tuple[object, ...]:
        return (
            tuple([(peer, known.key()) for peer, known in self.progress.items()]),
            self.heartbeat_round,
            tuple(self.round_sent_us.items()),
            self.lease_start_us,
            self.is_lease_revoked,
            self.is_membership_settled,
            self.sends_snapshots,
            self.transfer_target,
            self.timeout_now_sent,
        )


class ReadState:
    """Linearizable reads that wait for their read index (thesis 6.4).

    A leader identifies each read by (replica id, number): its own ones, and the requests of
    followers. `waiting` reads have no heartbeat round yet. `in_round` holds (round, read index,
    reads): these wait for a quorum to answer that round.

    With `needs_round`, one of the waiting reads needs a round although there is a lease.

    A follower has `forwarded` reads: their index was requested from the leader in `request_id`.
    """

    def __init__(self, *, start_id: int, now_us: int) -> None:
        """Start without reads.

        `start_id` must differ after each restart, so that answers to earlier requests are ignored.
        """
        self.waiting: list[tuple[int, int]] = []
        self.in_round: list[tuple[int, int, tuple[tuple[int, int], ...]]] = []
        self.needs_round = False
        self.forwarded: list[int] = []
        self.request_id = start_id
        self.request_sent_us = now_us

    def copy(self) -> Self:
        other = object.__new__(type(self))
        other.__dict__.update(self.__dict__)
        other.waiting = list(self.waiting)
        other.in_round = list(self.in_round)
        other.forwarded = list(self.forwarded)
        return other

    def key(self) -> tuple[object, ...]:
        return (
            tuple(self.waiting),
            tuple(self.in_round),
            self.needs_round,
            tuple(self.forwarded),
            self.request_id,
            self.request_sent_us,
        )


class DiskState:
    """The condition of this replica's disk.

    `writing_since_us`: when the write under way started, or None. `capacity`: what there is free
    space for. `unwritten_bytes`: the size of the entries that are only in memory, because the disk
    is full.
    """

    def __init__(self) -> None:
        self.writing_since_us: int | None = None
        self.capacity = DiskCapacity.ENOUGH
        self.unwritten_bytes = 0

    def copy(self) -> Self:
        other = object.__new__(type(self))
        other.__dict__.update(self.__dict__)
        return other

    def key(self) -> tuple[object, ...]:
        return (self.writing_since_us, self.capacity, self.unwritten_bytes)


class Outbox:
    """The results of the step under way. `Raft.step` returns them as a `Ready`, which see."""

    def __init__(self) -> None:
        self.messages: list[Message] = []
        self.messages_after_persist: list[Message] = []
        self.reads: list[ReadReady] = []
        self.reads_lost: list[int] = []
        self.chunks_received: list[InstallSnapshot] = []
        self.index = 0
        self.refusal = ""

    @property
    def is_empty(self) -> bool:
        """Whether the step has no results."""
        return not (
            self.messages
            or self.messages_after_persist
            or self.reads
            or self.reads_lost
            or self.chunks_received
            or self.index
            or self.refusal
        )


class ReplicaState:
    """The complete state of one replica."""

    def __init__(
        self,
        *,
        replica_id: int,
        hard_state: HardState,
        log: RaftLog,
        limits: Limits,
        random: Random,
        now_us: int,
        start_id: int = 1,
        snapshot: SnapshotMeta | None = None,
    ) -> None:
        """Start as a follower with the state that was recovered from disk, all of it durable.

        `start_id` must be greater than 0, and differ after each restart.
        """
        self.replica_id = replica_id
        self.limits = limits
        self.random = random
        self.now_us = now_us

        # --- persistent state (paper figure 2), and what is known about the disk
        self.current_term = hard_state.term
        self.voted_for = hard_state.voted_for
        self.start_id = start_id
        # Not 0 if this replica may have lost what it acknowledged, see `health.py`.
        self.doubt_id = start_id if hard_state.in_doubt else 0
        # What it has acknowledged to the leader of this term, according to the heartbeats.
        self.acknowledged_index = 0
        self._hard_state = hard_state
        self.log = log
        self.durability = PersistTracker(last_index=log.last_index, hard_state=hard_state)
        self.disk = DiskState()
        # The newest durable snapshot; and the same one as long as the log on disk does not name it.
        self.snapshot = snapshot
        self.unlogged_snapshot: SnapshotMeta | None = None

        # --- volatile state
        self.role = Role.FOLLOWER
        self.leader_id = 0
        self.commit_index = log.snapshot_index
        self.timers = Timers(now_us=now_us)
        self.leadership = LeaderState()
        self.reads = ReadState(start_id=start_id, now_us=now_us)
        # Candidates and pre-candidates: the answers so far, True if the vote was granted.
        self.votes: dict[int, bool] = {}
        # Candidates: whether a TimeoutNow started this election (thesis 3.10).
        self.is_successor = False
        # The newest term whose leader this replica has known.
        self.latest_leader_term = hard_state.term
        self.hint_attempts_left = 0
        # The last pre-vote that was refused because a leader is alive, and when.
        self.refused_pre_vote: tuple[int, RequestPreVote] | None = None
        # Replicas that were sent the configuration that removes them. They must still learn that it
        # is committed, if this replica is the leader when it is.
        self.removed_peers: tuple[int, ...] = ()

        self.outbox = Outbox()
        self._reported = RoleChange(role=self.reported_role, term=self.current_term, leader=0)
        # Statistics.
        self.refused_counts: dict[str, int] = {}
        self.pre_vote_count = 0

    def copy(self) -> Self:
        """Return a copy that continues independently. Call it only between two steps."""
        other = object.__new__(type(self))
        other.__dict__.update(self.__dict__)
        other.log = self.log.copy()
        other.durability = self.durability.copy()
        other.disk = self.disk.copy()
        other.timers = self.timers.copy()
        other.leadership = self.leadership.copy()
        other.reads = self.reads.copy()
        other.votes = dict(self.votes)
        other.outbox = Outbox()
        other.refused_counts = dict(self.refused_counts)
        return other

    def key(self) -> tuple[object, ...]:
        """Return everything that can influence later decisions.

        Replicas with equal keys react equally to every event from now on.
        """
        return (
            self.replica_id,
            self.current_term,
            self.voted_for,
            self.start_id,
            self.doubt_id,
            self.acknowledged_index,
            self.role,
            self.leader_id,
            self.commit_index,
            self.snapshot,
            self.unlogged_snapshot,
            tuple(sorted(self.votes.items())),
            self.is_successor,
            self.hint_attempts_left,
            self.refused_pre_vote,
            self.removed_peers,
            self.log.key(),
            self.durability.key(),
            self.disk.key(),
            self.timers.key(),
            self.leadership.key(),
            self.reads.key(),
        )

    @property
    def configuration(self) -> Configuration | None:
        """The latest configuration in the log, which is in force (thesis 4.1), or None."""
        return self.log.configuration

    @property
    def cluster(self) -> Configuration:
        """The same, but a configuration without members if the log has none."""
        return self.log.cluster

    @property
    def timing(self) -> Timing:
        """The timing that the timers follow: this replica's own, or else the stored one."""
        return self.log.cluster.timing_for(self.limits.timing)

    @property
    def hard_state(self) -> HardState:
        """The current term and vote, whether durable or not."""
        known = self._hard_state
        if (
            known.term != self.current_term
            or known.voted_for != self.voted_for
            or known.in_doubt != (self.doubt_id != 0)
        ):
            known = self._hard_state = HardState(
                term=self.current_term,
                voted_for=self.voted_for,
                in_doubt=self.doubt_id != 0,
            )
        return known

    @property
    def is_voter(self) -> bool:
        """Whether this replica has a vote in the configuration in force."""
        return self.replica_id in self.log.cluster.voters()

    @property
    def may_campaign(self) -> bool:
        """Whether this replica may start an election.

        A replica without a vote may do so if only an uncommitted entry has removed it. The
        remaining voters may lack that entry, and then no other replica can win and commit it
        (thesis 4.2.2).
        """
        if self.is_voter:
            return True
        before = self.log.configuration_before
        if before is None or self.log.configuration_index <= self.commit_index:
            return False
        member = before.member(self.replica_id)
        return member is not None and (member.voter or member.outgoing)

    @property
    def reported_role(self) -> Role:
        """The role that users see: a follower without a vote is a learner.

        It stays a learner during pre-votes. A removed replica may start them again and again, and a
        journal line for each would wear out its disk.
        """
        without_vote = self.doubt_id != 0 or not self.is_voter
        if without_vote and self.role in (Role.FOLLOWER, Role.PRE_CANDIDATE):
            return Role.LEARNER
        return self.role

    @property
    def snapshot_index(self) -> int:
        """The last index in the newest durable snapshot, or 0."""
        return self.snapshot.index if self.snapshot is not None else 0

    def peers(self) -> tuple[int, ...]:
        """Return the replica ids of the other members."""
        return self.log.cluster.others(self.replica_id)

    def advance_commit(self, index: int) -> None:
        """Increase the commit index to `index`, but not beyond the log. It never decreases."""
        self.commit_index = max(self.commit_index, min(index, self.log.last_index))

    def random_us(self, low_us: int, high_us: int) -> int:
        """Return a random time from `low_us` up to `high_us`."""
        return low_us + int(self.random.random() * (high_us - low_us))

    def send(self, message: Message) -> None:
        """Send a message once the current term is durable.

        A message with a term promises that the replica never returns to an older one (paper 5.1).
        So the term must survive a restart.
        """
        if self.durability.durable_hard_state.term < self.current_term:
            self.outbox.messages_after_persist.append(message)
        else:
            self.outbox.messages.append(message)

    def send_after_persist(self, message: Message) -> None:
        """Send a vote or an acknowledgement once the current log, term and vote are durable."""
        durability = self.durability
        if (
            durability.durable_index == self.log.last_index
            and durability.durable_hard_state == self.hard_state
        ):
            self.outbox.messages.append(message)
        else:
            self.outbox.messages_after_persist.append(message)

    def refuse(self, reason: str) -> None:
        """Count a message that a correct replica would not have sent."""
        self.refused_counts[reason] = self.refused_counts.get(reason, 0) + 1

    def take_role_change(self) -> RoleChange | None:
        """Return the role, term and leader if one of them has changed since the last call.

        A follower that gets or loses its vote is not a change; the configuration reports that.
        """
        known, role = self._reported, self.reported_role
        followers = (Role.FOLLOWER, Role.LEARNER)
        if (
            known.term == self.current_term
            and known.leader == self.leader_id
            and (known.role is role or (known.role in followers and role in followers))
        ):
            return None
        self._reported = RoleChange(role=role, term=self.current_term, leader=self.leader_id)
        return self._reported
