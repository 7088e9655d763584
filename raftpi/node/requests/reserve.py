"""The reserve above the data limit, with which services and jobs still start in a full store.

It has one part for the small keys below `one-board/`, and one for the locks there. Each counts only
what has such a name, so it is free however far other data exceeds the limit.

A lock needs a lease first, and the request for a lease has no name. So every program may get one.
But until it is used for such a lock it is *idle*, and these rules keep room for the next program:

- A session has only a few idle leases.
- One that has neither keys nor locks is not renewed.
- Those that take long to run out are counted apart from the others.

A new leader does not know which leases came from the reserve, and takes them for ordinary data.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from raftpi.coordination import RESERVED_PREFIX
from raftpi.kv.reserve import LeaseNeed, Need
from raftpi.node.budget import Budget
from raftpi.node.state_machine import RequestMachine

# The size of the part for keys, and of that for locks.
PART_BYTES = 256 * 1024
# How many idle leases there may be up to SHORT_TTL_MS, and how many with a longer time to live.
IDLE_LEASE_COUNT = 256
SHORT_TTL_MS = 300_000
SESSION_LEASE_COUNT = 4
# All parts together take less than this.
RESERVE_BYTES = 1024 * 1024
# With a very small limit, the reserve counts only up to this part of it.
EXCESS_PERCENT = 10


def is_overfull(size_bytes: int, limit_bytes: int) -> bool:
    """Return whether the data exceeds a limit by more than the reserve explains."""
    excess_bytes = min(RESERVE_BYTES, limit_bytes * EXCESS_PERCENT // 100)
    return limit_bytes > 0 and size_bytes > limit_bytes + excess_bytes


@dataclass(frozen=True, slots=True)
class _Admitted:
    command: bytes
    need: Need
    growth_bytes: int


class Reserve:
    """What the leader has admitted above the limit in its term."""

    def __init__(self, budget: Budget) -> None:
        self._budget = budget
        self._before_log: list[_Admitted] = []
        # By log index, and by the id of the lease.
        self._in_log: dict[int, _Admitted] = {}
        self._leases: dict[int, LeaseNeed] = {}

    def has_room(self, machine: RequestMachine, command: bytes, growth_bytes: int) -> bool:
        """Return whether this command may use the reserve, and fits into it."""
        need = machine.reserve_need(command)
        return need is not None and self._fits(machine, need, growth_bytes)

    def admit(self, machine: RequestMachine, command: bytes, growth_bytes: int) -> bool:
        """Return `has_room`. If it is true, count the command. `appended` must follow."""
        need = machine.reserve_need(command)
        if need is None or not self._fits(machine, need, growth_bytes):
            return False
        self._before_log.append(_Admitted(command, need, growth_bytes))
        return True

    def appended(self, first_index: int, proposals: Sequence[tuple[object, bytes]]) -> None:
        """Note the log indexes of the admitted commands among these requests and commands."""
        for admitted in self._before_log:
            for index, (_, command) in enumerate(proposals, first_index):
                if command is admitted.command:
                    self._in_log[index] = admitted

    def end_batch(self) -> None:
        """Forget the admitted commands that were not appended."""
        self._before_log.clear()

    def applied(self, machine: RequestMachine, applied_index: int) -> None:
        """Stop counting the commands up to this index, since the machine shows their effect."""
        for index in [index for index in self._in_log if index <= applied_index]:
            need = self._in_log.pop(index).need
            if isinstance(need, LeaseNeed):
                self._leases[machine.lease_id(index)] = need

    def may_renew(self, machine: RequestMachine, lease: int) -> bool:
        """Return False for a lease from the reserve that has neither keys nor locks."""
        return lease not in self._leases or any(machine.lease_names(lease) or ())

    def forget_leases(self) -> None:
        """Take the existing leases for ordinary data, because all data is within the limit."""
        self._leases.clear()

    def _fits(self, machine: RequestMachine, need: Need, growth_bytes: int) -> bool:
        pending = [*self._in_log.values(), *self._before_log]
        self._budget.spend(len(pending))
        if isinstance(need, LeaseNeed):
            idle = self._idle_leases(machine)
            idle += [other.need for other in pending if isinstance(other.need, LeaseNeed)]
            own = [other for other in idle if other.session_id == need.session_id]
            alike = [other for other in idle if _is_short(other) == _is_short(need)]
            return len(own) < SESSION_LEASE_COUNT and len(alike) < IDLE_LEASE_COUNT
        pending_bytes = sum(other.growth_bytes for other in pending if other.need is need)
        return machine.reserved_fit(need, PART_BYTES - pending_bytes - growth_bytes)

    def _idle_leases(self, machine: RequestMachine) -> list[LeaseNeed]:
        """Return the idle leases, and forget those that have ended."""
        self._budget.spend(len(self._leases))
        idle = []
        for lease, need in list(self._leases.items()):
            names = machine.lease_names(lease)
            if names is None:
                del self._leases[lease]
                continue
            _, locks = names
            if not any(name.startswith(RESERVED_PREFIX) for name in locks):
                idle.append(need)
        return idle


def _is_short(need: LeaseNeed) -> bool:
    return need.ttl_ms <= SHORT_TTL_MS
