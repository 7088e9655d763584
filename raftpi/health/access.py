"""Whether all boards accept the same keys and tokens, with the same rights."""

from collections.abc import Iterable
from typing import NamedTuple

from raftpi.health.problem_kinds import Kind
from raftpi.status import NodeStatus

# The entries of `NodeStatus.access`, and what stands there instead of the digest of a valid file.
KEYS, RIGHTS, TOKENS = "keys", "rights", "tokens"
REMOVALS = "removals"  # it has no digest, and is there only while it is invalid
INVALID = "invalid"
RELOAD = "sudo systemctl reload raftpi"
_FILES = {
    KEYS: "trusted.toml",
    RIGHTS: "rights.toml",
    TOKENS: "token file",
    REMOVALS: "removed.txt",
}
_PROBLEM_KINDS = {KEYS: Kind.KEYS, RIGHTS: Kind.RIGHTS, TOKENS: Kind.TOKENS, REMOVALS: Kind.KEYS}


class AccessProblem(NamedTuple):
    """What is wrong with the keys, rights or tokens (`kind`), and what to do."""

    kind: Kind
    text: str
    remedy: str


def access_problems(statuses: Iterable[NodeStatus]) -> list[AccessProblem]:
    """Return in what these nodes differ, and which files they cannot use."""
    ordered = sorted(statuses, key=lambda status: status.id)
    problems = []
    for kind, file in _FILES.items():
        boards: dict[str, list[str]] = {}
        for status in ordered:
            if kind in status.access:
                boards.setdefault(status.access[kind], []).append(status.name)
        if invalid := boards.pop(INVALID, None):
            text = (
                f"the {file} of {', '.join(invalid)} is missing, invalid or unreadable, so "
                f"the {kind} there may differ from what you expect"
            )
            problems.append(
                AccessProblem(_PROBLEM_KINDS[kind], text, "see `journalctl -u raftpi` there")
            )
        if len(boards) > 1:
            # No group is called right: a key may have been removed on only one board so far.
            first, *others = (", ".join(names) for names in sorted(boards.values(), key=len))
            text = f"the {kind} on {first} differ from those on {' and on '.join(others)}"
            remedy = f"run `make boards`, or copy the right {file} to every board"
            if kind != TOKENS:
                remedy += f" and run `{RELOAD}` there"
            problems.append(AccessProblem(_PROBLEM_KINDS[kind], text, remedy))
    return problems
