"""Collects the keys of services and jobs from the data that a restore replaces."""

from collections.abc import Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from raftpi.cli.connection import SURVEY_TIMEOUT_S, TIMEOUT_S, ask_all, open_client
from raftpi.cli.other_boards import probe_others
from raftpi.cli.target import ConfiguredTarget
from raftpi.command import Item
from raftpi.coordination import RESERVED_PREFIX, KeyChange
from raftpi.errors import DirectoryRefused, RaftpiError, UsageError
from raftpi.fsck.held_state import read_held_state
from raftpi.recovery.backup_file import KeyFile
from raftpi.recovery.key_documents import UnclearInput
from raftpi.recovery.presence import Presence
from raftpi.status import NodeStatus
from raftpi.storage.real_disk import RealDisk

if TYPE_CHECKING:
    from raftpi.client import Client


class OldRecords:
    """`items` has all that were found. `incomplete` names the places that may have more."""

    def __init__(self) -> None:
        self.items: list[Item] = []
        self.incomplete: list[str] = []

    def read_export(self, source: KeyFile, name: str) -> None:
        """Read a file with such keys. Raises UsageError, and what `KeyFile.items` does."""
        try:
            items = [one for one in source.items() if one.key.startswith(RESERVED_PREFIX)]
        except UnclearInput as error:  # its advice names options of `import`
            raise UsageError(
                f"{name} is no complete export. Make the file with `raftpi export one-board/`. "
                "Nothing was changed"
            ) from error
        if not items:  # a failed export leaves an empty file
            raise UsageError(
                f"{name} has no key below one-board/. Export them again, or leave this file out if "
                "its board has no stops and no jobs. Nothing was changed"
            )
        self.items += items

    def read_directory(self, path: str) -> None:
        """Read a data directory, which may be missing, empty or damaged."""
        try:
            held, machine = read_held_state(RealDisk(), path)
        except DirectoryRefused:
            return
        except (RaftpiError, OSError):  # `bounds_in` refuses those that may be whole
            self.incomplete.append(path)
            return
        if held.damage or held.failed is not None:
            self.incomplete.append(path)
        for found in machine.all_keys():
            self._take(found)

    def read_running_nodes(self, target: ConfiguredTarget, timeout_s: float | None) -> None:
        """Ask the other nodes that still run. They need no quorum."""
        probes = probe_others(target).items()
        listening = [name for name, probe in probes if probe.presence is Presence.LISTENS]
        if not listening:
            return
        cluster = target.cluster
        statuses: Sequence[NodeStatus] = ()
        with suppress(RaftpiError):  # such as a missing key; the nodes are named below
            statuses = ask_all(cluster, timeout_s or SURVEY_TIMEOUT_S)[0]
        answered = {one.name for one in statuses}
        self.incomplete += [name for name in listening if name not in answered]
        others = [one for one in statuses if one.id != target.node_id and one.cluster_id]
        if others:
            with open_client(cluster.endpoints, timeout_s or TIMEOUT_S, cluster.key) as client:
                self.incomplete += [one.name for one in others if not self._read_node(client, one)]

    def _read_node(self, client: "Client", node: NodeStatus) -> bool:
        """Return whether the node has told all that its log has."""
        try:
            revision = client.read_node(node.id, self._take, RESERVED_PREFIX, stale=True)
        except RaftpiError:
            return False
        return revision >= node.last_index

    def _take(self, found: KeyChange) -> None:
        if found.value is not None and found.key.startswith(RESERVED_PREFIX):
            self.items.append(Item(key=found.key, value=found.value, revision=found.revision))
