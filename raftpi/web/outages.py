"""Words for an outage that anybody can read. The client's own errors are for administrators."""

from raftpi.errors import Timeout, Unavailable

NO_ANSWER = "the cluster does not answer."
_BY_MISSING = {
    "connection": NO_ANSWER,
    "quorum": "the cluster has no quorum: too few of its nodes can reach each other.",
}


def outage_summary(error: Exception) -> str:
    """Return a sentence without addresses if the error reports an outage, and otherwise ""."""
    if isinstance(error, Unavailable) and error.missing in _BY_MISSING:
        return _BY_MISSING[error.missing]
    # The other reasons, such as a full disk, are plain already, unless they name an address.
    return NO_ANSWER if isinstance(error, Unavailable | Timeout) and "://" in str(error) else ""
