"""TCP ports of the loopback interface: free ones, and those that refuse connections."""

import socket

from raftpi.local_cluster.processes import LARGEST_NODE_COUNT, find_base_port, node_ports


def free_ports(count):
    """Return different free ports, which neither the kernel nor another test will choose.

    Use them to listen on a port again, or on a second address. A port that the kernel has chosen
    is free on one address only, and any connection can take it once it is closed.
    """
    base = find_base_port(LARGEST_NODE_COUNT)
    ports = [port for i in range(LARGEST_NODE_COUNT) for port in node_ports(base, i + 1)]
    assert count <= len(ports)
    return ports[:count]


def free_port():
    return free_ports(1)[0]


def free_endpoint():
    return f"tcp://127.0.0.1:{free_port()}"


def closed_endpoint() -> str:
    """Return an endpoint on which nothing listens.

    This process keeps the port until it ends, so that no other program can listen there.
    """
    reserved = socket.socket()
    reserved.bind(("127.0.0.1", 0))
    port = reserved.getsockname()[1]
    reserved.detach()
    return f"tcp://127.0.0.1:{port}"
