"""Resolves host names in threads of its own.

libzmq would resolve a name in its only I/O thread. If a name server does not answer, that takes
seconds, and all connections of the process stand still meanwhile. So libzmq only gets numeric
addresses, and this module finds them. Each name has its own thread, so one that cannot be resolved
delays no other. `AddressBook` is for connections that are kept open: it remembers the addresses.

The name server may be lost together with the leader. So the last addresses of each name are kept
for the whole process: a gateway's client then uses those that its status feeds have found.
`address_hints.py` keeps addresses beyond the end of the process.
"""

import os
import socket
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path
from threading import Lock, Thread, get_ident

from raftpi.formats.endpoint import name_in, numeric_endpoint, with_address
from raftpi.system import clock
from raftpi.system.forks import after_fork

# Returns the addresses of a host name in the order in which to try them, or () if it has none.
Lookup = Callable[[str], tuple[str, ...]]

ETC = Path("/etc")
# A working name server, or a board on Wi-Fi, answers within this time.
SLOW_LOOKUP_US = 1_000_000
_last_addresses: dict[str, tuple[str, ...]] = {}
# The names whose last lookup has failed, and by thread the name and start of each running lookup.
_failed: set[str] = set()
_running: dict[int, tuple[str, int]] = {}
after_fork(_running.clear)


def query_name(host: str) -> str:
    """Return the name to ask for. In a pod, the full name of a Service gets a final dot.

    Pods have `ndots:5` (resolv.conf(5)). Without the dot, glibc and musl would first try
    `kv-0.default.svc.cluster.local` in the search domains of the machine, whose name server may be
    silent or have a wildcard record. Other names may need a search domain, and stay as they are. So
    does a name in /etc/hosts, where it would not be found with the dot.
    """
    name = host.lower()
    if ".svc." not in name or name in _words(ETC / "hosts"):
        return host
    domains = [word.rstrip(".") for word in _words(ETC / "resolv.conf") if word.startswith("svc.")]
    return f"{host}." if any(name.endswith(f".{domain}") for domain in domains) else host


def _words(path: Path) -> list[str]:
    """Return the words of a file in lower case, without comments; none if it cannot be read."""
    try:
        lines = path.read_text("utf-8", "replace").lower().splitlines()
    except OSError:
        return []
    return [word for line in lines for word in line.partition("#")[0].split()]


def look_up(host: str) -> tuple[str, ...]:
    """Return the addresses of a host as endpoints contain them, or () if none was found.

    This may take as long as the resolver of the system waits: resolv.conf(5). IPv4 addresses come
    first. An IPv6 address is in brackets, with the number of its interface if it is link-local.
    """
    _running[get_ident()] = (host, clock.now_us())
    try:
        found = socket.getaddrinfo(query_name(host), None, type=socket.SOCK_STREAM)
    except (OSError, UnicodeError):
        _failed.add(host)
        return ()
    else:
        found.sort(key=lambda entry: entry[0] == socket.AF_INET6)
        addresses = tuple(dict.fromkeys(_address(family, place) for family, *_, place in found))
        _last_addresses[host] = addresses
        _failed.discard(host)
        return addresses
    finally:
        _running.pop(get_ident(), None)


def look_up_all(hosts: Iterable[str], wait_s: float) -> None:
    """Look up names at the same time, for `last_addresses` and `name_problem`."""
    # Daemon threads, so that a silent name server cannot keep the program running.
    threads = [Thread(target=look_up, args=(host,), daemon=True) for host in hosts]
    until_us = clock.now_us() + wait_s * 1e6
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(max(0.0, until_us - clock.now_us()) / 1e6)


def last_addresses(host: str) -> tuple[str, ...]:
    """Return the addresses that this process has last found for a host, or ()."""
    return _last_addresses.get(host, ())


def is_looking_up() -> bool:
    """Return whether a thread of this process is in `look_up`."""
    return bool(_running)


def failed_names() -> list[str]:
    """Return the names whose last lookup in this process has failed."""
    return list(_failed)


def name_problem(host: str) -> str:
    """Return why this process cannot resolve a name now, or "". It asks no name server."""
    if host in _failed:
        return f"the name {host} has no address"
    slow_us = clock.now_us() - SLOW_LOOKUP_US
    if any(name == host and began_us <= slow_us for name, began_us in _running.copy().values()):
        return f"the name {host} does not resolve in time"
    return ""


def _address(family: int, place: tuple[object, ...]) -> str:
    if family != socket.AF_INET6:
        return str(place[0])
    scope = f"%{place[3]}" if len(place) > 3 and place[3] else ""
    return f"[{str(place[0]).partition('%')[0]}{scope}]"


def endpoint_address(address: str) -> str:
    """Return the source address of a connection as endpoints contain it, or "" if that fails."""
    host, _, interface = address.partition("%")
    if ":" not in host:
        return host
    with suppress(OSError):
        return f"[{host}%{socket.if_nametoindex(interface)}]" if interface else f"[{host}]"
    return ""


class Resolver:
    """Resolves any number of names at the same time. No method waits.

    `wake_fd` is readable while there are results that `take` has not returned.
    """

    def __init__(self, lookup: Lookup = look_up) -> None:
        """Start no thread yet."""
        self._lookup = lookup
        self._lock = Lock()
        self._running: set[str] = set()
        self._results: dict[str, tuple[str, ...]] = {}
        self._is_closed = False
        self.wake_fd, self._signal_fd = os.pipe()
        os.set_blocking(self.wake_fd, False)
        os.set_blocking(self._signal_fd, False)

    def request(self, host: str) -> None:
        """Start to resolve a host name, unless that is under way already."""
        with self._lock:
            if self._is_closed or host in self._running:
                return
            self._running.add(host)
        try:
            Thread(target=self._run, args=(host,), name=f"resolve {host}", daemon=True).start()
        except RuntimeError:  # no further thread is allowed
            self._finish(host, ())

    def take(self) -> dict[str, tuple[str, ...]]:
        """Return the addresses of each name that was resolved since the last call.

        They are in the order in which to try them. A name that could not be resolved has its
        `last_addresses`, which may be none.
        """
        with self._lock:
            results, self._results = self._results, {}
            if results:
                os.read(self.wake_fd, 1)
        return results

    def close(self) -> None:
        """Forget all results. Threads that still wait for a name server end by themselves."""
        with self._lock:
            if not self._is_closed:
                self._is_closed = True
                os.close(self.wake_fd)
                os.close(self._signal_fd)

    def _run(self, host: str) -> None:
        self._finish(host, self._lookup(host) or last_addresses(host))

    def _finish(self, host: str, addresses: tuple[str, ...]) -> None:
        with self._lock:
            self._running.discard(host)
            if self._is_closed:
                return
            if not self._results:
                os.write(self._signal_fd, b"\0")
            self._results[host] = addresses


# While there is no connection to a host name, its addresses are looked up again after the first
# time. The pause doubles until it is the second one.
FIRST_LOOKUP_PERIOD_US = 1_000_000
LOOKUP_PERIOD_US = 5_000_000


class AddressBook:
    """The numeric endpoints to try for each endpoint, whose host may be a name.

    A name that cannot be resolved any more keeps its last addresses. `wake_fd` is readable while
    there are results that `update` has not taken. No method waits.
    """

    def __init__(self, lookup: Lookup = look_up) -> None:
        """Look up nothing yet."""
        self._resolver = Resolver(lookup)
        self._addresses: dict[str, tuple[str, ...]] = {}
        # For each name: when it may be looked up again, and the pause after that.
        self._due: dict[str, tuple[int, int]] = {}
        self.wake_fd = self._resolver.wake_fd

    def request(self, endpoint: str, now_us: int) -> None:
        """Look up the name in an endpoint, unless the pause after the last time still lasts."""
        name = name_in(endpoint)
        due_us, pause_us = self._due.get(name, (now_us, FIRST_LOOKUP_PERIOD_US))
        if name and now_us >= due_us:
            self._due[name] = (now_us + pause_us, min(2 * pause_us, LOOKUP_PERIOD_US))
            self._resolver.request(name)

    def reset_pause(self, endpoint: str) -> None:
        """Let the next `request` look up the name at once. Call it when a connection was lost."""
        self._due.pop(name_in(endpoint), None)

    def update(self) -> None:
        """Take the results that have arrived."""
        for name, addresses in self._resolver.take().items():
            if addresses:
                self._addresses[name] = addresses

    def candidates(self, endpoint: str) -> tuple[str, ...]:
        """Return the numeric endpoints to try, one after the other; () if none is known yet."""
        name = name_in(endpoint)
        if name:
            return tuple(with_address(endpoint, found) for found in self._addresses.get(name, ()))
        return (numeric_endpoint(endpoint),)

    def close(self) -> None:
        """Forget all addresses."""
        self._resolver.close()
