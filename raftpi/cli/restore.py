"""The command `restore`."""

import os
from contextlib import suppress
from typing import TYPE_CHECKING

from raftpi.cli.connection import open_client
from raftpi.cli.import_keys import open_keys, write_differences
from raftpi.cli.output import counted_keys, repeatable
from raftpi.coordination import FEATURE_LEVEL
from raftpi.errors import NewerVersion, RaftpiError, Refused, UsageError
from raftpi.find_cluster import BOARD_CONFIG
from raftpi.recovery.backup_file import BackupHeader, KeyFile

if TYPE_CHECKING:
    from argparse import Namespace

    from raftpi.cli.rejoin import RejoinTarget
    from raftpi.config.file import Config

# How long the other nodes have to say that they are running.
SURVEY_S = 2.0


@repeatable()
def restore(arguments: "Namespace") -> int:
    """Make a new cluster from a backup, or write some of its keys into the running cluster."""
    with open_keys(arguments.file) as source:
        if source.is_empty:
            raise UsageError(f"{arguments.file} is empty: use another copy of the backup")
        if source.header is None:
            raise UsageError(f"{arguments.file} is no backup; `raftpi import` reads lines of JSON")
        if not arguments.prefix:
            for name in ("delete", "endpoints"):
                if getattr(arguments, name):
                    raise UsageError(f"--{name} needs --prefix")
            return _restore_all(arguments, source, source.header)
        if not all(arguments.prefix):
            # More likely an empty variable in a script.
            raise UsageError("--prefix must not be empty; `raftpi import` writes all keys")
        prefixes = tuple(map(os.fsencode, arguments.prefix))
        return write_differences(arguments, source, prefixes, deletes_others=arguments.delete)


def _restore_all(arguments: "Namespace", source: KeyFile, header: BackupHeader) -> int:
    """Make a new cluster whose only member is this node."""
    from raftpi.cli.recover import make_new_cluster
    from raftpi.cli.rejoin import find_target
    from raftpi.daemon.node_setup import machine_settings
    from raftpi.kv.first_state import LastingState
    from raftpi.raft.configuration import Configuration

    if header.level > FEATURE_LEVEL:
        raise NewerVersion(
            f"{arguments.file} needs a newer version of raftpi: install that version"
        )
    target = find_target(arguments)
    if not arguments.force:
        _check_stopped(target)
    config = _config_of(arguments, target)
    state = LastingState(
        items=source.items(),
        revision=header.revision,
        level=header.level,
        longest_ttl_ms=header.longest_ttl_ms,
    )
    before = Configuration(
        cluster_id=header.cluster_id,
        members=(),
        timing=config.cluster.timing,
        lease_reads=config.cluster.lease_reads,
        machine_settings=machine_settings(config),
    )
    note = f"{counted_keys(source.count)} were taken from {arguments.file}, made {header.made}"
    term = max(1, header.term)
    return make_new_cluster(arguments, target, state, before, term, note, starts=arguments.start)


def _config_of(arguments: "Namespace", target: "RejoinTarget") -> "Config":
    from raftpi.config.file import load_config

    if not target.local_directory:
        return load_config(arguments.config or BOARD_CONFIG)
    from raftpi.local_cluster.cluster import LocalCluster

    return load_config(LocalCluster.open(target.local_directory).node(target.node_id).config)


def _check_stopped(target: "RejoinTarget") -> None:
    """Raise Refused if another node of the cluster still runs."""
    running: list[str] = []
    with (
        suppress(RaftpiError),
        open_client(target.cluster.endpoints, SURVEY_S, target.cluster.key) as client,
    ):
        running = [status.name for status in client.status() if status.id != target.node_id]
    if running:
        verb = "still runs" if len(running) == 1 else "still run"
        raise Refused(
            f"{' and '.join(running)} {verb}, and a restored backup is a new cluster. Stop all "
            "daemons first, or write single keys into the running cluster with --prefix. "
            "Nothing was changed"
        )
