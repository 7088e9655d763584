"""A second switch, where the bench sets no address and no name, and its router."""

import os
import signal
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from tests.deployment.boards.background import running
from tests.deployment.boards.bench import home_network, layout, network
from tests.deployment.boards.bench.board import Board
from tests.deployment.boards.bench.shell import run

SWITCH = "lan"
# Otherwise a bridge changes its address with its ports.
ROUTER_MAC_ADDRESS = "02:00:0a:4d:01:01"


class Lan:
    """The switch exists until `close`. The router writes its messages to `log`."""

    def __init__(self, log: Path) -> None:
        self._log = log
        self._router = ExitStack()
        self._name_server_pid: int | None = None
        _ip(f"link add {SWITCH} address {ROUTER_MAC_ADDRESS} up type bridge mcast_snooping 0")

    def close(self) -> None:
        self.stop_router()
        _ip(f"link delete {SWITCH}")

    def connect(self, board: Board) -> None:
        """Connect a new board that is still off. It will use NetworkManager."""
        network.create_cable(board.number)
        network.connect_to_switch(layout.cable(board.number), SWITCH)
        board.mount_disk()
        home_network.enable_network_manager(board)

    def start_router(self, subnet: str, pool: tuple[int, int] = (100, 199)) -> None:
        """Serve DHCP for a subnet like "192.168.1", and answer all lookups with "no such name"."""
        self.stop_router()
        _ip(f"address add {subnet}.1/24 dev {SWITCH}")
        self._router.callback(_ip, f"address delete {subnet}.1/24 dev {SWITCH}")
        names = home_network.dnsmasq_command(SWITCH, "--address=/#/")
        self._name_server_pid = self._router.enter_context(running(names, self._log))
        dhcp = home_network.dnsmasq_command(
            SWITCH,
            "--port=0",
            "--no-ping",
            "--dhcp-authoritative",
            "--domain=home.arpa",
            f"--dhcp-range={subnet}.{pool[0]},{subnet}.{pool[1]},12h",
            f"--dhcp-option=option:dns-server,{subnet}.1",
        )
        self._router.enter_context(running(dhcp, self._log))

    def stop_router(self) -> None:
        self._router.close()
        self._name_server_pid = None

    @contextmanager
    def silent_name_server(self) -> Iterator[None]:
        """Let the router neither answer nor refuse a lookup, as when the internet is down."""
        pid = self._name_server_pid
        assert pid is not None, "there is no router"
        os.kill(pid, signal.SIGSTOP)
        try:
            yield
        finally:
            os.kill(pid, signal.SIGCONT)

    @contextmanager
    def without_multicast(self) -> Iterator[None]:
        """Let the switch drop multicast frames. Broadcasts pass, so ARP and DHCP work."""
        lines = _ip(f"-brief link show master {SWITCH}").splitlines()
        ports = [line.partition("@")[0] for line in lines]
        for port in ports:
            _ip(f"link set {port} type bridge_slave mcast_flood off")
        try:
            yield
        finally:
            for port in ports:
                _ip(f"link set {port} type bridge_slave mcast_flood on")

    @contextmanager
    def without_port(self, port: str) -> Iterator[None]:
        """Let the switch drop all frames of a port, which keeps its carrier."""
        _ip(f"link set {port} nomaster")
        try:
            yield
        finally:
            network.connect_to_switch(port, SWITCH)


def _ip(command: str) -> str:
    return run(["ip", "-n", layout.NAMESPACE, *command.split()])
