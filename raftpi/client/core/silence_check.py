"""Finds out whether any board of a client's cluster still answers. Nothing here sends or waits."""

from collections import deque
from enum import Enum, auto
from typing import NamedTuple

from raftpi.client.core.own_cluster import Choice, Verdict
from raftpi.transport.client_protocol import DiscoverReply

# How many answers wait for the end of a check. A call whose answer is dropped asks again.
DELAYED_COUNT = 256


class Answer(NamedTuple):
    """What the node at an endpoint has said about itself."""

    endpoint: str
    reply: DiscoverReply


class _Evidence(Enum):
    """What is known of an endpoint that may still answer."""

    NONE = auto()
    ONE_OLD_FAILURE = auto()


class SilenceCheck:
    """Begins when a possible successor answers. Its answers are `delayed` until the check is over.

    An endpoint is silent if it has answered for no cluster or another one, or if a connection to it
    could not be opened since the check began. A check goes on only during calls.
    """

    def __init__(self, choice: Choice) -> None:
        self.generation = choice.generation
        self.delayed: deque[Answer] = deque(maxlen=DELAYED_COUNT)
        self.is_alive = False
        self._unanswered = dict.fromkeys(sorted(choice.endpoints()), _Evidence.NONE)

    def unanswered(self) -> list[str]:
        """Return the endpoints that must still be asked."""
        return list(self._unanswered)

    def is_delaying(self, endpoint: str) -> bool:
        return any(answer.endpoint == endpoint for answer in self.delayed)

    @property
    def is_over(self) -> bool:
        """Whether a board `is_alive`, or all are silent."""
        return self.is_alive or not self._unanswered

    def note_answer(self, answer: Answer, verdict: Verdict) -> None:
        self._unanswered.pop(answer.endpoint, None)
        if verdict is Verdict.OWN:
            self.is_alive = True
        elif verdict is Verdict.SUCCESSOR_IF_SILENT:
            self.delayed.append(answer)

    def note_sign_of_life(self, endpoint: str) -> None:
        """Record that a node has answered without saying for which cluster."""
        self.is_alive |= endpoint in self._unanswered

    def note_failure(self, endpoint: str, *, may_be_old: bool) -> None:
        """Record that a connection has failed. Nobody waits any more for its delayed answers.

        If that `may_be_old`, the board may run again, so it counts only the second time.
        """
        if may_be_old and self._unanswered.get(endpoint) is _Evidence.NONE:
            self._unanswered[endpoint] = _Evidence.ONE_OLD_FAILURE
        else:
            self._unanswered.pop(endpoint, None)
        kept = [answer for answer in self.delayed if answer.endpoint != endpoint]
        self.delayed = deque(kept, maxlen=DELAYED_COUNT)
