"""Which of the known clusters belongs to this clone, by the node keys that it has noted."""

from pathlib import Path

from installer.computer import known_clusters, notes


def directory() -> Path | None:
    """Return that of this clone's cluster. It may have no trusted.toml yet. Raises OSError.

    Returns None for a new clone, and if another cluster has replaced that of this clone.
    """
    note = notes.read_cluster()
    if not note:
        return None
    keys = known_clusters.node_keys_in(note.directory)
    if keys & note.node_keys:
        return note.directory
    is_vacant = not keys and note.directory.is_dir()
    return known_clusters.find(note.node_keys) or (note.directory if is_vacant else None)
