"""Tells whether a node still applies the log that it has found at its start."""

from raftpi.raft.log import RaftLog

# A Zero 2 W applies so much in about half a second, which is no reason to choose another leader.
SHORT_BYTES = 256 * 1024


class Replay:
    """The entries that a node must apply again after a restart, except for the last few."""

    def __init__(self, log: RaftLog) -> None:
        """`log` is as it was recovered from the disk."""
        self._log = log
        self._end_index, left_bytes = log.last_index, SHORT_BYTES
        while self._end_index >= log.first_index and left_bytes > 0:
            left_bytes -= log.entry(self._end_index).size_bytes()
            self._end_index -= 1

    def is_under_way(self, applied_index: int) -> bool:
        """Return whether much is left. A leader may have removed entries from the log."""
        return applied_index < min(self._end_index, self._log.last_index)
