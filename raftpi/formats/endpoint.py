"""Parse endpoints: `tcp://HOST:PORT` and `ipc:///PATH`, the two forms that raftpi uses of ZeroMQ.

All parsers share `_split` and differ in how strict they are about the host. `parse_endpoint` is
strict, because a configuration file is read by every node and a typing error should be found at
once. `connect_endpoint` accepts every host that ZeroMQ may be able to connect to.
`normal_endpoint` gives the endpoints of two files one spelling, so that they can be compared.
"""

import re
from dataclasses import replace

from raftpi.frozen import frozen_dataclass
from raftpi.system.portable import SOCKET_PATH_BYTES

IPV4 = re.compile(r"((25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])(\.(?!$)|$)){4}")

_HOST_NAME = re.compile(r"(?!-)[A-Za-z0-9_-]{1,63}(?<!-)(\.(?!-)[A-Za-z0-9_-]{1,63}(?<!-))*\.?")
_EVERY_ADDRESS = ("*", "0.0.0.0", "[::]")
_LOOPBACK = "127.0.0.1"


@frozen_dataclass(kw_only=True)
class Endpoint:
    """The parts of an endpoint. For `ipc`, `host` is empty, `port` is 0 and `path` is set."""

    scheme: str
    host: str
    port: int
    path: str

    @property
    def is_loopback(self) -> bool:
        """Return whether only programs on this machine can reach the endpoint."""
        if self.scheme == "ipc" or self.host == "localhost":
            return True
        if ":" in self.host:
            # Imported only for IPv6: the module takes 0.3 MB as long as the daemon runs.
            from ipaddress import IPv6Address

            return IPv6Address(self.host).is_loopback
        # A host name other than localhost may resolve to another address tomorrow.
        return bool(IPV4.fullmatch(self.host)) and self.host.startswith("127.")


def parse_endpoint(text: str) -> Endpoint:
    """Parse an endpoint of a configuration file, where others must be able to reach it.

    Host names become lower case. Raises ValueError with a reason that reads well after a colon.
    """
    scheme, host, port = _split(text)
    if scheme == "ipc":
        _check_ipc_path(host)
        return Endpoint(scheme="ipc", host="", port=0, path=host)
    return Endpoint(scheme="tcp", host=_parse_host(host), port=port, path="")


def parse_listen(text: str) -> Endpoint:
    """Parse `HOST:PORT` to listen on; 0.0.0.0 and [::] mean every address of this machine.

    Raises ValueError with a reason that reads well after a colon.
    """
    host, _, port = text.rpartition(":")
    if host in ("0.0.0.0", "[::]"):
        return replace(parse_endpoint(f"tcp://localhost:{port}"), host=host.strip("[]"))
    return parse_endpoint(f"tcp://{text}")


def endpoint_problem(text: str, schemes: tuple[str, ...]) -> str | None:
    """Return why `text` is not an endpoint with one of these schemes, or None if it is.

    Without schemes, `text` must be `HOST:PORT` to listen on.
    """
    try:
        endpoint = parse_endpoint(text) if schemes else parse_listen(text)
    except ValueError as error:
        return str(error)
    if schemes and endpoint.scheme not in schemes:
        return f"{endpoint.scheme}:// is not allowed here"
    return None


def connect_endpoint(text: str) -> str:
    """Return an endpoint that a user typed as ZeroMQ connects to it.

    `HOST:PORT` means `tcp://HOST:PORT`. The host is not checked: it may be a name with any
    characters, or 0.0.0.0, which connects to this machine. Raises ValueError with a reason that
    reads well after a colon.
    """
    scheme, host, port = _split(_with_scheme(text.strip()))
    checked = host
    # An absolute path may have blanks. With a colon, they probably separate endpoints.
    if scheme == "ipc" and host.startswith("/") and ":" not in host:
        checked = host.replace(" ", "")
    if not checked or "\0" in checked or any(character.isspace() for character in checked):
        raise ValueError(f"{text!r} has no valid {'path' if scheme == 'ipc' else 'host'}")
    if scheme == "ipc":
        return f"ipc://{host}"
    if not host.startswith("[") or not host.endswith("]"):
        _refuse_bare_ipv6(host)
    return f"tcp://{host}:{port}"


def name_in(endpoint: str) -> str:
    """Return the host name in an endpoint, or "" if it needs no name server.

    An address, a Unix socket and `localhost` need none.
    """
    scheme, host, _ = _split(endpoint)
    is_address = host.startswith("[") or bool(re.fullmatch(r"[0-9.]+|\*", host))
    return "" if scheme == "ipc" or is_address or host.lower() == "localhost" else host


def is_mdns(host: str) -> bool:
    """Return whether a host name belongs to multicast DNS (RFC 6762)."""
    return host.lower().rstrip(".").endswith(".local")


def with_address(endpoint: str, address: str = _LOOPBACK) -> str:
    """Return an endpoint with this address in the place of its host name.

    An IPv6 address must be in brackets. Without an address, `localhost` becomes 127.0.0.1.
    """
    return f"tcp://{address}:{endpoint.rpartition(':')[2]}"


def address_in(endpoint: str) -> str:
    """Return the address in a numeric endpoint, as `with_address` takes it."""
    return _split(endpoint)[1]


def numeric_endpoint(endpoint: str) -> str:
    """Return an endpoint that has no host name for a name server, with `localhost` replaced."""
    return with_address(endpoint) if endpoint.lower().startswith("tcp://localhost:") else endpoint


def normal_endpoint(endpoint: str) -> str:
    """Return the one spelling in which this endpoint is compared, or "" if it is not one.

    Host names become lower case and lose a final dot, each address has one spelling, and
    `localhost` becomes 127.0.0.1. `HOST:PORT` means `tcp://HOST:PORT`. No name is resolved.
    """
    scheme, _, rest = _with_scheme(endpoint).partition("://")
    if any(c.isspace() or not c.isprintable() or c in "\"'\\" for c in rest):
        return ""
    try:
        scheme, host, port = _split(f"{scheme.lower()}://{rest}")
    except ValueError:
        return ""
    if scheme == "ipc":
        return f"ipc://{host}" if host.startswith("/") else ""
    return f"tcp://{_normal_host(host)}:{port}"


def _with_scheme(text: str) -> str:
    return text if "://" in text else f"tcp://{text}"


def _split(text: str) -> tuple[str, str, int]:
    """Return scheme, host and port; for `ipc` the path instead of the host, and port 0.

    The host or path is not checked, except that a host is not empty and has no blank or slash.
    Raises ValueError.
    """
    scheme, separator, rest = text.partition("://")
    if not separator:
        raise ValueError(f'"{text}" does not start with tcp:// or ipc://')
    if scheme == "ipc":
        return scheme, rest, 0
    if scheme != "tcp":
        raise ValueError(f"{scheme}:// is not supported")
    if any(character.isspace() for character in rest) or "/" in rest:
        raise ValueError(f'"{text}" must only contain a host and a port')
    host, _, port = rest.rpartition(":")
    if not port or ":" not in rest:
        raise ValueError(f'"{text}" has no port')
    digits = port.lstrip("0")
    is_port = port.isascii() and digits.isdigit() and len(digits) <= 5 and int(digits) <= 65_535
    if not is_port:
        raise ValueError(f'"{port}" is not a port from 1 to 65535')
    if not host:
        raise ValueError("the host is missing")
    return scheme, host, int(digits)


def _check_ipc_path(path: str) -> None:
    if not path.startswith("/") or "\0" in path:
        raise ValueError("an ipc endpoint needs an absolute path, like ipc:///run/raftpi/client")
    if len(path.encode()) > SOCKET_PATH_BYTES:
        raise ValueError(
            f"the path has {len(path.encode())} bytes; a socket's may have {SOCKET_PATH_BYTES}"
        )


def _parse_host(host: str) -> str:
    if host in _EVERY_ADDRESS:
        raise ValueError(
            f"{host} is not an address that others can reach; use an address of this board"
        )
    if host.startswith("[") and host.endswith("]"):
        from ipaddress import IPv6Address

        try:
            return str(IPv6Address(host[1:-1]))
        except ValueError:
            raise ValueError(f'"{host}" is not an IPv6 address') from None
    _refuse_bare_ipv6(host)
    if re.fullmatch(r"[0-9.]+", host):
        if not IPV4.fullmatch(host):
            raise ValueError(f'"{host}" is not an IPv4 address')
        return host
    if len(host) > 253 or not _HOST_NAME.fullmatch(host):
        raise ValueError(f'"{host}" is neither an IP address nor a host name')
    return host.lower()


def _refuse_bare_ipv6(host: str) -> None:
    if ":" in host:
        raise ValueError(f'write an IPv6 address in brackets: "[{host}]"')


def _normal_host(host: str) -> str:
    name = host.lower().rstrip(".")
    if name == "localhost":
        return _LOOPBACK
    bare = name.removeprefix("[").removesuffix("]")
    if ":" not in bare:
        return bare if IPV4.fullmatch(bare) else name
    from ipaddress import IPv6Address

    try:
        return f"[{IPv6Address(bare)}]"
    except ValueError:
        return name
