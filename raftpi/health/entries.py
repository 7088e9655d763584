"""Whether all boards have the same services and jobs in one-board.toml."""

from collections.abc import Iterable

from raftpi.health.majority import outside_majority
from raftpi.health.problem import Problem
from raftpi.health.problem_kinds import Kind
from raftpi.status import NodeStatus
from raftpi.system.wording import join_names

# What stands in `ReportStatus.entries_digest` if a board has no entries.
NO_ENTRIES = "none"
REMEDY = (
    "run `make boards`, or `sudo raftpi one-board apply` with the same file on every board, and "
    "wait two minutes for the next check"
)


def differing_entries(statuses: Iterable[NodeStatus]) -> list[Problem]:
    """Return a problem for each board whose entries are not those of a majority.

    Only the boards that report their entries count.
    """
    digests = {
        status.name: status.report.entries_digest
        for status in sorted(statuses, key=lambda status: status.id)
        # Without a timer, nothing would replace the report of a single run by hand.
        if status.report.entries_digest is not None and status.report.written_us_ago >= 0
    }
    problems = []
    for name, others in outside_majority(digests).items():
        if digests[name] == NO_ENTRIES:
            reason = f"{name} has no services or jobs, unlike {join_names(others)}"
        else:
            reason = (
                f"the services and jobs in one-board.toml on {name} differ from those on "
                f"{join_names(others)}"
            )
        reason += ", so a service or job could run twice"
        problems.append(Problem(Kind.ENTRIES_DIFFER.id(name), reason, REMEDY))
    return problems
