"""What a holder tells the other processes of its board, through `one_board/record_file.py`."""

from typing import NamedTuple

from raftpi.one_board.rules.failures import Finding


class Record(NamedTuple):
    """What a holder has found. Times are those of `clock.now_us`.

    `retried_us`: when the holder was last reloaded. `settled_us`: from when on it knows whether
    the service works. `cluster_error`: why it cannot use the cluster at present.
    """

    retried_us: int
    settled_us: int
    findings: tuple[Finding, ...]
    cluster_error: str | None = None
