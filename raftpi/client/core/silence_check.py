"""Finds out whether any board of a client's cluster still answers. Nothing here sends or waits."""

from collections import deque
from typing import NamedTuple

from raftpi.client.core.own_cluster import Choice, Verdict
from raftpi.transport.client_protocol import DiscoverReply

# How many answers wait for the end of a check. A call whose answer is dropped asks again.
DELAYED_COUNT = 256
# After a pause of this length, as between two calls, earlier failures count no longer. It is more
# than an attempt to reach a board that is off.
FRESH_US = 2_000_000


class Answer(NamedTuple):
    """What the node at an endpoint has said about itself."""

    endpoint: str
    reply: DiscoverReply


class SilenceCheck:
    """Begins when a possible successor answers. Its answers are `delayed` until the check is over.

    An endpoint is silent if it has answered for no cluster or another one, or if a connection to it
    could not be opened since the last pause. A check goes on only during calls.
    """

    def __init__(self, choice: Choice) -> None:
        self.generation = choice.generation
        self.delayed: deque[Answer] = deque(maxlen=DELAYED_COUNT)
        self.is_alive = False
        self._not_answered = sorted(choice.endpoints())
        self._failed: set[str] = set()
        self._last_news_us = 0

    def unanswered(self) -> list[str]:
        """Return the endpoints that must be asked, or asked again."""
        return [endpoint for endpoint in self._not_answered if endpoint not in self._failed]

    def is_delaying(self, endpoint: str) -> bool:
        return any(answer.endpoint == endpoint for answer in self.delayed)

    def is_over(self) -> bool:
        """Return whether a board `is_alive`, or all are silent."""
        return self.is_alive or not self.unanswered()

    def note_answer(self, answer: Answer, verdict: Verdict, now_us: int) -> None:
        self._note_news(now_us)
        if answer.endpoint in self._not_answered:
            self._not_answered.remove(answer.endpoint)
        if verdict is Verdict.OWN:
            self.is_alive = True
        elif verdict is Verdict.SUCCESSOR_IF_SILENT:
            self.delayed.append(answer)

    def note_sign_of_life(self, endpoint: str) -> None:
        """Record that a node has answered without saying for which cluster."""
        self.is_alive |= endpoint in self._not_answered

    def note_failure(self, endpoint: str, now_us: int) -> None:
        """Record that a new connection has just failed."""
        self._note_news(now_us)
        self._failed.add(endpoint)

    def _note_news(self, now_us: int) -> None:
        if now_us >= self._last_news_us + FRESH_US:
            self._failed.clear()
        self._last_news_us = now_us

    def forget_answers(self, endpoint: str) -> None:
        """Drop the delayed answers of a connection that has ended."""
        kept = [answer for answer in self.delayed if answer.endpoint != endpoint]
        self.delayed = deque(kept, maxlen=DELAYED_COUNT)
