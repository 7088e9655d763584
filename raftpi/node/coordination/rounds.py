"""Confirms that this node still led after something had arrived.

A leader that was replaced may not know it yet. It learns it from a round of heartbeats: once a
quorum has answered a round, no other leader was elected before that round began.
"""

from collections import deque
from collections.abc import Iterator
from itertools import repeat
from typing import Generic, TypeVar

from raftpi.node.budget import Budget, Work
from raftpi.raft.driver import Driver, Output
from raftpi.raft.events import Read
from raftpi.raft.ready import Role

Item = TypeVar("Item")


class ConfirmedRounds(Generic[Item]):
    """Items that wait until a round that began after their arrival is answered by a quorum.

    Then they wait until everything is applied that was committed when the round began. Items that
    arrive together share a round. With `lease_reads` they need a round as well.

    `is_waiting`: there are items. Otherwise no method needs to be called.
    """

    def __init__(self, driver: Driver, first_read_id: int) -> None:
        """Use read ids from `first_read_id` on: see `read_ids.py`."""
        self.is_waiting = False
        self._driver = driver
        self._next_read_id = first_read_id
        self._arrived: list[Item] = []
        self._in_round: dict[int, list[Item]] = {}
        self._confirmed: list[tuple[int, list[Item]]] = []
        self._due: deque[tuple[int, Item]] = deque()

    def add(self, item: Item) -> None:
        """Let an item wait for the next round."""
        self._arrived.append(item)
        self.is_waiting = True

    def begin(self, now_us: int) -> None:
        """Begin a round for the items that have arrived, if this node leads."""
        if self._arrived and self._driver.raft.role is Role.LEADER:
            self._in_round[self._next_read_id], self._arrived = self._arrived, []
            self._driver.step(Read(self._next_read_id, needs_round=True), now_us)
            self._next_read_id += 1

    def confirm(self, output: Output) -> None:
        """Note which rounds a quorum has answered."""
        for read in output.reads:
            items = self._in_round.pop(read.read_id, None)
            if items is not None:
                self._confirmed.append((read.index, items))

    def wait_for(self, index: int, items: list[Item]) -> None:
        """Let items that `take` has yielded wait again, until the entry at `index` is applied."""
        self._confirmed.append((index, items))
        self.is_waiting = True

    def take(self, applied_index: int, budget: Budget, work: Work) -> Iterator[tuple[int, Item]]:
        """Remove and yield items that wait no more, with the commit index of their round."""
        for index, items in self._confirmed:
            if index <= applied_index:
                self._due.extend(zip(repeat(index), items))
        self._confirmed = [known for known in self._confirmed if known[0] > applied_index]
        yield from budget.take(work, self._due)
        self.is_waiting = bool(self._arrived or self._in_round or self._confirmed or self._due)

    def take_all(self) -> list[Item]:
        """Remove and return all items, because this node does not lead any more."""
        items = [item for _, item in self._due]
        items += [item for _, confirmed in self._confirmed for item in confirmed]
        items += [item for in_round in self._in_round.values() for item in in_round]
        items += self._arrived
        self._arrived, self._in_round, self._confirmed, self._due = [], {}, [], deque()
        self.is_waiting = False
        return items
