"""A command that gets no answer names the port that the user has confused with the right one."""

import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress

import pytest

from raftpi.cli import connection
from raftpi.cli.main import main
from raftpi.cli.wrong_port import explain
from raftpi.errors import RaftpiError, Refused, Unavailable
from tests.support.fake_client import FakeClient

ADVICE = "the port for clients is `client` in raftpi.toml, usually 7201"
GREETING = b"\xff\0\0\0\0\0\0\0\x01\x7f\x03\x01"


@contextmanager
def server(greeting: bytes, reply: bytes) -> Iterator[str]:
    """A server that accepts one connection, sends a greeting, and replies to what it gets."""
    with socket.create_server(("127.0.0.1", 0)) as listener:

        def serve() -> None:
            caller, _ = listener.accept()
            with caller, suppress(ConnectionResetError):  # it has read enough
                caller.sendall(greeting)
                if caller.recv(100):
                    caller.sendall(reply)

        thread = threading.Thread(target=serve, daemon=True)
        thread.start()
        yield f"tcp://127.0.0.1:{listener.getsockname()[1]}"
        thread.join(10)


def test_an_http_port_is_named_instead_of_the_problem() -> None:
    with server(b"", b"HTTP/1.1 400 Bad Request\r\n") as endpoint:
        assert explain("no answer", [endpoint]) == f"{endpoint} is an HTTP port; {ADVICE}"


def test_another_zeromq_port_may_be_the_cause() -> None:
    with server(GREETING, b"") as endpoint:
        text = f"no answer. It may be the port for other nodes or for the status; {ADVICE}"
        assert explain("no answer", [endpoint]) == text


def test_other_programs_and_closed_ports_explain_nothing() -> None:
    with server(b"SSH-2.0-OpenSSH_9.2\r\n", b"") as endpoint:
        assert explain("no answer", [endpoint]) == "no answer"
    assert explain("no answer", [endpoint, "ipc:///run/x"]) == "no answer"


def test_a_silent_name_server_is_not_waited_for(monkeypatch: pytest.MonkeyPatch) -> None:
    end = threading.Event()
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: end.wait() and [])
    assert explain("no answer", ["tcp://pi1.local:7201"]) == "no answer"
    end.set()


@pytest.mark.parametrize(
    ("error", "is_examined"),
    [
        (Unavailable("no answer from tcp://h:1", missing="connection"), True),
        (Unavailable("no connection to tcp://h:1: it requires a key", missing="connection"), True),
        (Unavailable("no quorum (only 1/3 alive)", missing="quorum"), False),
        (Refused("no answer"), False),
    ],
)
@pytest.mark.parametrize("is_typed", [True, False])
def test_only_silent_endpoints_that_the_user_typed_are_examined(
    client: FakeClient,
    error: RaftpiError,
    is_examined: bool,
    is_typed: bool,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.setattr("raftpi.cli.wrong_port.explain", lambda problem, endpoints: "examined")
    monkeypatch.setattr("raftpi.transport.diagnosis.missing_network", lambda endpoints: None)
    if not is_typed:
        cluster = connection.ClusterEndpoints(nodes=(), complete=True)
        monkeypatch.setattr(connection, "find", lambda arguments: cluster)
    client.error = error
    assert main(["get", "k"]) == error.exit_code
    expected = "examined" if is_examined and is_typed else str(error)
    assert capsys.readouterr().err == f"raftpi: {expected}\n"
