"""Requests of clients, from their arrival at a node until their outcome.

`ClientRequests` first decides whether the node can accept a request at all. A rejected request was
certainly not executed, so the client may send it to another node. Accepted commands go into the
log, and queries wait for a read index (thesis 6.4). `PendingRequests` holds what is waiting, and
`ReplicationLag` measures how far a follower is behind.
"""

from bisect import bisect_left
from collections import deque
from collections.abc import Iterable, Sequence
from itertools import groupby, repeat

from raftpi.coordination import LEASE_QUERY_START, is_extended
from raftpi.formats import fixed_texts
from raftpi.formats.units import shown_bytes
from raftpi.node.budget import MESSAGE_COST, PIECE_COUNT, Budget
from raftpi.node.data_limit import MemberLimits, PendingGrowth, RefusedCommands
from raftpi.node.disk_jobs import DiskSpaceMonitor
from raftpi.node.group_commit import GroupCommit
from raftpi.node.interfaces import (
    CommandCommitted,
    MembershipChangeStarted,
    NotLeader,
    OutcomeUnknown,
    RequestOutcome,
    RequestRejected,
    TransferStarted,
)
from raftpi.node.members import JoiningNodes, MemberChange, PeerLiveness, ReplicaLocations
from raftpi.node.overload import REJECTION_COST, ReadQueue, WriteWindow, is_list
from raftpi.node.reserve import Reserve
from raftpi.node.silence import why_writes_would_stop
from raftpi.node.state_machine import GROWTH_OVERHEAD_BYTES, RequestMachine
from raftpi.raft import roles
from raftpi.raft.driver import Driver, Output
from raftpi.raft.events import ChangeMembership, Propose, Read, TransferLeadership
from raftpi.raft.log import EntryKind, LogEntry, RaftLog, size_bytes
from raftpi.raft.raft import Raft
from raftpi.raft.ready import Role

# The most that may wait for an outcome on one node. Further requests are rejected as "overloaded",
# and clients retry them.
WAITING_LIMIT_COUNT = 20_000
WAITING_LIMIT_BYTES = 64 * 1024 * 1024

# The last code of a command of `raftpi.command`. It is in the second byte.
LAST_PLAIN_CODE = b"\x05"

# A request and its command. The command is the same object as in the log, so that an entry which
# has overwritten it there can be told apart by identity.
WaitingCommand = tuple[object, bytes]

# A request and its query. Queries that arrived together wait together, first for their read index,
# then until that index is applied.
WaitingRead = tuple[object, bytes]

NO_COMMAND: WaitingCommand = (None, b"")

# The read ids from here on belong to commands that are held back.
HELD_READ_ID = 1 << 62

# The most bytes of log entries that one reply contains.
HELD_ENTRIES_BYTES = 128 * 1024

# A new leader appends no command while more entries than this are not applied. To count their
# growth would take too long, and the command could not be answered before they are applied.
UNAPPLIED_COUNT = 10_000


def waits_for_leader(raft: Raft, now_us: int) -> bool:
    """Return True if new requests are queued for a moment, because the leader is about to change.

    This is so on a candidate, since a quorum has promised its votes in the pre-vote, and on a
    leader that transfers its leadership, until its successor has the whole log.
    """
    if raft.role is Role.CANDIDATE:
        return raft.quorum_silence_us(now_us) <= 2 * raft.state.timing.election_max_us
    return raft.is_transferring_leadership and not raft.state.leadership.timeout_now_sent


def rejection_reason(
    raft: Raft,
    *,
    now_us: int,
    is_quorum_alive: bool,
    waiting_count: int,
    waiting_bytes: int,
    applied_index: int,
    may_wait: bool = False,
) -> str:
    """Return why a command or query cannot be accepted now, or "".

    A rejected request was certainly not executed. A leader that has heard no quorum for a minimum
    election timeout, or has lost the connections to one, accepts nothing, because it could not tell
    the outcome. With `may_wait`, requests are accepted while `waits_for_leader`.
    """
    configuration = raft.configuration
    if configuration is None:
        return fixed_texts.FOUNDING
    silence_us = raft.quorum_silence_us(now_us)
    may_wait = may_wait and waits_for_leader(raft, now_us)
    if raft.role is not Role.LEADER and not may_wait:
        if raft.leader_id != 0:
            return fixed_texts.NOT_LEADER
        if silence_us > 2 * raft.state.timing.election_max_us:
            return fixed_texts.NO_QUORUM
        return fixed_texts.ELECTION
    is_cut_off = raft.role is Role.LEADER and silence_us > raft.state.timing.election_min_us
    if is_cut_off or not is_quorum_alive:
        return fixed_texts.NO_QUORUM
    if raft.is_transferring_leadership and not may_wait:
        return fixed_texts.HANDING_OVER
    if applied_index == 0:
        return fixed_texts.ELECTION
    if waiting_count >= WAITING_LIMIT_COUNT or waiting_bytes >= WAITING_LIMIT_BYTES:
        return fixed_texts.OVERLOADED
    return ""


class PendingRequests:
    """Requests that wait for their outcome: commands by log index, queries by read id."""

    def __init__(self, first_read_id: int = 1) -> None:
        self.commands: dict[int, WaitingCommand] = {}
        self.reads: dict[int, list[WaitingRead]] = {}
        self.confirmed_reads: list[tuple[int, list[WaitingRead]]] = []
        # Queries whose read index is applied, with that index. They are not in `read_count`.
        self.due_reads: deque[tuple[int, WaitingRead]] = deque()
        self.read_count = 0
        self.command_bytes = 0
        self._next_read_id = first_read_id

    def count(self) -> int:
        """Return how many requests are waiting."""
        return len(self.commands) + self.read_count + len(self.due_reads)

    def add_commands(self, index: int, commands: Sequence[WaitingCommand]) -> None:
        """Add the requests for the entries from `index` on."""
        self.commands.update(enumerate(commands, index))
        self.command_bytes += sum([len(command) for _, command in commands])

    def add_reads(self, reads: list[WaitingRead]) -> int:
        """Add queries that arrived together, and return their common read id."""
        read_id = self._next_read_id
        self._next_read_id += 1
        self.reads[read_id] = reads
        self.read_count += len(reads)
        return read_id

    def take_commands(self, index: int, commands: Sequence[bytes]) -> list[object | None]:
        """Remove and return the requests for the commands from `index` on.

        The result has None for each command that no client of this node waits for.
        """
        requests: list[object | None] = []
        for entry_index, command in enumerate(commands, index):
            request, awaited = self.commands.pop(entry_index, NO_COMMAND)
            self.command_bytes -= len(awaited)
            requests.append(request if awaited is command else None)
        return requests

    def take_all_commands(self) -> list[object]:
        """Remove and return the requests of all commands, oldest first."""
        requests = [self.commands[index][0] for index in sorted(self.commands)]
        self.commands = {}
        self.command_bytes = 0
        return requests

    def confirm_reads(self, read_id: int, index: int) -> None:
        """Allow these queries to be answered once `index` is applied."""
        reads = self.reads.pop(read_id, None)
        if reads is not None:
            self.confirmed_reads.append((index, reads))

    def take_lost_reads(self, read_id: int) -> list[WaitingRead]:
        """Remove and return queries that this node will never get a read index for."""
        reads = self.reads.pop(read_id, [])
        self.read_count -= len(reads)
        return reads

    def reads_due_at(self, applied_index: int) -> deque[tuple[int, WaitingRead]]:
        """Return `due_reads`, with all queries that can be answered now."""
        for index, reads in self.confirmed_reads:
            if index <= applied_index:
                self.due_reads.extend(zip(repeat(index), reads))
                self.read_count -= len(reads)
        self.confirmed_reads = [p for p in self.confirmed_reads if p[0] > applied_index]
        return self.due_reads


class ReplicationLag:
    """Measures how far this follower is behind the commit index that heartbeats report.

    Under load a follower always lacks the newest entries, and that is no lag. So `behind_us`
    measures how long ago the oldest commit index that it has not reached yet was reported.
    """

    def __init__(self) -> None:
        self._target = 0
        self._since_us = 0
        self._commit_index = 0

    def commit_index_received(self, commit_index: int, applied_index: int, now_us: int) -> None:
        """Record the commit index from a heartbeat."""
        self._commit_index = max(self._commit_index, commit_index)
        self._settle(applied_index, now_us)

    def count(self, last_index: int) -> int:
        """Return how many entries are committed according to the leader and missing here."""
        return max(0, self._commit_index - last_index)

    def behind_us(self, applied_index: int, now_us: int) -> int:
        """Return for how long a committed entry has not been applied here, or 0."""
        self._settle(applied_index, now_us)
        return now_us - self._since_us if self._target > applied_index else 0

    def _settle(self, applied_index: int, now_us: int) -> None:
        if self._target <= applied_index < self._commit_index:
            self._target = self._commit_index
            self._since_us = now_us


class ClientRequests:
    """All client requests of this node, from their arrival to their outcome.

    Invariant: every accepted request gets exactly one outcome, or none if the process ends first.
    """

    def __init__(
        self,
        driver: Driver,
        liveness: PeerLiveness,
        addresses: ReplicaLocations,
        node_id: int,
        space: DiskSpaceMonitor,
        lag: ReplicationLag,
        limits: MemberLimits,
        budget: Budget,
    ) -> None:
        """Start without requests. `space` and `lag` belong to this node's disk and log."""
        self.waiting = PendingRequests()
        # Commands that do not fit now, see `_take_proposals`.
        self.held = PendingRequests(first_read_id=HELD_READ_ID)
        self.has_accepted_held = False
        # Held commands that may fit once more of the log is applied.
        self._deferred: list[WaitingCommand] = []
        self.group_commit = GroupCommit(driver.raft.state.limits.group_wait_us)
        self._held_bytes = 0
        self.has_lost_memory = False
        # The size of all applied commands that were added to the log since the start.
        self.acknowledged_bytes = 0
        self._recovered_index = driver.raft.state.log.last_index
        self._driver = driver
        self._raft = driver.raft
        self._liveness = liveness
        self._addresses = addresses
        self._node_id = node_id
        self._space = space
        self._lag = lag
        self._limits = limits
        self._budget = budget
        self.gets = ReadQueue(budget, "answer gets", self.reject_as_overloaded)
        self.lists = ReadQueue(budget, "answer lists", self.reject_as_overloaded)
        self._window = WriteWindow()
        self._growth = PendingGrowth()
        self._refused = RefusedCommands()
        self._reserve = Reserve(budget)
        self._led_term = 0
        self._proposals: deque[WaitingCommand] = deque()
        self._proposed_bytes = 0
        self._queries: list[WaitingRead] = []
        self._outcomes: list[RequestOutcome] = []
        # Requests that wait for their last outcome, and whether each may have been executed.
        self._given_up: deque[tuple[object, bool]] = deque()
        # Until then new requests are accepted without checking again whether a quorum is alive.
        self._accepts_until_us = 0

    def take_outcomes(self) -> tuple[RequestOutcome, ...]:
        """Return the outcomes since the last call."""
        if self._given_up:
            self.give_up(())
        outcomes, self._outcomes = self._outcomes, []
        return tuple(outcomes)

    # --- input ------------------------------------------------------------------------------

    def submit(
        self,
        requests: Sequence[WaitingCommand],
        machine: RequestMachine,
        applied_index: int,
        now_us: int,
    ) -> None:
        """Queue commands that arrived together, or reject them."""
        size_bytes = sum([len(command) for _, command in requests])
        # If they exceed a limit together, accept as many as fit.
        if len(requests) > 1 and (
            self._waiting_count() + len(requests) > WAITING_LIMIT_COUNT
            or self._waiting_bytes() + size_bytes > WAITING_LIMIT_BYTES
        ):
            for request in requests:
                self.submit((request,), machine, applied_index, now_us)
        elif not self._reject_all_if_unavailable(requests, applied_index, now_us, is_command=True):
            refusals = machine.refusals([command for _, command in requests])
            self._budget.spend(machine.take_cost())
            self._proposals += self._reject_invalid(requests, refusals)
            self._proposed_bytes += size_bytes - sum([len(requests[at][1]) for at in refusals])

    def ask(
        self,
        requests: Sequence[WaitingRead],
        machine: RequestMachine,
        applied_index: int,
        now_us: int,
    ) -> Sequence[WaitingRead]:
        """Queue queries that arrived together, or reject them.

        A follower with a leader accepts them too. Queries about leases are returned instead. They
        are looked for among the refused ones, so that other reads take no longer.
        """
        if not self._can_read_as_follower(applied_index) and self._reject_all_if_unavailable(
            requests, applied_index, now_us
        ):
            return ()
        refusals = machine.query_refusals([query for _, query in requests])
        if not refusals:
            self._queries += requests
            return ()
        about_leases: list[WaitingRead] = []
        for place, (request, query) in enumerate(requests):
            if place not in refusals:
                self._queries.append((request, query))
            elif query.startswith(LEASE_QUERY_START):
                about_leases.append((request, query))
            else:
                self._outcomes.append(RequestRejected(request=request, reason=refusals[place]))
        return about_leases

    def transfer(
        self, request: object, target_node_id: int, applied_index: int, now_us: int
    ) -> None:
        """Transfer leadership to a node, or with 0 to the follower with the most up-to-date log."""
        if not self.is_active_leader():
            self.reject_if_unavailable(request, applied_index, now_us)
            return
        configuration = self._raft.configuration
        member = configuration.member_by_node_id(target_node_id) if configuration else None
        if target_node_id and member is None:
            reason = f"there is no member with the id {target_node_id}"
        else:
            target = member.replica_id if member is not None else 0
            reason = self._driver.step(TransferLeadership(target), now_us).refusal
        if reason:
            self._outcomes.append(RequestRejected(request=request, reason=f"no transfer: {reason}"))
        else:
            self._outcomes.append(TransferStarted(request=request))

    def change_members(
        self,
        request: object,
        change: MemberChange,
        joining_nodes: JoiningNodes,
        applied_index: int,
        now_us: int,
    ) -> None:
        """Start to add, remove, promote or replace a member, or reject the request."""
        configuration = self._raft.configuration
        if not self.is_active_leader() or configuration is None:
            self.reject_if_unavailable(request, applied_index, now_us)
            return
        members, reason = joining_nodes.members_after(change, configuration)
        if not reason and not change.force:
            reason = why_writes_would_stop(self._raft.state, self._liveness, members, now_us)
        if not reason:
            reason = self._driver.step(ChangeMembership(members), now_us).refusal
        if reason:
            self._outcomes.append(RequestRejected(request=request, reason=f"no change: {reason}"))
        else:
            self._outcomes.append(MembershipChangeStarted(request=request))

    # --- processing -------------------------------------------------------------------------

    def propose(
        self, machine: RequestMachine, applied_index: int, now_us: int, *, is_log_full: bool = False
    ) -> None:
        """Append the queued commands to the log, and request a read index for the queued queries.

        While the leader is about to change, everything stays in the queue. With `is_log_full`, the
        commands do, and also for a moment while others are written (`group_commit.py`).
        """
        self.has_accepted_held = False
        state = self._raft.state
        # Here, because what has waited for the election is appended before the role is reported.
        is_replaying = False
        if state.current_term != self._led_term and state.role is Role.LEADER:
            is_replaying = state.log.last_index - applied_index > UNAPPLIED_COUNT
            if not is_replaying:
                self._begin_to_lead(applied_index)
        is_early = self.group_commit.must_wait(
            state, len(self.waiting.commands), len(self._proposals), self._proposed_bytes, now_us
        )
        if (self._queries or self._proposals) and waits_for_leader(self._raft, now_us):
            return
        if self._queries:
            queries, self._queries = self._queries, []
            self._driver.step(Read(self.waiting.add_reads(queries)), now_us)
        if not self._proposals or is_log_full or is_early or is_replaying:
            return
        proposals, growth_bytes = self._take_proposals(machine, now_us)
        if not proposals:
            return
        if not (machine.has_extended_commands and extended_commands(proposals)):
            last_index = self._append(EntryKind.COMMAND, proposals, applied_index, now_us)
        else:
            last_index = 0
            for kind, run in groupby(proposals, _entry_kind):
                last_index = self._append(kind, list(run), applied_index, now_us) or last_index
        self._reserve.end_batch()
        if last_index:
            self._growth.add(last_index, growth_bytes)
            self.group_commit.appended(last_index, len(self.waiting.commands), now_us)

    def _append(
        self, kind: EntryKind, proposals: Sequence[WaitingCommand], applied_index: int, now_us: int
    ) -> int:
        """Append commands to the log as entries of this kind. Return the index of the last one.

        Return 0 if they are rejected for now.
        """
        event = Propose([command for _, command in proposals], kind)
        index = self._driver.step(event, now_us).index
        if index == 0:
            for request, _ in proposals:
                self.reject_if_unavailable(request, applied_index, now_us, is_command=True)
            return 0
        self.waiting.add_commands(index, proposals)
        self._reserve.appended(index, proposals)
        return index + len(proposals) - 1

    def _begin_to_lead(self, applied_index: int) -> None:
        """Count what is in the log from former leaders as growth, until it is applied."""
        log = self._raft.state.log
        self._led_term = self._raft.current_term
        self._refused = RefusedCommands()  # another leader may have accepted them meanwhile
        self._reserve = Reserve(self._budget)
        self._growth = PendingGrowth()
        self._growth.add(log.last_index, size_bytes(log.between(applied_index + 1, log.last_index)))

    def connection_lost(self) -> None:
        """Check the quorum again before accepting more: a connection was lost."""
        self._accepts_until_us = 0

    def leadership_lost(self) -> None:
        """Report an unknown outcome for every command that is in the log but not applied."""
        self.connection_lost()
        self.group_commit.end_wait()
        self.give_up(self.waiting.take_all_commands())
        self._give_up_held(self._deferred)
        self._deferred = []

    def give_up(self, requests: Iterable[object], *, may_have_run: bool = True) -> None:
        """Answer these requests so that their clients repeat them at the next leader."""
        self._given_up.extend(zip(requests, repeat(may_have_run)))
        leader = self.expected_leader_node_id()
        for request, is_unknown in self._budget.take("give up", self._given_up, REJECTION_COST):
            if is_unknown:
                self._outcomes.append(OutcomeUnknown(request=request, leader=leader))
            else:
                self.reject_for_now(request, fixed_texts.ELECTION, self._raft.state.now_us)

    def apply(self, machine: RequestMachine, entries: Sequence[LogEntry]) -> None:
        """Apply consecutive commands of one kind, and answer the clients that wait for them."""
        index = entries[0].index
        commands = [entry.command for entry in entries]
        if entries[0].kind is EntryKind.COMMAND:
            results = machine.apply_all(index, commands)
        else:
            results = [machine.apply_extended(e.index, e.term, e.command) for e in entries]
        fresh = commands[max(0, self._recovered_index + 1 - index) :]
        self.acknowledged_bytes += sum(map(len, fresh))
        if not self.waiting.commands:
            return
        self._budget.spend(MESSAGE_COST * len(entries))
        configuration = self._raft.configuration
        voter_count = len(configuration.voters()) if configuration is not None else 0
        # Up to which index each voter has the log on disk: a voter has every entry before it too.
        durable_indexes = sorted(self._raft.durable_indexes())
        acks, until_index = 0, 0
        add = self._outcomes.append
        for request, result in zip(
            self.waiting.take_commands(index, commands), results, strict=True
        ):
            if index > until_index:
                place = bisect_left(durable_indexes, index)
                acks = len(durable_indexes) - place
                until_index = durable_indexes[place] if acks else index
            if request is not None:
                add(CommandCommitted(request, index, acks, voter_count, result))
            index += 1

    def release_growth(self, applied_index: int) -> None:
        """Stop counting the growth of all entries up to this one, which may be of any kind."""
        self._growth.applied(applied_index)
        self._reserve.applied(applied_index)
        if self._deferred:
            self._queue_again(self._deferred)
            self._deferred = []

    def confirm_reads(self, output: Output) -> None:
        """Record which queries have got their read index, and which have lost it."""
        for read in output.reads:
            self.waiting.confirm_reads(read.read_id, read.index)
            self.held.confirm_reads(read.read_id, read.index)
        for read_id in output.reads_lost:
            self._reads_lost(read_id)

    def answer_reads(self, machine: RequestMachine, applied_index: int, now_us: int) -> None:
        """Answer the queries whose read index is applied."""

        def execute(query: bytes) -> bytes:
            [body] = machine.query_all([query])
            self._budget.spend(machine.take_cost())
            return body

        due = self.waiting.reads_due_at(applied_index)
        for index, (request, query) in self._budget.take("queue reads", due, 1):
            (self.lists if is_list(query) else self.gets).add(request, query, index, now_us)
        for queue in (self.gets, self.lists):
            if queue.count:
                for answer in queue.answers(execute, now_us):
                    self._outcomes.append(answer)

    def _reads_lost(self, read_id: int) -> None:
        self.give_up([request for request, _ in self.waiting.take_lost_reads(read_id)])
        self._give_up_held(self.held.take_lost_reads(read_id))

    def _give_up_held(self, held: Sequence[WaitingCommand]) -> None:
        self._held_bytes -= sum([len(command) for _, command in held])
        self.give_up([request for request, _ in held], may_have_run=False)

    # --- the limit on the data ------------------------------------------------------------------

    def _take_proposals(
        self, machine: RequestMachine, now_us: int
    ) -> tuple[list[WaitingCommand], int]:
        """Return queued commands that fit into the limit or the reserve, and their growth.

        The others are held back until `decide_held` can tell whether they must be rejected. A
        command that is sent again may have been executed, maybe under another leader, and then it
        must not be rejected. So the decision needs a read index, like a query.
        """
        limit_bytes, _ = self._limits.smallest(self._raft.state.cluster)
        free_bytes = limit_bytes - machine.size_bytes - self._growth.total_bytes
        # Far from the limit an upper bound is enough, and plain commands need not be decoded.
        most_bytes = self._proposed_bytes + GROWTH_OVERHEAD_BYTES * len(self._proposals)
        has_refused = self._refused.has_any(now_us)
        accepted: list[WaitingCommand] = []
        held: list[WaitingCommand] = []
        total_bytes = 0
        cost = 1 if self.is_active_leader() else REJECTION_COST
        for proposal in self._budget.take("propose", self._proposals, cost):
            _, command = proposal
            command_bytes = len(command)
            self._proposed_bytes -= command_bytes
            if has_refused and self._refuse_again(*proposal):
                continue
            if most_bytes <= free_bytes and command[1:2] <= LAST_PLAIN_CODE:
                growth_bytes = command_bytes + GROWTH_OVERHEAD_BYTES
            else:
                growth_bytes = max(0, machine.growth_bytes(command))
                most_bytes += growth_bytes
                self._budget.spend(machine.take_cost(), command_bytes)
            fits = not growth_bytes or total_bytes + growth_bytes <= free_bytes
            if not fits and machine.size_bytes + growth_bytes > limit_bytes:
                fits = self._reserve.admit(machine, command, growth_bytes)
                self._budget.spend(machine.take_cost(), command_bytes)
            if fits:
                accepted.append(proposal)
                total_bytes += growth_bytes
            else:
                held.append(proposal)
        if held:
            self._held_bytes += sum([len(command) for _, command in held])
            self._driver.step(Read(self.held.add_reads(held)), now_us)
        return accepted, total_bytes

    def decide_held(self, machine: RequestMachine, applied_index: int) -> None:
        """Reject the commands that exceed the limit, and queue the others again.

        One that depends on entries in the log is queued only when a further entry is applied.
        """
        log = self._raft.state.log
        limit_bytes, name = self._limits.smallest(self._raft.state.cluster)
        due = self.held.reads_due_at(applied_index)
        in_log: list[bytes] = []
        for _, (request, command) in self._budget.take("decide held", due):
            if self._refuse_again(request, command):
                self._held_bytes -= len(command)
                continue
            in_log = in_log or [e.command for e in log.between(applied_index + 1, log.last_index)]
            growth_bytes = machine.growth_bytes(command)
            self._budget.spend(machine.take_cost() + len(in_log) // PIECE_COUNT, len(command))
            next_bytes = machine.size_bytes + growth_bytes
            if not self.is_active_leader():
                self._give_up_held([(request, command)])
            elif growth_bytes <= 0 or next_bytes + self._growth.total_bytes <= limit_bytes:
                self._queue_again([(request, command)])
            elif next_bytes <= limit_bytes or command in in_log:
                self._deferred.append((request, command))
            elif self._reserve.has_room(machine, command, growth_bytes):
                self._queue_again([(request, command)])
            else:
                self._held_bytes -= len(command)
                reason = (
                    f"{fixed_texts.DATA_LIMIT} of {name} "
                    f"({shown_bytes(limit_bytes)}): delete keys, or set store.limit_bytes there"
                )
                self._outcomes.append(RequestRejected(request=request, reason=reason))
                self._refused.add(command, reason, self._raft.state.now_us)

    def may_renew(self, machine: RequestMachine, lease: int) -> bool:
        """Return False if this lease must run out, so that the reserve becomes free again."""
        if self._reserve.may_renew(machine, lease):
            return True
        limit_bytes, _ = self._limits.smallest(self._raft.state.cluster)
        if machine.size_bytes > limit_bytes:
            return False
        self._reserve.forget_leases()
        return True

    def _queue_again(self, held: Sequence[WaitingCommand]) -> None:
        size_bytes = sum([len(command) for _, command in held])
        self._held_bytes -= size_bytes
        self._proposed_bytes += size_bytes
        self._proposals += held
        self.has_accepted_held = True

    def _refuse_again(self, request: object, command: bytes) -> bool:
        """Reject a command if it was refused when it arrived before, and return whether it was."""
        reason = self._refused.reason(command)
        if reason:
            self._outcomes.append(RequestRejected(request=request, reason=reason))
        return bool(reason)

    # --- admission --------------------------------------------------------------------------

    def leader_node_id(self) -> int:
        """Return the id of the leader's node, or 0 if no leader is known."""
        return self._addresses.node_id_of(self._raft.leader_id)

    def expected_leader_node_id(self) -> int:
        """Return the id of the node that clients should ask, or 0 if none is known.

        That node leads, or is about to be elected.
        """
        return self._addresses.node_id_of(roles.expected_leader(self._raft.state))

    def reject_if_unavailable(
        self,
        request: object,
        applied_index: int,
        now_us: int,
        *,
        is_command: bool = False,
        may_wait: bool = False,
        is_urgent: bool = False,
    ) -> bool:
        """Return True if the request is rejected for now, and add the outcome that says why.

        One that `is_urgent` is not rejected because many others wait.
        """
        configuration = self._raft.configuration
        if self.has_lost_memory:
            reason = fixed_texts.LOST_MEMORY
        else:
            reason = rejection_reason(
                self._raft,
                now_us=now_us,
                is_quorum_alive=configuration is None
                or self._liveness.is_quorum_alive(configuration, now_us),
                waiting_count=0 if is_urgent else self._waiting_count(),
                waiting_bytes=0 if is_urgent else self._waiting_bytes(),
                applied_index=applied_index,
                may_wait=may_wait,
            )
        if not reason and is_command and self._is_disk_full():
            member = configuration.member(self._raft.state.replica_id) if configuration else None
            name = member.name if member is not None else self._node_id
            reason = f"{fixed_texts.DISK_FULL} on {name}"
        if not reason:
            if self._raft.role is Role.LEADER:
                # Every later message from a follower can only extend this time.
                left_us = self._raft.state.timing.election_min_us
                self._accepts_until_us = now_us + left_us - self._raft.quorum_silence_us(now_us)
            return False
        self.reject_for_now(request, reason, now_us)
        return True

    def add_outcome(self, outcome: RequestOutcome) -> None:
        """Add an outcome that was found elsewhere."""
        self._outcomes.append(outcome)

    def reject_without_data(self, request: object, now_us: int) -> bool:
        """Return True if the request is rejected for now, because this node has no data yet."""
        if self._raft.configuration is not None:
            return False
        reason = fixed_texts.LOST_MEMORY if self.has_lost_memory else fixed_texts.FOUNDING
        self.reject_for_now(request, reason, now_us)
        return True

    def reject_for_now(self, request: object, reason: str, now_us: int) -> None:
        """Add the outcome of a request that was not executed, and may be accepted later."""
        configuration = self._raft.configuration
        leader = self.expected_leader_node_id()
        self._outcomes.append(
            NotLeader(
                request=request,
                leader=leader if leader != self._node_id else 0,
                reason=reason,
                alive_count=(
                    self._liveness.alive_count(configuration, now_us) if configuration else 1
                ),
                voter_count=len(configuration.voters()) if configuration else 0,
            )
        )

    def reject_as_overloaded(self, request: object, now_us: int) -> None:
        """Reject a request for now, because too many others wait."""
        self.reject_for_now(request, fixed_texts.OVERLOADED, now_us)

    def has_room_for_commands(self, count: int, size_bytes: int, now_us: int) -> bool:
        """Return False if the commands here, and so many others, fill the `WriteWindow`."""
        count += len(self.waiting.commands) + len(self._proposals) + self._held_count()
        size_bytes += self._waiting_bytes()
        return self._window.has_room(count, size_bytes, self.acknowledged_bytes, now_us)

    def is_active_leader(self) -> bool:
        """Return True if this node leads and has not told another node to take over."""
        state = self._raft.state
        return state.role is Role.LEADER and not state.leadership.timeout_now_sent

    def _accepts_without_check(self, now_us: int) -> bool:
        """Return True if this leader accepts requests without a new check of the quorum."""
        state = self._raft.state
        return (
            now_us < self._accepts_until_us
            and state.role is Role.LEADER
            and state.leadership.transfer_target == 0
            and self._space.shortage is None
            and self._waiting_count() < WAITING_LIMIT_COUNT
            and self._waiting_bytes() < WAITING_LIMIT_BYTES
        )

    def _reject_all_if_unavailable(
        self,
        requests: Sequence[tuple[object, bytes]],
        applied_index: int,
        now_us: int,
        *,
        is_command: bool = False,
    ) -> bool:
        """Do the same for requests that arrived together. One check decides for all of them."""
        if self._accepts_without_check(now_us):
            return False
        options = {"is_command": is_command, "may_wait": True}
        if not self.reject_if_unavailable(requests[0][0], applied_index, now_us, **options):
            return False
        for request, _ in requests[1:]:
            self.reject_if_unavailable(request, applied_index, now_us, **options)
        return True

    def _reject_invalid(
        self, requests: Sequence[tuple[object, bytes]], refusals: dict[int, str]
    ) -> Sequence[tuple[object, bytes]]:
        """Return the valid requests, and reject the others with the given reasons."""
        if not refusals:
            return requests
        for place, reason in refusals.items():
            self._outcomes.append(RequestRejected(request=requests[place][0], reason=reason))
        return [one for place, one in enumerate(requests) if place not in refusals]

    def _waiting_count(self) -> int:
        queued_count = len(self._proposals) + len(self._queries)
        due_count = self.gets.count + self.lists.count
        return self.waiting.count() + self._held_count() + queued_count + due_count

    def _held_count(self) -> int:
        return self.held.count() + len(self._deferred)

    def _waiting_bytes(self) -> int:
        return self.waiting.command_bytes + self._proposed_bytes + self._held_bytes

    def _is_disk_full(self) -> bool:
        return self._space.shortage is not None

    def _can_read_as_follower(self, applied_index: int) -> bool:
        """Return True if this node can answer queries although it does not lead.

        While its disk is full it can, as long as it lacks no committed entry.
        """
        raft = self._raft
        return (
            applied_index > 0
            and (not self._is_disk_full() or self._lag.count(raft.state.log.last_index) == 0)
            and raft.role in (Role.FOLLOWER, Role.LEARNER)
            and raft.leader_id != 0
            and self._waiting_count() < WAITING_LIMIT_COUNT
        )


def extended_commands(requests: Sequence[WaitingCommand]) -> list[WaitingCommand]:
    """Return the requests with a command of `raftpi.coordination`.

    Most have none, and their code alone tells that in a quarter of the time.
    """
    return [one for one in requests if one[1][1:2] > LAST_PLAIN_CODE and is_extended(one[1])]


def _entry_kind(proposal: WaitingCommand) -> EntryKind:
    return EntryKind.EXTENDED if is_extended(proposal[1]) else EntryKind.COMMAND


def held_entries(
    log: RaftLog, first: int, last: int, limit_bytes: int = HELD_ENTRIES_BYTES
) -> tuple[LogEntry, ...]:
    """Return the entries from `first` to `last` that are still in memory, for the repair of a peer.

    They are limited to `limit_bytes`, but at least one is returned if there is one. They need not
    be committed: index and term identify an entry.
    """
    first = max(first, log.first_index)
    if first > min(last, log.last_index):
        return ()
    return tuple(entry for entry in log.within(first, limit_bytes) if entry.index <= last)
