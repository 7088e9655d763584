"""Print the path of the client key for `make show`."""

import os
import sys

from installer.computer import clone_cluster, known_clusters, notes
from raftpi.errors import UsageError
from raftpi.system.paths import expand_home

NO_CLUSTER = "This clone knows no cluster. Run `make boards` first, or set RAFTPI_KEY."
NOT_THE_NAMED = "Showing the cluster of this clone. For that of RAFTPI_KEY, run: raftpi show --web"


def find_key() -> str:
    """Return the key of this clone's cluster, or else RAFTPI_KEY. Raises UsageError, OSError."""
    named, known = os.environ.get("RAFTPI_KEY", ""), known_clusters.directories()
    own = clone_cluster.directory()
    if own and own in known:
        key = str(own / known_clusters.KEY_NAME)
        if named and expand_home(named) != key:
            print(NOT_THE_NAMED, file=sys.stderr)
        return key
    if named:
        return named
    note = notes.read_cluster()
    # The owner may have copied a trusted.toml with new node keys there.
    if note and note.directory in known:
        return str(note.directory / known_clusters.KEY_NAME)
    raise UsageError(NO_CLUSTER)


if __name__ == "__main__":
    try:
        print(find_key())
    except (UsageError, OSError) as error:
        sys.exit(str(error))
