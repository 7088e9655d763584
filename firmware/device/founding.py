"""Decides whether a device without a log file is a first member, or has lost its memory.

It may vote only if at one moment since its start no member ran Raft or had more than the first
entry. Then nobody holds a vote or an acknowledgement that it could have forgotten. Answers that
were merely collected over time do not prove that: a member can vote, be wiped, and answer between
the answers of two others. So each round of questions has a random token, and a new round begins
whenever the link learns of a new start. Every start that answers the token thus existed when the
round began, and within one start the stage never goes back.

Nobody runs Raft before all have a log file. Otherwise a slow device would be in doubt although it
has lost nothing, and one more loss could leave too few voters to clear both.
"""

from collections.abc import Callable

from firmware.device.link import Link
from firmware.device.protocol import NONCE_BYTES

# The kinds of datagrams. A question is the token; its answer is the token and the stage.
QUESTION = 1
ANSWER = 2

# The stages: no log file; a log file with only the first entry, and no Raft yet; Raft runs.
EMPTY = 0
FOUNDED = 1
RUNNING = 2


class Founding:
    """Collects the stages of the other members."""

    def __init__(self, link: Link, random_bytes: Callable[[int], bytes]) -> None:
        self.has_seen_raft = False
        self._link = link
        self._random_bytes = random_bytes
        self._nonces: list[bytes] = []
        self._token = b""
        self._stages: dict[int, int] = {}

    def ask(self) -> None:
        """Ask each member that has not answered in this round that it has a log file."""
        self._renew_round()
        for peer in self._link.peers:
            if self._stages.get(peer, EMPTY) == EMPTY:
                self._link.send(peer, QUESTION, self._token)

    def receive(self, sender: int, kind: int, body: bytes, own_stage: int) -> None:
        """Answer a question, or record an answer."""
        self._renew_round()
        if kind == QUESTION:
            self._link.send(sender, ANSWER, body + bytes((own_stage,)))
        elif body[-1] == RUNNING:
            self.has_seen_raft = True
        elif body[:-1] == self._token:
            self._stages[sender] = body[-1]

    def have_all_reached(self, stage: int) -> bool:
        """Return whether all others have answered in one round with `stage`, or with FOUNDED."""
        return all(self._stages.get(peer, -1) >= stage for peer in self._link.peers)

    def _renew_round(self) -> None:
        nonces = [peer.nonce for peer in self._link.peers.values()]
        if nonces != self._nonces:
            self._nonces, self._token, self._stages = nonces, self._random_bytes(NONCE_BYTES), {}
