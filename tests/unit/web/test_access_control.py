"""Which requests the access control lets through, and how it answers the others."""

import asyncio
import json
from dataclasses import replace
from pathlib import Path

import pytest
from starlette.types import Message, Receive, Scope, Send

from raftpi.errors import ConfigurationError, KeyProblem
from raftpi.web import access_control, token_guard
from raftpi.web.access_control import AccessControl
from raftpi.web.tokens import add_token, remove_token
from tests.unit.web.asgi import ask, scope_of
from tests.unit.web.protected import (
    ProtectedApplication,
    RecordingApplication,
    gateway_config,
    silent_journal,
)


@pytest.fixture
def protected(tmp_path: Path) -> ProtectedApplication:
    return ProtectedApplication(tmp_path)


@pytest.fixture
def application() -> RecordingApplication:
    return RecordingApplication()


@pytest.fixture
def local(application: RecordingApplication) -> AccessControl:
    return AccessControl(application, gateway_config(), silent_journal())


HERE = {"host": "127.0.0.1:8000"}

# --- Users and tokens ---


def test_without_tokens_every_local_user_is_an_admin(
    local: AccessControl, application: RecordingApplication
) -> None:
    assert ask(local, "DELETE", "/v1/kv/a", headers=HERE).status == 200
    assert application.requests == [("DELETE", "/v1/kv/a", "admin", b"")]


def test_a_gateway_that_others_can_reach_needs_tokens(application: RecordingApplication) -> None:
    with pytest.raises(ConfigurationError, match="raftpi web-token"):
        AccessControl(application, gateway_config("0.0.0.0:8000"), silent_journal())
    with pytest.raises(KeyProblem, match="no such file"):
        AccessControl(
            application, gateway_config("0.0.0.0:8000", Path("/nowhere")), silent_journal()
        )


def test_a_cluster_with_keys_needs_tokens_on_loopback_too(
    application: RecordingApplication, tmp_path: Path
) -> None:
    def with_keys(tokens: Path | None) -> AccessControl:
        config = gateway_config(tokens=tokens)
        security = replace(config.security, keys=tmp_path, trusted=tmp_path / "trusted.toml")
        return AccessControl(application, replace(config, security=security), silent_journal())

    with pytest.raises(ConfigurationError, match=r"this cluster has keys.*raftpi web-token"):
        with_keys(None)
    add_token(tmp_path / "tokens.toml", "anna", "admin")
    assert ask(with_keys(tmp_path / "tokens.toml"), "GET", "/v1/kv/a", headers=HERE).status == 401
    assert application.requests == []


@pytest.mark.parametrize("path", ["/static", "/v1/kv/a", "/metrics", "/openapi.json", "/nothing"])
@pytest.mark.parametrize("method", ["GET", "HEAD", "POST", "OPTIONS", "TRACE"])
def test_without_a_token_the_response_does_not_depend_on_the_path(
    protected: ProtectedApplication, method: str, path: str
) -> None:
    reply = protected.ask(method, path)
    assert reply.status == 401
    assert json.loads(reply.body) == {
        "type": "about:blank",
        "title": "Unauthorized",
        "status": 401,
    }
    assert reply == protected.ask(method, "/other")
    assert protected.application.requests == []


def test_the_health_check_needs_no_token(protected: ProtectedApplication) -> None:
    reply = protected.ask("GET", "/healthz", headers={"origin": "http://dash.example:8000"})
    assert (reply.status, reply.body) == (200, b"")
    assert reply.headers["cross-origin-resource-policy"] == "cross-origin"
    assert protected.application.requests == []


def test_a_token_gives_its_role(protected: ProtectedApplication) -> None:
    assert protected.ask("GET", "/a", token=protected.read).body == b"hello"
    assert protected.ask("PUT", "/a", token=protected.admin).status == 200
    assert [role for _, _, role, _ in protected.application.requests] == ["read", "admin"]


def test_a_read_token_changes_nothing(protected: ProtectedApplication) -> None:
    assert protected.ask("PUT", "/v1/kv/a", token=protected.read).status == 403
    assert protected.ask("POST", "/v1/drills", token=protected.read).status == 403
    assert protected.application.requests == []
    # A text command may also read, so the application decides.
    assert protected.ask("POST", "/client/submit", token=protected.read).status == 200


@pytest.mark.parametrize("header", ["Bearer {}x", "Basic {}", "Bearer", "{}"])
def test_an_invalid_token_is_rejected_after_a_delay(
    protected: ProtectedApplication, header: str
) -> None:
    assert (
        protected.ask("GET", "/a", headers={"authorization": header.format(protected.admin)}).status
        == 401
    )
    assert protected.slept_s == ([1.0] if header == "Bearer {}x" else [])
    assert protected.application.requests == []


def test_a_websocket_is_closed(protected: ProtectedApplication) -> None:
    sent: list[Message] = []

    async def send(message: Message) -> None:
        sent.append(message)

    async def receive() -> Message:
        return {"type": "websocket.connect"}

    asyncio.run(
        protected.access_control(scope_of("GET", "/", {}) | {"type": "websocket"}, receive, send)
    )
    assert [message["type"] for message in sent] == ["websocket.close"]


# --- The login ---


@pytest.mark.parametrize("path", ["/", "/static/login.js"])
def test_the_files_of_the_dashboard_can_be_read_without_a_token(protected, path) -> None:
    assert protected.ask("GET", path).status == 200
    assert protected.ask("PUT", path).status == 401
    assert [method for method, *_ in protected.application.requests] == ["GET"]


@pytest.mark.parametrize("of_the_proxy", ["", "Basic YW5uYTpzZWNyZXQ=", "Bearer of-the-proxy"])
def test_the_token_has_a_header_of_its_own_beside_the_login_of_a_proxy(protected, of_the_proxy):
    def status(token):
        headers = {"raftpi-token": token, "authorization": of_the_proxy}
        return protected.ask("PUT", "/v1/kv/a", headers=headers).status

    assert [status(one) for one in (protected.admin, protected.read, "wrong")] == [200, 403, 401]


PAGE = {"sec-fetch-mode": "navigate", "sec-fetch-dest": "document"}

# --- Requests from other websites ---


@pytest.mark.parametrize(
    ("host", "status"),
    [
        ("127.0.0.1:8000", 200),
        ("127.0.0.1", 200),
        ("localhost:9999", 200),
        ("PI2:8000", 200),
        ("pi3.local", 200),
        ("pi3.local.:8000", 200),
        ("pi3.local..", 421),
        (".", 421),
        ("dash.example:8000", 200),
        ("10.0.0.1:8000", 200),  # the address of the connection
        ("10.0.0.2:8000", 421),
        ("evil.example:8000", 421),
        ("127.0.0.1.evil.example", 421),
        ("[::1", 421),
        ("evil.example@localhost", 200),  # for a browser, the host is localhost
        ("", 421),
    ],
)
def test_only_known_host_names_are_accepted(
    local: AccessControl, application: RecordingApplication, host: str, status: int
) -> None:
    assert ask(local, "GET", "/", headers={"host": host}).status == status
    assert len(application.requests) == (status == 200)


def test_an_ipv4_address_is_accepted_on_a_listener_for_ipv6(local: AccessControl) -> None:
    server = ("::ffff:10.0.0.7", 8000)
    assert ask(local, headers={"host": "10.0.0.7:8000"}, server=server).status == 200


@pytest.mark.parametrize(
    ("method", "headers", "status"),
    [
        ("POST", {}, 200),  # curl
        ("POST", {"origin": "http://127.0.0.1:8000"}, 200),
        ("POST", {"origin": "http://127.0.0.1:8001"}, 403),
        ("POST", {"origin": "https://127.0.0.1:8000"}, 403),
        ("POST", {"origin": "https://dash.example", "sec-fetch-site": "same-origin"}, 200),
        ("POST", {"origin": "https://dash.example", "sec-fetch-site": "same-site"}, 403),
        ("POST", {"origin": "null"}, 403),
        ("GET", {"origin": "http://evil.example"}, 403),
        ("OPTIONS", {"origin": "http://evil.example"}, 403),
        ("GET", {"sec-fetch-site": "none"} | PAGE, 200),
        ("GET", {"sec-fetch-site": "same-origin"}, 200),
        ("GET", {"sec-fetch-site": "cross-site"} | PAGE, 200),
        ("GET", {"sec-fetch-site": "same-site"} | PAGE, 200),
        ("GET", {"sec-fetch-site": "cross-site"} | PAGE | {"sec-fetch-dest": "iframe"}, 403),
        ("GET", {"sec-fetch-site": "cross-site", "sec-fetch-mode": "no-cors"}, 403),
        ("POST", {"sec-fetch-site": "cross-site"} | PAGE, 403),
    ],
)
def test_other_sites_may_only_link_to_the_gateway(
    local: AccessControl,
    application: RecordingApplication,
    method: str,
    headers: dict[str, str],
    status: int,
) -> None:
    assert ask(local, method, "/", headers=HERE | headers).status == status
    assert len(application.requests) == (status == 200)


@pytest.mark.parametrize(
    ("headers", "status", "told"),
    [
        (HERE | {"origin": "http://pi1.local"}, 403, b"Origin is 'http://pi1.local', Host is '127"),
        ({"host": "proxy.example"}, 421, b"unknown host name 'proxy.example'; if this is a name"),
    ],
)
def test_a_wrong_origin_or_host_is_named_before_the_login(protected, headers, status, told) -> None:
    reply = protected.ask("GET", "/client/status", headers=headers)
    assert (reply.status, told in reply.body) == (status, True)


def test_every_response_has_the_security_headers(
    local: AccessControl, application: RecordingApplication
) -> None:
    headers = ask(local, headers=HERE).headers
    policy = headers["content-security-policy"]
    assert "connect-src 'self' http://dash.example:8000;" in policy
    assert "default-src 'none'" in policy
    assert "unsafe" not in policy
    assert headers["x-content-type-options"] == "nosniff"
    assert headers["cache-control"] == "no-store"
    assert headers["cross-origin-resource-policy"] == "same-origin"
    application.headers = [(b"Cache-Control", b"no-cache"), (b"Content-Type", b"image/svg+xml")]
    headers = ask(local, headers=HERE).headers
    assert headers["Cache-Control"] == "no-cache"
    assert "cache-control" not in headers
    assert "script" not in headers["content-security-policy"]


# --- Limits ---

LIMIT = 1024 + 1_048_576 + access_control.MORE_BODY_BYTES


@pytest.mark.parametrize(
    ("length", "body", "status"),
    [
        ("5", [b"he", b"llo"], 200),
        (str(LIMIT), [bytes(LIMIT)], 200),
        (str(LIMIT + 1), [], 413),
        ("100000000", [], 413),
        ("-1", [], 413),
        (None, [bytes(LIMIT), b"1"], 413),
    ],
)
def test_a_large_body_does_not_reach_the_application(
    local: AccessControl,
    application: RecordingApplication,
    length: str | None,
    body: list[bytes],
    status: int,
) -> None:
    size = {"content-length": length} if length else {"transfer-encoding": "chunked"}
    assert ask(local, "PUT", "/a", headers=HERE | size, body=body).status == status
    assert [received for *_, received in application.requests] == (
        [b"".join(body)] if status == 200 else []
    )


def test_a_body_that_does_not_arrive_is_rejected(
    local: AccessControl, application: RecordingApplication, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(access_control, "BODY_S", 0.01)
    assert ask(local, "PUT", "/a", headers=HERE | {"content-length": "5"}).status == 408
    assert application.requests == []


def test_the_rate_is_limited_for_each_address(
    local: AccessControl, monkeypatch: pytest.MonkeyPatch
) -> None:
    now_s = 0.0
    limiter = access_control.RateLimiter(per_s=2, burst_count=3, clock_s=lambda: now_s)
    monkeypatch.setattr(local, "_requests", limiter)
    assert [ask(local, headers=HERE).status for _ in range(4)] == [200, 200, 200, 429]
    assert ask(local, headers=HERE).headers["retry-after"] == "1"
    assert ask(local, headers=HERE, client=("10.0.0.8", 1)).status == 200
    now_s = 0.5
    assert [ask(local, headers=HERE).status for _ in range(2)] == [200, 429]


def test_the_number_of_event_streams_is_limited(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(access_control, "STREAM_COUNT", 1)
    statuses: list[int] = []

    async def open_second_stream(scope: Scope, receive: Receive, send: Send) -> None:
        if not statuses:

            async def count(message: Message) -> None:
                if message["type"] == "http.response.start":
                    statuses.append(message["status"])

            await access_control_(scope_of("GET", "/v1/events", HERE), receive, count)
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await send({"type": "http.response.body", "body": b""})

    access_control_ = AccessControl(open_second_stream, gateway_config(), silent_journal())
    assert ask(access_control_, path="/v1/events", headers=HERE).status == 200
    assert statuses == [503]
    assert ask(access_control_, path="/v1/events", headers=HERE).status == 200


@pytest.mark.parametrize("path", ["/v1/events", "/v1/watch", "/v1/kv/a"])
@pytest.mark.parametrize("body", [[], [b"unused"]])
def test_a_waiting_request_ends_when_its_token_is_revoked(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, path: str, body: list[bytes]
) -> None:
    monkeypatch.setattr(token_guard, "TOKEN_S", 0.01)
    tokens = tmp_path / "tokens.toml"
    secret = add_token(tokens, "anna", "read")
    received: list[str] = []

    async def listen(scope: Scope, receive: Receive, send: Send) -> None:
        remove_token(tokens, "anna")
        received.extend([(await receive())["type"] for _ in range(2)])
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await send({"type": "http.response.body", "body": b""})

    access_control_ = AccessControl(listen, gateway_config(tokens=tokens), silent_journal())
    headers = HERE | {"authorization": f"Bearer {secret}"}
    if body:
        headers["content-length"] = str(len(body[0]))
    assert ask(access_control_, path=path, headers=headers, body=body).status == 401
    assert received[-1] == "http.disconnect"


# --- The journal ---


def test_changes_and_rejected_requests_are_logged_but_not_reads(
    protected: ProtectedApplication,
) -> None:
    protected.ask("GET", "/a", token=protected.read)
    protected.ask("POST", "/v1/transfer\nfake", token=protected.admin)
    protected.ask("POST", "/v1/transfer", token=protected.read)
    protected.ask("GET", "/a", headers={"host": "evil.example"})
    warning, changed, *rejected = protected.lines.texts
    assert "unencrypted" in warning
    assert changed == "pi1 anna: POST '/v1/transfer\\nfake': 200"
    assert rejected[0] == "pi1 rejected a request from 10.0.0.9: bert may only read"
    assert "request from 10.0.0.9: unknown host name 'evil.example'" in rejected[1]
    assert protected.admin not in "".join(protected.lines.texts)


@pytest.mark.parametrize(
    ("path", "query", "logged"),
    [
        ("/v1/revert/a", "dry_run=true", None),
        ("/v1/revert", "prefix=a&to=7&dry%5Frun=true", None),
        ("/v1/revert/a", "to=7&dry_run=false", "/v1/revert/a?to=7"),
        ("/v1/revert", "prefix=a%2F%FF%0A&to=7", "/v1/revert?prefix=a/%FF%0A&to=7"),
        ("/v1/forget", "prefix=a&token=secret&_=secret", "/v1/forget?prefix=a"),
    ],
)
def test_the_journal_names_what_was_reverted_or_forgotten(
    protected: ProtectedApplication, path: str, query: str, logged: str | None
) -> None:
    before = len(protected.lines.texts)
    protected.ask("POST", path, token=protected.admin, query_string=query.encode())
    assert protected.lines.texts[before:] == ([f"pi1 anna: POST '{logged}': 200"] if logged else [])


def test_reverts_of_many_keys_give_few_lines(protected: ProtectedApplication) -> None:
    before = len(protected.lines.texts)
    for number in range(2 * access_control.LINE_BURST_COUNT):
        protected.ask("POST", f"/v1/revert/{number}", token=protected.admin)
    assert len(protected.lines.texts) - before == access_control.LINE_BURST_COUNT


def test_renewals_are_logged_only_if_they_fail(protected: ProtectedApplication) -> None:
    before = len(protected.lines.texts)
    protected.ask("POST", "/v1/leases/17/renew", token=protected.admin)
    assert len(protected.lines.texts) == before
    protected.ask("POST", "/v1/leases/17/renew", token=protected.read)
    assert len(protected.lines.texts) == before + 1


def test_many_similar_lines_are_counted_instead_of_written(
    protected: ProtectedApplication, monkeypatch: pytest.MonkeyPatch
) -> None:
    now_s = 0.0
    lines = access_control.RateLimiter(per_s=0.1, burst_count=2, clock_s=lambda: now_s)
    monkeypatch.setattr(protected.access_control, "_lines", lines)
    for _ in range(30):
        protected.ask("GET", "/a")
    assert len(protected.lines.texts) == 1 + 2
    now_s = 10.0
    protected.ask("GET", "/a")
    assert protected.lines.texts[-1].endswith("no token (and 28 similar ones before)")


@pytest.mark.parametrize("role", ["admin", "read"])
def test_steady_writes_or_refusals_give_few_lines_in_a_day(
    protected: ProtectedApplication, monkeypatch: pytest.MonkeyPatch, role: str
) -> None:
    now_s = 0
    monkeypatch.setattr(protected.access_control._lines, "_clock_s", lambda: now_s)
    while (now_s := now_s + 600) < 86_400:
        protected.ask("PUT", "/v1/kv/a", token=getattr(protected, role))
    assert 24 < len(protected.lines.texts) <= 70


def test_a_line_has_a_limited_length(protected: ProtectedApplication) -> None:
    protected.ask("GET", "/a", headers={"host": "x" * 60_000})
    assert len(protected.lines.texts[-1]) < 400


def test_errors_for_different_paths_share_one_limit(tmp_path: Path) -> None:
    async def nothing(_scope: Scope, _receive: Receive, send: Send) -> None:
        await send({"type": "http.response.start", "status": 404, "headers": []})
        await send({"type": "http.response.body", "body": b""})

    protected = ProtectedApplication(tmp_path, nothing)
    for number in range(2 * access_control.LINE_BURST_COUNT):
        protected.ask("POST", f"/v1/nodes/{number}/identify", token=protected.admin)
    assert len(protected.lines.texts) == 1 + access_control.LINE_BURST_COUNT
