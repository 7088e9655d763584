"""Measures how far a follower is behind, and when it last had all that was committed."""

from raftpi.raft.messages import Heartbeat


class ReplicationLag:
    """Measures how far this follower is behind the commit index that heartbeats report.

    Under load a follower always lacks the newest entries, and that is no lag. So `behind_us`
    measures how long ago the oldest commit index that it has not reached yet was reported.
    """

    def __init__(self) -> None:
        self._target = 0
        self._since_us = 0
        self._commit_index = 0

    def commit_index_received(self, commit_index: int, applied_index: int, now_us: int) -> None:
        """Record the commit index from a heartbeat."""
        self._commit_index = max(self._commit_index, commit_index)
        self._settle(applied_index, now_us)

    def count(self, last_index: int) -> int:
        """Return how many entries are committed according to the leader and missing here."""
        return max(0, self._commit_index - last_index)

    def behind_us(self, applied_index: int, now_us: int) -> int:
        """Return for how long a committed entry has not been applied here, or 0."""
        self._settle(applied_index, now_us)
        return now_us - self._since_us if self._target > applied_index else 0

    def _settle(self, applied_index: int, now_us: int) -> None:
        if self._target <= applied_index < self._commit_index:
            self._target = self._commit_index
            self._since_us = now_us


class CatchUp:
    """Takes the leader's commit index as a target, and the next one when that is reached.

    `reached_us` is when the last target was set that has been reached, or None. Unlike
    `ReplicationLag`, this assumes nothing at the start, and counts only entries whose
    acknowledgement the leader has received.
    """

    def __init__(self) -> None:
        self.reached_us: int | None = None
        self._target = 0
        self._target_us: int | None = None

    def heartbeat_received(
        self, heartbeat: Heartbeat, applied_index: int, heartbeat_us: int, now_us: int
    ) -> None:
        """Record a heartbeat of the current leader, which sends one every `heartbeat_us`."""
        if self._target_us is not None and now_us - self._target_us < heartbeat_us // 2:
            # After a pause, old heartbeats arrive all at once. Only the newest one is true now.
            self._target = max(self._target, heartbeat.leader_commit_index)
        elif min(heartbeat.commit_index, applied_index) >= self._target:
            self.reached_us = self._target_us
            self._target, self._target_us = heartbeat.leader_commit_index, now_us
