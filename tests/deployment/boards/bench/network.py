"""The network of the test bench: a switch in its own namespace, and a cable to every board.

The namespaces have no route to the outside, so nothing leaves this machine.
"""

import os
import re
import signal
from pathlib import Path

from tests.deployment.boards.bench import layout, names
from tests.deployment.boards.bench.shell import attempt, run
from tests.support.waiting import wait_until

NAMESPACES = Path("/run/netns")
# It prints lines PATH:VALUE. Some of these files cannot be read.
PRINT_SYSCTLS = "grep -rs . /proc/sys/net/ipv4 /proc/sys/net/ipv6 || true"
# A real boot begins with its links down, and so without link-local IPv6 addresses. If
# NetworkManager removes those while avahi announces them, avahi can stay silent (avahi/avahi#234).
RESET = """\
for link in $(ip -brief link | grep -o '^[^@ ]*' | grep -vx lo); do
    ip link set "$link" down
    ip address flush dev "$link"
done
ip -4 route flush table main
({print_sysctls}) | grep -vxFf - /dev/fd/3 3<<'END' |
{sysctls}END
while IFS=: read -r path value; do echo "$value" >"$path"; done
"""


def exists(namespace: str) -> bool:
    """Return whether there is a network namespace with this name."""
    return (NAMESPACES / namespace).exists()


def create_switch() -> None:
    """Create the namespace of the bench with the switch and the name server, unless it exists."""
    if exists(layout.NAMESPACE):
        return
    run(["ip", "netns", "add", layout.NAMESPACE])
    _ip(layout.NAMESPACE, "link", "add", "name", layout.BRIDGE, "type", "bridge")
    address = f"{layout.HOST_ADDRESS}/{layout.PREFIX_BITS}"
    _ip(layout.NAMESPACE, "addr", "add", address, "dev", layout.BRIDGE)
    _ip(layout.NAMESPACE, "link", "set", "lo", "up")
    _ip(layout.NAMESPACE, "link", "set", layout.BRIDGE, "up")
    names.start()


def create_cable(number: int) -> None:
    """Create the network namespace of a board, and a cable from its eth0 to the switch."""
    namespace = layout.board_namespace(number)
    if exists(namespace):
        return
    run(["ip", "netns", "add", namespace])
    # A board that is created again gets the same MAC address. Otherwise the others would send to
    # the old one for half a minute.
    near = ["name", "eth0", "netns", namespace, "address", layout.mac_address(number)]
    far = ["name", layout.cable(number), "netns", layout.NAMESPACE]
    run(["ip", "link", "add", *near, "type", "veth", "peer", *far])
    connect_to_switch(layout.cable(number))
    address = f"{layout.board_address(number)}/{layout.PREFIX_BITS}"
    _ip(namespace, "addr", "add", address, "dev", "eth0")
    _ip(namespace, "link", "set", "lo", "up")


def remove_cable(number: int) -> None:
    """Delete the cable of a board, if it exists. Open connections would keep it for minutes."""
    attempt(["ip", "-n", layout.NAMESPACE, "link", "delete", layout.cable(number)])


def connect_to_switch(device: str, switch: str = layout.BRIDGE) -> None:
    """Make a device in the namespace of the bench a port of a switch."""
    _ip(layout.NAMESPACE, "link", "set", device, "master", switch, "up")


def pull(number: int) -> None:
    """Disconnect the cable of a board, so that its eth0 loses the carrier."""
    _ip(layout.NAMESPACE, "link", "set", layout.cable(number), "down")


def plug(number: int) -> None:
    """Connect the cable of a board again."""
    _ip(layout.NAMESPACE, "link", "set", layout.cable(number), "up")


def power_off(number: int) -> None:
    """Switch the network device of a board off, if it exists: it sends and answers nothing."""
    namespace = layout.board_namespace(number)
    if exists(namespace):
        # After a crash of the tests, the namespace may lack the device.
        attempt(["ip", "-n", namespace, "link", "set", "eth0", "down"])


def power_on(number: int) -> None:
    """Switch the network device of a board on. The board knows none of its earlier connections."""
    namespace = layout.board_namespace(number)
    # Otherwise the kernel would now close the connections of the processes that were killed.
    run(["ip", "netns", "exec", namespace, "ss", "--kill", "--tcp", "--all"])
    _ip(namespace, "link", "set", "eth0", "up")


def remove_addresses(number: int) -> None:
    """Remove all addresses of a board, and with them its routes."""
    _ip(layout.board_namespace(number), "addr", "flush", "dev", "eth0")


def reset_script(number: int) -> str:
    """Return a script for a board's namespace, which outlasts a boot, unlike a real kernel.

    It removes the addresses and routes, and gives the sysctls the values that they have now.
    """
    inside = ["ip", "netns", "exec", layout.board_namespace(number)]
    sysctls = run([*inside, "sh", "-c", PRINT_SYSCTLS])
    return RESET.format(print_sysctls=PRINT_SYSCTLS, sysctls=sysctls)


def change_address(number: int, address: str) -> None:
    """Give a board another address instead of its own, as a router may do. Its cable stays."""
    namespace = layout.board_namespace(number)
    remove_addresses(number)
    _ip(namespace, "addr", "add", f"{address}/{layout.PREFIX_BITS}", "dev", "eth0")


def is_plugged(number: int) -> bool:
    """Return whether the cable of a board is connected, also if the board is off."""
    words = ["ip", "-n", layout.NAMESPACE, "-br", "link", "show", layout.cable(number)]
    return re.search(r"[<,]UP[,>]", attempt(words).stdout) is not None


def remove(namespace: str) -> None:
    """Kill all processes in a network namespace, and delete it, if it exists."""
    if not exists(namespace):
        return
    wait_until(lambda: not _kill_all(namespace), f"the processes in {namespace} have ended")
    attempt(["ip", "netns", "del", namespace])
    if exists(namespace):
        # A crash between creating this file and mounting the namespace on it leaves the file.
        (NAMESPACES / namespace).unlink()


def processes(namespace: str) -> list[int]:
    """Return the pids of all processes in a network namespace, as numbered on this machine."""
    if not exists(namespace):
        return []
    return [int(word) for word in attempt(["ip", "netns", "pids", namespace]).stdout.split()]


def _kill_all(namespace: str) -> bool:
    found = [pid for pid in processes(namespace) if pid != os.getpid()]
    for pid in found:
        try:
            os.kill(pid, signal.SIGKILL)
        except ProcessLookupError:
            continue
    return bool(found)


def _ip(namespace: str, *words: str) -> None:
    run(["ip", "-n", namespace, *words])
