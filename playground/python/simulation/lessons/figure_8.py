"""An entry on a majority of the disks is overwritten (paper 5.4.2, figure 8)."""

from collections.abc import Collection, Iterator

from playground.python.simulation.lessons.lesson import Lesson, Task
from playground.python.simulation.lessons.script import (
    elect,
    elect_pi1,
    progress,
    state,
    wait,
    wait_for_commit,
)
from playground.python.simulation.run import DELAY_MIN_US, LiveRun, Setup
from raftpi.raft.state import Limits

NODES = (1, 2, 3, 4, 5)


def script(run: LiveRun) -> Iterator[str]:
    """Go through (a) to (d) of the figure. Its entry 2 is entry 3 here."""
    elect_pi1(run)
    run.act("write 1 x 1")
    _drop_halfway(run, 1, (3, 4, 5))
    wait(run, lambda: progress(run, 1, 2).match_index == 3)
    yield (
        "(a) pi1 is the leader of term 2, and has appended x=1 as entry 3, which is index 2 in "
        "the figure. Only pi2 has received it. 2 of 5 disks are no majority, so it is not "
        "committed."
    )
    run.run_to(run.now_us + 2000)
    run.act("power 1")
    yield (
        "pi1 loses its power. pi3, pi4 and pi5 do not have x=1. They are a majority, so they can "
        "elect a leader without this entry."
    )
    elect(run, 5)
    yield (
        "(b) pi5 is the leader of term 3, with the votes of pi3 and pi4. pi2 has refused, because "
        "its log is longer and ends with the same term. pi5 appends another entry 3: the no-op "
        "that begins its term."
    )
    _drop_halfway(run, 5, (1, 2, 3, 4))
    wait(run, lambda: state(run, 5).durability.durable_index == 3)
    run.act("power 5")
    run.act("start 1")
    yield (
        "The messages of pi5 are lost, and it loses its power. Its entry 3 from term 3 is only on "
        "its own disk. pi1 starts again with x=1, but without its commit index, the last entry "
        "that it knew to be committed."
    )
    elect(run, 1)
    _drop_halfway(run, 1, [4])
    yield (
        "pi1 is the leader of term 4, and has appended its no-op as entry 4. Its message to pi4 "
        "is lost. pi3 lacks x=1, so it must get this entry before the no-op."
    )
    wait(run, lambda: progress(run, 1, 2).match_index == 4 and progress(run, 1, 3).match_index == 3)
    yield (
        "(c) x=1 is on the disks of pi1, pi2 and pi3, and the match indexes tell pi1 so. That is "
        "a majority, but pi1 does not commit it. x=1 is from term 2, and the entry from term 4 is "
        "on only two disks."
    )
    _drop_halfway(run, 1, [3])
    run.act("power 1")
    run.act("start 5")
    yield (
        "The no-op for pi3 is lost, pi1 loses its power, and pi5 starts again. The log of pi5 "
        "ends with term 3, and those of pi3 and pi4 with term 2. So its log is newer, and they "
        "can vote for it."
    )
    elect(run, 5)
    run.act("start 1")
    yield (
        "pi5 is the leader of term 5, although three disks have x=1 and its own does not. pi1 "
        "starts again. A leader makes all logs equal to its own."
    )
    wait(run, lambda: all(state(run, node).log.term_at(3) == 3 for node in NODES))
    yield (
        "(d) Entry 3 of pi5 has replaced x=1 in all logs. If pi1 had committed x=1 in (c), a "
        "committed write would now be lost."
    )
    wait_for_commit(run, NODES, 4)
    yield (
        "Remember: an entry from an earlier term is committed only with one from the leader's own "
        "term (Raft paper §5.4.2)."
    )


def _drop_halfway(run: LiveRun, sender: int, receivers: Collection[int]) -> None:
    """Let the messages that were just sent to these nodes get about halfway, and drop them."""
    run.run_to(run.now_us + DELAY_MIN_US // 2)
    for message in run.in_flight():
        if message["from"] == sender and message["to"] in receivers:
            run.act(f"drop {message['id']}")


LESSON = Lesson(
    name="figure-8",
    title="Figure 8 of the paper",
    summary="An entry is on a majority of the disks, but is not committed. Then it is overwritten.",
    # One entry in each message, so that x=1 can arrive without the no-op after it. Other seeds
    # work too, but with this one no other timer expires during the elections.
    setup=Setup(seed=125, limits=Limits(append_bytes=1)),
    script=script,
    task=Task(
        step=6,
        actions=(
            "This is (c) again, and you make (e) of the figure. Cut the power of pi1, start pi5, "
            "and press Play."
        ),
        result=(
            "The no-op of term 4 reaches pi3, so pi5 cannot win. pi2 or pi3 becomes the leader, "
            "and x=1 is committed on all running nodes."
        ),
    ),
    difference=(
        "The figure has no no-ops and no pre-votes. raftpi has both, and it would send x=1 "
        "together with the no-op; here a message has one entry."
    ),
)
