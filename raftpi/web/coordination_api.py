"""The HTTP operations for transactions, leases and locks.

Programs without the client library use them. docs/HTTP.md, section "Leases and locks", has the
rules for time that such a program must follow: the gateway renews nothing by itself.
"""

from starlette.requests import Request
from starlette.responses import Response

from raftpi.coordination import (
    TRANSACTION_COUNT,
    Changed,
    ConditionFailed,
    EndLease,
    Lock,
    LockRequested,
    LockState,
    Transaction,
    Unlock,
    Watch,
)
from raftpi.errors import LeaseLost
from raftpi.formats.json_documents import (
    check_fields,
    lock_document,
    parse_data,
    parse_lease,
    parse_transaction,
    parse_ttl_ms,
)
from raftpi.web.endpoint import (
    BOOLEAN,
    COUNT,
    LEASE,
    NUMBER,
    REVISION,
    TEXT,
    ApiOperation,
    JsonResponse,
    Problem,
    body_schema,
    calls_cluster,
    client_of,
    json_object,
    key_of,
    list_of,
    nullable,
    number_in_query,
    object_schema,
    read_result,
)
from raftpi.web.expiry import LEASE_PARAMETER, TTL_PARAMETERS, TTL_S, with_expiry
from raftpi.web.json_commands import allow_null, data_schema
from raftpi.web.kv_api import (
    CHANGED,
    NO_LEASE,
    PREFIX,
    REVISION_HEADER,
    REVISION_HEADERS,
    WAITING,
    awaited_after,
    changed_document,
    name_in_query,
    next_change,
    run_command,
)


@calls_cluster
async def transaction(request: Request) -> Response:
    """Run several operations if all conditions hold, or else none."""
    command = parse_transaction(with_expiry(request, await json_object(request, needs_body=True)))
    result = await run_command(request, command)
    if isinstance(result, ConditionFailed):
        raise Problem(412, f"conditions[{result.position}] does not hold", "failed")
    assert isinstance(result, Changed)
    return JsonResponse(changed_document(result))


# --- leases ---------------------------------------------------------------------------------------


@calls_cluster
async def grant(request: Request) -> Response:
    """Grant a lease."""
    document = await json_object(request)
    check_fields(document, "ttl_s")
    ttl_ms = parse_ttl_ms(with_expiry(request, document).get("ttl_s"))
    del document  # it may need many times the memory of the body
    result = await run_command(request, Transaction(ttl_ms=ttl_ms))
    assert isinstance(result, Changed)
    return JsonResponse(changed_document(result))


async def renew(request: Request) -> Response:
    """Renew a lease. It does not wait for the other requests of this gateway."""
    try:
        await client_of(request).renew(_lease_in_path(request))
    except LeaseLost as error:
        raise Problem(404, str(error), "failed") from error
    return JsonResponse({"outcome": "renewed"})


@calls_cluster
async def end(request: Request) -> Response:
    """End a lease at once."""
    result = await run_command(request, EndLease(lease=_lease_in_path(request)))
    assert isinstance(result, Changed)
    return JsonResponse(changed_document(result))


@calls_cluster
async def expire(request: Request) -> Response:
    """Refuse further renewals of a lease, and say when it ends."""
    try:
        left_s = await client_of(request).expire_lease(_lease_in_path(request))
    except LeaseLost as error:
        raise Problem(404, NO_LEASE, "failed") from error
    return JsonResponse({"outcome": "committed", "left_s": left_s})


def _lease_in_path(request: Request) -> int:
    text: str = request.path_params["lease"]
    if not (text.isascii() and text.isdigit() and len(text) < 19 and int(text)):
        raise Problem(404, NO_LEASE, "failed")
    return int(text)


# --- locks ----------------------------------------------------------------------------------------


@calls_cluster
async def locks(request: Request) -> Response:
    """Return all locks with a prefix."""
    client = client_of(request)
    found = await read_result(client.locks(name_in_query(request, "prefix")))
    return JsonResponse({"items": [lock_document(lock) for lock in found]})


async def lock_state(request: Request) -> Response:
    """Return a lock, or with `after` in the query wait until it changes."""
    after = awaited_after(request) or 0
    name = Watch(locks=True, prefix=key_of(request), exact=True, after=after)
    change, revision = await next_change(request, name)
    headers = {REVISION_HEADER: str(revision)}
    if change is None:
        return Response(status_code=304, headers=headers)
    assert isinstance(change, LockState)
    return JsonResponse(lock_document(change), headers=headers)


@calls_cluster
async def lock(request: Request) -> Response:
    """Request a lock for a lease."""
    document = await json_object(request)
    check_fields(document, "lease", "value", "value_base64")
    lease = parse_lease(with_expiry(request, document))
    has_value = "value" in document or "value_base64" in document
    value = parse_data(document, "value") if has_value else b""
    result = await run_command(request, Lock(name=key_of(request), lease=lease, value=value))
    assert isinstance(result, LockRequested)
    return JsonResponse(
        {"outcome": "committed", "request": result.revision, "token": result.token or None}
    )


@calls_cluster
async def unlock(request: Request) -> Response:
    """Release a lock, or leave its queue."""
    lease, number = (number_in_query(request, name) for name in ("lease", "request"))
    if lease is None or number is None:
        raise Problem(400, "the query must have the numbers `lease` and `request`", "failed")
    command = Unlock(name=key_of(request), lease=lease, request=number)
    result = await run_command(request, command)
    assert isinstance(result, Changed)
    return JsonResponse(changed_document(result))


# --- the OpenAPI description ----------------------------------------------------------------------


_CONDITIONS = [
    allow_null(data_schema(["key", "value"]), "value"),
    data_schema(["key"], revision=REVISION),
    data_schema(["lock"], token=REVISION),
]
_ALLOW_EMPTY = {**BOOLEAN, "description": "accept the empty prefix, which deletes all keys"}
_OPERATIONS = [
    data_schema(["key", "value"], op={"const": "set"}),
    data_schema(["key"], op={"const": "del"}),
    {
        **data_schema(["prefix"], op={"const": "del"}, allow_empty=_ALLOW_EMPTY),
        "required": ["op"],
        "anyOf": [
            {"properties": {"prefix": {"minLength": 1}, "prefix_base64": {"minLength": 4}}},
            {"properties": {"allow_empty": {"const": True}}, "required": ["allow_empty"]},
        ],
    },
]
_TRANSACTION = {
    **body_schema(
        {
            "conditions": {**list_of({"anyOf": _CONDITIONS}), "maxItems": TRANSACTION_COUNT},
            "operations": {**list_of({"anyOf": _OPERATIONS}), "maxItems": TRANSACTION_COUNT},
            "lease": LEASE,
            "ttl_s": TTL_S,
        }
    ),
    "not": {"required": ["lease", "ttl_s"]},
}
_LOCK_STATE = object_schema(
    {"name_base64": TEXT, "value_base64": TEXT},
    name=nullable(TEXT),
    revision=COUNT,
    token=nullable(COUNT),
    lease=nullable(COUNT),
    request=nullable(COUNT),
    value=nullable(TEXT),
    waiting=COUNT,
)
_GRANTED = object_schema(
    outcome={"const": "committed"}, revision=COUNT, count=COUNT, lease=COUNT, ttl_s=NUMBER
)
_REQUESTED = object_schema(outcome={"const": "committed"}, request=COUNT, token=nullable(COUNT))

ENDPOINTS = (
    ApiOperation(
        method="POST",
        path="/v1/transaction",
        handler=transaction,
        allows_limited=True,
        summary="Run several operations atomically if all conditions hold, or else none",
        parameters=(*TTL_PARAMETERS, LEASE_PARAMETER),
        body=_TRANSACTION,
        needs_body=True,
        response=CHANGED,
        errors=(400, 404, 412, 504),
    ),
    ApiOperation(
        method="POST",
        path="/v1/leases",
        handler=grant,
        allows_limited=True,
        summary="Grant a lease, which ends if it is not renewed within its TTL",
        parameters=TTL_PARAMETERS,
        body=body_schema({"ttl_s": TTL_S}),
        response=_GRANTED,
        errors=(400, 504),
    ),
    ApiOperation(
        method="POST",
        path="/v1/leases/{lease}/renew",
        handler=renew,
        outlives_client=True,
        allows_limited=True,
        summary="Renew a lease",
        response=object_schema(outcome={"const": "renewed"}),
        errors=(400, 404, 504),
    ),
    ApiOperation(
        method="DELETE",
        path="/v1/leases/{lease}",
        handler=end,
        outlives_client=True,
        allows_limited=True,
        summary="End your own lease immediately, with its keys and locks. If it is another "
        "program's, a lock can have two holders: use POST /v1/leases/{lease}/expire for that",
        response=CHANGED,
        errors=(400, 404, 504),
    ),
    ApiOperation(
        method="POST",
        path="/v1/leases/{lease}/expire",
        handler=expire,
        allows_limited=True,
        summary="Free a stuck lock safely: refuse further renewals of its lease, which then ends "
        "with its keys and locks within `left_s` seconds, unless the leader changes",
        response=object_schema(outcome={"const": "committed"}, left_s=nullable(NUMBER)),
        errors=(400, 404, 504),
    ),
    ApiOperation(
        path="/v1/locks",
        handler=locks,
        allows_limited=True,
        summary="All locks whose names begin with `prefix`",
        parameters=(PREFIX,),
        response=object_schema(items=list_of(_LOCK_STATE)),
        errors=(400,),
    ),
    ApiOperation(
        path="/v1/locks/{name}",
        handler=lock_state,
        allows_limited=True,
        summary="Who holds a lock; with `after`, as soon as this changes",
        parameters=WAITING,
        response=_LOCK_STATE,
        headers=REVISION_HEADERS,
        errors=(304, 400),
    ),
    ApiOperation(
        method="POST",
        path="/v1/locks/{name}",
        handler=lock,
        allows_limited=True,
        summary="Request a lock for a lease, which waits for it if the answer has no `token`",
        parameters=(LEASE_PARAMETER,),
        body={**data_schema(["value"], ["value"], lease=LEASE), "required": []},
        response=_REQUESTED,
        errors=(400, 404, 504),
    ),
    ApiOperation(
        method="DELETE",
        path="/v1/locks/{name}",
        handler=unlock,
        outlives_client=True,
        allows_limited=True,
        summary="Release a lock, or wait for it no more",
        parameters=tuple(
            {"in": "query", "name": name, "required": True, "schema": LEASE}
            for name in ("lease", "request")
        ),
        response=CHANGED,
        errors=(400, 404, 504),
    ),
)
