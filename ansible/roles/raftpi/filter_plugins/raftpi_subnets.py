"""Filters that keep a static address from locking the owner out of a board.

`found` is the result of the filter raftpi_interface, and `static` has its prefix length.
"""

from collections.abc import Callable, Collection, Mapping
from ipaddress import ip_address, ip_interface
from typing import Any

Table = Mapping[str, Any]

ADDRESS_OUTSIDE = (
    "the static address {static} of {name} is outside its present subnet, {subnets}. Correct "
    "raftpi_static_address, unless you prepare the board for another network"
)
ROUTER_OUTSIDE = (
    "the router {gateway} of {name} is outside its present subnet, {subnets}, so the board has no "
    "internet here. Correct raftpi_gateway and raftpi_dns, unless you prepare the board for "
    "another network"
)
NOT_REACHED = (
    "{name} keeps its old address {old}, because this computer does not reach it at {address}"
)


def removable_addresses(found: Table, static: str, in_use: Collection[str]) -> list[str]:
    """Return the addresses that a run removes, if it reaches the board at the static one."""
    if static not in found["addresses"]:
        return []
    others = [one.partition("/")[0] for one in found["addresses"] if one != static]
    # The static address itself may be there with another prefix length.
    return [one for one in others if one not in in_use and one != static.partition("/")[0]]


def subnet_warnings(
    found: Table, name: str, static: str, gateway: str, *, old: Collection[str], is_reached: bool
) -> list[str]:
    """Return a sentence for each setting that does not fit the network in which the board is now.

    `old` is the result of `removable_addresses`. `is_reached`: this computer has reached the board
    at the static address. Until then, that address says nothing about the network.
    """
    present = [one for one in found["addresses"] if one != static or is_reached]
    networks = [ip_interface(one).network for one in present or found["addresses"]]
    subnets = " or ".join(dict.fromkeys(map(str, networks)))
    address = static.partition("/")[0]

    def is_outside(text: str) -> bool:
        try:
            return bool(networks) and not any(ip_address(text) in one for one in networks)
        except ValueError:
            return False  # there is none, or NetworkManager refuses it

    warnings = []
    if is_outside(address):
        warnings.append(ADDRESS_OUTSIDE.format(static=static, name=name, subnets=subnets))
    if is_outside(gateway):
        warnings.append(ROUTER_OUTSIDE.format(gateway=gateway, name=name, subnets=subnets))
    if old and not is_reached:
        warnings.append(NOT_REACHED.format(name=name, old=", ".join(old), address=address))
    return warnings


class FilterModule:
    """The class that Ansible looks for."""

    def filters(self) -> dict[str, Callable[..., object]]:
        """Return the filters by name."""
        return {
            "raftpi_removable_addresses": removable_addresses,
            "raftpi_subnet_warnings": subnet_warnings,
        }
