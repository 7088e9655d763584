"""Words for an outage that anybody can read. The client's own errors are for administrators."""

from raftpi.errors import Unavailable

NO_ANSWER = "the cluster does not answer."
_BY_MISSING = {
    "connection": NO_ANSWER,
    "quorum": "the cluster has no quorum: too few of its nodes can reach each other.",
}


def outage_summary(error: Exception) -> str:
    """Return a sentence without addresses if the error reports an outage, and otherwise ""."""
    return _BY_MISSING.get(error.missing, "") if isinstance(error, Unavailable) else ""
