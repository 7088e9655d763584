"""Finds out whether the leader hears this follower.

The heartbeats of an idle cluster are the same whether or not their answers arrive. So a follower
sends a probe now and then. It is a request for a read index, because the leaders of all releases
answer that. No read has its id, and no decision of the algorithm depends on the answer.
"""

from raftpi.node.read_ids import PROBE_ID
from raftpi.raft.messages import RequestReadIndex, RequestReadIndexResponse
from raftpi.raft.ready import Role
from raftpi.raft.state import ReplicaState

PROBE_MESSAGES = (RequestReadIndex, RequestReadIndexResponse)
# The time from an answer to the next probe, and the shortest time between probes without an answer.
INTERVAL_US = 1_500_000
RETRY_US = 200_000
# An answer may take this long, or the shortest election timeout if that is longer.
ANSWER_US = 2_000_000
# A pause of the heartbeats counts at most this much: it says nothing about the other direction.
LONGEST_STEP_US = 500_000


class LeaderProbe:
    """The probes of one node. They are sent when a heartbeat arrives, and so need no timer."""

    def __init__(self, state: ReplicaState, *, sends: bool) -> None:
        """Without `sends`, this node only answers the probes of others."""
        self._sends = sends
        self._state = state
        self._term = 0
        self._due_us = 0
        self._sent_us: int | None = None
        self._waited_us = 0

    @property
    def unheard_us(self) -> int:
        """For how long the leader has answered no probe, or 0 while the answer may just be slow."""
        state = self._state
        is_late = self._waited_us >= max(ANSWER_US, state.timing.election_min_us)
        has_same_leader = state.leader_id != 0 and state.current_term == self._term
        return INTERVAL_US + self._waited_us if is_late and has_same_leader else 0

    def heartbeat_received(self, now_us: int) -> tuple[RequestReadIndex, ...]:
        """Return the probe to send after a heartbeat of the current leader, if one is due."""
        state = self._state
        if state.current_term != self._term:
            self._term = state.current_term
            self._restart(now_us)
        if now_us < self._due_us or not self._sends:
            return ()
        if self._sent_us is not None:
            self._waited_us += min(now_us - self._sent_us, LONGEST_STEP_US)
        self._sent_us, self._due_us = now_us, now_us + RETRY_US
        if state.durability.durable_hard_state.term != self._term:
            return ()  # no message names a term before that is on the disk
        probe = RequestReadIndex(
            sender=state.replica_id, receiver=state.leader_id, term=self._term, request_id=PROBE_ID
        )
        return (probe,)

    def receive(
        self, message: RequestReadIndex | RequestReadIndexResponse, now_us: int
    ) -> tuple[RequestReadIndexResponse, ...]:
        """Handle a probe or its answer, and return what to send.

        A leader answers at once, without the round of heartbeats that a read would cost.
        """
        state = self._state
        if message.term != state.current_term:
            return ()
        if isinstance(message, RequestReadIndexResponse):
            self._restart(now_us)
        elif state.role is Role.LEADER:
            answer = RequestReadIndexResponse(
                sender=state.replica_id,
                receiver=message.sender,
                term=message.term,
                request_id=PROBE_ID,
                index=0,
            )
            return (answer,)
        return ()

    def _restart(self, now_us: int) -> None:
        self._due_us, self._sent_us, self._waited_us = now_us + INTERVAL_US, None, 0
