"""What `raftpi kubernetes web` adds to the gateway: its settings, and when it starts."""

import time
from collections.abc import Mapping
from typing import Any

from raftpi.client.find_cluster import CLIENT_SOCKET_NAME
from raftpi.config.environment import override
from raftpi.kubernetes.names import NODE_IDS, WEB_PORT, Names, Paths
from raftpi.system import clock

HOSTS_VARIABLE = "RAFTPI_WEB_HOSTS"
POLL_S = 0.05
# The gateway must answer its liveness probe also if the daemon cannot start.
DAEMON_WAIT_US = 3_000_000


def wait_for_node(paths: Paths) -> None:
    """Wait for the supervisor's configuration, and then a limited time for the daemon's socket.

    If all pods start on one machine, the gateways' imports would take the processors from the
    daemons, for which all clients wait.
    """
    while not paths.config.exists():
        time.sleep(POLL_S)
    until_us = clock.now_us() + DAEMON_WAIT_US
    while not (paths.runtime / CLIENT_SOCKET_NAME).exists() and clock.now_us() < until_us:
        time.sleep(POLL_S)


def known_hosts(names: Names, environment: Mapping[str, str]) -> list[object]:
    """Return the user's host names, and each name that DNS has for the Services."""
    document: dict[str, Any] = {}
    override(document, {HOSTS_VARIABLE: environment.get(HOSTS_VARIABLE, "")})
    domains = ("", f".{names.namespace}", f".{names.namespace}.svc", f".{names.domain}")
    services = (names.name, *map(names.pod, NODE_IDS))
    own = [service + domain for service in services for domain in domains]
    return [*document.get("web", {}).get("hosts", ()), *own]


def listen_address(environment: Mapping[str, str]) -> str:
    """Return all addresses of the family that Services have."""
    is_ipv6 = ":" in environment.get("KUBERNETES_SERVICE_HOST", "")
    return f"{'[::]' if is_ipv6 else '0.0.0.0'}:{WEB_PORT}"
