"""A follower is unplugged and returns, first with pre-vote and then without (thesis 9.6)."""

from collections.abc import Iterator

from playground.python.simulation.lessons.lesson import Lesson, Task
from playground.python.simulation.lessons.script import (
    elect_pi1,
    state,
    wait,
    wait_for_commit,
    wait_for_role,
)
from playground.python.simulation.run import LiveRun, Setup
from raftpi.raft.ready import Role


def script(run: LiveRun) -> Iterator[str]:
    """Unplug pi3 twice, each time until its timer has expired twice."""
    elect_pi1(run)
    run.act("unplug 3")
    yield (
        "pi3 is unplugged, so it gets no heartbeats, and its timer runs down. pi1, the leader of "
        "term 2, still has a majority with pi2."
    )
    asked_count = state(run, 3).pre_vote_count
    wait(run, lambda: state(run, 3).pre_vote_count == asked_count + 2)
    yield (
        "The timer of pi3 has expired twice. Each time, pi3 only asked whether the others would "
        "vote for it: a pre-vote. Nobody answered, so it stays in term 2."
    )
    run.run_to(run.now_us + 10_000)
    run.act("plug 3")
    wait_for_role(run, 3, Role.FOLLOWER)
    yield (
        "pi3 is plugged in again, gets a heartbeat, and follows pi1. The leader and the term are "
        "the same as before."
    )
    wait(run, lambda: not run.in_flight())
    run.act("pre-vote off")
    run.act("unplug 3")
    yield "Now the same without pre-vote. pi3 is unplugged again."
    wait(run, lambda: state(run, 3).current_term == 4)
    yield (
        "The timer of pi3 has expired twice. Each time, pi3 started an election in a new term, "
        "which it could not win. It is in term 4, and the others are in term 2."
    )
    run.run_to(run.now_us + 10_000)
    run.act("plug 3")
    wait_for_role(run, 1, Role.FOLLOWER)
    yield (
        "pi3 is plugged in again, and has answered a heartbeat with term 4. A leader that gets "
        "an answer from a newer term must step down. pi1 worked well, but now the cluster has no "
        "leader."
    )
    wait(run, run.cluster.leader)
    leader = run.cluster.leader()
    wait_for_commit(run, (1, 2, 3), 3)
    yield (
        f"After a needless election, pi{leader} leads term {state(run, leader).current_term}. "
        "Remember: with pre-vote, a node starts an election only if a majority would vote for it "
        "(Raft thesis §9.6)."
    )


LESSON = Lesson(
    name="pre-vote",
    title="Pre-vote",
    summary="A follower is unplugged and returns. Without pre-vote, the leader must step down.",
    setup=Setup(node_count=3, seed=4),  # with this seed, the timeouts are short
    script=script,
    task=Task(
        actions=(
            "Switch “Pre-vote” on, below the logs. Let the timer of a follower expire, and press "
            "Play."
        ),
        result="Both other nodes refuse the pre-vote. The leader and the term stay the same.",
    ),
    difference=(
        "The paper has no pre-vote. Even without it, raftpi differs from Figure 2: a node that "
        "hears a leader ignores candidates (Raft paper §6)."
    ),
)
