"""A leader repairs a log that lacks entries, and one that has conflicting ones (paper 5.3)."""

from collections.abc import Iterator

from playground.python.simulation.lessons.lesson import Lesson, Task
from playground.python.simulation.lessons.script import (
    commit_write,
    elect,
    elect_pi1,
    progress,
    state,
    wait,
    wait_for_commit,
)
from playground.python.simulation.run import LiveRun, Setup


def script(run: LiveRun) -> Iterator[str]:
    """Start pi5 and then pi1, which have both missed two terms."""
    _prepare(run)
    yield (
        "pi3 is the leader of term 4, and two nodes are off. pi5 lacks the entries 3 to 6. pi1 "
        "has other entries 4 to 6, which it appended as the leader of term 2 but could not send."
    )
    run.run_to(run.now_us + 5000)
    run.act("start 5")
    wait(run, lambda: _is_under_way(run, "AppendEntries", 3, 5))
    yield (
        "pi5 runs again. pi3 guesses that the next index, the first entry to send, is 6: the index "
        "after its own log when it was elected. So its AppendEntries asks pi5 to check the entry "
        "before: index 5, term 3."
    )
    wait(run, lambda: progress(run, 3, 5).next_index == 3)
    yield (
        "pi5 has refused, because its log ends at index 2. So pi3 lowers the next index of pi5 "
        "from 6 to 3, and sends the entries 3 to 6."
    )
    wait(run, lambda: progress(run, 3, 5).match_index == 6)
    run.act("start 1")
    yield (
        "Entry 2 was the same in both logs, so pi5 has appended the others, and its match index "
        "is 6. Now pi1 starts. Its log is as long as that of the leader, but not the same."
    )
    wait(run, lambda: _is_under_way(run, "AppendEntriesResponse", 1, 3))
    yield (
        "pi1 refuses the same check: its entry 5 is from term 2, not from term 3. Its answer "
        "names term 2, so that pi3 need not go back one index at a time."
    )
    wait(run, lambda: progress(run, 3, 1).next_index == 4)
    yield (
        "In the log of pi3, term 2 ends at index 3. So pi3 lowers the next index of pi1 from 6 "
        "to 4, and sends the entries 4 to 6."
    )
    wait(run, lambda: state(run, 1).log.last_term == 4)
    yield (
        "Entry 3 is the same in both logs, but entry 4 has another term. So pi1 deletes its "
        "entries 4 to 6, and appends those of pi3. The deleted entries were never committed."
    )
    wait(run, lambda: progress(run, 3, 1).match_index == 6)
    yield (
        "All logs are equal. Remember: the leader goes back to the last entry that both logs "
        "share, and replaces the rest; it never deletes its own entries (Raft paper §5.3)."
    )


def _prepare(run: LiveRun) -> None:
    """Make the logs differ. A new leader's first next index is the one after its own log.

    So the next index must go back only after a second election.
    """
    elect_pi1(run)
    run.act("power 5")
    commit_write(run, 1, "a", 1)
    run.act("unplug 1")
    for value in (1, 2, 3):
        run.act(f"write 1 x {value}")
    wait(run, lambda: state(run, 1).durability.durable_index == 6)
    run.act("power 1")
    run.act("plug 1")
    elect(run, 2)
    commit_write(run, 2, "b", 1)
    run.act("power 2")
    run.act("start 2")
    elect(run, 3)
    wait_for_commit(run, (2, 3, 4), 6)
    wait(run, lambda: not run.in_flight())


def _is_under_way(run: LiveRun, kind: str, sender: int, receiver: int) -> bool:
    return (kind, sender, receiver) in [(m["kind"], m["from"], m["to"]) for m in run.in_flight()]


LESSON = Lesson(
    name="log-repair",
    title="The repair of a log",
    summary="One follower lacks entries, and one has wrong ones. The leader repairs both logs.",
    setup=Setup(),
    script=script,
    task=Task(
        actions=(
            "Pull the cable of pi3, write to it, and press Play. When another node leads, plug the "
            "cable in."
        ),
        result=(
            "Only pi3 has your write, as entry 7. The no-op of the new leader replaces it, and all "
            "logs are equal again."
        ),
    ),
    difference=(
        "In Figure 2, the leader goes back one index after each refusal. raftpi skips a whole "
        "term, or all that the follower lacks (Raft paper §5.3, at the end)."
    ),
)
