"""What /etc/hosts of this board says about the host names in raftpi.toml: hosts(5).

A board that is known by its name should listen on every address that it has: the name may get
another address later, or be unknown while no name server answers. And Debian's installer and
cloud-init give a board's own name the address 127.0.1.1, which no other board can reach. Only an
address that somebody has written into /etc/hosts on purpose is used.
"""

from collections.abc import Sequence
from pathlib import Path

from raftpi.config.file import Config, MemberAddress
from raftpi.formats.endpoint import IPV4, name_in, numeric_endpoint, parse_endpoint, with_address

HOSTS_PATH = Path("/etc/hosts")
# What installers write for the name of the machine itself.
_OWN_NAME_ADDRESSES = ("127.0.0.1", "127.0.1.1", "::1")


def read_hosts(path: Path = HOSTS_PATH) -> str:
    """Return the text of /etc/hosts, or "" if it cannot be read."""
    try:
        return path.read_text(errors="replace")
    except OSError:
        return ""


def listen_endpoint(endpoint: str, hosts: str) -> str:
    """Return where a node listens whose own endpoint is `endpoint`, without asking a name server.

    `hosts` is the text of /etc/hosts. The host `*` means every address of this machine.
    """
    name = name_in(endpoint)
    if not name:
        return numeric_endpoint(endpoint)
    chosen = [address for address in _addresses(name, hosts) if address not in _OWN_NAME_ADDRESSES]
    if len(chosen) != 1:
        return with_address(endpoint, "*")
    return with_address(endpoint, chosen[0] if IPV4.fullmatch(chosen[0]) else f"[{chosen[0]}]")


def hosts_warnings(config: Config, hosts: str) -> list[str]:
    """Return a warning for each member whose name is an address of this machine by mistake.

    `hosts` is the text of /etc/hosts. All members may be on one machine, of course.
    """
    if all(_is_local(member, hosts) for member in config.members):
        return []
    warnings: list[str] = []
    for member in config.members:
        is_own = member.id == config.node.id
        effect = "the others cannot reach it" if is_own else f"{config.me.name} cannot reach it"
        for name in sorted({name_in(endpoint) for _, endpoint in member.endpoints()} - {""}):
            local = [
                address
                for address in _addresses(name, hosts)
                if _is_loopback(address) and not (is_own and address in _OWN_NAME_ADDRESSES)
            ]
            if local:
                warnings.append(
                    f"{HOSTS_PATH} gives the name {name} the address {local[0]}, which belongs to "
                    f"this machine only, so {effect}; delete it there, or write the right address"
                )
    return warnings


def _is_local(member: MemberAddress, hosts: str) -> bool:
    name = name_in(member.peer)
    if not name:
        return parse_endpoint(member.peer).is_loopback
    return any(_is_loopback(address) for address in _addresses(name, hosts))


def _addresses(name: str, hosts: str) -> Sequence[str]:
    """Return the addresses of a name in the text of /etc/hosts, in their order."""
    found: dict[str, None] = {}
    for line in hosts.splitlines():
        address, *names = line.partition("#")[0].lower().split() or [""]
        if name.lower().rstrip(".") in names:
            found[address] = None
    return list(found)


def _is_loopback(address: str) -> bool:
    return address == "::1" or address.startswith("127.")
