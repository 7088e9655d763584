"""What OpenAPI cannot say: query and body together give at most one time to live or lease."""

import re

import schemathesis

from raftpi.formats.json_documents import MAX_TTL_S
from raftpi.formats.units import parse_duration_s
from raftpi.web.expiry import DURATION

NEED_ONE = {"/v1/leases": {"ttl", "ttl_s"}, "/v1/locks/{name}": {"lease"}}


@schemathesis.hook
def filter_case(context, case):
    ttl = str((case.query or {}).get("ttl", "1s"))
    # The gateway also accepts rare forms of numbers, such as 1e3.
    if not re.fullmatch(DURATION["pattern"], ttl):
        return False
    # A pattern cannot state the range.
    if not 0 < parse_duration_s(ttl) <= MAX_TTL_S:
        return False
    parts = [part for part in (case.query, case.body) if isinstance(part, dict)]
    given = [name for part in parts for name in part if name in ("ttl", "ttl_s", "lease")]
    if case.operation.method.upper() == "POST" and case.operation.path in NEED_ONE:
        return len(given) == 1 and given[0] in NEED_ONE[case.operation.path]
    return len(given) <= 1
