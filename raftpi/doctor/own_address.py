"""Checks that this board still has the addresses and the name that raftpi.toml gives it."""

import json
import re
from ipaddress import ip_address

from raftpi.config.file import Config
from raftpi.config.hosts_file import listen_endpoint
from raftpi.doctor.finding import UNLESS_COPIED, CheckResult, HostSystem, advice
from raftpi.formats.endpoint import is_mdns, name_in, parse_endpoint

ADDRESS_NAME = "own address"
HOST_NAME = "own host name"


def check_own_address(config: Config, board: HostSystem) -> list[CheckResult]:
    """Return advice if the daemon is to listen on an address that this board lacks."""
    present = _addresses(board)
    if present is None:
        return []
    hosts = board.read("etc/hosts") or ""
    missing = set()
    for _, endpoint in config.me.endpoints():
        try:
            host = parse_endpoint(listen_endpoint(endpoint, hosts)).host
            address = ip_address(host.strip("[]").partition("%")[0])
        except ValueError:  # a socket file, or all addresses
            continue
        if not (address.is_loopback or address.is_unspecified or str(address) in present):
            missing.add(str(address))
    if not missing:
        return []
    text = f"this board does not have {', '.join(sorted(missing))}, which the daemon needs"
    remedy = (
        f"{UNLESS_COPIED} check its cable or Wi-Fi, and give it this address again. To use a new "
        'one, see "Change an address" in docs/MEMBERS.md'
    )
    return [advice(ADDRESS_NAME, text, remedy)]


def check_own_host_name(config: Config, board: HostSystem) -> list[CheckResult]:
    """Return advice if the others look for this board under a .local name that it has lost."""
    name = name_in(config.me.peer).lower().rstrip(".")
    host_name = (board.read("proc/sys/kernel/hostname") or "").partition(".")[0]
    if not is_mdns(name) or not host_name:
        return []
    label = name.partition(".")[0]
    # avahi publishes the host name, unless its own files name another.
    settings = board.read("etc/avahi/avahi-daemon.conf") or ""
    has_setting = re.search(r"(?m)^\s*host-name\s*=", settings) is not None
    is_listed = name in (board.read("etc/avahi/hosts") or "").lower().split()
    if host_name.lower() == label or has_setting or is_listed:
        return []
    text = f"the host name is {host_name}, but the others look for this board as {name}"
    remedy = (
        f"{UNLESS_COPIED} change it back with `sudo hostnamectl set-hostname {label}`, and "
        f"restart the board; or write {host_name}.local as its ansible_host into the inventory, "
        "and run `make boards`"
    )
    return [advice(HOST_NAME, text, remedy)]


def _addresses(board: HostSystem) -> set[str] | None:
    """Return the addresses of all interfaces according to ip-address(8), or None if unknown."""
    try:
        interfaces = json.loads(board.run(["ip", "-j", "address"]) or "")
        return {one["local"] for interface in interfaces for one in interface["addr_info"]}
    except (ValueError, KeyError, TypeError):
        return None
