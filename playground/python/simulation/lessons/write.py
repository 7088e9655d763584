"""The way of one write, from the client to all disks (paper 5.3)."""

from collections.abc import Iterator

from playground.python.simulation.lessons.lesson import Lesson, Task
from playground.python.simulation.lessons.script import (
    elect_pi1,
    state,
    wait,
    wait_for_commit,
    wait_half_way,
)
from playground.python.simulation.run import LiveRun, Setup

FOLLOWERS = (2, 3, 4, 5)


def script(run: LiveRun) -> Iterator[str]:
    """Write x=1, and stop at each stage of its entry."""
    elect_pi1(run)
    yield (
        "pi1 is the leader of term 2, and only the leader accepts writes, which are changes of the "
        "data. All logs have the same two entries: the list of members, and the no-op with which "
        "pi1 began its term."
    )
    run.run_to(run.now_us + 5000)
    run.act("write 1 x 1")
    wait_half_way(run)
    yield (
        "A client, a program that uses the data, asks pi1 to write x=1. pi1 appends it as entry 3, "
        "at first only in memory. It sends the entry to the followers in an AppendEntries message, "
        "while it writes it to its own disk."
    )
    wait(run, lambda: all(state(run, node).log.last_index == 3 for node in FOLLOWERS))
    yield (
        "Each follower has checked that its entry 2 has the same term as that of pi1, and has "
        "appended entry 3. It does not answer yet: a power cut would erase the entry from its "
        "memory."
    )
    wait(run, lambda: all(state(run, node).durability.durable_index == 3 for node in FOLLOWERS))
    yield (
        "The followers have entry 3 on disk, so they answer. pi1 does not know it yet: its match "
        "index for each of them, the last entry that it knows to be there, is still 2. The grid "
        "also shows the next index, the first entry to send. The client waits."
    )
    wait_for_commit(run, [1], 3)
    yield (
        "Two answers have arrived. With its own disk, pi1 knows that 3 of 5 nodes have entry 3: "
        "a majority. It commits the entry and answers the client, without waiting for the others."
    )
    wait_for_commit(run, FOLLOWERS, 3)
    yield (
        "A heartbeat has told the followers that entry 3 is committed. Remember: a write is "
        "confirmed only when a majority has it on disk (Raft paper §5.3)."
    )


LESSON = Lesson(
    name="write",
    title="A write",
    summary="An entry goes from the leader's memory to a majority of the disks, and is committed.",
    setup=Setup(),
    script=script,
    task=Task(
        actions=(
            "Kill two followers, write to pi1, and press Play. When that write is committed, "
            "press Pause. Kill a third follower, write to pi1 again, and press Play."
        ),
        result=(
            "The first write is committed as entry 4, because 3 of 5 nodes are a majority. The "
            "second write becomes entry 5, but is not committed, and pi1 stops leading."
        ),
    ),
    explains={"match": 4},
    difference=(
        "In the paper, a heartbeat is an empty AppendEntries. In raftpi it is a message of its "
        "own, and the leader sends before its own disk has the entry (Raft thesis §10.2.1). In "
        "Figure 2, the next index advances with the answer. Here it does when an entry is sent, so "
        "that the leader can send more without waiting (Raft thesis §10.2.2)."
    ),
)
