"""The leader loses its power, and the others elect a new one (paper 5.2)."""

from collections.abc import Iterator

from playground.python.simulation.lessons.lesson import Lesson, Task
from playground.python.simulation.lessons.script import (
    elect_pi1,
    state,
    wait,
    wait_for_commit,
    wait_for_first_timer,
    wait_for_role,
    wait_half_way,
)
from playground.python.simulation.run import LiveRun, Setup
from raftpi.raft.ready import Role

VOTERS = (3, 4, 5)


def script(run: LiveRun) -> Iterator[str]:
    """Cut the power of pi1 at a moment when pi2 has the shortest timer."""
    elect_pi1(run)
    yield (
        "pi1 is the leader of term 2. It sends a heartbeat every 50 ms. Each one restarts the "
        "election timer of a follower, with a random timeout from 150 to 300 ms."
    )
    wait(run, run.in_flight)
    wait_for_first_timer(run, 2, VOTERS)
    run.act("power 1")
    yield (
        "pi1 loses its power. Nobody tells the followers. But no heartbeat comes any more, so "
        "their timers run down."
    )
    wait_for_role(run, 2, Role.PRE_CANDIDATE)
    wait_half_way(run)
    yield (
        "The timer of pi2 expires first. pi2 asks the others whether they would vote for it. "
        "This is the pre-vote: it changes no term, and pi2 is only a pre-candidate."
    )
    wait_for_role(run, 2, Role.CANDIDATE)
    yield (
        "The others say yes, because they too have not heard a leader for 150 ms. So pi2 becomes a "
        "candidate in term 3. It writes its own vote to disk, and then asks for their votes."
    )
    wait(run, lambda: all(state(run, node).current_term == 3 for node in VOTERS))
    yield (
        "pi3, pi4 and pi5 vote for pi2: they have not voted in term 3, and its log is as new as "
        "theirs. Each writes its vote to disk before it answers, so a restart cannot make it "
        "vote twice."
    )
    wait_for_role(run, 2, Role.LEADER)
    wait_half_way(run)
    yield (
        "3 of 5 votes, with its own, were enough: pi2 is the leader of term 3. It sends "
        "heartbeats, and appends entry 3, a no-op. A leader needs an entry of its own term to "
        "learn what is committed."
    )
    wait_for_commit(run, (2, *VOTERS), 3)
    yield (
        "All running nodes follow pi2. Remember: a node has one vote in each term, and a leader "
        "needs a majority, so a term has at most one leader (Raft paper §5.2)."
    )


LESSON = Lesson(
    name="election",
    title="An election in raftpi",
    summary="The leader loses its power, and the others elect a new one.",
    setup=Setup(seed=23),  # with this seed, pi2 has the shortest timer after two heartbeats
    script=script,
    task=Task(
        actions="Click pi1, and start it. Press Play, and watch its term.",
        result=(
            "pi1 starts as a follower in term 2. It hears pi2, moves to term 3, and gets entry 3. "
            "pi2 stays the leader."
        ),
    ),
    explains={"pre-vote": 3},
    difference=(
        "Figure 2 has no pre-vote: a node becomes a candidate at once. raftpi asks first (Raft "
        "thesis §9.6), and the other nodes refuse while they hear a leader."
    ),
)
