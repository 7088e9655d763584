"""Why a board cannot be found: the rule of `raftpi status`, `raftpi doctor` and the journal.

The lookup of a `.local` name takes seconds both if the board is off and if the name server is
silent, which nss-mdns asks first (avahi/nss-mdns#79). Asking avahi itself tells the two apart.
"""

import re
from collections.abc import Collection, Iterable
from typing import NamedTuple

from raftpi.formats.endpoint import is_mdns, name_in
from raftpi.system.network import ask_avahi, connected_interfaces
from raftpi.transport.address_hints import AddressHints
from raftpi.transport.resolver import last_addresses, name_problem

AVAHI_WAIT_S = 1.0


class Cause(NamedTuple):
    """What is wrong, and what to do."""

    text: str
    remedy: str


NO_LINK = Cause("this computer is connected to no network", "check its cable or Wi-Fi")
NO_ADDRESS = Cause(
    "this computer is connected, but has no IP address",
    "check the router (DHCP), or set a link-local or static address",
)


def diagnose(
    silent: Collection[str],
    answering: Collection[str] = (),
    *,
    hints: AddressHints | None = None,
    own: str = "",
    wait_s: float = AVAHI_WAIT_S,
) -> dict[str, Cause]:
    """Return a cause for each endpoint that has one in this computer's network or in its name.

    `own` is an endpoint of this board. This starts no lookup, but judges those that the process has
    made. It waits for avahi for up to `wait_s`.
    """
    interfaces = connected_interfaces()
    if (missing := _missing_network(interfaces)) and all(map(is_local, answering)):
        return {endpoint: missing for endpoint in silent if not is_local(endpoint)}
    hosts = {endpoint: name_in(endpoint) for endpoint in (*silent, *answering)}
    addresses = {host: known_addresses(host, hints) for host in hosts.values() if is_mdns(host)}
    problems = {host: text for host in hosts.values() if host and (text := name_problem(host))}
    if own and is_mdns(name_in(own)):
        hosts[own] = name_in(own)
        addresses[name_in(own)] = list(filter(None, (interfaces or {}).values()))
    avahi = ask_avahi(filter(is_mdns, problems), set().union(*addresses.values()), wait_s)
    causes: dict[str, Cause] = {}
    for endpoint, host in hosts.items():
        announced = [avahi.get(address, "") for address in addresses.get(host, ())]
        if renamed := _renamed(host, announced, is_own=endpoint == own):
            causes[endpoint] = renamed
        elif endpoint in silent and avahi.get(host) in addresses.get(host, ()):
            continue  # the address was tried; avahi remembers it for a while after a board is off
        elif host in problems:
            causes[endpoint] = _unresolved(
                host, problems[host], avahi_finds=host in avahi, answers=endpoint in answering
            )
    return causes


def missing_network(endpoints: Iterable[str]) -> Cause | None:
    """Return the cause if all these endpoints need a network, and this computer has none."""
    return None if any(map(is_local, endpoints)) else _missing_network(connected_interfaces())


def _missing_network(interfaces: dict[str, str] | None) -> Cause | None:
    if interfaces is None or any(interfaces.values()):
        return None
    return NO_ADDRESS if interfaces else NO_LINK


def sentences(causes: Iterable[Cause]) -> list[str]:
    """Return the causes as text. Those with the same remedy share a sentence."""
    texts: dict[str, list[str]] = {}
    for cause in dict.fromkeys(causes):
        texts.setdefault(cause.remedy, []).append(cause.text)
    return [f"{', '.join(group)}: {remedy}" for remedy, group in texts.items()]


def known_addresses(host: str, hints: AddressHints | None) -> list[str]:
    """Return the stored addresses of a name, then those of lookups, without brackets.

    Another device may have taken the name, and only a key has proved the stored ones.
    """
    stored = hints.likely(host) if hints else ()
    return [one.strip("[]") for one in dict.fromkeys((*stored, *last_addresses(host)))]


def is_local(endpoint: str) -> bool:
    """Return whether an endpoint is known to need no network."""
    host = endpoint.removeprefix("tcp://").rpartition(":")[0].lower()
    return endpoint.startswith("ipc://") or any(
        address.startswith("127.") or address in ("localhost", "0.0.0.0", "[::1]")
        for address in (host, *last_addresses(name_in(endpoint)))
    )


def _renamed(host: str, announced: list[str], *, is_own: bool) -> Cause | None:
    """Return the cause if a name is `host` with the number that avahi adds after a conflict.

    avahi turns `pi-1` into `pi-2`. Only the board itself can tell that from swapped addresses.
    """
    label = host.partition(".")[0].lower()
    stem = re.sub(r"-[1-9]\d*$", "", label) if is_own else label
    for name in map(str.lower, announced):
        if name != f"{label}.local" and re.fullmatch(rf"{re.escape(stem)}-\d+\.local", name):
            return Cause(
                f"avahi has renamed {host} to {name}",
                f"make sure that no other device is called {label}, then run "
                "`sudo systemctl restart avahi-daemon` on that board",
            )
    return None


def _unresolved(host: str, problem: str, *, avahi_finds: bool, answers: bool) -> Cause:
    if not is_mdns(host):
        return Cause(problem, "check the name and the name server, or use the IP address")
    if avahi_finds:
        return Cause(
            problem,
            "avahi finds the board, so check the router's name server, which is asked first, and "
            "that libnss-mdns is installed here",
        )
    remedy = "check that avahi-daemon runs there and here, and that the network passes multicast"
    state = "answers, so" if answers else "may be off or without a network. If not,"
    return Cause(f"the name {host} does not resolve", f"the board {state} {remedy}")
