"""The answers of a guard. Only "safe" lets a step go on.

A guard is the check before a step that can lose data, split the cluster or give access. A guard
that finds its step unsafe raises Refused itself. A board that does not answer may still run, so a
check that could not be made stops the step too.
"""

from enum import Enum
from typing import NamedTuple

from raftpi.errors import Refused


class Safety(Enum):
    """What a guard has found. A check that could not be made is `CANNOT_TELL`."""

    SAFE = "safe"
    CANNOT_TELL = "cannot tell"


class Verdict(NamedTuple):
    """An answer. Unless it is safe, `reason` says why and `way_on` what the owner can do."""

    safety: Safety
    reason: str = ""
    way_on: str = ""

    def __bool__(self) -> bool:
        """Return whether the step is safe. As a plain tuple, each verdict would be true."""
        return self.safety is Safety.SAFE


SAFE = Verdict(Safety.SAFE)


def cannot_tell(reason: str, way_on: str) -> Verdict:
    """Return that the check could not be made. `reason` continues the words "cannot tell"."""
    return Verdict(Safety.CANNOT_TELL, f"cannot tell {reason}", way_on)


def require_safe(*verdicts: Verdict) -> None:
    """Raise Refused with all reasons and ways on, unless each verdict is safe."""
    if stopping := [verdict for verdict in verdicts if not verdict]:
        reasons = "; ".join(dict.fromkeys(verdict.reason for verdict in stopping))
        ways = ". ".join(dict.fromkeys(verdict.way_on for verdict in stopping))
        raise Refused(f"{reasons}. Nothing was changed. {ways}")
