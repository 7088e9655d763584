"""What the calls of a client have shown about time: when a call is late, and who answers first.

All callers of a client share one `CallTimes`, also across threads. It has no lock, because a lost
update costs only one request or one wait.
"""

from collections.abc import Hashable

# A call is late after this part of its usual time, but not before the minimum.
LATE_PERCENT = 150
LATE_MIN_US = 20_000
# The usual time of a call that was never answered.
FIRST_USUAL_US = 100_000
# Under overload most calls are late, and a question for each would add to the load.
EARLY_QUESTION_PERIOD_US = 150_000
# After at most so many gets, one goes to both the board's own node and the leader.
COMPARE_AFTER_COUNT = 64


class CallTimes:
    """The usual time of each kind of call, and whether a get is faster at the board's own node."""

    def __init__(self) -> None:
        self.is_own_node_faster = True
        # Until then, a value that the own node has returned may still be arriving from the leader.
        self.copy_until_us = 0
        self._usual_us: dict[Hashable, int] = {}
        self._next_question_us = 0
        self._gets_until_comparison = 0
        self._pause_count = 0

    def record(self, kind: Hashable, took_us: int) -> None:
        """Add the time of a call to a moving average. A single lost packet changes it little."""
        usual_us = self._usual_us.get(kind, took_us)
        self._usual_us[kind] = (7 * usual_us + min(took_us, usual_us * 2 + LATE_MIN_US)) // 8

    def late_us(self, kind: Hashable) -> int:
        """Return after how long a call of this kind is late."""
        return max(LATE_MIN_US, self._usual_us.get(kind, FIRST_USUAL_US) * LATE_PERCENT // 100)

    def round_trip_us(self) -> int:
        """Return the usual time of the quickest kind of call, or 0 before the first answer."""
        return min(self._usual_us.copy().values(), default=0)

    def take_early_question(self, now_us: int) -> bool:
        """Return whether a question may follow a late call now.

        TCP repeats a lost packet as soon as a later one is acknowledged (RFC 8985). Without a later
        one, Linux waits for at least 200 ms.
        """
        if now_us < self._next_question_us:
            return False
        self._next_question_us = now_us + EARLY_QUESTION_PERIOD_US
        return True

    def take_comparison(self) -> bool:
        """Count a get, and return whether it goes to the own node and the leader at once."""
        self._gets_until_comparison -= 1
        if self._gets_until_comparison >= 0:
            return False
        self._gets_until_comparison = COMPARE_AFTER_COUNT
        return True

    def compared(self, *, is_own_node_faster: bool) -> None:
        """Record who has answered first when both were asked.

        The own node may have lost only a packet, so it gets its next chance at once. The pause
        doubles each time that it is slower again.
        """
        self.is_own_node_faster = is_own_node_faster
        if is_own_node_faster:
            self._pause_count = 0
        else:
            self._gets_until_comparison = self._pause_count
            self._pause_count = min(2 * self._pause_count + 1, COMPARE_AFTER_COUNT)
