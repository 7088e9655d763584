"""A network for the diagnosis: interfaces, lookups and the socket of avahi."""

import socket
import socketserver
import tempfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest

from raftpi.system import network
from raftpi.transport import diagnosis, resolver


class FakeNetwork:
    """Names that are not in `names` fail: at once, or with `is_slow` at the end of the test."""

    def __init__(self) -> None:
        self.interfaces: dict[str, str] | None = {"eth0": "10.9.0.1"}
        self.names: dict[str, list[str]] = {}
        self.avahi: dict[str, str] = {}
        self.is_slow = False


@contextmanager
def fake_network() -> Iterator[FakeNetwork]:
    """Replace the network of this process."""
    fake, end, real = FakeNetwork(), threading.Event(), socket.getaddrinfo

    def getaddrinfo(host: str, *args: Any, **options: Any) -> list[Any]:
        addresses = [host] if host.startswith("127.") else fake.names.get(host)
        if addresses:
            return [entry for one in addresses for entry in real(one, *args, **options)]
        if fake.is_slow:
            end.wait()
        raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")

    class Avahi(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            command, subject = self.rfile.readline().decode().split()
            if subject in fake.avahi:
                name = {"RESOLVE-ADDRESS": "", "RESOLVE-HOSTNAME-IPV4": f"{subject} "}[command]
                self.wfile.write(f"+ 2 0 {name}{fake.avahi[subject]}\n".encode())
            elif fake.is_slow:
                end.wait()
            else:
                self.wfile.write(b"-15 Timeout reached\n")

    with (
        pytest.MonkeyPatch.context() as patch,
        tempfile.TemporaryDirectory() as directory,
        socketserver.ThreadingUnixStreamServer(f"{directory}/avahi", Avahi) as server,
    ):
        patch.setattr(socket, "getaddrinfo", getaddrinfo)
        patch.setattr(network, "AVAHI_SOCKET", server.server_address)
        patch.setattr(resolver, "_last_addresses", {})
        patch.setattr(resolver, "_failed", set())
        patch.setattr(diagnosis, "connected_interfaces", lambda: fake.interfaces)
        before = set(threading.enumerate())
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield fake
        finally:
            end.set()
            server.shutdown()
            for thread in set(threading.enumerate()) - before:
                thread.join()
