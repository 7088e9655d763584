"""What the boards accepted when this clone last saw them."""

import json

from installer import paths
from raftpi.system.durable_file import replace_file

# How messages name each key, token and person, by a public key, a hash, or "USER on HOST".
Grants = dict[str, str]


def person(name: str, host: str) -> str:
    # No key or hash has a space.
    return f"{name} on {host}"


def read() -> Grants:
    """Return the content of the file. A missing or damaged one has none. Raises OSError."""
    try:
        return {str(k): str(v) for k, v in json.loads(paths.GRANTED_ACCESS.read_bytes()).items()}
    except (FileNotFoundError, ValueError, AttributeError):
        return {}


def write(grants: Grants) -> None:
    """Replace the content of the file. Raises OSError."""
    if grants != read():
        replace_file(paths.GRANTED_ACCESS, f"{json.dumps(grants, indent=1)}\n".encode())
