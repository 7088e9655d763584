"""A leader that reaches only a minority commits nothing (paper 5.3, thesis 6.2)."""

from collections.abc import Iterator
from itertools import product

from playground.python.simulation.lessons.lesson import Lesson, Task
from playground.python.simulation.lessons.script import (
    elect_pi1,
    progress,
    state,
    wait,
    wait_for_commit,
    wait_for_first_timer,
    wait_for_role,
    wait_half_way,
)
from playground.python.simulation.run import LiveRun, Setup
from raftpi.raft.ready import Role

MINORITY, MAJORITY = (1, 2), (3, 4, 5)


def script(run: LiveRun) -> Iterator[str]:
    """Split the network, write on both sides, and repair it."""
    elect_pi1(run)
    wait_for_first_timer(run, 3, (4, 5))
    for one, other in product(MINORITY, MAJORITY):
        run.act(f"cut {one} {other}")
    yield (
        "The network is split: pi1 and pi2 cannot reach pi3, pi4 and pi5. pi1 is the leader of "
        "term 2, and has not noticed it yet."
    )
    run.run_to(run.now_us + 10_000)
    run.act("write 1 x 1")
    wait(run, lambda: progress(run, 1, 2).match_index == 3)
    yield (
        "A client has asked pi1 to write x=1. pi1 and pi2 have it on disk as entry 3. But 2 of 5 "
        "are no majority, so it is not committed, and the client waits."
    )
    wait_for_role(run, 3, Role.LEADER)
    wait_half_way(run)
    yield (
        "pi3, pi4 and pi5 got no heartbeats, and have elected pi3. Now two nodes believe that "
        "they lead: pi1 in term 2, and pi3 in term 3."
    )
    run.run_to(run.now_us + 10_000)
    run.act("write 3 x 2")
    wait_for_commit(run, [3], 4)
    yield (
        "Another client has asked pi3 to write x=2. pi3 reaches a majority, so it commits its "
        "no-op as entry 3, and x=2 as entry 4. pi1 still cannot commit."
    )
    wait_for_role(run, 1, Role.FOLLOWER)
    yield (
        "pi1 has not heard a majority for 300 ms, so it steps down (Raft thesis §6.2). It tells "
        "its client that x=1 may be committed or not: pi1 cannot know what the others have."
    )
    run.run_to(run.now_us + 10_000)
    for one, other in product(MINORITY, MAJORITY):
        run.act(f"join {one} {other}")
    wait(run, lambda: all(state(run, node).current_term == 3 for node in MINORITY))
    yield (
        "The network is repaired. pi1 and pi2 see the newer term 3, and follow pi3. Their entry 3 "
        "is from term 2, and that of pi3 is from term 3, so theirs must be replaced."
    )
    wait(run, lambda: all(state(run, node).durability.durable_index == 4 for node in MINORITY))
    yield (
        "All logs are equal, and x=1 is gone; it was never confirmed. Remember: only a leader with "
        "a majority can commit (Raft paper §5.3)."
    )


LESSON = Lesson(
    name="minority",
    title="A leader in the minority",
    summary="The network is split. Two nodes believe that they lead, but only one can commit.",
    setup=Setup(seed=4),  # with this seed, the preparation is short
    script=script,
    task=Task(
        step=2,
        actions=(
            "x=1 is on only two disks. Click the link between pi1 and pi4, repair it, and press "
            "Play."
        ),
        result=(
            "pi4 gets x=1, so 3 of 5 nodes have it, and pi1 commits it as entry 3. pi1 stays the "
            "leader of term 2."
        ),
    ),
    difference=(
        "In the paper, pi1 would lead until it sees a newer term. In raftpi it steps down without "
        "a majority, and the election begins with a pre-vote."
    ),
)
