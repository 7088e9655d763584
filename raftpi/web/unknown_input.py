"""Refuse a write with input that its route would ignore.

After a typo such as `?tll=60s`, the client would believe that its key expires. The same holds for a
condition that is not checked.
"""

import re
from collections.abc import Iterable, Mapping

from starlette.requests import Request

from raftpi.errors import UsageError

# Browsers and proxies add headers of their own, so only those of conditions are refused.
_CONDITIONS = ("If-Match", "If-None-Match", "If-Unmodified-Since", "If", "Raftpi-Revision")
_FIELD = re.compile(r'([\w-]{1,40})"?\s?[:=]')
_SEARCHED_BYTES = 4096


def refuse_unknown_parameters(request: Request, parameters: Iterable[Mapping[str, object]]) -> None:
    """Raise UsageError for a name in the query, or a condition in the headers, that is not known.

    `parameters` are those of the route in OpenAPI. Two values for one name are refused too.
    """
    places = {str(one["name"]): one["in"] for one in parameters}
    for name in _CONDITIONS:
        if name in request.headers and places.get(name) != "header":
            raise UsageError(
                f"the condition `{name}` is not supported here; use If-Match or ?revision= with "
                "PUT or DELETE /v1/kv/{key}, or `conditions` in the body of POST /v1/transaction"
            )
    known = [name for name, place in places.items() if place == "query"]
    for name in request.query_params:
        if name not in known:
            others = f"only {', '.join(known)}" if known else "none"
            raise UsageError(f"there is no parameter `{name}`; this request has {others}")
        if len(set(request.query_params.getlist(name))) > 1:
            raise UsageError(f"`{name}` is given twice, with different values")


def refuse_fields_in_body(ignored: bytes) -> None:
    """Raise UsageError if a body that the route ignores has a field, in JSON or as a form."""
    if field := _FIELD.search(ignored[:_SEARCHED_BYTES].decode("latin-1")):
        raise UsageError(f"this request takes no body, so `{field[1]}` would have no effect")
