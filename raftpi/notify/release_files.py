"""The daily check of the program's own files, which a daemon that runs does not read again."""

import hashlib
import os
from dataclasses import dataclass
from pathlib import Path

from raftpi.health.problem import Problem
from raftpi.health.problem_kinds import Kind
from raftpi.notify.schedule import DAY_S

# The playbook writes it beside the package, in the format of sha256sum(1).
CHECKSUMS = Path(__file__).parents[2] / "SHA256SUMS"


@dataclass(slots=True, kw_only=True)
class ReleaseFiles:
    """`due_s` is the uptime of the next check. Damage is checked each time, to see its end."""

    due_s: float = 0

    def problems(self, name: str, uptime_s: float) -> list[Problem]:
        """Check the files if that is due. `name` is that of this board."""
        if uptime_s < self.due_s:
            return []
        if damaged := _first_damaged():
            reason = f"a file of raftpi is damaged on {name}, so it may not start again ({damaged})"
            remedy = "run `make boards`. If this happens again, replace the disk"
            return [Problem(Kind.RELEASE_DAMAGED.id(name), reason, remedy)]
        self.due_s = uptime_s + DAY_S
        return []


def _first_damaged() -> Path | None:
    path = CHECKSUMS
    try:
        for line in CHECKSUMS.read_text().splitlines() if CHECKSUMS.exists() else ():
            digest, _, name = line.partition("  ")
            path = CHECKSUMS.parent / name
            with path.open("rb") as file:
                # The next boot reads the disk, and not the copy in memory.
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                if hashlib.sha256(file.read()).hexdigest() != digest:
                    return path
    except OSError:
        return path
    except ValueError:
        return CHECKSUMS
    return None
