"""Finds out whether any board of a client's cluster still answers. Nothing here sends or waits."""

from typing import NamedTuple

from raftpi.client.core.own_cluster import Choice, Verdict
from raftpi.transport.client_protocol import DiscoverReply

# The first failure may be that of an old connection, or of an attempt from before the check.
FAILURE_COUNT = 2
# A check goes on only during calls. After this time, what it has found may no longer be true.
VALID_US = 30_000_000


class Answer(NamedTuple):
    """What the node at an endpoint has said about itself."""

    endpoint: str
    reply: DiscoverReply


class SilenceCheck:
    """Begins when a possible successor answers. Its answers are `delayed` until the check is over.

    An endpoint is silent if it has answered for no cluster or another one, or if its connections
    have failed since the check began.
    """

    def __init__(self, choice: Choice, now_us: int) -> None:
        self.generation = choice.generation
        self.delayed: list[Answer] = []
        self._until_us = now_us + VALID_US
        self._failures_left = dict.fromkeys(sorted(choice.endpoints()), FAILURE_COUNT)
        self._is_alive = False

    def unanswered(self) -> list[str]:
        """Return the endpoints that must still be asked."""
        return [endpoint for endpoint, count in self._failures_left.items() if count > 0]

    def is_delaying(self, endpoint: str) -> bool:
        return any(answer.endpoint == endpoint for answer in self.delayed)

    def is_over(self, now_us: int) -> bool:
        return self._is_alive or now_us >= self._until_us or not self.unanswered()

    def has_found_silence(self, now_us: int) -> bool:
        """Return whether no board answers. Ask when the check is over."""
        return not self._is_alive and now_us < self._until_us

    def note_answer(self, answer: Answer, verdict: Verdict) -> None:
        self._failures_left.pop(answer.endpoint, None)
        if verdict is Verdict.OWN:
            self._is_alive = True
        elif verdict is Verdict.SUCCESSOR_IF_SILENT:
            self.delayed.append(answer)

    def note_sign_of_life(self, endpoint: str) -> None:
        """Record that a node has answered without saying for which cluster."""
        self._is_alive |= endpoint in self._failures_left

    def note_failure(self, endpoint: str) -> None:
        """Record that a connection has failed. Nobody waits any more for its delayed answers."""
        if endpoint in self._failures_left:
            self._failures_left[endpoint] -= 1
        self.delayed = [answer for answer in self.delayed if answer.endpoint != endpoint]
