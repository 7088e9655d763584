"""The gateway of `raftpi show --web` serves only its own user, and only below its secret path."""

import asyncio
import os
import socket
import struct
import sys
from contextlib import ExitStack
from types import SimpleNamespace

import pytest

from raftpi.cli.commands import show
from raftpi.errors import StorageFailure
from raftpi.web import laptop, private_link
from raftpi.web.private_link import PrivateLink


@pytest.fixture
def ask():
    """Yield a function that returns the status, and the path that has reached the application."""
    passed = []

    async def app(scope, receive, send):
        passed.append((scope["path"], scope["raw_path"]))
        await send({"type": "http.response.start", "status": 200})

    def ask(path, before=lambda client: None, seen_as=lambda end: end):
        path = path.format(secret=link.path.strip("/"))
        ends = {"client": seen_as(client.getsockname()), "server": server.getsockname()}
        scope = {"type": "http", "path": path, "raw_path": path.encode(), **ends}
        sent = []
        before(client)

        async def send(message):
            sent.append(message)

        asyncio.run(link(scope, None, send))
        return sent[0]["status"], passed

    link = PrivateLink(app)
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        socket.create_connection(server.getsockname()) as client,
    ):
        yield ask


def test_the_secret_is_taken_from_the_path(ask):
    assert ask("/{secret}/v1/kv/a") == (200, [("/v1/kv/a", b"/v1/kv/a")])


@pytest.mark.parametrize("path", ["/", "/v1/kv/a", "/{secret}x/", "/x/{secret}/", "/é"])
def test_nothing_is_served_without_it(ask, path):
    assert ask(path) == (404, [])


def test_the_last_slash_may_be_missing(ask):
    assert ask("/{secret}") == (307, [])


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux tells the owner of a socket")
def test_another_user_is_refused_also_with_the_secret(ask, monkeypatch):
    monkeypatch.setattr(private_link, "_own_users", lambda: {os.getuid() + 1})
    assert ask("/{secret}/") == (403, [])


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux tells the owner of a socket")
@pytest.mark.parametrize("resets", [False, True])
def test_a_client_that_has_gone_has_no_owner_and_is_refused(ask, resets):
    def leave(client):
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", resets, 0))
        client.close()

    assert ask("/{secret}/", leave) == (403, [])


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux tells the owner of a socket")
@pytest.mark.parametrize("seen_as", [lambda end: ("127.0.0.2", end[1]), lambda _: None])
def test_the_owners_socket_does_not_count_for_another_address(ask, seen_as):
    assert ask("/{secret}/", seen_as=seen_as) == (403, [])


def test_a_table_that_cannot_be_read_lets_nobody_in(ask, monkeypatch, tmp_path):
    monkeypatch.setattr(private_link, "SOCKET_TABLES", [tmp_path])
    assert ask("/{secret}/") == (403, [])


@pytest.mark.skipif(not socket.has_dualstack_ipv6(), reason="no IPv6")
def test_the_owner_may_use_a_socket_for_ipv6():
    with socket.create_server(("127.0.0.1", 0)) as server, socket.socket(socket.AF_INET6) as client:
        client.connect(("::ffff:127.0.0.1", server.getsockname()[1]))
        client_end = ("127.0.0.1", client.getsockname()[1])
        assert private_link._is_own_connection(client_end, server.getsockname())


def test_each_start_has_another_secret():
    assert PrivateLink(None).path != PrivateLink(None).path


def test_a_dashboard_that_cannot_start_says_why(monkeypatch):
    def refuse(_listen):
        raise StorageFailure("cannot listen")

    monkeypatch.setattr(laptop, "open_listener", refuse)
    client = SimpleNamespace(members=list, key=None)
    line = show._start_dashboard(client, ["tcp://127.0.0.1:1"], ExitStack())
    assert line == "No dashboard: cannot listen"
