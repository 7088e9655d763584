"""Pages of named origins use the gateway with a token in a header."""

import asyncio
import json
from dataclasses import replace
from pathlib import Path

import pytest

from raftpi.config.file import Config, check_text
from raftpi.errors import ConfigurationError
from raftpi.web.access_control import AccessControl
from tests.unit.config.test_file import member
from tests.unit.web.guarded import Exchange, GuardedGateway
from tests.unit.web.protected import RecordingApplication, gateway_config, silent_journal

PAGE = "http://10.0.0.1:8123"
ALLOW = "access-control-allow-origin"


def ask(directory: Path, user: str, request: str, body: object = None, **headers: str) -> Exchange:
    gateway = GuardedGateway(directory, (PAGE, "http://10.0.0.1:8000"))
    answer = asyncio.run(gateway.ask(user, request, body, **headers))
    assert "Origin" in answer.headers["vary"].split(", ")
    assert not {"access-control-allow-credentials", "set-cookie"} & answer.headers.keys()
    return answer


def test_a_preflight_needs_no_token(tmp_path: Path) -> None:
    answer = ask(tmp_path, "", "OPTIONS /v1/kv/a", origin=PAGE, access_control_request_method="PUT")
    assert (answer.status, answer.headers[ALLOW], answer.body) == (200, PAGE, b"")
    assert "PUT" in answer.headers["access-control-allow-methods"]
    assert "Authorization" in answer.headers["access-control-allow-headers"]


@pytest.mark.parametrize(
    ("user", "request_", "status"),
    [
        ("writer", "PUT /v1/kv/attic/a", 200),
        ("writer", "GET /static/main.js", 200),
        ("writer", "GET /v1/kv/attic/a", 404),
        ("writer", "GET /v1/kv/safe", 403),
        ("viewer", "PUT /v1/kv/attic/a", 403),
        ("unknown", "GET /v1/kv/attic/a", 401),
        ("", "PUT /v1/kv/attic/a", 401),
        ("", "GET /v1/kv", 401),
        ("", "OPTIONS /v1/kv", 401),
    ],
)
def test_the_page_can_read_every_answer(
    tmp_path: Path, user: str, request_: str, status: int
) -> None:
    answer = ask(tmp_path, user, request_, origin=PAGE, sec_fetch_site="same-site")
    assert (answer.status, answer.headers[ALLOW]) == (status, PAGE)
    assert "ETag, Raftpi-Revision" in answer.headers["access-control-expose-headers"]


@pytest.mark.parametrize(
    "origin", ["null", "*", "", f"{PAGE}4", "https://10.0.0.1:8123", "http://10.0.0.1"]
)
@pytest.mark.parametrize("method", ["GET", "OPTIONS"])
def test_other_origins_are_rejected(tmp_path: Path, origin: str, method: str) -> None:
    answer = ask(
        tmp_path, "admin", f"{method} /v1/kv", origin=origin, access_control_request_method="GET"
    )
    assert answer.status == 403
    assert ALLOW not in answer.headers


def test_a_gateway_with_origins_needs_tokens() -> None:
    config = gateway_config()
    config = replace(config, web=replace(config.web, origins=(PAGE,)))
    with pytest.raises(ConfigurationError, match="needs tokens"):
        AccessControl(RecordingApplication(), config, silent_journal())


def with_origins(origins: object) -> Config:
    text = f"[node]\nid = 1\n[web]\norigins = {json.dumps(origins)}\n{member(1)}"
    return check_text(text, "raftpi.toml")


@pytest.mark.parametrize(
    ("typed", "origin"),
    [
        ("HTTP://NAS.local:8123/", "http://nas.local:8123"),
        ("http://nas:80", "http://nas"),
        ("https://nas:443/", "https://nas"),
        ("https://nas:80", "https://nas:80"),
        ("http://[FD00:0:0::01]:080", "http://[fd00::1]"),
    ],
)
def test_an_origin_is_stored_as_browsers_send_it(typed: str, origin: str) -> None:
    assert with_origins([typed]).web.origins == (origin,)


@pytest.mark.parametrize(
    "wrong",
    [
        "*",
        "null",
        "",
        "nas:8123",
        "http://*.nas",
        "http://nas/app",
        "http://a@nas",
        "file://",
        1,
        "http://nas:65536",
        "http://[:]",
        "http://nas\n",
        ["http://nas"],
    ],
)
def test_anything_else_is_no_origin(wrong: object) -> None:
    with pytest.raises(ConfigurationError, match=r"web\.origins must be a list like"):
        with_origins(["http://nas", wrong])
