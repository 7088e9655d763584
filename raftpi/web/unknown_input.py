"""Refuse a request with input that its route would ignore.

After a typo such as `?tll=60s`, the client would believe that its key expires. The same holds for a
condition that is not checked. After `?prefx=room/`, it would take all keys for those of the room.
"""

import re
from collections.abc import Iterable, Mapping

from starlette.requests import Request

from raftpi.errors import UsageError

# Browsers and proxies add headers of their own, so only those of conditions are refused.
_CONDITIONS = ("If-Match", "If-None-Match", "If-Unmodified-Since", "If", "Raftpi-Revision")
# Libraries such as jQuery add this parameter, so that no cache answers.
_CACHE_BUSTER = "_"
_FIELD = re.compile(r'([\w-]{1,40})"?\s?[:=]')
_SEARCHED_BYTES = 4096


def refuse_unknown_conditions(request: Request, parameters: Iterable[Mapping[str, object]]) -> None:
    """Raise UsageError for a condition in the headers of a write that its route does not check.

    `parameters` are those of the route in OpenAPI.
    """
    known = [one["name"] for one in parameters if one["in"] == "header"]
    for name in _CONDITIONS:
        if name in request.headers and name not in known:
            raise UsageError(
                f"the condition `{name}` is not supported here; use If-Match or ?revision= with "
                "PUT or DELETE /v1/kv/{key}, or `conditions` in the body of POST /v1/transaction"
            )


def refuse_unknown_parameters(request: Request, parameters: Iterable[Mapping[str, object]]) -> None:
    """Raise UsageError for a name in the query that is not known, or that has two values.

    `parameters` are those of the route in OpenAPI.
    """
    known = [str(one["name"]) for one in parameters if one["in"] == "query"]
    for name in request.query_params:
        if name == _CACHE_BUSTER:
            continue
        if name not in known:
            others = f"only {', '.join(known)}" if known else "none"
            raise UsageError(f"there is no parameter `{name}`; this request has {others}")
        if len(set(request.query_params.getlist(name))) > 1:
            raise UsageError(f"`{name}` is given twice, with different values")


def refuse_fields_in_body(ignored: bytes) -> None:
    """Raise UsageError if a body that the route ignores has a field, in JSON or as a form."""
    if field := _FIELD.search(ignored[:_SEARCHED_BYTES].decode("latin-1")):
        raise UsageError(f"this request takes no body, so `{field[1]}` would have no effect")
