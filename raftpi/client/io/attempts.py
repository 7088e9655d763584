"""At which addresses a client tries to reach a node, and when it asks a name server.

With keys, it tries the addresses of `address_hints.py` at once, and needs the name only if they
fail. Without keys, only the name says who a node is. Then it is looked up for each new connection,
and earlier results are used meanwhile.
"""

from collections.abc import Container, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from threading import Thread
from typing import NamedTuple

import zmq

from raftpi.formats.endpoint import address_in, is_mdns, name_in, numeric_endpoint, with_address
from raftpi.system.network import ask_avahi
from raftpi.transport.address_hints import AddressHints
from raftpi.transport.resolver import SLOW_LOOKUP_US, Resolver, last_addresses, name_problem
from raftpi.transport.sockets import CLIENT_CONNECT_MS

# If a name has several addresses, each first gets only this time, so that a dead one costs little.
# A longer attempt gets a parallel one this often.
SHORT_CONNECT_MS = 300
# The first connection to a name waits this long for the name server, because the name may have
# moved. Then it uses the addresses that this process has found earlier, if there are any.
LOOKUP_WAIT_US = 300_000
# After this time avahi gives up a name.
AVAHI_WAIT_S = 5.0


class Attempt(NamedTuple):
    """A numeric endpoint, and the key that the node must have there, or "" without encryption."""

    address: str = ""
    key: str = ""
    connect_ms: int = 0


@dataclass(eq=False, slots=True)
class Search:
    """What was tried in vain to open one connection.

    `waited_ms` has the time limit of the last attempt at each numeric endpoint. `wrong_keys` are
    the numeric endpoints and keys with which a handshake has failed. `own_endpoint` is the
    address that trusted.toml has instead of `endpoint`, or "": see `own_addresses.py`.
    """

    endpoint: str
    began_us: int
    own_endpoint: str = ""
    has_looked_up: bool = False
    waited_ms: dict[str, int] = field(default_factory=dict)
    wrong_keys: set[tuple[str, str]] = field(default_factory=set)

    @property
    def host(self) -> str:
        """The host name, or "" if the endpoint has none. Raises ValueError if it is not valid."""
        return name_in(self.endpoint)


class AddressFinder:
    """Chooses the attempts for the connections of one `NodeConnections`. No method waits."""

    def __init__(self, poller: zmq.Poller, hints: AddressHints | None) -> None:
        """`poller` reports the end of a lookup. `hints` is None without keys."""
        self._poller = poller
        self._hints = hints or AddressHints()
        self._has_keys = self._expects_report = hints is not None
        self._resolver: Resolver | None = None
        self._resolved: dict[str, tuple[str, ...]] = {}
        # When the running lookup of each name began.
        self._asked_us: dict[str, int] = {}

    def begin(self, search: Search, now_us: int) -> None:
        """Look up the name if there is no hint for it. Raises OSError and ValueError."""
        if search.host:
            self._hints.reread()
            if not self._hints.addresses(search.host) and not self._own(search):
                self.look_up(search, now_us)

    def look_up(self, search: Search, now_us: int) -> None:
        """Start to look up the name, once in each search. Raises OSError."""
        if search.has_looked_up or not search.host:
            return
        if self._resolver is None:
            self._resolver = Resolver()
            self._poller.register(self._resolver.wake_fd, zmq.POLLIN)
        search.has_looked_up = True
        if self._has_keys and is_mdns(search.host) and search.host not in self._asked_us:
            with suppress(RuntimeError):  # no further thread is allowed
                Thread(target=self._ask_avahi, args=(search.host,), daemon=True).start()
        self._asked_us.setdefault(search.host, now_us)
        self._resolver.request(search.host)

    def _ask_avahi(self, host: str) -> None:
        """Get a hint. With a silent name server, a short program would end before its lookup."""
        if address := ask_avahi([host], (), AVAHI_WAIT_S).get(host):
            self._hints.report(host, address)

    def take_results(self, ready: Container[object]) -> None:
        """Take the results of lookups. `ready` is what the poller has found readable."""
        if self._resolver is not None and self._resolver.wake_fd in ready:
            for host, addresses in self._resolver.take().items():
                self._asked_us.pop(host, None)
                self._resolved[host] = addresses

    def expects_address(self, search: Search, now_us: int) -> bool:
        """Return whether to wait for a lookup, or for the first answer of another node.

        Rather than wait long, the known addresses are tried again.
        """
        if search.host and self._expects_report and now_us < search.began_us + LOOKUP_WAIT_US:
            return True
        asked_us = self._asked_us.get(search.host)
        has_tried = search.waited_ms or search.wrong_keys
        return asked_us is not None and (not has_tried or now_us < asked_us + SLOW_LOOKUP_US)

    def confirm(self, search: Search, attempt: Attempt) -> None:
        """Record that this attempt has opened a connection."""
        if attempt.key and attempt.address not in self._own(search):
            self._hints.confirm(search.host, address_in(attempt.address))

    def report(self, addresses: Iterable[tuple[str, str]]) -> None:
        """Take `DiscoverReply.addresses`."""
        self._expects_report = False
        for host, address in addresses:
            self._hints.reread()  # or the other addresses in the file would be overwritten
            self._hints.report(host, address)

    def next_attempt(self, search: Search, keys: Sequence[str], now_us: int) -> Attempt | None:
        """Return the best attempt that was not made yet, with one of these keys."""
        return next(iter(self._untried(search, keys, now_us)), None)

    def has_new_address(
        self, search: Search, present: Attempt, keys: Sequence[str], now_us: int
    ) -> bool:
        """Return whether an address is known that has not had even a short attempt."""
        untried = {attempt.address for attempt in self._untried(search, keys, now_us)}
        return bool(untried - {present.address, *search.waited_ms})

    def other_address(
        self, search: Search, present: Attempt, reported: Iterable[tuple[str, str]], now_us: int
    ) -> str:
        """Return a numeric endpoint to which the name has moved from that of `present`, or "".

        `reported` are `DiscoverReply.addresses`. Unless they confirm the present address, the name
        is looked up too. Each address is returned once in a search. Raises OSError.
        """
        here = address_in(present.address)
        told = [one for host, one in reported if self._has_keys and host == search.host]
        if not search.host or here in told:
            return ""
        if not told or search.waited_ms:
            self.look_up(search, now_us)
        resolved = self._resolved.get(search.host, ())
        for address in (*told, *(() if here in resolved else resolved)):
            numeric = with_address(search.endpoint, address)
            if numeric not in search.waited_ms:
                search.waited_ms[numeric] = CLIENT_CONNECT_MS
                return numeric
        return ""

    def is_looking_up(self, search: Search) -> bool:
        """Return whether the lookup of this search is under way."""
        return search.has_looked_up and search.host in self._asked_us

    def wrong_keys(self, search: Search) -> set[str]:
        """Return the keys that the node does not have. A failure at a mere hint proves nothing."""
        resolved = self._resolved.get(search.host, ())
        return {
            key
            for address, key in search.wrong_keys
            if not search.host or address_in(address) in resolved or address in self._own(search)
        }

    def problem(self, search: Search) -> str:
        """Return what is wrong with the name of a node that was not found, or ""."""
        problem = name_problem(search.host)
        if problem and self._hints.addresses(search.host):
            return f"{problem}, and the node does not answer at its last address"
        return problem

    def close(self) -> None:
        if self._resolver is not None:
            self._poller.unregister(self._resolver.wake_fd)
            self._resolver.close()
            self._resolver = None
            self._asked_us.clear()

    def _untried(self, search: Search, keys: Sequence[str], now_us: int) -> list[Attempt]:
        return [
            Attempt(address, key, limit_ms)
            for address, limit_ms in self._plan(search, now_us)
            for key in keys
            if search.waited_ms.get(address, 0) < limit_ms
            and (address, key) not in search.wrong_keys
        ]

    def _plan(self, search: Search, now_us: int) -> list[tuple[str, int]]:
        """Return numeric endpoints with time limits. An old hint gets only a short attempt."""
        own = self._own(search)
        likely, hinted = self._addresses(search, now_us)
        every = dict.fromkeys([*own, *likely, *hinted])
        plan = [(address, SHORT_CONNECT_MS) for address in every if len(every) > 1]
        return plan + [(address, CLIENT_CONNECT_MS) for address in (*own, *likely)]

    def _own(self, search: Search) -> list[str]:
        """Return the numeric endpoints that are known for `search.own_endpoint`."""
        endpoint = search.own_endpoint
        if not endpoint:
            return []
        host = name_in(endpoint)
        if not host:
            return [numeric_endpoint(endpoint)]
        addresses = self._hints.likely(host) or last_addresses(host)
        return [with_address(endpoint, address) for address in addresses]

    def _addresses(self, search: Search, now_us: int) -> tuple[list[str], list[str]]:
        """Return the likely numeric endpoints of `search.endpoint`, and those of all hints."""
        host = search.host
        if not host:
            return [numeric_endpoint(search.endpoint)], []
        resolved = self._resolved.get(host, ())
        if not resolved and now_us >= search.began_us + LOOKUP_WAIT_US:
            resolved = last_addresses(host)
        likely = [*self._hints.likely(host), *resolved]
        return (
            [with_address(search.endpoint, address) for address in likely],
            [with_address(search.endpoint, address) for address in self._hints.addresses(host)],
        )
