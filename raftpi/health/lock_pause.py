"""Services and jobs that wait in the pause of locks, after a restore or a recovery."""

from math import ceil

from raftpi.health.problem_kinds import Kind
from raftpi.status import ProblemStatus
from raftpi.system.durations import shown_duration

# The value of every lock in the pause. It equals `raftpi.kv.leases.UNKNOWN_HOLDER`.
PAUSE_HOLDER = b"perhaps a program from before the recovery"
END_PAUSE = "if all programs of the old cluster are stopped, run `raftpi locks --end-pause`"


def waiting_text(name: str, left_s: float | None) -> str:
    """Return that a service or job waits. `left_s` is the rest of the pause, if that is known."""
    text = f"{name} runs on no board, and waits for the pause of locks to end"
    return text if left_s is None else f"{text} in {shown_pause(left_s)}"


def shown_pause(left_s: float) -> str:
    """Return the rest of the pause, in whole seconds or a larger unit."""
    return shown_duration(ceil(left_s) * 1_000_000)


def waiting_problem(name: str, left_us: int) -> ProblemStatus:
    """Return the problem of a service or job that has requested its lock in the pause."""
    return ProblemStatus(
        id=Kind.SERVICE_WAITS.id(name),
        reason=waiting_text(name, left_us / 1e6),
        remedy=f"wait, or {END_PAUSE}",
    )
