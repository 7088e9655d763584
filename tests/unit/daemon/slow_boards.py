"""Boards on virtual time whose turns last as long as the work that they have counted."""

from unittest.mock import patch

from raftpi.node import budget

# On a PC: one unit of the budget, and a turn without any work.
UNIT_US, TURN_US = 3, 30


def counted_turn(board):
    """Make a turn, and return how long it takes. Unlike processor time, this never varies."""
    costs, end_turn = [0], budget.Budget.end_turn

    def count(self):
        costs.append(self._turn_cost - self._left)
        end_turn(self)

    with patch.object(budget.Budget, "end_turn", count):
        board.turn()
    return TURN_US + UNIT_US * costs[-1]
