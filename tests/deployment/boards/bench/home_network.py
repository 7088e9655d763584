"""A network as most owners have it: a router with DHCP, and NetworkManager on the boards.

Without this, the bench sets the addresses of the boards from outside.
"""

from collections.abc import Sequence

from tests.deployment.boards.bench import image, layout, network
from tests.deployment.boards.bench.board import Board
from tests.deployment.boards.bench.shell import run


def dnsmasq_command(interface: str, *options: str) -> list[str]:
    """Return the command of the image's dnsmasq. It writes no file, and asks no other server."""
    return [
        *("chroot", str(image.root()), "/usr/sbin/dnsmasq"),
        "--keep-in-foreground",
        "--conf-file=/dev/null",
        "--pid-file=",
        "--leasefile-ro",
        "--log-facility=-",
        "--no-resolv",
        "--no-hosts",
        "--bind-interfaces",
        "--except-interface=lo",
        f"--interface={interface}",
        *options,
    ]


def router_command(numbers: Sequence[int]) -> list[str]:
    """Return the command of a DHCP server that gives these boards their usual addresses."""
    return dnsmasq_command(
        layout.BRIDGE,
        "--port=0",  # names.py is the name server
        f"--dhcp-option=option:dns-server,{layout.HOST_ADDRESS}",
        f"--dhcp-range={layout.HOST_ADDRESS},static",
        *(f"--dhcp-host={layout.mac_address(n)},{layout.board_address(n)}" for n in numbers),
    )


def enable_network_manager(board: Board) -> None:
    """Let a board get its addresses from NetworkManager alone, from its next boot on."""
    board.forget_network_at_each_boot()
    for unit in image.NETWORK_UNITS:
        board.path(f"/etc/systemd/system/{unit}").unlink()
    board.sync()


def connect_wifi(board: Board, address: str = "", switch: str = layout.BRIDGE) -> None:
    """Give a board a second link to a switch, with NetworkManager's route metric for Wi-Fi.

    Without an address, it uses DHCP.
    """
    port = f"wifi{board.number}"
    near = ["name", "wlan0", "netns", layout.board_namespace(board.number)]
    run(["ip", "link", "add", *near, "type", "veth", "peer", port, "netns", layout.NAMESPACE])
    network.connect_to_switch(port, switch)
    settings = "ipv4.route-metric 600"
    if address:
        # Otherwise DHCP stays on, and the router does not answer this link.
        settings += " ipv4.method manual"
        settings += f" ip4 {address}/{layout.PREFIX_BITS} gw4 {layout.HOST_ADDRESS}"
    board.run(*f"nmcli connection add type ethernet ifname wlan0 con-name wifi {settings}".split())
    board.run("nmcli", "connection", "up", "wifi")
    board.sync()
