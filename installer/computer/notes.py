"""Read and write what the clone remembers, in five files. docs/FORMAT.md has their formats.

A damaged file counts as missing. Each function raises OSError.
"""

import json
from collections.abc import Mapping, Set
from enum import Enum
from pathlib import Path
from typing import NamedTuple

from installer import paths
from installer.computer import known_clusters
from installer.facts.access import Grants
from installer.facts.settings import Applied
from raftpi.system.durable_file import replace_file

DAMAGE = (FileNotFoundError, ValueError, KeyError, TypeError, AttributeError)


class EmptyCluster(Enum):
    """Why the boards may start without data. The values are the content of the file."""

    FIRST_INSTALLATION = b""
    AGREED = b"agreed\n"


class ClusterNote(NamedTuple):
    """`is_assumed` is true for a further cluster about which the owner could not be asked yet.

    `expects_new_keys` is true while the boards may have node keys that the directory lacks. They
    must then have one of the `cluster_ids`, unless there are none, as for a cluster yet to be made.
    """

    directory: Path
    node_keys: set[str]
    is_assumed: bool
    expects_new_keys: bool
    cluster_ids: Set[str]


def read_known_access() -> set[str]:
    """Return the digests of the keys and tokens that the inventory has had."""
    try:
        return set(paths.KNOWN_ACCESS.read_text().split())
    except DAMAGE:
        return set()


def write_known_access(digests: Set[str]) -> None:
    if digests != read_known_access():
        replace_file(paths.KNOWN_ACCESS, "".join(f"{one}\n" for one in sorted(digests)).encode())


def read_granted() -> Grants:
    """Return what the boards accepted when this clone last saw them."""
    try:
        return {str(k): str(v) for k, v in json.loads(paths.GRANTED_ACCESS.read_bytes()).items()}
    except DAMAGE:
        return {}


def write_granted(grants: Grants) -> None:
    if grants != read_granted():
        replace_file(paths.GRANTED_ACCESS, _as_json(grants))


def read_applied() -> dict[str, Applied]:
    """Return the settings that this clone has applied or is applying, by raftpi_id."""
    try:
        return {
            number: Applied(hashes=dict(one["hashes"]), people=list(one["people"]))
            for number, one in json.loads(paths.APPLIED_SETTINGS.read_bytes()).items()
        }
    except DAMAGE:
        return {}


def write_applied(applied: Mapping[str, Applied]) -> None:
    if applied != read_applied():
        replace_file(paths.APPLIED_SETTINGS, _as_json(applied), mode=0o600)


def read_empty_cluster() -> EmptyCluster | None:
    """Return None unless the owner wants an empty cluster, and no board has had data since."""
    if not paths.NEW_CLUSTER.exists():
        return None
    return (
        EmptyCluster.AGREED if paths.NEW_CLUSTER.read_bytes() else EmptyCluster.FIRST_INSTALLATION
    )


def write_empty_cluster(reason: EmptyCluster | None) -> None:
    if reason:
        replace_file(paths.NEW_CLUSTER, reason.value)
    else:
        paths.NEW_CLUSTER.unlink(missing_ok=True)


def read_cluster() -> ClusterNote | None:
    """Return which cluster is this clone's. A note that came with a copy of a clone is ignored."""
    try:
        document = json.loads(paths.KNOWN_CLUSTER.read_bytes())
        own = known_clusters.first_directory() / document["directory"]
        is_own = document["clone"] == str(paths.PLAYBOOKS.parent)
        flags = document["is_assumed"], document["expects_new_keys"]
        ids = set(document.get("cluster_ids", []))
        return ClusterNote(own, set(document["node_keys"]), *flags, ids) if is_own else None
    except DAMAGE:
        return None


def write_cluster(
    directory: Path,
    *,
    is_assumed: bool = False,
    expects_new_keys: bool = False,
    cluster_ids: Set[str] = frozenset(),
) -> None:
    """Note that the cluster in this directory is that of this clone."""
    keys = known_clusters.node_keys_in(directory)
    if ClusterNote(directory, keys, is_assumed, expects_new_keys, cluster_ids) != read_cluster():
        document = {
            "clone": str(paths.PLAYBOOKS.parent),
            "directory": str(directory.relative_to(known_clusters.first_directory())),
            "node_keys": sorted(keys),
            "is_assumed": is_assumed,
            "expects_new_keys": expects_new_keys,
        } | ({"cluster_ids": sorted(cluster_ids)} if cluster_ids else {})
        replace_file(paths.KNOWN_CLUSTER, _as_json(document))


def _as_json(document: object) -> bytes:
    return f"{json.dumps(document, indent=1)}\n".encode()
