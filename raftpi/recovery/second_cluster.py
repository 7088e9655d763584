"""Refuses a new cluster if another node has just made one, because the two would run apart."""

from collections.abc import Iterable, Sequence

from raftpi.command import RECOVERED_INDEX_STEP
from raftpi.errors import RaftpiError, Refused
from raftpi.fsck.repair import check_directory_state
from raftpi.recovery.bounds import check_is_lost
from raftpi.recovery.target import Target
from raftpi.status import NodeStatus
from raftpi.storage.directory import DataDirectory, read_identity
from raftpi.storage.disk import Disk


def check_no_new_cluster(
    disk: Disk,
    target: Target,
    other_data: Iterable[str],
    statuses: Sequence[NodeStatus],
    *,
    override: str,
) -> None:
    """Raise Refused if another node is in a restored or recovered cluster without the target.

    `other_data` are the data directories of other nodes on this computer, `statuses` those of the
    nodes that run. `override` says how to make the cluster anyway.
    """
    names = [
        status.name
        for status in statuses
        if status.role == "leader"
        and status.commit_index >= RECOVERED_INDEX_STEP
        and target.node_id not in (status.id, *(peer.id for peer in status.peers))
    ]
    for path in other_data:
        try:
            found = read_identity(disk, DataDirectory(disk, path))
            if found and check_directory_state(disk, path, found.identity.node_id).is_only_copy:
                names.append(found.identity.name)
        except RaftpiError as error:
            check_is_lost(path, error)  # no daemon starts with a damaged directory
    if names and target.is_in_pod:
        raise Refused(
            f"{names[0]} has a new cluster already, which {target.name} joins automatically. "
            f"Nothing was changed. To replace that cluster, {override} and run this in {names[0]}"
        )
    if names:
        raise Refused(
            f"{names[0]} has a new cluster already, and a second one would run apart from it. "
            f"Nothing was changed. To let {target.name} join it while {names[0]} runs: "
            f"`{target.join_command(target.node_id)}`. To give it up instead, stop {names[0]}, "
            f"{override}, and let {names[0]} rejoin"
        )
