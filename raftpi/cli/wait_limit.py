"""How `raftpi lock --wait` divides its time among its calls."""

from raftpi.system import clock

# A shorter wait keeps the timeout of the client, as in `Lock.acquire`.
LEAST_WAIT_S = 1.0
# A question that only serves a message gets this long, even if no time is left.
LEAST_QUESTION_S = 0.2


class WaitLimit:
    """The time of `--wait`, from now on. The request for the lock gets at least its last second.

    All results are seconds, or None if `--wait` does not limit that step.
    """

    def __init__(self, wait_s: float | None, timeout_s: float) -> None:
        """`timeout_s` is that of the client."""
        self.wait_s = wait_s
        self._timeout_s = timeout_s
        self._began_us = clock.now_us()

    def spare_s(self) -> float | None:
        """Return how long a step before the request for the lock may take."""
        left_s = self._left_s()
        return None if left_s is None else max(LEAST_QUESTION_S, left_s - LEAST_WAIT_S)

    def question_s(self) -> float | None:
        """Return the same for a call, or None if the timeout of the client ends it earlier."""
        spare_s = self.spare_s()
        return None if spare_s is None or spare_s >= self._timeout_s else spare_s

    def lock_s(self) -> float | None:
        """Return the `wait_s` of the lock."""
        left_s = self._left_s()
        return self.wait_s if left_s is None else max(LEAST_WAIT_S, left_s)

    def last_question_s(self) -> float | None:
        """Return how long a call after the wait may take."""
        left_s = self._left_s()
        return None if left_s is None else max(LEAST_QUESTION_S, min(0.0, left_s) + LEAST_WAIT_S)

    def _left_s(self) -> float | None:
        if self.wait_s is None or self.wait_s < LEAST_WAIT_S:
            return None
        return self.wait_s - (clock.now_us() - self._began_us) / 1e6
