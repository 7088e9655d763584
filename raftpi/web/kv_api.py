"""The HTTP operations on keys and values, with conditional writes (RFC 9110, section 13.1).

An ETag is the revision of a key. If-Match, If-None-Match and `?revision=` make a write depend on
it; the state machine checks this when it applies the command, so no other write can come between.
"""

import re
from collections.abc import Mapping
from dataclasses import replace
from urllib.parse import parse_qsl

from starlette.requests import Request
from starlette.responses import Response

from raftpi.client import Committed
from raftpi.client.core.list_calls import LeasedEntry
from raftpi.client.tools.text_commands import (
    ListKeys,
    TextCommand,
    parse_text_command,
    unchanged_reason,
)
from raftpi.command import CompareAndSwap, Delete, Get, Item, NotWritten, Put, Written
from raftpi.coordination import (
    Changed,
    ClientCommand,
    ExtendedResult,
    KeyChange,
    LockRequested,
    LockState,
    NoLease,
    RevisionIs,
    Transaction,
    Watch,
)
from raftpi.errors import LeaseLost, UsageError
from raftpi.formats.json_documents import Document, check_fields, parse_transaction
from raftpi.formats.json_entries import entry_document, json_text, lease_mark
from raftpi.formats.units import parse_duration_s
from raftpi.kv.leases import UNIQUE_IDS, granting_index
from raftpi.web.checked_client import CheckedClient
from raftpi.web.endpoint import (
    ANY,
    BOOLEAN,
    COUNT,
    NUMBER,
    REVISION,
    TEXT,
    ApiOperation,
    JsonResponse,
    Problem,
    Schema,
    body_of,
    body_schema,
    calls_cluster,
    client_of,
    flag_in_query,
    gateway_of,
    json_object,
    key_of,
    list_of,
    nullable,
    number_in_query,
    object_schema,
    read_result,
)
from raftpi.web.expiry import (
    DURATION,
    LEASE_OR_KEEP_PARAMETER,
    TTL_PARAMETERS,
    keeps_lease,
    refuse_expiry,
    with_expiry,
)
from raftpi.web.json_commands import SCHEMAS, parse_json_command
from raftpi.web.tracing import note_write
from raftpi.web.watches import SharedWatches, WatchStream, while_connected

# How often a conditional write is tried again because another write has changed the key.
ATTEMPT_COUNT = 20
BYTES_TYPE = "application/octet-stream"
NO_LEASE = "there is no such lease, or it has ended"
# How long a request may wait for a change of a key or lock.
DEFAULT_WAIT_S, MIN_WAIT_S, MAX_WAIT_S = 30, 1, 60
# The revision after which the next request can continue to wait.
REVISION_HEADER = "Raftpi-Revision"


class Precondition:
    """The conditions of a request on the revision of its key. A missing key has revision 0."""

    def __init__(self, request: Request) -> None:
        self._match = _header_list(request, "if-match")
        self._none_match = _header_list(request, "if-none-match")
        self._revision = None
        if request.method in ("PUT", "DELETE"):
            self._revision = number_in_query(request, "revision")
        self._is_given = (self._match, self._none_match, self._revision) != (None, None, None)

    def holds(self, revision: int) -> bool:
        """Return whether the conditions are true for this revision."""
        if self._revision not in (None, revision):
            return False
        if self._match is not None and not _names(self._match, revision):
            return False
        # If-None-Match also accepts weak tags (RFC 9110, 13.1.2).
        none_match = None if self._none_match is None else self._none_match.replace("W/", "")
        return none_match is None or not _names(none_match, revision)

    async def write(self, client: CheckedClient, operation: Put | Delete) -> Committed:
        """Write if the conditions are true. Raises Problem if they are not.

        The command contains the revision that the key must have. If another write was faster, the
        conditions are checked again with the new revision.
        """
        if not self._is_given:
            return await client.submit(operation)
        client.check(operation)  # or a condition that fails would hide the missing right
        named = re.fullmatch(r'"([1-9][0-9]{0,17})"', self._match or "")
        revision = int(named[1]) if named else self._revision or 0
        if not self.holds(revision):
            revision = await _revision_of(client, operation.key)
        for _ in range(ATTEMPT_COUNT):
            self._check(revision)
            committed = await client.submit(replace(operation, revision=revision))
            if isinstance(committed.result, Written) or committed.result.revision == revision:
                return committed
            revision = committed.result.revision
        raise Problem(503, "other clients change this key all the time", "failed")

    async def write_with_expiry(
        self, request: Request, operation: Put, expiry: Transaction
    ) -> Document:
        """Do the same as `write` with the TTL or lease of `expiry`. Return the outcome."""
        client = client_of(request)
        client.check(operation)
        conditions: tuple[RevisionIs, ...] = ()
        for _ in range(ATTEMPT_COUNT):
            if self._is_given:
                revision = await _revision_of(client, operation.key)
                self._check(revision)
                conditions = (RevisionIs(key=operation.key, revision=revision),)
            command = replace(expiry, conditions=conditions, operations=(operation,))
            result = await run_command(request, command)
            if isinstance(result, Changed):
                return changed_document(result)
        raise Problem(503, "other clients change this key all the time", "failed")

    async def write_keeping_lease(self, request: Request, operation: Put) -> Document:
        """Do the same as `write`, but the key keeps its lease or TTL, if it has any."""
        client, key = client_of(request), operation.key
        client.check(operation)
        for _ in range(ATTEMPT_COUNT):
            revision = await _revision_of(client, key)
            self._check(revision)
            # Read after the revision: if the key still has that at the write, it has this lease.
            # That is not so for the revision 0, which a key has again after each deletion.
            expiry = await read_result(client.ttl(key)) if revision else None
            command = Transaction(
                conditions=(RevisionIs(key=key, revision=revision),),
                operations=(operation,),
                lease=(expiry and expiry.lease) or 0,
            )
            result = await _submit_command(request, command)
            if isinstance(result, Changed):
                return changed_document(result)
        raise Problem(503, "other clients change this key all the time", "failed")

    def _check(self, revision: int) -> None:
        """Raise Problem if the conditions are not true for this revision."""
        if not self.holds(revision):
            detail = f"the key has revision {revision} now" if revision else "there is no such key"
            raise Problem(412, detail, "failed", etag(revision) if revision else None)


async def _revision_of(client: CheckedClient, key: bytes) -> int:
    found = (await read_result(client.ask(Get(key=key)))).items
    return found[0].revision if found else 0


async def run_command(request: Request, command: ClientCommand) -> ExtendedResult:
    """Run a command. Raises Problem if its lease has ended."""
    result = await _submit_command(request, command)
    if isinstance(result, NoLease):
        raise Problem(404, NO_LEASE, "failed")
    return result


async def _submit_command(request: Request, command: ClientCommand) -> ExtendedResult:
    try:
        result = await client_of(request).submit_command(command)
    except LeaseLost:
        return NoLease()
    if isinstance(result, Changed | LockRequested):
        # The revision of a grant may be only the id of its lease.
        if leader := gateway_of(request).feed.leader():
            note_write(granting_index(leader.cluster_id, result.revision), leader.voter_count)
        elif result.revision < UNIQUE_IDS:
            note_write(result.revision, 1)
    return result


def changed_document(changed: Changed) -> Document:
    """Return the outcome of a transaction, with the lease that it has granted, if any."""
    document: Document = {
        "outcome": "committed",
        "revision": changed.revision,
        "count": changed.count,
    }
    granted: Document = {"lease": changed.revision, "ttl_s": changed.ttl_ms / 1000}
    return document | granted if changed.ttl_ms else document


def etag(revision: int) -> dict[str, str]:
    """Return the ETag header for this revision."""
    return {"ETag": f'"{revision}"'}


def _header_list(request: Request, name: str) -> str | None:
    """Return all lines of a header as one list (RFC 9110, 5.3), or None if there is none."""
    lines = request.headers.getlist(name)
    return ",".join(lines) if lines else None


def _names(header: str, revision: int) -> bool:
    tags = [tag.strip() for tag in header.split(",")]
    return revision > 0 and ("*" in tags or f'"{revision}"' in tags)


@calls_cluster
async def submit(request: Request) -> Response:
    """Run a command, which is either text or a JSON object with a field for each part."""
    document = await json_object(request)
    command = _parse_command(document)
    if isinstance(command, Put | CompareAndSwap):
        refuse_expiry(request, document)
    if "command" in document:  # the JSON form refuses all fields that it does not know
        check_fields(document, "command")
    del document  # it may need many times the memory of the command
    client = client_of(request)
    if isinstance(command, Get | ListKeys):
        return JsonResponse(await _read(client, command))
    committed = await client.submit(command)
    note_write(committed.index, committed.voter_count)
    outcome = _outcome(committed)
    if isinstance(committed.result, NotWritten):
        outcome["detail"] = unchanged_reason(command, committed.result.revision)
    return JsonResponse(outcome)


def _parse_command(document: Mapping[str, object]) -> TextCommand:
    if "op" in document and "command" not in document:
        return parse_json_command(document)
    text = document.get("command")
    if not isinstance(text, str):
        raise Problem(
            400,
            'the body must be JSON like {"command": "SET key value"} or {"op": "set", "key": '
            '"key", "value": "value"}',
            "failed",
        )
    return parse_text_command(text)


@calls_cluster
async def read(request: Request) -> Response:
    """Return a key's value and revision as JSON."""
    return JsonResponse(_document(await _item(request)))


@calls_cluster
async def ttl(request: Request) -> Response:
    """Return the TTL of a key, what is left of it, and its lease."""
    key = key_of(request)
    found = await read_result(client_of(request).ttl(key))
    if found is None:
        raise Problem(404, "there is no such key")
    expiry = {"ttl_s": found.ttl_s, "left_s": found.left_s, "lease": found.lease}
    return JsonResponse({**json_text("key", key), **expiry})


async def get(request: Request) -> Response:
    """Return a key's value, byte for byte. With `after` in the query, wait until it changes."""
    after = awaited_after(request)
    if after is None:
        return await _get(request)
    key = Watch(locks=False, prefix=key_of(request), exact=True, after=after)
    change, revision = await next_change(request, key)
    headers = {REVISION_HEADER: str(revision)}
    if change is None:
        return Response(status_code=304, headers=headers)
    assert isinstance(change, KeyChange)
    if change.value is None:
        raise Problem(404, "there is no such key", headers=headers)
    return Response(change.value, headers=headers | etag(change.revision), media_type=BYTES_TYPE)


@calls_cluster
async def _get(request: Request) -> Response:
    item = await _item(request)
    if not Precondition(request).holds(item.revision):
        status = 412 if "if-match" in request.headers else 304
        return Response(status_code=status, headers=etag(item.revision))
    return Response(item.value, headers=etag(item.revision), media_type=BYTES_TYPE)


@calls_cluster
async def put(request: Request) -> Response:
    """Set a key to the body of the request. The query may let it expire."""
    operation = Put(key=key_of(request), value=await body_of(request))
    precondition = Precondition(request)
    if keeps_lease(request):
        outcome = await precondition.write_keeping_lease(request, operation)
    elif expiry := with_expiry(request, {}):
        command = parse_transaction(expiry)
        outcome = await precondition.write_with_expiry(request, operation, command)
    else:
        return await _write(request, operation)
    return JsonResponse(outcome, headers={"ETag": f'"{outcome["revision"]}"'})


@calls_cluster
async def delete(request: Request) -> Response:
    """Delete a key."""
    return await _write(request, Delete(key=key_of(request)))


def awaited_after(request: Request) -> int | None:
    """Return the revision after which a read waits for a change, or None if it does not wait.

    Raises UsageError for `wait` without `after`.
    """
    after = number_in_query(request, "after")
    if after is None and "wait" in request.query_params:
        raise UsageError("`wait` needs `after`, the revision after which a change counts")
    return after


async def next_change(request: Request, wanted: Watch) -> tuple[KeyChange | LockState | None, int]:
    """Do what `SharedWatches.next_change` does, for as long as the request wants to wait."""
    if not wanted.prefix:
        raise Problem(400, "the name is empty")
    _check_length(request, "the name", wanted.prefix)
    wait_s = parse_duration_s(request.query_params.get("wait", f"{DEFAULT_WAIT_S}s"))
    watches: SharedWatches = request.app.state.watches
    with watches.place():
        change = client_of(request).next_change(wanted, min(max(wait_s, MIN_WAIT_S), MAX_WAIT_S))
        found = await while_connected(request.receive, change)
    if found is None:
        raise Problem(503, "the client has gone, or its token is no longer valid")
    return found


async def watch(request: Request) -> Response:
    """Stream the changes of all keys with a prefix."""
    wants_last_known = flag_in_query(request, "stale")
    # A browser that connects again sends the header, and the same query as before.
    last_id = request.headers.get("last-event-id", "")
    if re.fullmatch("[0-9]+", last_id):
        after: int | None = int(last_id) if len(last_id) < 19 else 0  # no revision is so high
    else:
        after = number_in_query(request, "after")
    watches: SharedWatches = request.app.state.watches
    if after is None:
        after = await read_result(watches.current_revision())
    wanted = Watch(locks=False, prefix=name_in_query(request, "prefix"), exact=False, after=after)
    events = client_of(request).stream(wanted, wants_last_known=wants_last_known)
    return WatchStream(watches, events, request.app.state.downloads)


@calls_cluster
async def entries(request: Request) -> Response:
    """Return one page of entries."""
    prefix, after = (name_in_query(request, name) for name in ("prefix", "after"))
    return JsonResponse(await _page(client_of(request), prefix, after))


def name_in_query(request: Request, name: str) -> bytes:
    """Return a key or the beginning of one from the query. It need not be valid UTF-8."""
    query = request.scope["query_string"].decode("latin-1")
    # Latin-1 keeps every byte.
    pairs = parse_qsl(query, keep_blank_values=True, encoding="latin-1")
    text: str = dict(pairs).get(name, "")
    found = text.encode("latin-1")
    _check_length(request, f"`{name}`", found)
    return found


def _check_length(request: Request, what: str, name: bytes) -> None:
    if len(name) > gateway_of(request).config.cluster.key_bytes:
        raise Problem(400, f"{what} is longer than any key", "failed")


async def _item(request: Request) -> Item:
    found = await read_result(client_of(request).ask(Get(key=key_of(request))))
    if not found.items:
        raise Problem(404, "there is no such key")
    return found.items[0]


async def _write(request: Request, operation: Put | Delete) -> Response:
    committed = await Precondition(request).write(client_of(request), operation)
    note_write(committed.index, committed.voter_count)
    if isinstance(committed.result, NotWritten):
        raise Problem(404, "there is no such key", "failed")
    headers = etag(committed.result.revision) if isinstance(operation, Put) else None
    return JsonResponse(_outcome(committed), headers=headers)


async def _read(client: CheckedClient, command: Get | ListKeys) -> Document:
    if isinstance(command, ListKeys):
        page = await _page(client, command.prefix, command.after)
        return page | json_text("prefix", command.prefix)
    found = await read_result(client.ask(command))
    if not found.items:
        raise Problem(404, "there is no such key")
    return _document(found.items[0])


async def _page(client: CheckedClient, prefix: bytes, after: bytes) -> Document:
    page = await read_result(client.page(prefix, after))
    items = [
        entry_document(entry.key, entry.value, entry.revision)
        | lease_mark(is_leased=isinstance(entry, LeasedEntry))
        for entry in page.entries
    ]
    return {"items": items, "more": page.last_key is not None}


def _document(item: Item) -> Document:
    return entry_document(item.key, item.value, item.revision)


def _outcome(committed: Committed) -> Document:
    return {
        "outcome": "committed",
        "index": committed.index,
        "acks": committed.acks,
        "voters": committed.voter_count,
        "revision": committed.result.revision,
        "changed": isinstance(committed.result, Written),
    }


_COMMITTED = object_schema(
    {"detail": {"type": "string", "description": "why nothing was changed"}},
    outcome={"const": "committed"},
    index=COUNT,
    acks=COUNT,
    voters=COUNT,
    revision=COUNT,
    changed=BOOLEAN,
)
_ENTRY = object_schema(
    {"key_base64": TEXT, "value_base64": TEXT},
    key=nullable(TEXT),
    value=nullable(TEXT),
    revision=COUNT,
)
_LEASED = {"const": True, "description": "the key has a TTL or a lease"}
_LISTED = object_schema(
    {"key_base64": TEXT, "value_base64": TEXT, "leased": _LEASED},
    key=nullable(TEXT),
    value=nullable(TEXT),
    revision=COUNT,
)
_PAGE = object_schema(items=list_of(_LISTED), more=BOOLEAN)
# The outcome of a command for transactions, leases or locks.
CHANGED = object_schema(
    {"lease": COUNT, "ttl_s": NUMBER}, outcome={"const": "committed"}, revision=COUNT, count=COUNT
)
_ETAG = {"ETag": {"schema": TEXT, "description": "the revision of the key, in quotes"}}
REVISION_HEADERS = {
    REVISION_HEADER: {"schema": TEXT, "description": "`after` of the next request that waits"}
}
WAITING: tuple[Schema, ...] = (
    {
        "in": "query",
        "name": "after",
        "schema": REVISION,
        "description": "answer only after a change behind this revision; "
        "0, or one that the cluster has not reached: immediately",
    },
    {
        "in": "query",
        "name": "wait",
        "schema": DURATION,
        "description": f"how long to wait, at most {MAX_WAIT_S}s; then the status is 304",
    },
)
PREFIX: Schema = {
    "in": "query",
    "name": "prefix",
    "schema": {"$ref": "#/components/schemas/Prefix"},
}
_CONDITIONS = tuple(
    {"in": "header", "name": name, "schema": TEXT, "description": text}
    for name, text in (
        ("If-Match", "only if the key has this revision, as in ETag; *: only if the key exists"),
        (
            "If-None-Match",
            "only if the key has another revision; *: only if the key does not exist",
        ),
    )
)
_REVISION: Schema = {
    "in": "query",
    "name": "revision",
    "schema": REVISION,
    "description": "only if the key has this revision; 0: only if the key does not exist",
}
_WORD = "[A-Za-z0-9._/-]+"
_TEXT_COMMAND = rf"^(SET {_WORD} {_WORD}|(GET|DEL|LIST) {_WORD}|CAS {_WORD} {_WORD} {_WORD})$"

ENDPOINTS = (
    ApiOperation(
        method="POST",
        path="/client/submit",
        handler=submit,
        allows_limited=True,
        summary="Run a command, as text (SET key value, GET key, DEL key, CAS key old new, LIST "
        "prefix) or as a JSON object",
        body={
            **object_schema({"command": {**TEXT, "pattern": _TEXT_COMMAND}}),
            "anyOf": [body_schema(command=TEXT), *SCHEMAS],
        },
        response={"anyOf": [_COMMITTED, _ENTRY, _PAGE]},
        errors=(400, 404, 504),
    ),
    ApiOperation(
        path="/client/read/{key}",
        handler=read,
        allows_limited=True,
        summary="The value and revision of a key, as JSON",
        response=_ENTRY,
        errors=(400, 404),
    ),
    ApiOperation(
        path="/v1/kv",
        handler=entries,
        allows_limited=True,
        summary="Up to 1000 entries whose keys begin with `prefix`, starting after the key `after`",
        parameters=tuple(
            {"in": "query", "name": name, "schema": {"$ref": "#/components/schemas/Prefix"}}
            for name in ("prefix", "after")
        ),
        response=_PAGE,
        errors=(400,),
    ),
    ApiOperation(
        path="/v1/kv/{key}",
        handler=get,
        allows_limited=True,
        summary="The value of a key, byte for byte; with `after`, as soon as it changes",
        parameters=WAITING,
        response={},
        media_type=BYTES_TYPE,
        headers=_ETAG | REVISION_HEADERS,
        errors=(304, 400, 404),
    ),
    ApiOperation(
        method="PUT",
        path="/v1/kv/{key}",
        handler=put,
        allows_limited=True,
        summary="Set the value of a key to the body of the request",
        parameters=(*_CONDITIONS, _REVISION, *TTL_PARAMETERS, LEASE_OR_KEEP_PARAMETER),
        body={},
        response={"anyOf": [_COMMITTED, CHANGED]},
        headers=_ETAG,
        errors=(400, 404, 412, 504),
    ),
    ApiOperation(
        method="DELETE",
        path="/v1/kv/{key}",
        handler=delete,
        allows_limited=True,
        summary="Delete a key",
        parameters=(*_CONDITIONS, _REVISION),
        response=_COMMITTED,
        errors=(400, 404, 412, 504),
    ),
    ApiOperation(
        path="/v1/ttl/{key}",
        handler=ttl,
        allows_limited=True,
        summary="The TTL of a key and what is left of it; null if the key does not expire",
        response=object_schema(
            {"key_base64": TEXT},
            key=nullable(TEXT),
            ttl_s=nullable(NUMBER),
            left_s=nullable(NUMBER),
            lease=nullable(COUNT),
        ),
        errors=(400, 404),
    ),
    ApiOperation(
        path="/v1/watch",
        handler=watch,
        allows_limited=True,
        summary="The changes of all keys that begin with `prefix`, as server-sent events",
        parameters=(
            PREFIX,
            {
                "in": "query",
                "name": "after",
                "schema": REVISION,
                "description": "begin after this revision; 0: with all keys; default: now",
            },
            {
                "in": "query",
                "name": "stale",
                "schema": BOOLEAN,
                "description": "without a quorum, begin with the last known keys",
            },
            {"in": "header", "name": "Last-Event-ID", "schema": TEXT, "description": "`after`"},
        ),
        response=ANY,
        media_type=WatchStream.media_type,
        errors=(400,),
    ),
)
