"""Which node `rejoin`, `recover` and `restore` work on, and how they reach its daemon and files."""

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING

from raftpi.cli.connection import find_node_files
from raftpi.client.find_cluster import ClusterEndpoints, from_config, from_directory
from raftpi.errors import RaftpiError, Refused, Timeout, Unavailable, UsageError
from raftpi.kubernetes.names import NAME_VARIABLE
from raftpi.recovery.target import UNIT, Target
from raftpi.status import NodeStatus
from raftpi.system.paths import expand_home

if TYPE_CHECKING:
    from argparse import Namespace

    from raftpi.client import Client
    from raftpi.config.file import Config

UNIT_TIMEOUT_S = 30.0


@dataclass(frozen=True, slots=True, kw_only=True)
class ConfiguredTarget(Target):
    """A node with the path of its raftpi.toml, and its cluster.

    `other_data` are the data directories of the other nodes, if they are on this computer.
    """

    config: str
    cluster: ClusterEndpoints
    other_data: tuple[str, ...] = ()

    def read_config(self) -> "Config":
        """Return the node's configuration. Raises ConfigurationError."""
        from raftpi.config.file import load_config

        # The nodes of a cluster on this computer take no settings from the environment.
        return load_config(self.config, {} if self.local_directory else os.environ)


class NodeNotNamed(UsageError):
    """The cluster is on this computer, and the command does not say which of its nodes is meant."""


def find_target(arguments: "Namespace", node_id: int | None) -> ConfiguredTarget:
    """Return the node that the arguments name. Raises UsageError, ConfigurationError.

    Raises Refused if --start cannot work, so that nothing is changed before that is known.
    """
    key = arguments.key_file or os.environ.get("RAFTPI_KEY") or ""
    directory, config = find_place(arguments)
    target = _on_this_computer(directory, node_id) if directory else _on_board(config, node_id, key)
    if arguments.start and not (target.local_directory or target.is_in_pod or _has_systemd()):
        raise Refused(
            "--start needs systemd, which does not run here. Leave it out, and start the container "
            "or the daemon yourself. Nothing was changed"
        )
    return replace(target, cluster=replace(target.cluster, key=key)) if key else target


def find_place(arguments: "Namespace") -> tuple[str, str]:
    """Return the directory of a practice cluster, or else a raftpi.toml. Raises UsageError."""
    # The user has to stop a practice cluster for these commands, so it counts when stopped too.
    directory, config = find_node_files(arguments, counts_stopped=True)
    if not directory and not config:
        raise UsageError(
            "this command works on the data directory of a node: run it on the board, or name a "
            "practice cluster with --dir DIR"
        )
    return expand_home(directory), expand_home(config)


def _on_this_computer(directory: str, node_id: int | None) -> ConfiguredTarget:
    from raftpi.local_cluster.cluster import LocalCluster

    cluster = LocalCluster.open(directory)
    if node_id is None:
        raise NodeNotNamed(
            f"name a node of the cluster in {cluster.directory}: add its id to the command, like 2"
        )
    node = cluster.node(node_id)
    return ConfiguredTarget(
        node_id=node.id,
        name=node.name,
        data=node.data,
        cluster=from_directory(str(cluster.directory)),
        local_directory=str(cluster.directory),
        config=str(node.config),
        other_data=tuple(other.data for other in cluster.nodes if other.id != node.id),
    )


def _on_board(path: str, node_id: int | None, key: str) -> ConfiguredTarget:
    from raftpi.config.file import load_config

    config = load_config(path)
    if node_id not in (None, config.node.id):
        raise UsageError(
            f"{path} belongs to {config.me.name}; run this command on the board whose data "
            "directory is damaged"
        )
    return ConfiguredTarget(
        node_id=config.node.id,
        name=config.me.name,
        data=str(config.node.data),
        cluster=from_config(path, has_key=bool(key)),
        config=path,
        is_in_pod=bool(os.environ.get(NAME_VARIABLE)),
    )


def _has_systemd() -> bool:
    from raftpi.system.systemctl import run_systemctl

    try:
        done = run_systemctl("is-system-running", limit_s=UNIT_TIMEOUT_S)
    except (OSError, RaftpiError):
        return False
    return done.stdout.strip() != "offline"


def start_daemon(target: Target) -> None:
    """Start the daemon, without waiting until it is ready. Raises Refused if that fails."""
    if target.is_in_pod:
        return
    if target.local_directory:
        from raftpi.local_cluster.cluster import LocalCluster

        LocalCluster.open(target.local_directory).spawn(target.node_id)
        return
    from raftpi.system.systemctl import run_systemctl

    advice = "start it yourself and run this command again"
    try:
        done = run_systemctl("start", "--no-block", UNIT, limit_s=UNIT_TIMEOUT_S)
    except (OSError, RaftpiError) as error:
        raise Refused(f"cannot start the daemon: {error}; {advice}") from error
    if done.returncode:
        reason = done.stderr.strip() or f"systemctl ended with {done.returncode}"
        raise Refused(f"cannot start the daemon: {reason}; {advice}")


@contextmanager
def as_owner(path: str) -> Iterator[None]:
    """Let root act as the owner of a directory, so that new files in it belong to the owner."""
    if os.geteuid() != 0 or not Path(path).exists():
        yield
        return
    owner = Path(path).stat()
    group_before = os.getegid()
    os.setegid(owner.st_gid)
    os.seteuid(owner.st_uid)
    try:
        yield
    finally:
        os.seteuid(0)
        os.setegid(group_before)


def statuses_of(client: "Client") -> Sequence[NodeStatus]:
    """Return the statuses of the nodes that answer. The others may run all the same."""
    try:
        return client.status()
    except (Timeout, Unavailable):
        return ()
