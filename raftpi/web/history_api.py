"""The HTTP operations on the history of keys. Each takes a key in its path, or `?prefix=`."""

from starlette.requests import Request
from starlette.responses import Response

from raftpi.formats.history_documents import forget_document, history_document, reverted_document
from raftpi.history import ChangeKind
from raftpi.web.endpoint import (
    BOOLEAN,
    REVISION,
    TEXT,
    ApiOperation,
    JsonResponse,
    Problem,
    Schema,
    calls_cluster,
    client_of,
    flag_in_query,
    key_of,
    list_of,
    nullable,
    number_in_query,
    object_schema,
    read_result,
)
from raftpi.web.kv_api import PREFIX, name_in_query

# An answer has the newest changes, at most so many, and keys and values of at most this size.
LIMIT_COUNT = 1000
LIMIT_BYTES = 4 * 1024 * 1024


@calls_cluster
async def history(request: Request) -> Response:
    """Return the last changes of a key or a prefix."""
    limit = number_in_query(request, "limit")
    if limit is not None and not 1 <= limit <= LIMIT_COUNT:
        raise Problem(400, f"`limit` must be from 1 to {LIMIT_COUNT}, not {limit}", "failed")
    read = client_of(request).history(*_name_of(request), limit or LIMIT_COUNT, LIMIT_BYTES)
    return JsonResponse(history_document(await read_result(read)))


@calls_cluster
async def revert(request: Request) -> Response:
    """Undo the last change of a key, or put a key or a prefix back to a revision."""
    to, is_dry_run = number_in_query(request, "to"), flag_in_query(request, "dry_run")
    reverted = await client_of(request).revert(*_name_of(request), to, is_dry_run=is_dry_run)
    return JsonResponse(reverted_document(reverted, is_dry_run=is_dry_run))


@calls_cluster
async def forget(request: Request) -> Response:
    """Delete the history of a key or a prefix."""
    name, is_prefix = _name_of(request)
    revision = await client_of(request).forget(name, is_prefix)
    return JsonResponse(forget_document(name, is_prefix, revision))


def _name_of(request: Request) -> tuple[bytes, bool]:
    """Return the key in the path or else the prefix, and whether it is the prefix."""
    if "key" in request.path_params:
        return key_of(request), False
    return name_in_query(request, "prefix"), True


def _text(*names: str) -> dict[str, Schema]:
    """Return the fields of text that may be missing, or may come as Base64."""
    return {name: nullable(TEXT) for name in names} | {f"{name}_base64": TEXT for name in names}


_ORIGIN: dict[str, Schema] = {
    "revision": REVISION,
    "time": nullable({"type": "string", "format": "date-time"}),
    "time_is_synchronised": BOOLEAN,
    "author": object_schema(text=TEXT, key=TEXT, is_admin=BOOLEAN, acts_for=TEXT),
}
_VALUES = _text("key", "old_value", "value")
_NAME = _text("key", "prefix")
_KIND: Schema = {"enum": [kind.value for kind in ChangeKind]}
_HISTORY = object_schema(
    revision=REVISION,
    complete_after=REVISION,
    changes=list_of(object_schema(_VALUES, kind=_KIND, **_ORIGIN)),
    forgotten=list_of(object_schema(_NAME, **_ORIGIN)),
)
_REVERTED = object_schema(
    outcome={"enum": ["committed", "unchanged", "dry run"]},
    revision=nullable(REVISION),
    to=REVISION,
    changes=list_of(object_schema(_VALUES)),
    keys_with_ttl=list_of(object_schema(_text("key"))),
    other_keys=list_of(object_schema(_text("key"))),
)
_FORGOTTEN = object_schema(_NAME, outcome={"enum": ["committed"]}, revision=REVISION)

_LIMIT: Schema = {
    "in": "query",
    "name": "limit",
    "schema": {"type": "integer", "minimum": 1, "maximum": LIMIT_COUNT},
    "description": "return only so many changes, the newest",
}
_TO: Schema = {
    "in": "query",
    "name": "to",
    "schema": REVISION,
    "description": "the revision to go back to",
}
_DRY_RUN: Schema = {
    "in": "query",
    "name": "dry_run",
    "schema": BOOLEAN,
    "description": "change nothing, and only return what would change",
}
_NEEDED_PREFIX: Schema = {
    **PREFIX,
    "required": True,
    "schema": {"$ref": "#/components/schemas/Key"},
}

ENDPOINTS = (
    ApiOperation(
        path="/v1/history/{key}",
        handler=history,
        allows_limited=True,
        summary="The last changes of a key, with times and authors; needs the right to write it",
        parameters=(_LIMIT,),
        response=_HISTORY,
    ),
    ApiOperation(
        path="/v1/history",
        handler=history,
        allows_limited=True,
        summary="The newest changes of the keys that begin with `prefix`",
        parameters=(PREFIX, _LIMIT),
        response=_HISTORY,
    ),
    ApiOperation(
        method="POST",
        path="/v1/revert/{key}",
        handler=revert,
        allows_limited=True,
        summary="Undo the last change of a key, or put it back to the revision `to`",
        parameters=(_TO, _DRY_RUN),
        response=_REVERTED,
        errors=(504,),
    ),
    ApiOperation(
        method="POST",
        path="/v1/revert",
        handler=revert,
        allows_limited=True,
        summary="Put the keys that begin with `prefix` back to the revision `to`, all or none",
        parameters=(_NEEDED_PREFIX, {**_TO, "required": True}, _DRY_RUN),
        response=_REVERTED,
        errors=(504,),
    ),
    ApiOperation(
        method="POST",
        path="/v1/forget/{key}",
        handler=forget,
        summary="Delete the history of a key, with its old values; needs an admin",
        response=_FORGOTTEN,
        errors=(504,),
    ),
    ApiOperation(
        method="POST",
        path="/v1/forget",
        handler=forget,
        summary="Delete the history of the keys that begin with `prefix`; needs an admin",
        parameters=(_NEEDED_PREFIX,),
        response=_FORGOTTEN,
        errors=(504,),
    ),
)
