"""Access control for the HTTP gateway: tokens, rate limits and checks of the browser.

`AccessControl` is ASGI middleware (https://asgi.readthedocs.io/en/latest/specs/www.html). It checks
every request before the application receives it, and limits the size of the body.

A page of another website can make the browser of its visitor send requests to the gateway. The
browser then names the website in the headers Origin and Sec-Fetch-Site. But the website can also
let its own domain name point to the address of this board (DNS rebinding), which only the Host
header shows. So both are checked, even where no token is needed. The pages of
`web.origins` are let in with a token.

A token counts only in the headers Raftpi-Token and Authorization. Browsers would send a cookie to
every port of the board, and so to other servers.
"""

import asyncio
import ipaddress
import json
import math
import re
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Container, Hashable, Iterable, Mapping, Sequence
from functools import partial
from http import HTTPStatus
from urllib.parse import parse_qsl, urlencode, urlsplit

from starlette.types import ASGIApp, Message, Receive, Scope, Send

from raftpi.config.file import Config
from raftpi.config.removed_file import RemovedTokens
from raftpi.errors import ConfigurationError
from raftpi.formats.endpoint import parse_endpoint
from raftpi.rights import refused_by
from raftpi.system.systemd import Journal
from raftpi.web import cors
from raftpi.web.dashboard_files import is_dashboard_file
from raftpi.web.endpoint import CLUSTER_HEALTH, NODE_READINESS
from raftpi.web.large_bodies import UPLOADS_BYTES, WAIT_S, ByteBudget
from raftpi.web.token_guard import TokenGuard
from raftpi.web.tokens import ADMIN, READ, Token, Tokens

REQUESTS_PER_S, REQUEST_BURST_COUNT = 200, 600
# Limits for the journal lines of each kind, so that many requests do not wear out the SD card.
LINES_PER_S, LINE_BURST_COUNT, LINE_CHARS = 1 / 1800, 20, 300
STREAM_COUNT = 32
WRONG_TOKEN_S = 1.0
TOKEN_FILE_S = 1.0
INVALID_TOKEN = "invalid token"
BODY_S = 60.0
# The allowed size of a body in addition to the largest key and value, for the JSON around them.
MORE_BODY_BYTES = 65_536
HEALTH, STREAMS = "/healthz", "/v1/events"
READ_METHODS = ("GET", "HEAD")
# A text command may read or write, so the application checks the role.
TEXT_COMMANDS = "/client/submit"
DATA = (TEXT_COMMANDS, "/v1/kv/", "/v1/transaction", "/v1/leases", "/v1/locks/")
# A program renews its lease every few seconds. That changes nothing, and must not wear out disks.
RENEWAL = re.compile(r"/v1/leases/[0-9]+/renew")
# What a revert or a forget applies to. Another parameter could be a token in the wrong place.
LOGGED_PARAMETERS = ("prefix", "to")
HEADERS = {
    b"x-content-type-options": b"nosniff",
    # With "no-referrer", a write of the page would have the origin "null".
    b"referrer-policy": b"same-origin",
    b"cross-origin-opener-policy": b"same-origin",
    b"cross-origin-resource-policy": b"same-origin",
    b"cache-control": b"no-store",
}
# An SVG image contains its own style. Everything else is forbidden.
IMAGE_POLICY = b"default-src 'none'; style-src 'unsafe-inline'"


class AccessControl:
    """ASGI middleware that passes only permitted requests to the application.

    The application finds `user`, `role` and, for the role "limited", `rights` in `scope["state"]`,
    and the `token` if there is one. It may put the reason for a 403 there as `refusal`. While the
    gateway runs, `on_tokens` gets the valid tokens every `TOKEN_FILE_S`.
    """

    def __init__(
        self,
        app: ASGIApp,
        config: Config,
        journal: Journal,
        sleep: Callable[[float], Awaitable[None]] = asyncio.sleep,
    ) -> None:
        """Read the tokens. Raises KeyProblem for an invalid token file.

        Raises ConfigurationError without tokens, if the cluster has keys, or if other machines or
        websites can use the gateway.
        """
        self._app, self._journal, self._sleep = app, journal, sleep
        self._body_bytes = config.cluster.key_bytes + config.cluster.value_bytes + MORE_BODY_BYTES
        self.removed = _open_removed(config)
        self._tokens = _open_tokens(config, journal, self.removed or ())
        self._origins = {origin.encode() for origin in config.web.origins}
        self._requests = RateLimiter(per_s=REQUESTS_PER_S, burst_count=REQUEST_BURST_COUNT)
        self._lines = RateLimiter(per_s=LINES_PER_S, burst_count=LINE_BURST_COUNT)
        self._skipped_lines: Counter[str] = Counter()
        self._uploads = ByteBudget(UPLOADS_BYTES)
        self._stream_count = 0
        self._board = config.me.name
        self.on_tokens: Callable[[Sequence[Token]], None] = lambda tokens: None
        self.use_members(config)

    def use_members(self, config: Config) -> None:
        """Accept the names of these members, and let pages connect to their gateways."""
        self._names = known_names(config)
        # Pages may also ask the gateways of the other nodes whether they run.
        pages = [urlsplit(member.web) for member in config.members if member.web]
        sources = " ".join(["'self'", *(f"{page.scheme}://{page.netloc}" for page in pages)])
        self._policy = (
            f"default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' blob:; "
            f"connect-src {sources}; form-action 'none'; frame-ancestors 'none'; base-uri 'none'"
        ).encode()

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Check a request, and pass it to the application or answer it."""
        if scope["type"] == "lifespan":
            await self._run_lifespan(scope, receive, send)
            return
        if scope["type"] != "http":
            await send({"type": "websocket.close", "code": 1008})
            return
        method, path = scope["method"], scope["path"]
        client = client_network((scope.get("client") or "?")[0])
        state = scope.setdefault("state", {})
        status = 0
        headers = dict(scope["headers"])
        origin = self._named_origin(scope, headers)

        async def send_with_headers(message: Message) -> None:
            nonlocal status
            if message["type"] == "http.response.start":
                status = message["status"]
                message["headers"] = self._add_headers(path, message.get("headers", []))
                if self._origins:
                    message["headers"] += cors.response_headers(origin)
            await send(message)

        if path == NODE_READINESS and method in READ_METHODS:
            # The answer is a fixed text that anybody may know, and costs as little as a refusal.
            state.update(user="", role=READ)
            await self._app(scope, replayed(b"", receive), send_with_headers)
            return
        try:
            self._check(scope, headers, client, is_named_origin=bool(origin))
            # The dashboard's files contain no data, and have the form that asks for the token.
            is_public = path == CLUSTER_HEALTH or is_dashboard_file(path)
            if is_public and method in READ_METHODS and self._is_anonymous(headers):
                state.update(user="", role=READ, is_anonymous=True)
                await self._app(scope, replayed(b"", receive), send_with_headers)
                return
            token = await self._identify(path, headers)
            await self._serve(scope, headers, token, receive, send_with_headers)
        except GuardResponse as answer:
            if str(answer):
                self._log_rejection(answer.status, str(answer), client)
            # Without a token, a client learns only what its own headers have caused.
            is_told = "role" in state or answer.status in (403, 421)
            detail = str(answer) if is_told else ""
            # Behind a proxy, the URL does not say whose tokens these are.
            if str(answer) == INVALID_TOKEN or (answer.status == 403 and "role" in state):
                detail = refused_by(self._board, str(answer))
            await _send(answer, send_with_headers, detail)
            return
        if "refusal" in state:
            self._log_rejection(status, state["refusal"], client)
        elif method not in READ_METHODS:
            self._log_write(scope, status, client)

    async def _run_lifespan(self, scope: Scope, receive: Receive, send: Send) -> None:
        following = asyncio.create_task(self._follow_tokens())
        try:
            await self._app(scope, receive, send)
        finally:
            following.cancel()

    async def _follow_tokens(self) -> None:
        """Read a changed file also without a request, or a later mistake would undo a removal."""
        while self._tokens is not None:
            self.on_tokens(self._tokens.tokens)
            await asyncio.sleep(TOKEN_FILE_S)
            self._tokens.refresh()
            if self.removed is not None:
                self.removed.refresh()

    def _is_anonymous(self, headers: Mapping[bytes, bytes]) -> bool:
        return self._tokens is not None and not token_in_headers(headers)

    def _named_origin(self, scope: Scope, headers: Mapping[bytes, bytes]) -> bytes:
        """Return the origin if another website sent the request and may do so, or else b""."""
        origin = headers.get(b"origin", b"")
        is_named = origin in self._origins and is_cross_site(scope["method"], headers, scope)
        return origin if is_named else b""

    def _check(
        self, scope: Scope, headers: Mapping[bytes, bytes], client: str, *, is_named_origin: bool
    ) -> None:
        """Check the rate, the Host header, and the website that sent it. Answer a preflight."""
        # Other clients may share the address of a liveness probe, and must not make it fail.
        is_probe = (
            scope["path"] == HEALTH
            and scope["method"] in READ_METHODS
            and not token_in_headers(headers)
        )
        wait_s = 0.0 if is_probe else self._requests.wait_s(client)
        if wait_s:
            raise GuardResponse(429, "too many requests", _retry_after(wait_s))
        host = headers.get(b"host", b"").decode("latin-1")
        if not is_known(host, self._names, scope):
            remedy = "if this is a name of the board, add it to `hosts` in [web]"
            raise GuardResponse(421, f"unknown host name {host!r}; {remedy}")
        if is_named_origin:
            if cors.is_preflight(scope["method"], headers):
                raise GuardResponse(200, "", cors.PREFLIGHT_HEADERS)
            return
        if scope["path"] != HEALTH and is_cross_site(scope["method"], headers, scope):
            site = headers.get(b"origin", b"unknown").decode("latin-1")
            raise GuardResponse(
                403,
                f"sent by a page of another website: Origin is {site!r}, Host is {host!r}. "
                "To allow it, add it to `origins` in [web]. "
                "A proxy must pass Host on unchanged (nginx: proxy_set_header Host $http_host)",
            )

    async def _identify(self, path: str, headers: Mapping[bytes, bytes]) -> Token | None:
        """Return the user's token, or None if the gateway has no tokens."""
        if self._tokens is None:
            return None
        secret = token_in_headers(headers)
        holder = self._tokens.holder(secret) if secret else None
        if holder is not None:
            return holder
        if path == HEALTH:
            raise GuardResponse(200)
        if secret:
            await self._sleep(WRONG_TOKEN_S)
        reason = INVALID_TOKEN if secret else "no token"
        raise GuardResponse(401, reason, {b"www-authenticate": b"Bearer"})

    async def _serve(
        self,
        scope: Scope,
        headers: Mapping[bytes, bytes],
        token: Token | None,
        receive: Receive,
        send: Send,
    ) -> None:
        """Pass the request to the application, with its whole body."""
        _admit(scope, token)
        if b"content-length" not in headers and b"transfer-encoding" not in headers:
            await self._pass_with_token(scope, headers, token, b"", receive, send)
            return
        length = headers.get(b"content-length", b"0")
        if not length.isdigit() or int(length) > self._body_bytes:
            text = f"a body of {length.decode('latin-1')!r} bytes, allowed are {self._body_bytes}"
            raise GuardResponse(413, text)
        is_length_unknown = b"transfer-encoding" in headers
        try:
            taken_bytes = await self._uploads.take(
                self._body_bytes if is_length_unknown else int(length), WAIT_S
            )
        except TimeoutError:
            text = "too many large requests at the same time"
            raise GuardResponse(503, text, _retry_after(1)) from None
        try:
            body = await _body(receive, self._body_bytes)
            await self._pass_with_token(scope, headers, token, body, receive, send)
        finally:
            self._uploads.release(taken_bytes)

    async def _pass_with_token(
        self,
        scope: Scope,
        headers: Mapping[bytes, bytes],
        token: Token | None,
        body: bytes,
        receive: Receive,
        send: Send,
    ) -> None:
        """Pass the request on. If its token changes before it has an answer, begin again.

        So a long poll is answered, or refused, by the rights of that moment.
        """
        if token is None or self._tokens is None:
            await self._pass_on(scope, replayed(body, receive), send)
            return
        while True:
            is_valid = partial(self._tokens.is_unchanged, token)
            if is_valid():  # the body may have taken a minute
                guard = TokenGuard(is_valid, receive, send)
                # A write that was done must be answered, and never be repeated.
                send_guarded = guard.send if scope["method"] in READ_METHODS else send
                await self._pass_on(dict(scope), replayed(body, guard.receive), send_guarded)
                if not guard.has_withheld_response:
                    return
                scope["state"].pop("refusal", None)
            token = self._tokens.holder(token_in_headers(headers))
            if token is None:
                raise GuardResponse(401, INVALID_TOKEN, {b"www-authenticate": b"Bearer"})
            _admit(scope, token)

    async def _pass_on(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Pass the request to the application, unless there are too many event streams."""
        if scope["path"] != STREAMS:
            await self._app(scope, receive, send)
            return
        if self._stream_count >= STREAM_COUNT:
            text = (
                f"too many dashboards are open at this gateway ({STREAM_COUNT}). Close one, or "
                "open the dashboard of another node"
            )
            raise GuardResponse(503, text, _retry_after(5))
        self._stream_count += 1
        try:
            await self._app(scope, receive, send)
        finally:
            self._stream_count -= 1

    def _add_headers(
        self, path: str, headers: Iterable[tuple[bytes, bytes]]
    ) -> list[tuple[bytes, bytes]]:
        """Return the headers of a response, with the security headers that it does not have."""
        given = {name.lower(): value for name, value in headers}
        is_image = given.get(b"content-type", b"").startswith(b"image/svg")
        security = HEADERS | {
            b"content-security-policy": IMAGE_POLICY if is_image else self._policy
        }
        if path == HEALTH:
            security[b"cross-origin-resource-policy"] = b"cross-origin"
        return [*headers, *((name, value) for name, value in security.items() if name not in given)]

    def _log_write(self, scope: Scope, status: int, client: str) -> None:
        """Write a line about a request that has failed or has changed something."""
        path = scope["path"]
        # Latin-1 keeps every byte.
        query = dict(parse_qsl(scope["query_string"].decode("latin-1"), encoding="latin-1"))
        if status >= 400:
            kind = str(status)
        elif RENEWAL.fullmatch(path) or query.get("dry_run") == "true":
            return
        else:
            # Without the key at its end, or each key would have a limit of its own.
            kind = "data" if path.startswith(DATA) else "/".join(path.split("/")[:3])
        if logged := {name: query[name] for name in LOGGED_PARAMETERS if name in query}:
            path += "?" + urlencode(logged, safe="/", encoding="latin-1")
        user = scope["state"]["user"] or client
        self._log(kind, f"{user}: {scope['method']} {path!r}: {status}", "info", client)

    def _log_rejection(self, status: int, reason: str, client: str) -> None:
        self._log(str(status), f"rejected a request from {client}: {reason}", "warning", client)

    def _log(self, kind: str, text: str, severity: str, client: str) -> None:
        """Write a line to the journal, unless there were many of this kind recently."""
        if self._lines.wait_s(kind):
            self._skipped_lines[kind] += 1
            return
        more_count = self._skipped_lines.pop(kind, 0)
        more = f" (and {more_count} similar ones before)" if more_count else ""
        self._journal.log(text[:LINE_CHARS] + more, severity, {"address": client})


class GuardResponse(Exception):
    """A response of the access control itself, instead of the application's.

    `reason` is written to the journal. Only users with a valid token also get it in the response.
    """

    def __init__(
        self, status: int, reason: str = "", headers: Mapping[bytes, bytes] | None = None
    ) -> None:
        super().__init__(reason)
        self.status, self.headers = status, headers or {}


def _admit(scope: Scope, token: Token | None) -> None:
    """Tell the application who the user is. Raises GuardResponse for a write of the role "read"."""
    if token is None:
        scope["state"].update(user="", role=ADMIN)
        return
    scope["state"].update(user=token.name, role=token.role, rights=token.rights, token=token)
    if (
        token.role == READ
        and scope["method"] not in READ_METHODS
        and scope["path"] != TEXT_COMMANDS
    ):
        raise GuardResponse(403, f"{token.name} may only read")


def token_in_headers(headers: Mapping[bytes, bytes]) -> bytes:
    """Return the token of `Raftpi-Token`, or else of `Authorization: Bearer` (RFC 6750), or b"".

    A proxy with a login of its own needs Authorization for that, and may pass it on.
    """
    if token := headers.get(b"raftpi-token", b"").strip():
        return token
    scheme, _, token = headers.get(b"authorization", b"").partition(b" ")
    return token.strip() if scheme.lower() == b"bearer" else b""


def _open_removed(config: Config) -> RemovedTokens | None:
    node, security = config.node, config.security
    if security.keys is None:
        return None
    return RemovedTokens(trusted=security.trusted, runtime=node.runtime, data=node.data)


def _open_tokens(config: Config, journal: Journal, removed: Container[str]) -> Tokens | None:
    web = config.web
    if web.tokens is not None:
        if not web.listen.is_loopback and web.certificate is None:
            text = "web tokens are sent unencrypted: set certificate and certificate_key in [web]"
            journal.log(text, "warning")
        return Tokens(web.tokens, lambda text: journal.log(text, "error"), removed)
    if not web.listen.is_loopback:
        reason = f"other machines can reach {web.listen.host}"
    elif web.origins:
        reason = "`origins` lets other websites in"
    elif config.security.keys is not None:
        # The gateway would lend its admin key to every user of this machine.
        reason = "this cluster has keys"
    else:
        return None
    raise ConfigurationError(
        f"{reason}, so the gateway needs tokens: set tokens = "
        '"/etc/raftpi/web-tokens.toml" in [web], and create one: raftpi web-token NAME --admin'
    )


def _retry_after(wait_s: float) -> dict[bytes, bytes]:
    return {b"retry-after": str(math.ceil(wait_s)).encode()}


async def _body(receive: Receive, limit_bytes: int) -> bytes:
    try:
        return await whole_body(receive, limit_bytes)
    except TooLarge:
        raise GuardResponse(
            413, f"the body has more than the {limit_bytes} bytes that are allowed"
        ) from None
    except TimeoutError:
        raise GuardResponse(408, "the body did not arrive in time") from None


async def _send(answer: GuardResponse, send: Send, detail: str) -> None:
    """Send the response; an error has the same format as in the application (RFC 9457)."""
    body, kind = b"", b"text/plain"
    if answer.status >= 400:
        title = HTTPStatus(answer.status).phrase
        document = {"type": "about:blank", "title": title, "status": answer.status}
        document |= {"detail": detail} if detail else {}
        body, kind = json.dumps(document).encode(), b"application/problem+json"
    headers = {b"content-type": kind, b"content-length": str(len(body)).encode()}
    headers |= answer.headers
    await send(
        {"type": "http.response.start", "status": answer.status, "headers": [*headers.items()]}
    )
    await send({"type": "http.response.body", "body": body})


# --- Rates, and bodies of requests ---

MAX_REMEMBERED_KEYS = 4096


class RateLimiter:
    """A token bucket for each key: `burst_count` events at once, and then `per_s` per second."""

    def __init__(
        self, *, per_s: float, burst_count: int, clock_s: Callable[[], float] = time.monotonic
    ) -> None:
        """Start with a full bucket for every key."""
        self._interval_s = 1 / per_s
        self._burst_s = (burst_count - 1) / per_s
        self._clock_s = clock_s
        # The time at which each bucket is full again. Full buckets need not be stored.
        self._full_s: dict[Hashable, float] = {}

    def wait_s(self, key: Hashable) -> float:
        """Count an event and return 0; or, if there were too many, return how long to wait."""
        now_s = self._clock_s()
        full_s = max(self._full_s.pop(key, now_s), now_s)
        missing_s = full_s - now_s - self._burst_s
        self._full_s[key] = full_s if missing_s > 0 else full_s + self._interval_s
        if len(self._full_s) > MAX_REMEMBERED_KEYS:
            self._full_s = {one: at_s for one, at_s in self._full_s.items() if at_s > now_s}
            for one in list(self._full_s)[:-MAX_REMEMBERED_KEYS]:
                del self._full_s[one]
        return max(missing_s, 0.0)


def client_network(host: str) -> str:
    """Return what the limits count as one client: an IPv4 address, or a /64 network of IPv6.

    A single customer usually has a whole /64 network.
    """
    try:
        address = ipaddress.ip_address(host.partition("%")[0])
    except ValueError:
        return host
    if address.version == 6:
        return str(address.ipv4_mapped or ipaddress.ip_network((address, 64), strict=False))
    return host


class TooLarge(Exception):
    """A request body is larger than allowed."""


async def whole_body(receive: Receive, limit_bytes: int) -> bytes:
    """Return a request's body. Raises TooLarge, and TimeoutError also if the client disconnects."""
    body = bytearray()
    async with asyncio.timeout(BODY_S):
        while True:
            message = await receive()
            if message["type"] == "http.disconnect":
                raise TimeoutError
            body += message.get("body", b"")
            if len(body) > limit_bytes:
                raise TooLarge
            if not message.get("more_body"):
                return bytes(body)


def replayed(body: bytes, receive: Receive) -> Receive:
    """Return a `receive` that first returns this body, and then calls the real one."""
    first: list[Message] = [{"type": "http.request", "body": body, "more_body": False}]

    async def receive_body_first() -> Message:
        return first.pop() if first else await receive()

    return receive_body_first


# --- Requests from other websites ---


def known_names(config: Config) -> frozenset[str]:
    """Return what the Host header may name, in lower case and without a trailing dot."""
    names = {"localhost", config.web.listen.host}
    names |= {host.lower().strip("[]") for host in config.web.hosts}
    for member in config.members:
        names |= {member.name.lower(), f"{member.name.lower()}.local"}
        names |= {parse_endpoint(text).host for _, text in member.endpoints()}
        names.add(urlsplit(member.web).hostname or "")
    return frozenset({name.removesuffix(".") for name in names} - {""})


def is_known(host: str, names: frozenset[str], scope: Scope) -> bool:
    """Return whether a Host header names this gateway, or the address of the connection."""
    try:
        name = (urlsplit(f"//{host}").hostname or "").removesuffix(".")
    except ValueError:
        return False
    server = scope.get("server")
    return name in names or (server is not None and name == server[0].removeprefix("::ffff:"))


def is_cross_site(method: str, headers: Mapping[bytes, bytes], scope: Scope) -> bool:
    """Return whether a page of another website sent the request. Links to the gateway are allowed.

    https://www.w3.org/TR/fetch-metadata/ describes the headers Sec-Fetch-*. Browsers omit them over
    plain http, except to localhost. Then Origin shows every request that can change something, or
    whose answer a script can read. Cross-Origin-Resource-Policy and `frame-ancestors` keep pages
    from embedding the others.
    """
    site = headers.get(b"sec-fetch-site", b"none")
    if site == b"same-origin":
        return False  # behind a proxy with TLS, the comparison of Origin below would fail
    own = f"{scope['scheme']}://".encode() + headers.get(b"host", b"")
    if headers.get(b"origin", own).lower() != own.lower():
        return True
    if site == b"none":
        return False
    kind = (method, headers.get(b"sec-fetch-mode"), headers.get(b"sec-fetch-dest"))
    return kind != ("GET", b"navigate", b"document")
