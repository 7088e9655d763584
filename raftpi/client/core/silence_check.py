"""Finds out whether any board of a client's cluster still answers. Nothing here sends or waits."""

from collections import deque
from typing import NamedTuple

from raftpi.client.core.connection_events import FRESH_US
from raftpi.client.core.own_cluster import Choice, Verdict
from raftpi.transport.client_protocol import DiscoverReply

# How many answers wait for the end of a check. A call whose answer is dropped asks again.
DELAYED_COUNT = 256
# A check ends without a result this long after the last answer of the possible successor. By then
# no call waits for it.
GIVE_UP_US = 60_000_000


class Answer(NamedTuple):
    """What the node at an endpoint has said about itself."""

    endpoint: str
    reply: DiscoverReply


class SilenceCheck:
    """Begins when a possible successor answers. Its answers are `delayed` until the check is over.

    An endpoint is silent if it has answered for no cluster or another one, or if a connection to it
    could not be opened. That counts until a pause of `FRESH_US` without any answer or failure.
    """

    def __init__(self, choice: Choice, now_us: int) -> None:
        self.epoch = choice.epoch
        self.delayed: deque[Answer] = deque(maxlen=DELAYED_COUNT)
        self._is_alive = False
        self._endpoints = sorted(choice.endpoints())
        self._silent: set[str] = set()
        self._last_news_us = now_us
        self._last_successor_us = now_us

    def unanswered(self) -> list[str]:
        """Return the endpoints that must be asked, or asked again."""
        open_ones = [endpoint for endpoint in self._endpoints if endpoint not in self._silent]
        return [endpoint for endpoint in open_ones if not self.is_delaying(endpoint)]

    def is_delaying(self, endpoint: str) -> bool:
        return any(answer.endpoint == endpoint for answer in self.delayed)

    def has_found_silence(self) -> bool:
        """Return whether all own boards are silent."""
        return not self._is_alive and not self.unanswered()

    def is_over(self, now_us: int) -> bool:
        """Return whether a board is alive, all are silent, or no call waits any more."""
        is_abandoned = now_us >= self._last_successor_us + GIVE_UP_US
        return self._is_alive or is_abandoned or not self.unanswered()

    def note_answer(self, answer: Answer, verdict: Verdict, now_us: int) -> None:
        if verdict is Verdict.OWN:
            self._is_alive = True
            return
        self.note_failure(answer.endpoint, now_us)
        if verdict is Verdict.SUCCESSOR_IF_SILENT:
            self.delayed.append(answer)
            self._last_successor_us = now_us

    def note_sign_of_life(self, endpoint: str) -> None:
        """Record that a node has answered without saying for which cluster."""
        self._is_alive |= endpoint in self._endpoints

    def note_failure(self, endpoint: str, now_us: int) -> None:
        """Record that a new attempt has just found no node of the own cluster there."""
        if now_us >= self._last_news_us + FRESH_US:
            self._silent.clear()
        self._last_news_us = now_us
        self._silent.add(endpoint)

    def forget_answers(self, endpoint: str) -> None:
        """Drop the delayed answers of a connection that has ended."""
        kept = [answer for answer in self.delayed if answer.endpoint != endpoint]
        self.delayed = deque(kept, maxlen=DELAYED_COUNT)
