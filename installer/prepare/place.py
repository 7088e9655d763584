"""Find the directory of this computer to which the boards belong.

Boards get a directory with other node keys only if its cluster is silent, and if this clone gives
them their keys or the owner chooses it. Host names decide nothing: most boards are pi1 to pi3.
"""

from collections.abc import Sequence

from installer.computer import clone_cluster, inventory, known_clusters, notes
from installer.facts import members
from installer.facts.gathered import KnownCluster, Place
from installer.facts.request import Request
from installer.facts.state import State
from installer.prepare import contact
from raftpi.client.find_cluster import cluster_label


def find(states: Sequence[State], request: Request) -> Place:
    """Contact the known clusters only if the boards have none of their keys.

    Boards without `states` are blank. Raises UsageError and OSError.
    """
    keys, note, own = members.node_keys(states), notes.read_cluster(), clone_cluster.directory()
    own_keys = known_clusters.node_keys_in(own) if own else set()
    # Boards whose settings are damaged still have their own keys.
    all_keys = keys or {one.survey["node_key"] for one in states}
    if known := own if all_keys & own_keys else known_clusters.find(all_keys):
        return Place(str(known))
    if request.is_dry:
        return Place()
    # Boards without keys get no trusted.toml, so they can replace nothing.
    is_insecure = any(one.wanted.is_insecure for one in states)
    if own and note and not own_keys:
        can_ask_now = note.is_assumed and request.is_interactive
        return Place(str(own), _candidates() if can_ask_now else ())
    is_same = note and (not note.cluster_ids or note.cluster_ids & members.cluster_ids(states))
    # Without its inventory, a clone may be on its way to other boards.
    gives_keys = note and (not keys or (note.expects_new_keys and is_same)) and inventory.exists()
    if own and gives_keys and (is_insecure or not contact.running([own])):
        return Place(str(own))
    if is_insecure or known_clusters.numbered_copies(keys):
        return Place()
    return Place("", _candidates())


def _candidates() -> list[KnownCluster]:
    directories = known_clusters.directories()
    running = contact.running(directories)
    return [KnownCluster(str(one), cluster_label(one), one in running) for one in directories]
