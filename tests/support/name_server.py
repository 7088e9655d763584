"""A name server in the place of `socket.getaddrinfo`."""

import socket
import threading
from contextlib import contextmanager

from raftpi.transport import resolver
from tests.support.waiting import wait_until

SILENT = "silent"


class NameServer:
    """Answers `getaddrinfo`. A name whose addresses are SILENT gets no answer until the end."""

    def __init__(self) -> None:
        self.addresses: dict[str, list[str] | str] = {}
        self.asked: list[str] = []
        self.end = threading.Event()

    def getaddrinfo(self, host: str, *_: object, **__: object) -> list[object]:
        self.asked.append(host)
        found = self.addresses.get(host, [])
        if found == SILENT:
            self.end.wait(60)
        if not found or found == SILENT:
            raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
        return [
            (socket.AF_INET6 if ":" in address else socket.AF_INET, 1, 6, "", (address, 0))
            for address in found
        ]


@contextmanager
def name_server(monkeypatch):
    """Answer the lookups of this process, which forgets all earlier ones."""
    server = NameServer()
    monkeypatch.setattr(socket, "getaddrinfo", server.getaddrinfo)
    monkeypatch.setattr("raftpi.system.network.AVAHI_SOCKET", "/dev/null")
    monkeypatch.setattr(resolver, "_last_addresses", {})
    monkeypatch.setattr(resolver, "_failed", set())
    monkeypatch.setattr(resolver, "_running", {})
    yield server
    server.end.set()
    wait_until(lambda: not resolver.is_looking_up(), "all lookups have ended")


def wait_until_saved():
    """Wait until this process has stored the addresses that it has learned."""
    wait_until(lambda: "raftpi addresses" not in [one.name for one in threading.enumerate()])
