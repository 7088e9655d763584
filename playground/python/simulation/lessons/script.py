"""What the scripts of the lessons have in common: conditions to wait for, and a first leader."""

from collections.abc import Callable, Collection

from playground.python.simulation.run import DELAY_MIN_US, LiveRun
from raftpi.raft.ready import Role
from raftpi.raft.state import Progress, ReplicaState

# A node with this head start has the votes of the others before their timers expire.
HEAD_START_US = 50_000


def state(run: LiveRun, node: int) -> ReplicaState:
    """Return the state of a node that runs."""
    return run.cluster.node(node).raft.state


def wait(run: LiveRun, condition: Callable[[], object]) -> None:
    """Run until the condition holds. Raise RuntimeError if it does not in ten seconds."""
    if not run.run_until(condition):
        raise RuntimeError(f"what the lesson waits for has not happened at {run.now_us} us")


def wait_for_role(run: LiveRun, node: int, role: Role) -> None:
    """Run until the node has this role."""
    wait(run, lambda: state(run, node).role is role)


def wait_for_commit(run: LiveRun, nodes: Collection[int], index: int) -> None:
    """Run until all these nodes know that the entry with this index is committed."""
    wait(run, lambda: all(state(run, node).commit_index >= index for node in nodes))


def wait_for_first_timer(run: LiveRun, first: int, others: Collection[int]) -> None:
    """Run until `first` would soon win an election against `others`, if the heartbeats ended now.

    Each heartbeat restarts the timers with random timeouts, so this happens with every seed.
    """

    def has_head_start() -> bool:
        own_us, *others_us = [state(run, node).timers.election_us or 0 for node in (first, *others)]
        is_soon = own_us < run.now_us + state(run, first).timing.election_min_us
        return is_soon and own_us + HEAD_START_US < min(others_us) and not run.in_flight()

    wait(run, has_head_start)


def wait_half_way(run: LiveRun) -> None:
    """Run until the messages that were just sent are about half way, where they hide no node."""
    run.run_to(run.now_us + DELAY_MIN_US // 2)


def elect_pi1(run: LiveRun) -> None:
    """In a new run, make pi1 the leader of term 2, and commit its no-op (entry 2) on all nodes."""
    run.act("timeout 1")
    wait_for_commit(run, range(1, run.setup.node_count + 1), 2)
    wait(run, lambda: not run.in_flight())


def elect(run: LiveRun, node: int) -> None:
    """Make this node the next leader, after the last one has stopped. Its log must allow that.

    Its timer expires so that its pre-vote arrives when nobody believes in the last leader any more.
    The pre-votes of others are dropped.
    """
    own = state(run, node)
    for _ in range(1000):
        if run.run_until(lambda: own.role is Role.LEADER, 1000):
            return
        for message in run.in_flight():
            if message["kind"] == "RequestPreVote" and message["from"] != node:
                run.act(f"drop {message['id']}")
        # Nodes with a newer term refuse in any case, and so tell this node the term.
        states = [one.raft.state for one in run.cluster.live()]
        heard = [one for one in states if one.leader_id and one.current_term == own.current_term]
        latest_us = run.now_us + DELAY_MIN_US - own.timing.election_min_us
        is_early = any(one.timers.leader_contact_us > latest_us for one in heard)
        is_busy = own.role is Role.CANDIDATE or own.durability.durable_hard_state != own.hard_state
        if not (is_early or is_busy or run.in_flight()):
            run.act(f"timeout {node}")
    raise RuntimeError(f"pi{node} is not elected in a second")


def commit_write(run: LiveRun, leader: int, key: str, value: int) -> None:
    """Write, and run until the leader has committed it."""
    index = state(run, leader).log.last_index + 1
    run.act(f"write {leader} {key} {value}")
    wait_for_commit(run, [leader], index)


def progress(run: LiveRun, leader: int, follower: int) -> Progress:
    """Return what the leader knows about a follower, which must run."""
    return state(run, leader).leadership.progress[state(run, follower).replica_id]
