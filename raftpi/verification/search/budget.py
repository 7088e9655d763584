"""Counts the remaining interventions of each kind in one integer, which is fast to compare."""

from collections.abc import Mapping

# Each kind has a digit of this many bits. The highest bit is 0; a subtraction that sets it has made
# the digit negative.
DIGIT_BITS = 5
GREATEST_COUNT = (1 << DIGIT_BITS - 1) - 1
UNLIMITED = -1


class Budget:
    """An integer with one digit for each kind of intervention, and maybe one for the total.

    `whole` is the integer at the start, and `costs` what one intervention of each kind subtracts.
    """

    def __init__(self, counts: Mapping[str, int], total: int) -> None:
        """Allow `counts` interventions of each kind, and `total` of all kinds unless that is 0.

        Raises ValueError if a count is too large for a digit.
        """
        if max([total, *counts.values()]) > GREATEST_COUNT:
            raise ValueError(f"an intervention can happen {GREATEST_COUNT} times at most")
        digits = {kind: DIGIT_BITS * place for place, kind in enumerate(sorted(counts))}
        of_all = 1 << DIGIT_BITS * len(counts) if total else 0
        self.whole = of_all * total + sum(counts[kind] << digits[kind] for kind in digits)
        self.costs = {kind: of_all + (1 << digits[kind]) for kind in digits}
        self._highest = sum(
            1 << DIGIT_BITS * place + DIGIT_BITS - 1 for place in range(len(counts) + 1)
        )

    def is_enough(self, left: int, needed: int) -> bool:
        """Return whether each digit of `left` is at least that of `needed`."""
        return ((left | self._highest) - needed) & self._highest == self._highest
