"""Two candidates share the votes, and random timeouts end the tie (paper 5.2)."""

from collections.abc import Iterator

from playground.python.simulation.lessons.lesson import Lesson, Task
from playground.python.simulation.lessons.script import state, wait, wait_for_commit, wait_half_way
from playground.python.simulation.run import DELAY_MAX_US, DELAY_MIN_US, LiveRun, Setup

RUNNING = (1, 2, 3, 4)
# With this delay, the request of pi2 arrives after that of pi1 with every seed.
LATER_US = DELAY_MAX_US - DELAY_MIN_US + 1000


def script(run: LiveRun) -> Iterator[str]:
    """Let pi3 vote for pi1, and pi4 for pi2. Then leave the cluster alone."""
    run.act("power 5")
    run.act("pre-vote off")
    yield (
        "There is no leader yet, and pi5 is off. A candidate still needs 3 of 5 votes. This lesson "
        "shows what happens when two nodes want to lead at once. Pre-vote would usually let one of "
        "them go first, so it is switched off here."
    )
    run.run_to(run.now_us + 20_000)
    run.act("timeout 1")
    run.run_to(run.now_us + LATER_US)
    run.act("timeout 2")
    yield (
        "We let the timers of pi1 and pi2 expire almost together. Both become candidates in "
        "term 2, and each votes for itself."
    )
    wait(run, run.in_flight)
    (request,) = [message for message in run.in_flight() if message["to"] == 4]
    wait_half_way(run)
    run.act(f"drop {request['id']}")
    wait(run, lambda: state(run, 3).voted_for and state(run, 4).voted_for)
    yield (
        "pi3 gets the request of pi1 first, and votes for pi1. The request of pi1 to pi4 was "
        "lost, so pi4 votes for pi2."
    )
    wait(run, lambda: len(state(run, 1).votes) == 3 and len(state(run, 2).votes) == 4)
    yield (
        "Each candidate has 2 votes and needs 3. The other nodes refuse, because a node has only "
        "one vote in each term. Term 2 gets no leader, and all wait for their timers."
    )
    wait(run, lambda: any(state(run, node).current_term == 3 for node in RUNNING))
    (first,) = [node for node in RUNNING if state(run, node).current_term == 3]
    yield (
        f"The timeouts are random, so this time one node is first. pi{first} becomes a candidate "
        "in term 3. In a new term, every node can vote again."
    )
    wait(run, lambda: run.cluster.leader() == first and state(run, first).current_term == 3)
    wait_for_commit(run, [first], 2)
    yield (
        f"pi{first} is the leader of term 3. Remember: a split vote only costs time, and random "
        "timeouts make a second one unlikely (Raft paper §5.2)."
    )


LESSON = Lesson(
    name="split-vote",
    title="A split vote",
    summary="Two candidates get two votes each. Random timeouts decide the next term.",
    setup=Setup(seed=1),  # with some seeds, term 3 has two candidates as well
    script=script,
    task=Task(
        step=4,
        actions=(
            "Each candidate has 2 votes. In the lesson, the timer of pi3 expired next. Let the "
            "timer of another running node expire, and press Play."
        ),
        result="The node that you chose becomes the leader of term 3.",
    ),
    difference=(
        "In Figure 2, a candidate without a majority waits for its timer. raftpi gives up when a "
        "majority has refused, and boards always use pre-vote."
    ),
)
