"""The gateway's server: limits on connections, and the end of the process."""

import asyncio
import socket
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
import uvicorn
from starlette.types import Receive, Scope, Send

from raftpi.config.file import load_config
from raftpi.errors import StorageFailure
from raftpi.formats.endpoint import parse_listen
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.system.durable_file import replace_file
from raftpi.system.systemd import Journal
from raftpi.web import server as server_module
from raftpi.web.server import Server, follow_files, open_gateway, open_listener
from tests.support.clocks import HOUR_US, suspend
from tests.support.ports import free_port
from tests.support.waiting import wait_until
from tests.unit.web.protected import JournalLines
from tests.unit.web.server_thread import ServerThread

REQUEST = b"GET /%s HTTP/1.1\r\nHost: a\r\n\r\n"
LARGE_BYTES = 50_000_000


async def application(scope: Scope, receive: Receive, send: Send) -> None:
    """Answer with five bytes, or with 50 MB."""
    body = b"hello" if scope["path"] == "/" else bytes(LARGE_BYTES)
    length = str(len(body)).encode()
    headers = [(b"content-length", length)]
    await send({"type": "http.response.start", "status": 200, "headers": headers})
    await send({"type": "http.response.body", "body": body})


def is_closed(connection: socket.socket) -> bool:
    """Return whether the server closes this connection without a response."""
    try:
        return connection.recv(1) == b""
    except ConnectionResetError:
        return True


def request(connection: socket.socket) -> bytes:
    """Send a request, and return the response, or b"" if the connection was closed."""
    connection.sendall(REQUEST % b"")
    response = b""
    while not response.endswith(b"hello") and (part := connection.recv(1000)):
        response += part
    return response


@pytest.fixture
def server(monkeypatch: pytest.MonkeyPatch) -> Iterator[ServerThread]:
    monkeypatch.setattr(server_module, "ADDRESS_CONNECTION_COUNT", 3)
    monkeypatch.setattr(server_module, "CONNECTION_COUNT", 5)
    server = ServerThread(application)
    yield server
    server.close()


def test_connections_are_limited_for_each_address_and_for_all(server: ServerThread) -> None:
    first, *_ = accepted = [server.connect() for _ in range(3)]
    assert all(request(connection).startswith(b"HTTP/1.1 200") for connection in accepted)
    assert is_closed(server.connect())
    assert request(server.connect("127.0.0.2"))
    assert request(server.connect("127.0.0.3"))
    assert is_closed(server.connect("127.0.0.4"))
    first.close()
    wait_until(lambda: not is_closed_at_once(server), "its protected is free again")


def test_a_very_long_content_length_causes_no_traceback(
    server: ServerThread, caplog: pytest.LogCaptureFixture
) -> None:
    connection = server.connect()
    connection.sendall(b"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: %s\r\n\r\n" % (b"9" * 5000))
    with suppress(ConnectionResetError):
        assert connection.recv(1000)[:12] in (b"", b"HTTP/1.1 400")
    assert request(server.connect())
    assert caplog.text == ""


def is_closed_at_once(server: ServerThread) -> bool:
    with server.connect() as connection:
        try:
            return not request(connection)
        except ConnectionError:
            return True


@pytest.mark.parametrize("sent", [b"", b"GET / HT", REQUEST[:-2]])
@pytest.mark.parametrize("had_request", [False, True])
def test_a_connection_without_a_complete_request_is_closed(
    server: ServerThread, monkeypatch: pytest.MonkeyPatch, sent: bytes, had_request: bool
) -> None:
    monkeypatch.setattr(server_module, "REQUEST_S", 0.1)
    connection = server.connect()
    if had_request:
        assert request(connection).endswith(b"hello")
    if sent:
        connection.sendall(sent)
    assert is_closed(connection)


def test_a_client_that_does_not_read_the_response_is_disconnected(
    server: ServerThread, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(server_module, "UNREAD_MS", 200)
    connection = server.connect()
    connection.sendall(REQUEST % b"large")
    connections = [server.connect(), server.connect()]
    wait_until(lambda: not is_closed_at_once(server), "its protected is free again")
    assert len(connections) == 2


def test_the_kernel_sends_small_responses_at_once() -> None:
    async def scenario() -> None:
        accepted: asyncio.Queue[asyncio.StreamWriter] = asyncio.Queue()
        port = free_port()
        listener = open_listener(parse_listen(f"127.0.0.1:{port}"))
        async with await asyncio.start_server(
            lambda _, writer: accepted.put_nowait(writer), sock=listener
        ):
            _, client = await asyncio.open_connection("127.0.0.1", port)
            server = await accepted.get()
            connection = server.get_extra_info("socket")
            assert connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY)
            for writer in (client, server):
                writer.close()

    asyncio.run(scenario())


def test_the_error_names_the_port_that_is_in_use(server: ServerThread) -> None:
    host, port = server.address
    with pytest.raises(StorageFailure, match=f"port {port}: Address already in use"):
        open_listener(parse_listen(f"{host}:{port}"))


def test_the_process_ends_although_a_request_does_not(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(server_module, "SHUTDOWN_S", 0.2)
    received = threading.Event()

    async def never(scope: Scope, receive: Receive, send: Send) -> None:
        received.set()
        await asyncio.Event().wait()

    listener = socket.create_server(("127.0.0.1", 0))
    config = uvicorn.Config(never, log_config=None, log_level="critical", lifespan="off")
    server = Server(config)
    server.before_shutdown = lambda: None
    thread = threading.Thread(target=server.run, kwargs={"sockets": [listener]}, daemon=True)
    thread.start()
    with socket.create_connection(listener.getsockname()) as connection:
        connection.sendall(b"GET / HTTP/1.1\r\nHost: pi1\r\n\r\n")
        assert received.wait(10)
        began_s = time.monotonic()
        server.stop()
        thread.join(10)
    assert not thread.is_alive()
    assert time.monotonic() - began_s >= 0.2


def test_the_clock_goes_on_while_the_machine_is_suspended(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    path = Path(LocalCluster.create(tmp_path / "cluster", nodes=1).node(1).config)

    async def measure() -> None:
        gateway = open_gateway(load_config(path), path)
        before_ms = gateway.feed.cluster()["at_ms"]
        suspend(monkeypatch)
        after_ms = gateway.feed.cluster()["at_ms"]
        await gateway.close()
        assert isinstance(before_ms, int)
        assert isinstance(after_ms, int)
        assert after_ms - before_ms >= HOUR_US // 1000

    asyncio.run(measure())


def test_other_members_are_taken_over_without_a_restart(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr(server_module, "RELOAD_S", 0.01)
    path = Path(LocalCluster.create(tmp_path / "cluster", nodes=2).node(1).config)
    text, lines = path.read_text(), JournalLines()
    journal = Journal(name="pi1", level="info", handler=lines)

    async def change(new: str) -> str:
        """Change raftpi.toml, and return the line that the gateway writes about it."""
        lines.texts.clear()
        replace_file(path, new.encode(), mode=0o644)
        async with asyncio.timeout(20):
            while not lines.texts:
                await asyncio.sleep(0.01)
        return lines.texts[-1]

    async def scenario() -> None:
        config = load_config(path)
        gateway = open_gateway(config, path)
        task = asyncio.create_task(follow_files(gateway, config, gateway.use_members, journal))
        assert "keeps its configuration" in await change(text.replace("[chaos]", "[chaos"))
        assert "reloaded the members" in await change(text.replace('"pi2"', '"attic"'))
        nodes: Any = gateway.feed.cluster()["nodes"]
        assert [node["name"] for node in nodes] == ["pi1", "attic"]
        assert gateway.config.members[1].name == "attic"
        line = await change(text.replace('"pi2"', '"attic"') + '[web]\nlisten = "127.0.0.1:1"\n')
        assert line == "pi1 the gateway must be restarted to use the new [web]"
        task.cancel()
        await gateway.close()

    asyncio.run(scenario())
