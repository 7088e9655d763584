"""The key and the token of this computer, in the directory where `raftpi` looks for them."""

import itertools
import os
import subprocess
import sys
from pathlib import Path

from raftpi.client.find_cluster import DEFAULT_KEY
from raftpi.system.durable_file import replace_file
from raftpi.transport.keys import make_key_pair, read_key, write_key
from raftpi.web.tokens import ADMIN, add_token

CLIENT_NAME = "laptop"
# A lookup takes 10 s for each of up to three silent name servers.
CONTACT_TIMEOUT_S = 35


def key_path() -> Path:
    return Path.home() / DEFAULT_KEY


def token_path() -> Path:
    return key_path().with_name("token")


def ensure_key() -> str:
    """Create the key if there is none, and return its public part. Raises KeyProblem, OSError."""
    key_path().parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    if not key_path().exists():
        write_key(key_path(), make_key_pair())
    return _public_key()


def create_token(playbooks: Path) -> str:
    """Create a token, and return the name of the new file in `playbooks` that has its hash.

    An existing file is left alone: the tokens of another cluster must not open this one. Raises
    KeyProblem and OSError.
    """
    numbered = (f"web-tokens-{number}.toml" for number in itertools.count(2))
    names = itertools.chain(["web-tokens.toml"], numbered)
    name = next(one for one in names if not (playbooks / one).exists())
    token = add_token(playbooks / name, CLIENT_NAME, ADMIN)
    _save(token_path(), f"{token}\n".encode())
    return name


def use_cluster(trusted: bytes, rights: bytes = b"") -> bool:
    """Make the cluster with this trusted.toml the default, if it trusts the key of this computer.

    Returns whether it does. A limited key is in `rights`, the content of rights.toml.
    Raises KeyProblem and OSError.
    """
    if not key_path().exists() or _public_key().encode() not in trusted + rights:
        return False
    _save(key_path().with_name("trusted.toml"), trusted)
    return True


def contact_cluster() -> str:
    """Run `raftpi status` with the key, which stores the addresses of the boards beside it.

    Returns what it has printed if it fails, and otherwise "".
    """
    # These variables may name another cluster.
    others = {name: value for name, value in os.environ.items() if not name.startswith("RAFTPI_")}
    done = subprocess.run(
        [sys.executable, "-m", "raftpi", "status", "--timeout", str(CONTACT_TIMEOUT_S)],
        env=others | {"RAFTPI_KEY": str(key_path())},
        capture_output=True,
        text=True,
        check=False,
    )
    return done.stdout + done.stderr if done.returncode else ""


def _public_key() -> str:
    return read_key(key_path(), group_may_read=True).public


def _save(path: Path, data: bytes) -> None:
    """Write a private file. Other content is kept, because it may belong to another cluster."""
    if path.exists():
        earlier = path.read_bytes()
        if earlier == data:
            return
        copies = (path.with_name(f"{path.name}.{number}") for number in itertools.count(1))
        copy = next(one for one in copies if not one.exists())
        replace_file(copy, earlier, mode=0o600)
        print(f"{path} has changed. The earlier one is now {copy.name}.", flush=True)
    replace_file(path, data, mode=0o600)
