"""What `raftpi kubernetes web` adds to the settings of the gateway."""

from collections.abc import Mapping
from typing import Any

from raftpi.config.environment import override
from raftpi.kubernetes.names import NODE_IDS, WEB_PORT, Names

HOSTS_VARIABLE = "RAFTPI_WEB_HOSTS"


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
