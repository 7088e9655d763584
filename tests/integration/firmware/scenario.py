"""Runs clusters of raftpi/raft through many faults, and prints everything that they decide.

    scenario.py SEED...

It runs on CPython with the sources, and on MicroPython with the built modules. A seed gives the
same text on both. Whether the decisions are right is for the simulator and the search to say.
"""

# ruff: noqa: RUF005 (MicroPython has no [*a])

import sys

from raftpi.raft import events, leadership_transfer, membership
from raftpi.raft.configuration import PROFILES, Configuration, Member, Timing, profile_name
from raftpi.raft.driver import Driver
from raftpi.raft.events import DiskCapacity
from raftpi.raft.log import EntryKind, LogEntry, RaftLog, SnapshotMeta
from raftpi.raft.messages import (
    AppendEntries,
    AppendEntriesResponse,
    HeartbeatResponse,
    InstallSnapshot,
    InstallSnapshotResponse,
    RequestVoteResponse,
    TimeoutNow,
)
from raftpi.raft.raft import Raft
from raftpi.raft.ready import HardState, Role
from raftpi.raft.state import Limits

if sys.implementation.name == "micropython":
    from firmware.runtime import replace
else:
    from dataclasses import replace

TURN_COUNT = 800
# In the last turns, messages are damaged: that reaches the code that refuses them.
DAMAGED_TURN_COUNT = 200
NUMBERS_IN_MESSAGES = (
    "sender", "term", "round", "prev_log_index", "prev_log_term", "match_index", "rejected_index",
    "snapshot_index", "offset_bytes", "request_id",
)  # fmt: skip
LIMITS = Limits(
    append_bytes=100,
    inflight_count=3,
    trailing_count=3,
    trailing_bytes=100,
    disk_stall_us=200_000,
    unwritten_bytes=100,
)
IMAGE = b"snapshot"
CHUNK_BYTES = 4


class Dice:
    """Random numbers that are the same in both Pythons."""

    def __init__(self, seed):
        self._number = seed

    def below(self, count):
        self._number = (self._number * 1103515245 + 12345) & 0x7FFFFFFF
        return (self._number >> 8) % count

    def choose(self, choices):
        return choices[self.below(len(choices))]

    def random(self):
        return self.below(64) / 64


class Replica:
    """A driver with a disk, which survives a restart."""

    def __init__(self, world, replica_id, entries, in_doubt=False):
        self.world = world
        self.id = replica_id
        self.hard_state = HardState(term=len(entries), voted_for=0, in_doubt=in_doubt)
        self.entries = entries
        self.snapshot = None
        self.start()

    def start(self):
        self.raft = Raft(
            replica_id=self.id,
            hard_state=self.hard_state,
            entries=self.entries,
            snapshot=self.snapshot,
            random=self.world.dice,
            now_us=self.world.now_us,
            start_id=self.world.now_us,
            limits=LIMITS,
        )
        self.state = self.raft.state
        self.driver = Driver(self.raft)
        self.batches = []
        self.chunks_wanted = []
        self.chunks_received = []

    def step(self, event):
        ready = self.driver.step(event, self.world.now_us)
        if ready.index or ready.refusal:
            print(self.id, ready.index, ready.refusal)

    def take_output(self):
        if not self.driver.has_output:
            return
        output = self.driver.take()
        # A dict has no order in MicroPython, so only the order for each receiver is the same.
        messages = sorted_by_receiver(output.messages)
        self.world.messages += messages
        self.batches += output.batches
        self.chunks_wanted += output.chunks_wanted
        self.chunks_received += output.chunks_received
        decided = messages + output.batches + output.reads + output.reads_lost + output.role_changes
        print(self.id, self.state.commit_index, self.raft.next_deadline_us(), decided)

    def use_disk(self):
        while self.batches:
            self._write(self.batches.pop(0))
        while self.chunks_wanted:
            wanted, snapshot = self.chunks_wanted.pop(0), self.state.snapshot
            if wanted.snapshot_index == snapshot.index:
                data = IMAGE[wanted.offset_bytes : wanted.offset_bytes + CHUNK_BYTES]
                self.step(events.ChunkRead(wanted, snapshot, len(IMAGE), data))
            else:
                self.step(events.ChunkGone(wanted))
        while self.chunks_received:
            chunk = self.chunks_received.pop(0)
            end = chunk.offset_bytes + len(chunk.data)
            if end < chunk.size_bytes:
                self.step(events.ChunkStored(chunk.sender, chunk.snapshot.index, end))
            else:
                self.step(events.SnapshotReceived(chunk.snapshot, chunk.sender))

    def _write(self, batch):
        self.hard_state = batch.hard_state or self.hard_state
        if batch.snapshot is not None:
            self.snapshot = last = batch.snapshot
            matches = (last.index, last.term) in [(one.index, one.term) for one in self.entries]
            self.entries = [one for one in self.entries if matches and one.index > last.index]
        if batch.entries:
            self.entries = [one for one in self.entries if one.index < batch.entries[0].index]
            self.entries += batch.entries
        self.step(events.Persisted(batch.number))


def timing_of(seed):
    """Return `wired`, or its timeouts with so many heartbeats that other rules apply."""
    return replace(PROFILES["wired"], heartbeat_us=25_000) if seed % 4 == 0 else PROFILES["wired"]


def sorted_by_receiver(messages):
    """MicroPython's sort is not stable, so the position is part of the key."""
    keyed = [(message.receiver, position, message) for position, message in enumerate(messages)]
    return [message for _, _, message in sorted(keyed)]


class World:
    def __init__(self, seed):
        self.dice = Dice(seed)
        # Times, and the ids of some seeds, are beyond MicroPython's small integers.
        self.now_us = 1 << 40
        first_id = 1 << 61 if seed % 4 == 0 else 1
        self.ids = [first_id + number for number in range((4, 6, 5)[seed % 3])]
        self.messages = []
        self.cut_off = ()
        self.stalled = None

        members = tuple([member_with(one) for one in self.ids[:-1]])
        configuration = Configuration(
            cluster_id=7, members=members, timing=timing_of(seed), lease_reads=seed % 5 == 0
        )
        first = LogEntry(index=1, term=1, kind=EntryKind.CONFIGURATION, configuration=configuration)
        self.replicas = {one: Replica(self, one, []) for one in self.ids}
        for member in members:
            self.replicas[member.replica_id].step(events.Bootstrapped(first))
            self.replicas[member.replica_id].take_output()
            self.replicas[member.replica_id].use_disk()

    def turn(self, is_damaged):
        self.now_us += self.dice.below(6000)
        if self.dice.below(60) == 0:
            self._repair()
        if self.dice.below(4) == 0:
            self.dice.choose(ACTIONS)(self, self._choose_replica())
        for _ in range(min(3, len(self.messages))):
            self._deliver(is_damaged)
        for replica_id in self.ids:
            replica = self.replicas[replica_id]
            if replica is not self.stalled and self.dice.below(2):
                replica.use_disk()
            replica.driver.tick(self.now_us)
            replica.take_output()

    def _choose_replica(self):
        leaders = [one for one in self.ids if self.replicas[one].state.role is Role.LEADER]
        return self.replicas[self.dice.choose(leaders * 4 + self.ids)]

    def _deliver(self, is_damaged):
        """Messages overtake each other, and some are lost or come twice."""
        position, fate = self.dice.below(min(3, len(self.messages))), self.dice.below(30)
        message = self.messages[position] if fate == 0 else self.messages.pop(position)
        if fate == 1 or (message.sender in self.cut_off) != (message.receiver in self.cut_off):
            return
        if is_damaged and fate < 10:
            name = self.dice.choose([one for one in NUMBERS_IN_MESSAGES if hasattr(message, one)])
            changed = getattr(message, name) + self.dice.choose((-1, 1, 9))
            if name == "sender":
                changed = self.dice.choose(self.ids)
            message = replace(message, **{name: max(0, changed)})
        self.replicas[message.receiver].step(message)

    def propose(self, replica):
        replica.step(events.Propose([b"x" * self.dice.below(30)] * (1 + self.dice.below(3))))

    def read(self, replica):
        replica.step(events.Read(self.dice.below(1000), needs_round=self.dice.below(4) == 0))

    def save_snapshot(self, replica):
        log, index = replica.state.log, replica.state.commit_index
        at, known = log.configuration_at(index)
        term = log.term_at(index)
        snapshot = SnapshotMeta(index=index, term=term, configuration_index=at, configuration=known)
        replica.step(events.SnapshotSaved(snapshot))

    def transfer(self, replica):
        replica.step(events.TransferLeadership(self.dice.choose([0] + self.ids)))

    def order_election(self, replica):
        state = replica.state
        replica.step(
            TimeoutNow(sender=state.leader_id, receiver=replica.id, term=state.current_term)
        )

    def change_members(self, replica):
        cluster, other = replica.state.cluster, self.dice.choose(self.ids)
        member = cluster.member(other)
        if self.dice.below(6) == 0:
            members = self.dice.choose(((), cluster.members * 2))
        elif member is None:
            learner = replace(member_with(other), joining=self.dice.below(3) > 0)
            replaces = self.dice.choose((0, 0, replica.id))
            members = membership.with_learner(cluster, learner, replaces=replaces)
        elif member.voter and len(cluster.members) > 2:
            members = membership.without(cluster, other)
        else:
            members = membership.promoted(cluster, other)
        replica.step(events.ChangeMembership(members))

    def restart(self, replica):
        replica.start()
        self.lose_connections(replica)

    def wipe(self, replica):
        """One at a time, so that a quorum keeps its memory."""
        everyone = self.replicas.values()
        if not any(one.state.doubt_id or one.hard_state.in_doubt for one in everyone):
            self.replicas[replica.id] = Replica(self, replica.id, [], in_doubt=True)

    def lose_last_entries(self, replica):
        """Nobody tells the replica: it finds out from the leader."""
        if replica.state.role is Role.FOLLOWER:
            replica.entries = replica.entries[: max(1, len(replica.entries) - 2)]
            replica.start()

    def lose_connections(self, replica):
        for other in self.ids:
            self.replicas[other].step(events.ConnectionLost(replica.id))

    def drop_message(self, replica):
        replica.step(events.MessageDropped(self.dice.choose(self.ids)))

    def cut_cables(self, replica):
        self.cut_off = (replica.id, self.dice.choose([0] + self.ids))

    def fill_disk(self, replica):
        capacity = self.dice.choose((DiskCapacity.VOTES, DiskCapacity.NONE))
        replica.step(
            events.WriteRefused(capacity)
            if replica.batches
            else events.DiskCapacityChanged(capacity)
        )
        replica.batches = []

    def stall_disk(self, replica):
        self.stalled = replica
        replica.step(events.Writing(self.now_us))

    def _repair(self):
        self.cut_off, self.stalled = (), None
        for one in self.ids:
            self.replicas[one].step(events.Writing(None))
            self.replicas[one].step(events.DiskCapacityChanged(DiskCapacity.ENOUGH))

    def ask(self, replica):
        raft, state = replica.raft, replica.state
        print(
            raft.role, raft.current_term, raft.leader_id, raft.configuration == state.configuration
        )
        print(raft.is_transferring_leadership, leadership_transfer.is_under_way(state))
        print(raft.has_follower_catching_up, raft.durable_indexes(), raft.lease_until_us())
        print(raft.quorum_silence_us(self.now_us), sorted(state.refused_counts.items()))
        print(state.cluster.member_by_node_id(2), profile_name(state.timing))


ACTIONS = (
    [World.propose] * 12
    + [World.read] * 8
    + [World.save_snapshot] * 4
    + [World.change_members] * 5
    + [World.ask, World.transfer, World.cut_cables] * 2
    + [World.order_election, World.restart, World.wipe, World.lose_last_entries]
    + [World.lose_connections, World.drop_message]
    + [World.fill_disk, World.stall_disk]
)


def member_with(replica_id):
    return Member(replica_id=replica_id, node_id=replica_id % 16, name=f"pi{replica_id % 16}")


SNAPSHOT = SnapshotMeta(
    index=2,
    term=1,
    configuration_index=1,
    configuration=Configuration(
        cluster_id=7,
        members=(member_with(1), member_with(2), member_with(3)),
        timing=PROFILES["wired"],
    ),
)


def raft_after_snapshot(entries):
    return Raft(
        replica_id=1, hard_state=HardState(term=3, voted_for=0), entries=entries,
        snapshot=SNAPSHOT, random=Dice(1), now_us=0,
    )  # fmt: skip


def print_what_no_cluster_reaches():
    timing = Timing(heartbeat_us=1, election_min_us=2, election_max_us=3)
    configuration = Configuration(cluster_id=7, members=(member_with(1),), timing=timing)
    print(profile_name(timing), {configuration: "found"}[replace(configuration)])
    for mistake in (
        lambda: replace(timing, heartbeat_us=0),
        lambda: RaftLog().entry(1),
        lambda: RaftLog([LogEntry(index=2, term=1)]),
    ):
        try:
            mistake()
        except (ValueError, IndexError) as error:
            print(type(error).__name__, error)


def print_rare_cases_of_a_follower():
    """Give each event to a follower with a snapshot at index 2, and entry 4 not committed."""

    def append(index, term, entries):
        return AppendEntries(
            sender=2, receiver=1, term=3, prev_log_index=index, prev_log_term=term, commit_index=3,
            entries=tuple([LogEntry(index=index, term=term) for index, term in entries]),
        )  # fmt: skip

    for event in (
        append(1, 1, [(2, 1)]),
        append(1, 1, [(2, 3)]),
        append(2, 1, [(3, 3)]),
        append(4, 2, [(6, 3)]),
        append(4, 3, []),
        append(3, 2, [(4, 3)]),
        events.SnapshotReceived(replace(SNAPSHOT, index=4, term=2), 2),
        InstallSnapshot(
            sender=2, receiver=1, term=3, size_bytes=1, offset_bytes=1, data=b"x",
            snapshot=replace(SNAPSHOT, index=9),
        ),
    ):  # fmt: skip
        raft = raft_after_snapshot([])
        raft.step(append(2, 1, [(3, 2), (4, 2)]), 0)
        print(raft.step(event, 1), sorted(raft.state.refused_counts))


def print_rare_cases_of_a_leader():
    raft = raft_after_snapshot([LogEntry(index=index, term=index // 2) for index in range(3, 8)])
    rejection = AppendEntriesResponse(
        sender=2, receiver=1, term=4, success=False, match_index=0, rejected_index=7,
        conflict_index=4, conflict_term=2,
    )  # fmt: skip
    stored = InstallSnapshotResponse(
        sender=3, receiver=1, term=4, snapshot_index=9, offset_bytes=0, installed=True
    )
    vote = RequestVoteResponse(sender=2, receiver=1, term=4, granted=True)
    for event in (
        TimeoutNow(sender=2, receiver=1, term=3),
        vote,
        events.Persisted(1),
        rejection,
        replace(rejection, success=True, match_index=99),
        HeartbeatResponse(sender=2, receiver=1, term=4, round=99, disk_healthy=True),
        stored,
        events.TransferLeadership(2),
        events.TransferLeadership(3),
        events.Timer.TRANSFER,
        replace(rejection, sender=3, rejected_index=0, doubt_id=5),
        HeartbeatResponse(sender=3, receiver=1, term=4, round=1, disk_healthy=True),
        stored,
        events.TransferLeadership(3),
        HeartbeatResponse(sender=2, receiver=1, term=4, round=1, disk_healthy=False),
        events.TransferLeadership(2),
        HeartbeatResponse(sender=2, receiver=1, term=4, round=1, disk_healthy=True),
        events.TransferLeadership(1),
        events.TransferLeadership(2),
        events.Timer.TRANSFER,
    ):
        print(raft.step(event, 1), sorted(raft.state.refused_counts))


def main(seeds):
    print_rare_cases_of_a_follower()
    print_rare_cases_of_a_leader()
    print_what_no_cluster_reaches()
    for seed in seeds:
        print("seed", seed)
        world = World(seed)
        for turns_left in range(TURN_COUNT, 0, -1):
            world.turn(is_damaged=turns_left <= DAMAGED_TURN_COUNT)


if __name__ == "__main__":
    main([int(argument) for argument in sys.argv[1:]])
