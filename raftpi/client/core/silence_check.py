"""Finds out whether any board of a client's cluster still answers. Nothing here sends or waits."""

from collections import deque
from typing import NamedTuple

from raftpi.client.core.own_cluster import Choice, Verdict
from raftpi.transport.client_protocol import DiscoverReply

# How many answers wait for the end of a check. A call whose answer is dropped asks again.
DELAYED_COUNT = 256
# A failure counts for this long, which is more than an attempt to reach a board that is off.
FRESH_US = 2_000_000


class Answer(NamedTuple):
    """What the node at an endpoint has said about itself."""

    endpoint: str
    reply: DiscoverReply


class SilenceCheck:
    """Begins when a possible successor answers. Its answers are `delayed` until the check is over.

    An endpoint is silent if it has answered for no cluster or another one, or if a connection to it
    could not be opened just now. A check goes on only during calls, so it may last for long.
    """

    def __init__(self, choice: Choice) -> None:
        self.generation = choice.generation
        self.delayed: deque[Answer] = deque(maxlen=DELAYED_COUNT)
        self.is_alive = False
        # The own endpoints that have not answered, with their last failure.
        self._failed_us: dict[str, int | None] = dict.fromkeys(sorted(choice.endpoints()))

    def unanswered(self, now_us: int) -> list[str]:
        """Return the endpoints that must be asked, or asked again."""
        return [
            endpoint
            for endpoint, failed_us in self._failed_us.items()
            if failed_us is None or now_us >= failed_us + FRESH_US
        ]

    def is_delaying(self, endpoint: str) -> bool:
        return any(answer.endpoint == endpoint for answer in self.delayed)

    def is_over(self, now_us: int) -> bool:
        """Return whether a board `is_alive`, or all are silent."""
        return self.is_alive or not self.unanswered(now_us)

    def note_answer(self, answer: Answer, verdict: Verdict) -> None:
        self._failed_us.pop(answer.endpoint, None)
        if verdict is Verdict.OWN:
            self.is_alive = True
        elif verdict is Verdict.SUCCESSOR_IF_SILENT:
            self.delayed.append(answer)

    def note_sign_of_life(self, endpoint: str) -> None:
        """Record that a node has answered without saying for which cluster."""
        self.is_alive |= endpoint in self._failed_us

    def note_failure(self, endpoint: str, now_us: int) -> None:
        """Record that a new connection has just failed."""
        if endpoint in self._failed_us:
            self._failed_us[endpoint] = now_us

    def forget_answers(self, endpoint: str) -> None:
        """Drop the delayed answers of a connection that has ended."""
        kept = [answer for answer in self.delayed if answer.endpoint != endpoint]
        self.delayed = deque(kept, maxlen=DELAYED_COUNT)
