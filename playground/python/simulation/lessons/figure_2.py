"""A follower whose timer expires replaces a leader that works (paper 5.2, figure 2)."""

from collections.abc import Iterator

from playground.python.simulation.lessons.lesson import Lesson, Task
from playground.python.simulation.lessons.script import (
    elect_pi1,
    state,
    wait,
    wait_for_commit,
    wait_for_role,
    wait_half_way,
)
from playground.python.simulation.run import LiveRun, Setup
from raftpi.raft.ready import Role

VOTERS = (1, 2, 4, 5)


def script(run: LiveRun) -> Iterator[str]:
    """Let the timer of pi3 expire while pi1 leads."""
    run.act("figure-2 on")
    elect_pi1(run)
    yield (
        "A computer can fail, so a cluster of five computers, the nodes pi1 to pi5, keeps the same "
        "data. They must agree on the order of all changes, or one would say that the heating is "
        "on, and another that it is off. So they elect a leader, which decides the order. The "
        "others are its followers. The rules for this are called Raft, and are in the Raft paper."
    )
    run.run_to(run.now_us + 500)
    yield (
        "Raft divides time into numbered terms, and each term has at most one leader. The nodes "
        "gave pi1 their vote, so pi1 leads term 2. It often sends a sign of life, the heartbeat. "
        "The ring around a follower is its election timer: how long it still waits for the next "
        "heartbeat."
    )
    run.run_to(run.now_us + 250)
    yield (
        "Each node lists the changes in its log, a row of the grid. Each entry has a number, its "
        "index, above its column. The large number in it is its term. Entry 1 (config) names the "
        "members: the nodes that belong to the cluster. Entry 2 (no-op) is empty."
    )
    run.run_to(run.now_us + 125)
    yield (
        "A new entry is at first only in memory, where a power cut would erase it. So a node "
        "writes it to disk, and waits until it is there: this is a sync. An entry is committed, "
        "and so final, when more than half of the nodes, a majority or quorum, have it on disk."
    )
    run.run_to(run.now_us + 125)
    run.act("timeout 3")
    yield (
        "We let the timer of pi3 expire, as if no heartbeat had come. pi3 becomes a candidate, a "
        "node that wants to lead: it begins term 3, and votes for itself."
    )
    wait(run, run.in_flight)
    wait_half_way(run)
    yield (
        "pi3 asks all others for their vote. This message, the RequestVote, has its term and the "
        "end of its log. It needs a majority: 3 of 5 votes."
    )
    wait(run, lambda: all(state(run, node).current_term == 3 for node in VOTERS))
    yield (
        "A node that sees a newer term becomes a follower in it, even the leader pi1. All vote for "
        "pi3: they have not voted in term 3, and its log is as new as theirs. They are yellow, "
        "because they know no leader yet."
    )
    wait_for_role(run, 3, Role.LEADER)
    wait_half_way(run)
    yield (
        "pi3 has a majority, so it is the leader of term 3. It sends heartbeats at once, so that "
        "no other timer expires. It also appends the no-op that begins its term (Raft paper §8)."
    )
    wait_for_commit(run, (3, *VOTERS), 3)
    yield (
        "All follow pi3. Remember: a newer term ends the older one, and a majority of the votes "
        "makes a leader. These rules are listed in Figure 2 (Raft paper §5.2). The nodes run "
        "raftpi, a program for boards: small computers like the Raspberry Pi."
    )


LESSON = Lesson(
    name="figure-2",
    title="An election as in the paper",
    summary="The timer of a follower expires, and it becomes the leader, by the rules of Figure 2.",
    setup=Setup(),
    script=script,
    task=Task(
        actions="Choose the next leader: click a follower, let its timer expire, and press Play.",
        result="The node that you chose becomes the leader of term 4, and all others follow it.",
    ),
    introduced=("nodes", "terms", "logs", "commits"),
    explains={"figure-2": 9},
    difference=(
        "This lesson has the elections of Figure 2. On boards, pi1 would stay the leader: a node "
        "that hears a leader gives no vote (Raft paper §6)."
    ),
)
