"""Let a client on a board go on after a cluster without encryption has got keys."""

from contextlib import suppress
from pathlib import Path

from raftpi.client import Client
from raftpi.client.find_cluster import from_config
from raftpi.errors import RaftpiError
from raftpi.transport.keys import ClientKey, load_client_key


def take_key_when_needed(client: Client, config_path: str) -> None:
    """Give a client without a key that of the board, once a node refuses it and there is one.

    Call this before the first call. The configuration alone is no reason to encrypt, because the
    nodes use their keys only after a restart.
    """

    def find_key() -> ClientKey | None:
        with suppress(RaftpiError, OSError):  # the files may be incomplete for a moment
            if client.key is None and (path := from_config(config_path).key):
                client.key = load_client_key(Path(path))
        return client.key

    client._pool.find_key = find_key
