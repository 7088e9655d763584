"""A network as most owners have it: a router with DHCP, and NetworkManager and avahi on the boards.

Without this, the bench sets the addresses of the boards from outside.
"""

from collections.abc import Sequence

from tests.boards.bench import image, layout, network
from tests.boards.bench.board import Board


def router_command(numbers: Sequence[int]) -> list[str]:
    """Return the command of a DHCP server that gives these boards their usual addresses."""
    return [
        "dnsmasq",
        "--keep-in-foreground",
        "--conf-file=/dev/null",
        "--pid-file=",
        "--leasefile-ro",
        "--log-facility=-",
        f"--interface={layout.BRIDGE}",
        "--port=0",  # names.py is the name server
        f"--dhcp-option=option:dns-server,{layout.HOST_ADDRESS}",
        f"--dhcp-range={layout.HOST_ADDRESS},static",
        *(f"--dhcp-host={layout.mac_address(n)},{layout.board_address(n)}" for n in numbers),
    ]


def enable_services(board: Board) -> None:
    """Let a board start NetworkManager and avahi when it boots the next time."""
    board.run("systemctl", "unmask", *image.NETWORK_UNITS)
    board.run("systemctl", "enable", *image.NETWORK_UNITS)


def cut_power(board: Board) -> None:
    """Cut the power of a board, so that it also loses its addresses."""
    board.cut_power()
    network.remove_addresses(board.number)
