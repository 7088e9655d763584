"""The token file: it stores hashes, and changes apply at once."""

import asyncio
import re
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

import pytest

from raftpi.config.removed_file import removal_digest
from raftpi.errors import KeyProblem
from raftpi.web.access_control import AccessControl
from raftpi.web.tokens import Tokens, add_token, read_tokens, remove_token
from tests.unit.web.asgi import ask
from tests.unit.web.protected import (
    ProtectedApplication,
    RecordingApplication,
    gateway_config,
    silent_journal,
)


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "web-tokens.toml"


def fail(text: str) -> None:
    raise AssertionError(text)


def test_only_valid_tokens_are_accepted(path: Path) -> None:
    anna, bert = add_token(path, "anna", "admin"), add_token(path, "bert", "read")
    tokens = Tokens(path, fail)
    secrets = (anna.encode(), bert.encode(), anna[:-1].encode(), b"", b"\xff")
    found = [tokens.holder(secret) for secret in secrets]
    assert [(one.name, one.role) if one else None for one in found] == [
        ("anna", "admin"),
        ("bert", "read"),
        None,
        None,
        None,
    ]


def test_the_file_contains_no_token_and_only_its_owner_can_read_it(path: Path) -> None:
    secret = add_token(path, "anna", "admin")
    assert secret not in path.read_text()
    assert len(secret) >= 43
    assert path.stat().st_mode & 0o777 == 0o600
    assert list(path.parent.iterdir()) == [path]


def test_the_file_keeps_its_mode(path: Path) -> None:
    path.touch(mode=0o640)
    path.chmod(0o640)
    add_token(path, "anna", "admin")
    assert path.stat().st_mode & 0o777 == 0o640


def test_a_second_token_with_the_same_name_replaces_the_first(path: Path) -> None:
    first = add_token(path, "anna", "read")
    tokens = Tokens(path, fail)
    second = add_token(path, "anna", "admin")
    assert tokens.holder(first.encode()) is None
    assert tokens.holder(second.encode()) == read_tokens(path)[0]


def test_a_revoked_token_is_invalid_at_once(path: Path) -> None:
    secret = add_token(path, "anna", "admin")
    tokens = Tokens(path, fail)
    assert tokens.holder(secret.encode())
    remove_token(path, "anna")
    assert tokens.holder(secret.encode()) is None
    with pytest.raises(KeyProblem, match="no token named anna"):
        remove_token(path, "anna")


def test_if_the_file_becomes_invalid_its_old_tokens_stay_valid(path: Path) -> None:
    reports: list[str] = []
    secret = add_token(path, "anna", "admin")
    tokens = Tokens(path, reports.append)
    path.write_text(path.read_text() + "[[token")
    assert tokens.holder(secret.encode())
    assert tokens.holder(secret.encode())
    assert len(reports) == 1
    assert reports[0].startswith("only the old web tokens that the file still has are valid: ")
    assert f"{path} is not valid TOML" in reports[0]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
@pytest.mark.parametrize("replacement", ["", r"  # \g<0>"], ids=["deleted", "comment"])
def test_a_slip_keeps_no_deleted_token_valid(path: Path, encoding: str, replacement: str) -> None:
    anna, guest = (add_token(path, name, "admin").encode() for name in ("anna", "guest"))
    tokens = Tokens(path, [].append)
    kept, header, table = path.read_text().rpartition("[[token]]\n")
    path.write_text("[")  # an editor has only begun to write
    assert tokens.holder(anna) is None
    path.write_text(kept + header + re.sub(".+", replacement, table), encoding=encoding)
    assert tokens.holder(guest) is None
    assert tokens.holder(anna).name == "anna"
    with patch.object(Path, "open", side_effect=OSError(24, "Too many open files")):
        path.touch()
        assert tokens.holder(guest) is None


def test_any_prefix_is_stored_as_it_is(path: Path) -> None:
    prefixes = ('a"]\nrole = "admin', "b\\", "\\u0041", "\r\t\0\x1b\x7f\x85", "Küche/🌡/", "'''")
    add_token(path, "sensor", "limited", read=prefixes, write=["*"])
    add_token(path, "anna", "admin")  # writes the first one again
    sensor, _ = read_tokens(path)
    assert (sensor.role, sensor.read, sensor.write) == ("limited", prefixes, ("*",))
    assert sensor.rights.read == tuple(prefix.encode() for prefix in prefixes)


HASH = "0" * 64


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[[token", "not valid TOML"),
        (f"[[token]]\nname = 'a'\nrole = 'read'\nsha256 = '{HASH}'\nread = ['a/']", "every"),
        (f"[[token]]\nname = 'a'\nrole = 'admin'\nsha256 = '{HASH}'\nwrite = []", "every"),
        (f"[[token]]\nname = 'a'\nrole = 'limited'\nsha256 = '{HASH}'\nread = 'a/'", "a list"),
        (f"[[token]]\nname = 'a'\nrole = 'limited'\nsha256 = '{HASH}'\nwrite = ['']", "empty"),
        ("token = 1", "two brackets"),
        ("[[client]]\nname = 'a'", "client: unknown setting"),
        ("[[token]]\nname = 'a'\nrole = 'admin'", "every \\[\\[token\\]\\] needs"),
        (f"[[token]]\nname = 'a'\nrole = 'root'\nsha256 = '{HASH}'", "every"),
        (f"[[token]]\nname = 'a'\nrole = 'read'\nsha256 = '{HASH[1:]}'", "every"),
        (f"[[token]]\nname = 'a'\nrole = 'read'\nsha256 = '{HASH}'\nuntil = 1", "until: unknown"),
        ("\n[[token]]\nname = 'a'\nwirte = []", ":2: .* the token a: wirte: .* did you mean write"),
        (f"[[token]]\nname = '\"'\nrole = 'read'\nsha256 = '{HASH}'", "every"),
    ],
)
def test_an_invalid_file_is_rejected(path: Path, text: str, message: str) -> None:
    path.write_text(text)
    path.chmod(0o600)
    with pytest.raises(KeyProblem, match=message):
        read_tokens(path)


def test_a_file_on_a_windows_drive_gets_advice_for_wsl(path: Path) -> None:
    add_token(path, "anna", "read")
    path.chmod(0o777)
    with pytest.raises(KeyProblem, match="/mnt/c: first move the clone into your Linux home"):
        read_tokens(path)


def test_a_file_that_others_can_write_to_is_rejected(path: Path) -> None:
    add_token(path, "anna", "read")
    path.chmod(0o660)
    with pytest.raises(KeyProblem, match="chmod 640"):
        read_tokens(path)


def test_a_missing_file_is_reported_with_the_command_that_creates_it(path: Path) -> None:
    with pytest.raises(KeyProblem, match="raftpi web-token"):
        Tokens(path, fail)


def test_a_byte_order_mark_is_ignored(path: Path) -> None:
    add_token(path, "anna", "read")
    path.write_text(path.read_text(), encoding="utf-8-sig")
    assert [token.name for token in read_tokens(path)] == ["anna"]


@pytest.mark.parametrize("fault", ["mode", "system"])
def test_a_repaired_file_is_read_again(path: Path, fault: str) -> None:
    reports: list[str] = []
    secret = add_token(path, "guest", "admin").encode()
    tokens = Tokens(path, reports.append)
    remove_token(path, "guest")
    if fault == "mode":
        path.chmod(0o664)
        assert tokens.holder(secret) is None
        assert tokens.problem
        path.chmod(0o640)
    else:
        with patch.object(Path, "open", side_effect=OSError(24, "Too many open files")):
            assert tokens.holder(secret)
            assert tokens.holder(secret)
    assert tokens.holder(secret) is None
    assert (len(reports), tokens.problem) == (1, "")


def test_a_deleted_file_grants_nothing(tmp_path: Path) -> None:
    protected, path = ProtectedApplication(tmp_path), tmp_path / "tokens.toml"
    path.unlink()
    reply = protected.ask("GET", "/", token=protected.admin)
    assert reply.status == protected.ask("GET", "/v1/status").status == 401
    assert b"invalid token (refused by pi1)" in reply.body
    assert "no web token is valid" in "".join(protected.lines.texts)
    with pytest.raises(KeyProblem, match="no such file"):  # a restart, even on loopback
        AccessControl(protected.application, gateway_config(tokens=path), silent_journal())
    assert protected.ask("GET", "/", token=add_token(path, "carl", "read")).status == 200


def test_a_mistake_does_not_undo_a_removal_that_no_request_saw(tmp_path: Path, monkeypatch) -> None:
    async def while_it_runs(*_: object) -> None:
        remove_token(tmp_path / "tokens.toml", "anna")
        for _turn in range(3):
            await asyncio.sleep(0)
        (tmp_path / "tokens.toml").write_text("[")

    monkeypatch.setattr("raftpi.web.access_control.TOKEN_FILE_S", 0)
    protected = ProtectedApplication(tmp_path, while_it_runs)
    asyncio.run(protected.access_control({"type": "lifespan"}, None, None))
    assert protected.ask("GET", "/", token=protected.admin).status == 401


def test_a_running_gateway_refuses_a_token_that_another_board_has_removed(tmp_path, monkeypatch):
    path, application = tmp_path / "tokens.toml", RecordingApplication()
    secrets = [add_token(path, name, "admin") for name in ("guest", "anna")]

    async def while_it_runs(scope, receive, send):
        if scope["type"] == "http":
            await application(scope, receive, send)
            return
        digest = removal_digest(read_tokens(path)[0].sha256)
        (tmp_path / "heard-removals").write_text(f"2 own {digest}\n")
        for _turn in range(3):
            await asyncio.sleep(0)

    def statuses():
        headers = [{"authorization": f"Bearer {secret}"} for secret in secrets]
        return [ask(gateway, "GET", "/v1/status", headers=one).status for one in headers]

    monkeypatch.setattr("raftpi.web.access_control.TOKEN_FILE_S", 0)
    config = gateway_config(tokens=path)
    security = replace(config.security, keys=tmp_path, trusted=tmp_path / "trusted.toml")
    config = replace(config, security=security, node=replace(config.node, runtime=tmp_path))
    gateway = AccessControl(while_it_runs, config, silent_journal())
    assert statuses() == [200, 200]
    asyncio.run(gateway({"type": "lifespan"}, None, None))
    assert statuses() == [401, 200]
