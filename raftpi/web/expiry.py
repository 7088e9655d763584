"""The time to live or the lease of a write, given in the query: `ttl`, `ttl_s` or `lease`."""

from collections.abc import Mapping

from starlette.requests import Request

from raftpi.formats.json_documents import MAX_TTL_S
from raftpi.formats.units import parse_duration_s
from raftpi.web.endpoint import LEASE, NUMBER, Problem, Schema, number_in_query

_AMOUNT = r"[0-9]+(\.[0-9]+)?"
_UNIT = " ?(us|ms|s|min|m|h|d)"
# Such as `30`, `1.5s` or `1min 30s`. A pattern cannot state the range, so the descriptions do.
DURATION: Schema = {"type": "string", "pattern": f"^{_AMOUNT}({_UNIT}( {_AMOUNT}{_UNIT})*)?$"}
TTL_S: Schema = {**NUMBER, "exclusiveMinimum": 0, "maximum": MAX_TTL_S}
TTL_PARAMETERS: tuple[Schema, ...] = (
    {
        "in": "query",
        "name": "ttl",
        "schema": DURATION,
        "description": f"TTL, like 30s or 1.5h; above 0, and at most {MAX_TTL_S}s",
    },
    {"in": "query", "name": "ttl_s", "schema": TTL_S, "description": "the same in seconds"},
)
LEASE_PARAMETER: Schema = {
    "in": "query",
    "name": "lease",
    "schema": LEASE,
    "description": "what is written or requested ends with this lease; not with a TTL",
}
KEEP = "keep"
LEASE_OR_KEEP_PARAMETER: Schema = {
    **LEASE_PARAMETER,
    "schema": {"anyOf": [LEASE, {"const": KEEP}]},
    "description": f"the key ends with this lease; {KEEP}: it keeps its present lease or TTL, "
    "if any; not with a TTL",
}


def keeps_lease(request: Request) -> bool:
    """Return whether the query has `lease=keep`. Raises Problem if it has a TTL too."""
    query = request.query_params
    if query.get("lease") != KEEP:
        return False
    if "ttl" in query or "ttl_s" in query:
        raise Problem(400, f"give either a TTL or lease={KEEP}, not both", "failed")
    return True


def with_expiry(request: Request, document: Mapping[str, object]) -> dict[str, object]:
    """Return a JSON body with the fields `ttl_s` and `lease` that the query gives.

    Raises Problem or UsageError for a wrong number, two values that differ, or a TTL
    together with a lease.
    """
    query = request.query_params
    given: list[tuple[str, object]] = [
        ("ttl_s", parse_duration_s(query[name])) for name in ("ttl", "ttl_s") if name in query
    ]
    if "lease" in query:
        given.append(("lease", number_in_query(request, "lease")))
    fields = dict(document)
    for name, value in given:
        if fields.setdefault(name, value) != value:
            raise Problem(400, f"`{name}` is given twice, with different values", "failed")
    if fields.get("ttl_s") is not None and fields.get("lease") is not None:
        raise Problem(400, "give either a TTL or a lease, not both", "failed")
    return fields


def refuse_expiry(request: Request, document: Mapping[str, object]) -> None:
    """Raise Problem if the query or the JSON body asks for a TTL or a lease."""
    for name in ("ttl", "ttl_s", "lease"):
        if name in request.query_params or document.get(name) is not None:
            detail = "for a key that expires, use PUT /v1/kv/{key} or POST /v1/transaction"
            raise Problem(400, detail, "failed")
