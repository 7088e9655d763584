"""Which of the known clusters belongs to this clone.

The clone notes the node keys in the directory of its cluster. That directory keeps them until this
clone writes new ones, so the note also holds while all cards are blank, and after an interruption.
"""

import json
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from installer import known_clusters, paths
from installer.members import current
from installer.request import Request
from installer.state import State
from raftpi.client.find_cluster import cluster_label
from raftpi.system.durable_file import replace_file

UNKNOWN_BOARDS = "These boards belong to no cluster that this computer knows."
WHAT_REPLACING_MEANS = """\
If they replace a cluster, for example after the loss of all its SD cards, the programs and backups
of that cluster on this computer will use them. Otherwise they become a further cluster."""
NOT_ASKED = "They become a further cluster. To replace a cluster, use a terminal and no YES=1."


class Note(NamedTuple):
    """`is_assumed` is true for a further cluster about which the owner could not be asked yet."""

    directory: Path
    node_keys: set[str]
    is_assumed: bool


def choose(states: Sequence[State], request: Request) -> None:
    """Settle which directory gets the files of these boards, and ask if only the owner can know.

    Call it before a board or a credential changes. Boards without `states` are blank. Only an
    answer in a terminal replaces a cluster. Raises OSError and UsageError.
    """
    if request.is_dry:
        return
    keys = {key for state in current(states) for key in state.node_keys}
    own = directory()
    # Without its inventory, a clone may be on its way to other boards.
    if own and not paths.INVENTORY.exists() and known_clusters.node_keys_in(own):
        own = None
    if not (own and keys & known_clusters.node_keys_in(own)):
        own = known_clusters.find(keys) or own
    # Boards without keys get no trusted.toml, so they can replace nothing.
    is_insecure = any(state.wanted.is_insecure for state in states)
    note = read_note()
    is_assumed = bool(own and note and note.is_assumed and not known_clusters.node_keys_in(own))
    is_open = is_assumed or not (own or is_insecure or known_clusters.numbered_copies(keys))
    if not is_open or not known_clusters.directories():
        remember(own or known_clusters.add(keys))
    elif request.can_agree and not request.says_yes:
        remember(_ask_which_is_replaced(request) or own or known_clusters.add(keys))
    elif not own:
        print(UNKNOWN_BOARDS, NOT_ASKED, sep="\n")
        remember(known_clusters.add(keys), is_assumed=True)


def directory() -> Path | None:
    """Return that of this clone's cluster. It may have no trusted.toml yet. Raises OSError.

    Returns None for a new clone, and if another cluster has replaced that of this clone.
    """
    note = read_note()
    if not note:
        return None
    keys = known_clusters.node_keys_in(note.directory)
    if keys & note.node_keys:
        return note.directory
    is_vacant = not keys and note.directory.is_dir()
    return known_clusters.find(note.node_keys) or (note.directory if is_vacant else None)


def remember(own: Path, *, is_assumed: bool = False) -> None:
    """Note that the cluster in this directory is that of this clone. Raises OSError."""
    note = Note(own, known_clusters.node_keys_in(own), is_assumed)
    if note != read_note():
        document = {
            "clone": str(paths.PLAYBOOKS.parent),
            "directory": str(own.relative_to(known_clusters.first_directory())),
            "node_keys": sorted(note.node_keys),
            "is_assumed": is_assumed,
        }
        replace_file(paths.KNOWN_CLUSTER, f"{json.dumps(document, indent=1)}\n".encode())


def read_note() -> Note | None:
    """Return None if the note is missing or damaged, or came with a copy of another clone."""
    try:
        document = json.loads(paths.KNOWN_CLUSTER.read_bytes())
        own = known_clusters.first_directory() / document["directory"]
        is_own = document["clone"] == str(paths.PLAYBOOKS.parent)
        return Note(own, set(document["node_keys"]), document["is_assumed"]) if is_own else None
    except (FileNotFoundError, ValueError, KeyError, TypeError):
        return None


def _ask_which_is_replaced(request: Request) -> Path | None:
    print(UNKNOWN_BOARDS, WHAT_REPLACING_MEANS, sep="\n")
    for one in known_clusters.directories():
        label = cluster_label(str(one / known_clusters.KEY_NAME))
        if request.agrees(f"Do they replace {label} ({one})?"):
            return one
    return None
