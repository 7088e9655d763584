"""Which of the known clusters belongs to this clone.

The clone notes the node keys in the directory of its cluster. Boards get a directory that has other
node keys only if this clone gives them their keys, or if the owner says so in a terminal.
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
from raftpi.errors import UsageError
from raftpi.system.durable_file import replace_file

UNKNOWN_BOARDS = "These boards belong to no cluster that this computer knows."
WHAT_REPLACING_MEANS = """\
If they replace a cluster, for example after the loss of all its SD cards, the programs and backups
of that cluster on this computer will use them. Otherwise they become a further cluster."""
NOT_ASKED = "They become a further cluster. To replace a cluster, use a terminal and no YES=1."
MUST_ASK = """\
No board was changed. Only you can say whether they replace a cluster, so run this command in a
terminal, without YES=1."""


class Note(NamedTuple):
    """`is_assumed` is true for a further cluster about which the owner could not be asked yet.

    `expects_new_keys` is true while the boards may have node keys that the directory lacks.
    """

    directory: Path
    node_keys: set[str]
    is_assumed: bool
    expects_new_keys: bool


def choose(states: Sequence[State], request: Request) -> None:
    """Settle which directory gets the files of these boards, and ask if only the owner can know.

    Call it before a board or a credential changes. Boards without `states` are blank. Only an
    answer in a terminal replaces a cluster. Raises OSError, and UsageError if the inventory may be
    that of a known cluster and the owner cannot be asked.
    """
    if request.is_dry:
        return
    keys, note = _node_keys(states), read_note()
    own = _certain_directory(keys, note)
    # Boards without keys get no trusted.toml, so they can replace nothing.
    is_insecure = any(state.wanted.is_insecure for state in states)
    is_assumed = bool(own and note and note.is_assumed and not known_clusters.node_keys_in(own))
    is_open = is_assumed or not (own or is_insecure or known_clusters.numbered_copies(keys))
    if not is_open or not known_clusters.directories():
        is_expected = bool(note and note.expects_new_keys and own == note.directory)
        remember(own or known_clusters.add(keys), expects_new_keys=is_expected)
    elif request.can_agree and not request.says_yes:
        replaced = _ask_which_is_replaced(request)
        is_expected = bool(replaced and keys)
        remember(replaced or own or known_clusters.add(keys), expects_new_keys=is_expected)
    elif not own:
        if paths.INVENTORY.exists():
            raise UsageError(f"{UNKNOWN_BOARDS}\n{MUST_ASK}")
        print(UNKNOWN_BOARDS, NOT_ASKED, sep="\n")
        remember(known_clusters.add(keys), is_assumed=True)


def before_playbook(states: Sequence[State], request: Request) -> None:
    """Note if the playbook may leave the boards none of the known keys. Raises OSError.

    The next run then knows the boards, even if this run is interrupted.
    """
    rotates = request.playbook == "rotate-keys" or "raftpi_new_keys" in request.variables
    is_insecure = any(state.wanted.is_insecure for state in states)
    if request.is_dry or is_insecure or (_node_keys(states) and not rotates):
        return
    if (note := read_note()) and (own := directory()):
        remember(own, is_assumed=note.is_assumed, expects_new_keys=True)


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


def remember(own: Path, *, is_assumed: bool = False, expects_new_keys: bool = False) -> None:
    """Note that the cluster in this directory is that of this clone. Raises OSError."""
    note = Note(own, known_clusters.node_keys_in(own), is_assumed, expects_new_keys)
    if note != read_note():
        document = {
            "clone": str(paths.PLAYBOOKS.parent),
            "directory": str(own.relative_to(known_clusters.first_directory())),
            "node_keys": sorted(note.node_keys),
            "is_assumed": is_assumed,
            "expects_new_keys": expects_new_keys,
        }
        replace_file(paths.KNOWN_CLUSTER, f"{json.dumps(document, indent=1)}\n".encode())


def read_note() -> Note | None:
    """Return None if the note is missing or damaged, or came with a copy of another clone."""
    try:
        document = json.loads(paths.KNOWN_CLUSTER.read_bytes())
        own = known_clusters.first_directory() / document["directory"]
        is_own = document["clone"] == str(paths.PLAYBOOKS.parent)
        flags = document["is_assumed"], document["expects_new_keys"]
        return Note(own, set(document["node_keys"]), *flags) if is_own else None
    except (FileNotFoundError, ValueError, KeyError, TypeError):
        return None


def _node_keys(states: Sequence[State]) -> set[str]:
    return {key for state in current(states) for key in state.node_keys}


def _certain_directory(keys: set[str], note: Note | None) -> Path | None:
    """Return the directory that boards with these node keys get without a question, if any."""
    own = directory()
    known = known_clusters.node_keys_in(own) if own else set()
    if keys & known:
        return own
    gives_keys = not keys or bool(note and note.expects_new_keys)
    # Without its inventory, a clone may be on its way to other boards.
    may_use_own = not known or (gives_keys and paths.INVENTORY.exists())
    return known_clusters.find(keys) or (own if may_use_own else None)


def _ask_which_is_replaced(request: Request) -> Path | None:
    print(UNKNOWN_BOARDS, WHAT_REPLACING_MEANS, sep="\n")
    for one in known_clusters.directories():
        label = cluster_label(str(one / known_clusters.KEY_NAME))
        if request.agrees(f"Do they replace {label} ({one})?"):
            return one
    return None
