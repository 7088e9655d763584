"""When leases end, by the clock of the leader.

A lease ends if its owner was silent for its time to live. Only the leader counts that time, and
writes nothing to disk for it. Its owner trusts the lease for a shorter time than the leader does,
so it has stopped before anybody else can get the same lock. docs/RAFT.md shows why, and why each
rule here is needed:

- A renewal counts from its arrival, once a round of heartbeats that began afterwards has shown that
  this node still leads.
- A new leader knows no renewal, so it counts the whole time anew for every lease.
- When the time is over, the leader appends an `ExpireLeases` with its term. It never renews these
  leases again, and nobody else appends this command.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from heapq import heapify, heappop, heappush

from raftpi.coordination import ExpireLeases, pack_extended, pack_lease_state, unpack_lease_query
from raftpi.errors import ProtocolError, Refused
from raftpi.node.disk_jobs import NEVER_US
from raftpi.node.interfaces import (
    OutcomeUnknown,
    QueryAnswered,
    RequestOutcome,
    RequestRejected,
    StateMachine,
)
from raftpi.node.rounds import ConfirmedRounds
from raftpi.raft.driver import Driver
from raftpi.raft.events import Propose
from raftpi.raft.log import EntryKind
from raftpi.raft.ready import Role

# The read ids from here on belong to renewals.
RENEWAL_READ_ID = 1 << 61
# How many leases one entry ends. Ten thousand at once would take a small board longer than a
# heartbeat may wait.
EXPIRED_COUNT = 500
# How many checks of leases that have ended are kept besides those of others.
OLD_CHECK_COUNT = 1_000


@dataclass(slots=True)
class Renewal:
    """A request to renew `lease`, which arrived at `arrived_us`."""

    request: object
    lease: int
    arrived_us: int


@dataclass(slots=True)
class LeaseRead:
    """A request to describe a lease, with its packed query. It waits for a round like a renewal."""

    request: object
    query: bytes


class LeaseTimers:
    """Counts the time of each lease while this node leads. `due_us`: when the next may be over.

    Invariant: the time of every lease in the applied state is counted if this node leads `_term`,
    and has been told so.
    """

    def __init__(self, driver: Driver, add_outcome: Callable[[RequestOutcome], None]) -> None:
        self.due_us = NEVER_US
        self.renewals: ConfirmedRounds[Renewal | LeaseRead] = ConfirmedRounds(
            driver, RENEWAL_READ_ID
        )
        self._driver = driver
        self._add_outcome = add_outcome
        self._term = 0
        self._ttls_us: dict[int, int] = {}
        self._counted_from_us: dict[int, int] = {}
        # Leases whose end this leader has appended.
        self._ending: set[int] = set()
        # (time, lease): not before this time, the lease's time can be over. Renewals do not change
        # it; it is computed again when it is reached.
        self._checks: list[tuple[int, int]] = []

    @property
    def _is_counting(self) -> bool:
        """Whether this node leads the term for which it counts.

        The algorithm leads before the driver has told `leadership_gained` so. Then the times here
        are those of an earlier term.
        """
        raft = self._driver.raft
        return raft.role is Role.LEADER and raft.current_term == self._term

    def leadership_gained(self, term: int, machine: StateMachine, now_us: int) -> None:
        """Count the time of all leases from now on, because this node has won the election."""
        self._term = term
        self._ttls_us = dict(machine.lease_ttls())
        self._counted_from_us = dict.fromkeys(self._ttls_us, now_us)
        self._ending = set()
        self._checks = [(now_us + ttl_us, lease) for lease, ttl_us in self._ttls_us.items()]
        heapify(self._checks)
        self._set_due()

    def leadership_lost(self, leader: int) -> None:
        """Stop counting. The owners must renew their leases at the new leader, a node id or 0."""
        self._term = 0
        self.due_us = NEVER_US
        for renewal in self.renewals.take_all():
            self._add_outcome(OutcomeUnknown(request=renewal.request, leader=leader))

    def commands_applied(self, machine: StateMachine, now_us: int) -> None:
        """Count the time of new leases from now on, and forget those that have ended."""
        granted, ended = machine.take_lease_changes()
        if self._term == 0 or not (granted or ended):
            return
        for lease, ttl_us in granted:
            # After an election the lease may be here already, with its check.
            if lease not in self._ttls_us:
                heappush(self._checks, (now_us + ttl_us, lease))
            self._ttls_us[lease] = ttl_us
            self._counted_from_us[lease] = now_us
        for lease in ended:
            self._ttls_us.pop(lease, None)
            self._counted_from_us.pop(lease, None)
            self._ending.discard(lease)
        if len(self._checks) > 2 * len(self._ttls_us) + OLD_CHECK_COUNT:
            self._checks = [check for check in self._checks if check[1] in self._ttls_us]
            heapify(self._checks)
        self._set_due()

    def renew(self, request: object, lease: int, now_us: int) -> None:
        """Renew a lease from now on, if this node still leads."""
        self.renewals.add(Renewal(request, lease, now_us))

    def describe(self, request: object, query: bytes) -> None:
        """Answer a packed `DescribeLease`, if this node still leads."""
        self.renewals.add(LeaseRead(request, query))

    def left_us(self, lease: int, now_us: int) -> int:
        """Return what is left of a lease, above 0 until its end is applied. Only a leader knows.

        Return -1 on other nodes.
        """
        if not self._is_counting:
            return -1
        if lease not in self._ttls_us:
            return 0
        return max(1, self._counted_from_us[lease] + self._ttls_us[lease] - now_us)

    def run_out(self, request: object, lease: int, applied_index: int, now_us: int) -> None:
        """Count the time of a lease as over, if there is one. Nobody may trust it any more."""
        if self.left_us(lease, now_us) > 0:
            self._counted_from_us[lease] = now_us - self._ttls_us[lease]
            heappush(self._checks, (now_us, lease))
            self._set_due()
        self._add_outcome(QueryAnswered(request, applied_index, b""))

    def count_renewals(self, machine: StateMachine, applied_index: int, now_us: int) -> None:
        """Count the renewals that are confirmed. Answer them, and the reads that are."""
        if not self._is_counting:
            return  # `leadership_lost` answers them
        for _, renewal in self.renewals.take(applied_index):
            if isinstance(renewal, LeaseRead):
                self._add_outcome(self._description(renewal, machine, applied_index, now_us))
                continue
            lease = renewal.lease
            is_known = lease in self._ttls_us and lease not in self._ending
            if is_known and machine.is_renewable(lease):
                counted_from_us = max(self._counted_from_us[lease], renewal.arrived_us)
                self._counted_from_us[lease] = counted_from_us
                self._add_outcome(QueryAnswered(renewal.request, applied_index, b""))
            else:
                reason = f"lease {lease} has ended"
                self._add_outcome(RequestRejected(request=renewal.request, reason=reason))

    def end_expired(self, now_us: int) -> None:
        """Append the end of leases whose time is over. If there are many, the others follow."""
        expired: list[int] = []
        while (
            self._is_counting
            and len(expired) < EXPIRED_COUNT
            and self._checks
            and self._checks[0][0] <= now_us
        ):
            _, lease = heappop(self._checks)
            if lease in self._ttls_us and lease not in self._ending:
                end_us = self._counted_from_us[lease] + self._ttls_us[lease]
                if end_us > now_us:
                    heappush(self._checks, (end_us, lease))
                else:
                    expired.append(lease)
        if expired:
            command = pack_extended(None, ExpireLeases(term=self._term, leases=tuple(expired)))
            event = Propose([command], EntryKind.EXTENDED)
            if self._driver.step(event, now_us).index:
                self._ending.update(expired)
            else:
                # The leadership is being transferred, or the disk is full. If this node still leads
                # afterwards, it must try again.
                retry_us = now_us + self._driver.raft.state.timing.heartbeat_us
                for lease in expired:
                    heappush(self._checks, (retry_us, lease))
        self._set_due()

    def _description(
        self, read: LeaseRead, machine: StateMachine, applied_index: int, now_us: int
    ) -> RequestOutcome:
        try:
            state = machine.describe_lease(unpack_lease_query(read.query))
        except (ProtocolError, Refused) as error:
            return RequestRejected(request=read.request, reason=str(error))
        if state is not None:
            state = replace(state, left_ms=self.left_us(state.id, now_us) // 1000)
        return QueryAnswered(read.request, applied_index, pack_lease_state(state))

    def _set_due(self) -> None:
        self.due_us = self._checks[0][0] if self._checks and self._is_counting else NEVER_US
