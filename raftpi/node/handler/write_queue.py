"""Holds commands back, before they are decoded, while the node has no room.

See `requests/overload.py`.
"""

from collections import deque
from collections.abc import Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from raftpi.coordination import is_extended
from raftpi.node.handler.rights_guard import Guarded, RightsGuard
from raftpi.node.interfaces import RequestOutcome
from raftpi.node.node import Node
from raftpi.node.requests.client_requests import WAITING_LIMIT_BYTES, WAITING_LIMIT_COUNT
from raftpi.node.requests.overload import REJECTION_COST, WAIT_LIMIT_US
from raftpi.node.requests.proposals import WaitingCommand
from raftpi.rights import Rights

# A transaction of this size has so few parts that it is quickly checked.
SMALL_BYTES = 512
# Further repeats of a command that has no outcome yet are rejected.
REPEAT_LIMIT_COUNT = 8


class _Waiting(NamedTuple):
    """`rights` are None for a key with a role."""

    until_us: int
    request: object
    command: bytes
    rights: Rights | None


class WriteQueue:
    """Commands in the order of their arrival. A request is a `request_handler.Caller`.

    If a connection repeats a command that has waited here and has no outcome yet, both get the same
    outcome. They have the same stamp, so the repeat would only cost work.

    While `has_more`, `resume` must be called. All outcomes must go through `with_repeats`.
    """

    def __init__(self, node: Node, guard: RightsGuard) -> None:
        self._node = node
        self._guard = guard
        self.waiting: deque[_Waiting] = deque()
        self._size_bytes = 0
        # So many of the first ones are rejected although their time is not over.
        self._rejected_count = 0
        # By connection and command, the first request and its repeats; and the reverse, by its id.
        self._requests: dict[tuple[object, ...], list[object]] = {}
        self._keys: dict[int, tuple[object, ...]] = {}

    def submit(self, commands: Sequence[WaitingCommand], now_us: int) -> None:
        """Do what `Node.submit` does, now or later."""
        if self._may_pass(commands, now_us):
            self._node.submit(commands, now_us)
            return
        for request, command in commands:
            self._add(request, command, None, now_us)

    def submit_guarded(self, commands: Sequence[Guarded], now_us: int) -> None:
        """Do what `RightsGuard.submit` does, now or later."""
        if self._may_pass(commands, now_us):
            self._guard.submit(commands, now_us)
            return
        for request, command, rights in commands:
            self._add(request, command, rights, now_us)

    def has_more(self, now_us: int) -> bool:
        """Return whether the first command can go on, or must be rejected."""
        return bool(self.waiting) and (
            self._is_late(now_us) or self._guard.has_room_for_commands(now_us)
        )

    def resume(self, now_us: int) -> None:
        """Pass commands on or reject them, as far as the budget allows."""
        node = self._node
        while self.has_more(now_us) and node.budget.allows("admit commands"):
            is_late = self._is_late(now_us)
            _, request, command, rights = self.waiting.popleft()
            self._size_bytes -= len(command)
            self._rejected_count = max(0, self._rejected_count - 1)
            node.budget.spend(REJECTION_COST)
            if is_late:
                node.reject_as_overloaded(request, now_us)
            elif rights is None:
                node.submit([(request, command)], now_us)
            else:
                self._guard.submit([(request, command, rights)], now_us)

    def reject_all(self) -> None:
        """Let the clients send all waiting commands again. Call this when rights have changed."""
        self._rejected_count = len(self.waiting)

    def with_repeats(self, outcomes: Sequence[RequestOutcome]) -> Sequence[RequestOutcome]:
        """Return these outcomes, and those of the repeats of their requests."""
        if not self._keys:
            return outcomes
        copies = [
            replace(outcome, request=repeat)
            for outcome in outcomes
            for repeat in self.take_repeats(outcome.request)
        ]
        return [*outcomes, *copies]

    def take_repeats(self, request: object) -> Sequence[Any]:
        """Forget a request that is answered now, and return its repeats."""
        key = self._keys.pop(id(request), None)
        return self._requests.pop(key)[1:] if key else ()

    def _may_pass(self, commands: Sequence[WaitingCommand | Guarded], now_us: int) -> bool:
        """Return whether they need not wait. Large transactions would delay reading the sockets."""
        return (
            not self.waiting
            and self._guard.has_room_for_commands(now_us)
            and not any(len(one[1]) > SMALL_BYTES and is_extended(one[1]) for one in commands)
        )

    def _is_late(self, now_us: int) -> bool:
        return self._rejected_count > 0 or now_us >= self.waiting[0].until_us

    def _add(self, request: Any, command: bytes, rights: Rights | None, now_us: int) -> None:
        client_socket, identity, *_ = request
        key = (client_socket, identity, command)
        earlier = self._requests.get(key, [])
        if (
            len(earlier) > REPEAT_LIMIT_COUNT
            or len(self.waiting) >= WAITING_LIMIT_COUNT
            or self._size_bytes >= WAITING_LIMIT_BYTES
        ):
            self._node.reject_as_overloaded(request, now_us)
        elif earlier:
            earlier.append(request)
        else:
            self._requests[key], self._keys[id(request)] = [request], key
            self.waiting.append(_Waiting(now_us + WAIT_LIMIT_US, request, command, rights))
            self._size_bytes += len(command)
