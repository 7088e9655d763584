"""The files and the keys of an import."""

import os
from pathlib import Path

NOTHING = "nothing to do: all keys are there already\n"


def write(files, directory="site"):
    for name, data in files.items():
        path = Path(directory, os.fsdecode(name))
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)


def values(client, prefix=b""):
    entries = [entry for entry in client.list(prefix) if not entry.key.startswith(b"raftpi/")]
    return {entry.key.removeprefix(prefix): entry.value for entry in entries}
