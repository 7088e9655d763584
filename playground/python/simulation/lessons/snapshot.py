"""The log is compacted, so a follower that was off needs a snapshot (paper 7)."""

from collections.abc import Iterator

from playground.python.simulation.lessons.lesson import Lesson, Task
from playground.python.simulation.lessons.script import (
    commit_write,
    elect_pi1,
    progress,
    state,
    wait,
    wait_for_commit,
)
from playground.python.simulation.run import SYNC_US, LiveRun, Setup
from raftpi.raft.state import Limits


def script(run: LiveRun) -> Iterator[str]:
    """Write while pi3 is off, until the others have a snapshot. Then start pi3."""
    elect_pi1(run)
    run.act("power 3")
    # A leader puts off its snapshot for a follower that lags, until it has been silent this long.
    run.run_to(run.now_us + state(run, 1).timing.election_max_us)
    for value in (1, 2, 3):
        commit_write(run, 1, "x", value)
    wait_for_commit(run, (1, 2), 5)
    yield (
        "pi3 is off, and has missed three writes of x. A log cannot grow for ever. In this lesson, "
        "a node saves its data as a snapshot after every 6 committed entries."
    )
    run.run_to(run.now_us + 5000)
    commit_write(run, 1, "y", 1)
    yield (
        "The leader pi1 has committed entry 6, so it writes a snapshot to its disk. A snapshot "
        "has the result of the entries: x=3 and y=1, and the list of members. It also has the "
        "index and term of its last entry."
    )
    wait(run, lambda: all(state(run, node).log.snapshot_index == 6 for node in (1, 2)))
    run.run_to(run.now_us + SYNC_US)  # a restart uses a snapshot once the log on disk names it
    yield (
        "pi1 and pi2 have each made their own snapshot. Once it was on disk, they removed the "
        "entries 1 to 6 from their logs."
    )
    run.run_to(run.now_us + 5000)
    commit_write(run, 1, "z", 1)
    run.act("start 3")
    yield (
        "The log goes on after the snapshot, with z=1 as entry 7. pi3 starts again. It needs "
        "entry 3 next, but the leader no longer has that entry."
    )
    wait(run, lambda: any(message["kind"] == "InstallSnapshot" for message in run.in_flight()))
    yield (
        "pi1 has learned that the log of pi3 ends at index 2. It cannot send entry 3, so it sends "
        "its snapshot in an InstallSnapshot message."
    )
    wait(run, lambda: state(run, 3).durability.durable_index == 6)
    yield (
        "pi3 has written the snapshot to its disk, and has discarded its old log. It now has x=3 "
        "and y=1, without the entries 3 to 6."
    )
    wait(run, lambda: progress(run, 1, 3).match_index == 7)
    yield (
        "pi3 has got entry 7 with a normal AppendEntries. Remember: a snapshot replaces committed "
        "entries, and is sent only if a follower needs one of them (Raft paper §7)."
    )


LESSON = Lesson(
    name="snapshot",
    title="A snapshot",
    summary="The log is compacted. A follower that was off gets a snapshot in place of entries.",
    # On boards, a node keeps the last entries of a snapshot for followers that lag a little.
    setup=Setup(node_count=3, limits=Limits(trailing_count=0), snapshot_entry_count=6),
    script=script,
    task=Task(
        step=1,
        actions="No node has a snapshot yet. Start pi3, and press Play.",
        result="pi3 gets the entries 3 to 5 from the log of pi1. No snapshot is sent.",
    ),
    explains={"snapshot": 1},
    difference=(
        "In the paper, a node deletes all entries that its snapshot covers, as here. On boards, "
        "raftpi keeps the last ones for followers that lag a little."
    ),
)
