"""The key and the token of this computer for the cluster of this clone."""

import hashlib
import itertools
import os
import subprocess
import sys
from collections.abc import Container, Sequence
from pathlib import Path

from installer import paths
from installer.computer import clone_cluster, known_clusters
from installer.computer.known_clusters import KEY_NAME
from installer.facts import access
from installer.facts.access import CLIENT_NAME
from installer.facts.gathered import OwnAccess
from installer.facts.state import State
from installer.rules.record import identity
from raftpi.system.durable_file import replace_file
from raftpi.transport.keys import TRUST_NAME, make_key_pair, read_key, write_key
from raftpi.web.tokens import ADMIN, add_token

NEW_TOKEN_NAME = "token.new"
# A lookup takes 10 s for each of up to three silent name servers.
CONTACT_TIMEOUT_S = 35


def key_path() -> Path:
    return (clone_cluster.directory() or known_clusters.first_directory()) / KEY_NAME


def token_path() -> Path:
    return key_path().with_name("token")


def find_token(hashes: Container[str]) -> Path | None:
    """Return a file of this computer whose token has one of these hashes. Raises OSError.

    A cluster with a saved token file accepts a token that was made in another directory.
    """
    first = known_clusters.first_directory()
    files = (token_path(), *sorted(first.glob("token*")), *sorted(first.glob("*/*/token*")))
    for path in filter(Path.is_file, files):
        if hashlib.sha256(path.read_bytes().strip()).hexdigest() in hashes:
            return path
    return None


def own_access(states: Sequence[State], directory: Path, *, wants_token: bool) -> OwnAccess:
    """Return what this computer has for the cluster in `directory`. Raises KeyProblem, OSError."""
    has_token = bool(find_token({*map(identity, access.wanted(states))}))
    return OwnAccess(public_key(directory), has_token, wants_token)


def token_files(states: Sequence[State]) -> list[Path]:
    """Return those that the inventory names for these boards. They may be missing."""
    given = [Path(one.wanted.tokens_path).expanduser() for one in states if one.wanted.tokens_path]
    return sorted({(paths.PLAYBOOKS / path).resolve() for path in given})


def public_key(directory: Path | None = None) -> str:
    """Return that of this computer, or "" if it has none. Raises KeyProblem.

    `directory` is that of a cluster, by default of this clone's.
    """
    path = directory / KEY_NAME if directory else key_path()
    return read_key(path, group_may_read=True).public if path.exists() else ""


def new_client(name: str = CLIENT_NAME) -> dict[str, str]:
    """Return an entry for raftpi_clients. Creates a missing key. Raises KeyProblem, OSError."""
    key_path().parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    if not key_path().exists():
        write_key(key_path(), make_key_pair())
    return {"name": name, "role": "admin", "public": public_key()}


def free_tokens_path(text: str = "") -> Path:
    """Return the path for a token file that is missing, or has this text already.

    Any other file is left alone: the tokens of another cluster must not open this one.
    """
    numbered = (f"web-tokens-{number}.toml" for number in itertools.count(2))
    files = (paths.PLAYBOOKS / name for name in itertools.chain(["web-tokens.toml"], numbered))
    return next(one for one in files if not one.exists() or one.read_bytes() == text.encode())


def create_token(hashes: Path, name: str = CLIENT_NAME) -> None:
    """Create a token, and add it to a token file. Raises KeyProblem and OSError.

    The token of a known cluster stays in its place until `use_new_token`.
    """
    path = token_path()
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    if known_clusters.node_keys_in(path.parent) and path.exists():
        path = path.with_name(NEW_TOKEN_NAME)
    save(path, f"{add_token(hashes, name, ADMIN)}\n".encode())


def use_new_token(hashes: Container[str]) -> None:
    """Give this clone's cluster the new token that has one of these hashes. Raises OSError."""
    found = find_token(hashes)
    if found and found.name.startswith(NEW_TOKEN_NAME):
        save(token_path(), found.read_bytes())
        found.unlink()


def use_cluster(trusted: bytes, rights: bytes = b"", directory: Path | None = None) -> Path | None:
    """Store this trusted.toml, if its cluster trusts the key of this computer.

    Returns its directory, or else None. Without `directory`, no other cluster is replaced.
    A limited key is in `rights`, the content of rights.toml. Raises KeyProblem and OSError.
    """
    keys = known_clusters.node_keys(trusted)
    directory = directory or known_clusters.find(keys)
    public = public_key(directory or known_clusters.first_directory())
    if not public or public.encode() not in trusted + rights:
        return None
    directory = directory or known_clusters.add(keys)
    copies = known_clusters.numbered_copies(keys | known_clusters.node_keys_in(directory))
    save(directory / TRUST_NAME, trusted)
    for copy in copies:
        for name in (KEY_NAME, TRUST_NAME):
            save(copy / name, (directory / name).read_bytes())
    return directory


def check_cluster() -> tuple[bool, str]:
    """Run `raftpi status --check` with the key, which stores the addresses of the boards beside it.

    Returns whether the cluster is healthy, and what the command has printed.
    """
    words = ["status", "--check", "--timeout", str(CONTACT_TIMEOUT_S)]
    # These variables may name another cluster.
    others = {name: value for name, value in os.environ.items() if not name.startswith("RAFTPI_")}
    done = subprocess.run(
        [sys.executable, "-m", "raftpi", *words],
        env=others | {"RAFTPI_KEY": str(key_path())},
        capture_output=True,
        text=True,
        check=False,
    )
    return done.returncode == 0, (done.stdout + done.stderr).strip()


def save(path: Path, data: bytes) -> None:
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
