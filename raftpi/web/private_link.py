"""Access control for a gateway on a laptop: only its user, and only with a secret link.

The secret is the first part of every path. A cookie would not do: browsers send it to all ports of
127.0.0.1, and so to the servers of other users.
"""

import hmac
import os
import secrets
import struct
from contextlib import suppress
from ipaddress import IPv4Address, IPv6Address, ip_address
from pathlib import Path
from typing import NamedTuple

from starlette.responses import PlainTextResponse, RedirectResponse, Response
from starlette.types import ASGIApp, Receive, Scope, Send

# With so many, the link fits into a terminal of 60 columns.
SECRET_BYTES = 10
# In the format of proc_net(5). A browser may reach 127.0.0.1 with a socket of either family.
SOCKET_TABLES = (Path("/proc/net/tcp"), Path("/proc/net/tcp6"))
# A table that changes while it is read may skip a row.
READ_COUNT = 3
_ESTABLISHED = "01"
_ROOT = 0


class PrivateLink:
    """ASGI middleware that passes on the requests below `path`, without that part."""

    def __init__(self, app: ASGIApp) -> None:
        self._app = app
        # Hexadecimal, because terminals do not count a last "-" or "_" as part of a link.
        self._prefix = f"/{secrets.token_hex(SECRET_BYTES)}"
        self.path = f"{self._prefix}/"

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Answer a request, or pass it on."""
        if scope["type"] == "lifespan":
            await self._app(scope, receive, send)
            return
        if answer := self._own_answer(scope):
            await answer(scope, receive, send)
            return
        length = len(self._prefix)
        rest = {"path": scope["path"][length:], "raw_path": scope["raw_path"][length:]}
        await self._app({**scope, **rest}, receive, send)

    def _own_answer(self, scope: Scope) -> Response | None:
        path: bytes = scope["raw_path"]
        if hmac.compare_digest(path, self._prefix.encode()):
            return RedirectResponse(self.path)
        if not hmac.compare_digest(path[: len(self.path)], self.path.encode()):
            return PlainTextResponse("Open the whole link that `make show` prints.\n", 404)
        # Every user can read the link in the arguments of a browser that was started with it.
        if not _is_own_connection(scope["client"], scope["server"]):
            return PlainTextResponse("Only the user who runs `make show` may open this.\n", 403)
        return None


def _own_users() -> set[int]:
    # Root can read the key anyway. It also owns the connections that WSL passes on from Windows.
    users = {os.getuid(), _ROOT}
    if os.getuid() == _ROOT and os.environ.get("SUDO_UID", "").isdecimal():
        users.add(int(os.environ["SUDO_UID"]))
    return users


class _End(NamedTuple):
    address: IPv4Address | IPv6Address
    port: int


class _Socket(NamedTuple):
    local: _End
    remote: _End
    is_established: bool
    is_own: bool


def _is_own_connection(client: tuple[str, int] | None, server: tuple[str, int]) -> bool:
    """Return False if the client is another user, or has gone. Only Linux tells that."""
    if client is None:
        return False
    # The ports are not enough: each address of 127.0.0.0/8 has all of them.
    client_end = _end(*client)
    server_end = _end(*server)
    for _ in range(READ_COUNT):
        try:
            sockets = _sockets()
        except OSError:  # for example, too many open files
            return False
        if not sockets:
            return True
        if matches := [found for found in sockets if found[:2] == (client_end, server_end)]:
            # A socket that was closed counts as root's.
            return all(found.is_established and found.is_own for found in matches)
    # The client has reset the connection, or is a browser of Windows, outside the kernel of WSL.
    is_open = _Socket(server_end, client_end, is_established=True, is_own=True) in sockets
    return is_open and "microsoft" in os.uname().release.lower()


def _sockets() -> list[_Socket]:
    """Return the rows of the tables that this system offers. Raises OSError."""
    own_users = _own_users()
    sockets = []
    for table in SOCKET_TABLES:
        with suppress(FileNotFoundError, PermissionError):
            for line in table.read_text(encoding="ascii").splitlines()[1:]:
                _, local, remote, state, _, _, _, uid, *_ = line.split()
                is_own = int(uid) in own_users
                is_established = state == _ESTABLISHED
                sockets.append(_Socket(_parsed(local), _parsed(remote), is_established, is_own))
    return sockets


def _parsed(text: str) -> _End:
    """Read an end in a table. Its address has words of 32 bits in the processor's byte order."""
    address, _, port = text.partition(":")
    words = struct.iter_unpack(">I", bytes.fromhex(address))
    return _end(b"".join(struct.pack("=I", *word) for word in words), int(port, 16))


def _end(host: str | bytes, port: int) -> _End:
    address = ip_address(host)
    if isinstance(address, IPv6Address) and address.ipv4_mapped is not None:
        return _End(address.ipv4_mapped, port)
    return _End(address, port)
