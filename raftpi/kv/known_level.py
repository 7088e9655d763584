"""The refusal of data whose feature level this version does not know."""

from raftpi.coordination import FEATURE_LEVEL
from raftpi.errors import NewerVersion


def check_level(level: int) -> None:
    """Raise NewerVersion if this version does not know the feature level."""
    if level > FEATURE_LEVEL:
        raise NewerVersion(
            f"the cluster has changed to feature level {level}, but this version of raftpi knows "
            f"only level {FEATURE_LEVEL}: install a newer one. The data is not damaged"
        )
