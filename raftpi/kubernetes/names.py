"""The names, addresses and paths on which the Helm chart and its pods agree.

Pod NAME-i has the ordinal i and is the member with the id i + 1. Each pod has a Service of the same
name, so its addresses never change.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from raftpi.config.environment import PORTS
from raftpi.errors import ConfigurationError

NAME_VARIABLE = "RAFTPI_KUBERNETES_NAME"
DOMAIN_VARIABLE = "RAFTPI_KUBERNETES_DOMAIN"
REPLICA_LIMIT = 7
NODE_IDS = range(1, REPLICA_LIMIT + 1)
PEER_PORT, CLIENT_PORT, STATUS_PORT = PORTS["peer"], PORTS["client"], PORTS["status"]
WEB_PORT = 8000

# The entries of the Secret with the keys, besides those of `node_key_entry`.
ADMIN_KEY, TRUSTED, RIGHTS, WEB_TOKENS = (
    "admin.key",
    "trusted.toml",
    "rights.toml",
    "web-tokens.toml",
)
# The entry of that Secret with the public keys of removed clients. Only the Job reads it.
REMOVED_CLIENTS = "removed-clients.toml"
# The key of a client, in its Secret and in /etc/raftpi.
CLIENT_KEY = "client.key"
# The entry of the ConfigMap NAME that says which cluster serves.
CLUSTER_ID_ENTRY = "cluster-id"

LABEL = r"[a-z0-9]([a-z0-9-]*[a-z0-9])?"


def node_key_entry(node_id: int) -> str:
    """Return the entry of the Secret that has the secret key of a node."""
    return f"node-{node_id - 1}.key"


@dataclass(frozen=True, slots=True, kw_only=True)
class Paths:
    """Where the volumes are mounted."""

    secret: Path = Path("/etc/raftpi-keys")
    etc: Path = Path("/etc/raftpi")
    runtime: Path = Path("/run/raftpi")
    data: Path = Path("/var/lib/raftpi")
    backups: Path = Path("/var/lib/raftpi-backup")

    @property
    def config(self) -> Path:
        return self.etc / "raftpi.toml"


@dataclass(frozen=True, slots=True)
class Names:
    """One installation of the chart.

    `name` is that of its StatefulSet, ConfigMap and Service. `domain` is that of its Services, like
    `default.svc.cluster.local`.
    """

    name: str
    domain: str

    @classmethod
    def from_environment(cls, environment: Mapping[str, str]) -> "Names":
        """Return what the chart tells each container. Raises ConfigurationError."""
        patterns = {NAME_VARIABLE: LABEL, DOMAIN_VARIABLE: rf"{LABEL}(\.{LABEL})*"}
        for variable, pattern in patterns.items():
            if not re.fullmatch(pattern, environment.get(variable, "")):
                raise ConfigurationError(
                    f"{variable} is not set to a DNS name: this command is for the pods of the "
                    "Helm chart"
                )
        return cls(environment[NAME_VARIABLE], environment[DOMAIN_VARIABLE])

    @property
    def namespace(self) -> str:
        return self.domain.partition(".")[0]

    @property
    def keys_secret(self) -> str:
        return f"{self.name}-keys"

    @property
    def tokens_secret(self) -> str:
        return f"{self.name}-tokens"

    def client_secret(self, client: str) -> str:
        return f"{self.name}-client-{client}"

    def pod(self, node_id: int) -> str:
        """Return the name of a node, of its pod and of its Service."""
        return f"{self.name}-{node_id - 1}"

    def node_id(self, pod: str) -> int:
        """Return the id of the node in this pod. Raises ConfigurationError."""
        for node_id in NODE_IDS:
            if self.pod(node_id) == pod:
                return node_id
        raise ConfigurationError(
            f"the pod {pod} is none of {self.pod(1)} to {self.pod(REPLICA_LIMIT)}: a cluster has "
            f"at most {REPLICA_LIMIT} replicas"
        )

    def host(self, node_id: int) -> str:
        return f"{self.pod(node_id)}.{self.domain}"

    def endpoint(self, node_id: int, port: int) -> str:
        return f"tcp://{self.host(node_id)}:{port}"

    def web(self, node_id: int) -> str:
        """Return the URL of a node's dashboard."""
        return f"http://{self.host(node_id)}:{WEB_PORT}"
