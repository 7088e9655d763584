"""The clusters that this computer knows, each with a directory for its key, token and addresses.

The first cluster has ~/.config/raftpi, and each further one a directory in `clusters` there.
Only node keys tell clusters apart: two clusters may have the same host names and addresses.
"""

import itertools
import re
import tomllib
from collections.abc import Set
from pathlib import Path

from installer import paths
from raftpi.client.find_cluster import DEFAULT_KEY, FURTHER_CLUSTERS, known_directories
from raftpi.system.durable_file import replace_file
from raftpi.transport.keys import TRUST_NAME

KEY_NAME = Path(DEFAULT_KEY).name


def first_directory() -> Path:
    return (Path.home() / DEFAULT_KEY).parent


def directories() -> list[Path]:
    """Return those between which `raftpi` does not choose. Raises UsageError."""
    return known_directories(first_directory())


def node_keys(trusted: bytes) -> set[str]:
    """Return the public keys of the nodes in a trusted.toml. A damaged file has none."""
    try:
        return {node["public"] for node in tomllib.loads(trusted.decode("utf-8-sig"))["node"]}
    except (ValueError, KeyError, TypeError):
        return set()


def node_keys_in(directory: Path) -> set[str]:
    """Return the public keys of the nodes of its cluster, if it has one. Raises OSError."""
    path = directory / TRUST_NAME
    return node_keys(path.read_bytes()) if path.exists() else set()


def find(keys: Set[str]) -> Path | None:
    """Return the directory of the cluster that has one of these node keys. Raises OSError."""
    return next((one for one in directories() if keys & node_keys_in(one)), None)


def numbered_copies(keys: Set[str]) -> list[Path]:
    """Return the directories such as cluster-1 in which 0.10.0 has kept a cluster with these keys.

    Programs may name their keys. Most are left over, so `raftpi` does not count them.
    """
    found = sorted(first_directory().glob("cluster-[0-9]*"))
    return [one for one in found if keys & node_keys_in(one)]


def add(keys: Set[str]) -> Path:
    """Return a directory for the cluster with these node keys, which may be none yet.

    The cluster is known as soon as the directory has a trusted.toml. Raises OSError.
    """
    first, copies = first_directory(), numbered_copies(keys)
    first.mkdir(mode=0o700, parents=True, exist_ok=True)
    if not directories() and not copies:
        return first
    directory = _unused_directory()
    directory.parent.mkdir(mode=0o700, exist_ok=True)
    if copies:
        directory.symlink_to(Path("..", copies[0].name))
        return directory
    directory.mkdir(mode=0o700)
    # A saved inventory may list this key already.
    if (first / KEY_NAME).exists():
        replace_file(directory / KEY_NAME, (first / KEY_NAME).read_bytes(), mode=0o600)
    return directory


def _unused_directory() -> Path:
    """Return a path with the name of this clone, which needs no quotes in a shell or a crontab."""
    name = re.sub(r"[^\w-]+", "-", paths.PLAYBOOKS.parent.name)
    names = itertools.chain([name], (f"{name}-{number}" for number in itertools.count(2)))
    candidates = (first_directory() / FURTHER_CLUSTERS / one for one in names)
    return next(one for one in candidates if not one.exists() and not one.is_symlink())
