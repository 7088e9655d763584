"""The size of the history, of a revert, and of an answer over HTTP.

They are tried in tests/unit/kv/test_history.py and tests/unit/client/core/history/test_history.py.
"""

from raftpi.coordination import TRANSACTION_COUNT
from raftpi.kv.history import DEPTH_COUNT, USUAL_LIMITS
from raftpi.web.history_api import LIMIT_BYTES, LIMIT_COUNT

SIZE_MIB = (USUAL_LIMITS.created_bytes + USUAL_LIMITS.chains_bytes) / 2**20
TABLE = {
    "[history](HISTORY.md)": f"{DEPTH_COUNT} changes of each key; {SIZE_MIB:g} MiB",
    "revert": f"{TRANSACTION_COUNT // 2} keys; as large as one value",
    "history over HTTP": f"{LIMIT_COUNT:,} changes; {LIMIT_BYTES >> 20} MiB",
}
