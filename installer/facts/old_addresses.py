"""Ask for the second run, which removes the address that a board had before its static one."""

from collections.abc import Sequence
from ipaddress import ip_address, ip_interface

from installer.facts.state import State


def reminders(states: Sequence[State]) -> list[str]:
    """Return a sentence for each board that has an old address beside its static one."""
    return [_reminder(state, old) for state in states if (old := _old_addresses(state))]


def _old_addresses(state: State) -> list[str]:
    static = state.wanted.static_address
    if not static:
        return []
    for interface in state.survey["interfaces"].values():
        if static in interface["addresses"] and interface["connection"]:
            saved = interface["connection"]["ipv4.addresses"].replace(",", " ").split()
            others = [one.partition("/")[0] for one in saved if one != static]
            # With raftpi_address, the owner may have chosen one of them for the cluster.
            return [one for one in others if one != state.board.address]
    return []


def _reminder(state: State, old: Sequence[str]) -> str:
    static = ip_interface(state.wanted.static_address)
    if not any(ip_address(one) in static.network for one in old):
        return (
            f"{state.wanted.name} keeps its old address {', '.join(old)} until `make boards` "
            f"reaches it at {static.ip}, which is in another subnet. If that is a mistake, correct "
            "raftpi_static_address, and run `make boards`."
        )
    step = "run `make boards` again"
    # The playbook never removes the address by which it reaches the board.
    if state.board.host in old:
        step = f"set its ansible_host to {static.ip}, and {step}"
    return (
        f"{state.wanted.name} still has its old address {', '.join(old)}, which your router may "
        f"give to another device. To remove it, {step}."
    )
