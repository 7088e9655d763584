"""The token file of the HTTP gateway. It holds the hash, the name and the role of each token.

A token is 32 random bytes and not a chosen password, so a single round of SHA-256 protects it.
"""

import hmac
import os
import secrets
import tomllib
from collections.abc import Callable
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path

from raftpi.config.schema import NAME_PATTERN
from raftpi.errors import KeyProblem
from raftpi.system.durable_file import replace_file

ADMIN, READ = "admin", "read"
HEAD = """# Who may use this board's HTTP gateway. `raftpi web-token` writes this file.
# Only hashes are stored. To revoke a token, delete its table. Changes apply at once.
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Token:
    """A valid token; `role` is "admin" or "read", `sha256` the hash in hexadecimal."""

    name: str
    role: str
    sha256: str


class Tokens:
    """The tokens of a file, which is read again whenever it has changed."""

    def __init__(self, path: Path, report: Callable[[str], None]) -> None:
        """Read the file. Raises KeyProblem.

        If the file is invalid later, the old tokens stay valid, and `report` gets the reason.
        """
        self._path, self._report = path, report
        self._version = file_version(path)
        self._tokens = read_tokens(path)

    def holder(self, secret: bytes) -> Token | None:
        """Return the entry of this token, or None. The time does not depend on the token."""
        version = file_version(self._path)
        if version != self._version:
            self._version = version
            try:
                self._tokens = read_tokens(self._path)
            except KeyProblem as error:
                self._report(f"the old web tokens stay valid: {error}")
        found = None
        digest = sha256(secret).hexdigest()
        for token in self._tokens:
            if hmac.compare_digest(digest, token.sha256):
                found = token
        return found


def read_tokens(path: Path) -> tuple[Token, ...]:
    """Return the tokens of the file. Raises KeyProblem, which says what to do."""
    try:
        with path.open("rb") as file:
            if os.fstat(file.fileno()).st_mode & 0o022:
                raise KeyProblem(
                    f"{path}: other users can write to this file, and so give themselves access: "
                    f"chmod 640 {path}"
                )
            document = tomllib.load(file)
    except FileNotFoundError as error:
        raise KeyProblem(f"{path}: no such file; create it with: raftpi web-token NAME") from error
    except OSError as error:
        raise KeyProblem(f"{path}: cannot read the file: {error.strerror}") from error
    except (ValueError, RecursionError) as error:
        raise KeyProblem(f"{path} is not valid TOML: {error}") from error
    tables = document.pop("token", [])
    if document or not isinstance(tables, list):
        raise KeyProblem(f"{path}: the file may only contain [[token]] tables")
    return tuple(_token(path, table) for table in tables)


def add_token(path: Path, name: str, role: str) -> str:
    """Create a token and return it. An older one with the same name becomes invalid.

    Only its hash is stored, so it cannot be shown again. Raises KeyProblem.
    """
    secret = secrets.token_urlsafe(32)
    token = Token(name=name, role=role, sha256=sha256(secret.encode()).hexdigest())
    _write(path, (*_others(path, name), token))
    return secret


def remove_token(path: Path, name: str) -> None:
    """Revoke the token with this name. Raises KeyProblem."""
    others = _others(path, name)
    if others == read_tokens(path):
        raise KeyProblem(f"{path} has no token named {name}")
    _write(path, others)


def _others(path: Path, name: str) -> tuple[Token, ...]:
    tokens = read_tokens(path) if path.exists() else ()
    return tuple(token for token in tokens if token.name != name)


def _write(path: Path, tokens: tuple[Token, ...]) -> None:
    """Replace the file. It keeps its owner and mode. Only its owner can read a new file."""
    tables = [
        f'\n[[token]]\nname = "{token.name}"\nrole = "{token.role}"\nsha256 = "{token.sha256}"\n'
        for token in tokens
    ]
    try:
        owner, mode = None, 0o600
        if path.exists():
            found = path.stat()
            owner, mode = (found.st_uid, found.st_gid), found.st_mode & 0o640
        replace_file(path, "".join([HEAD, *tables]).encode(), mode=mode, owner=owner)
    except OSError as error:
        text = f"{path}: cannot write the file: {error.strerror}; try it with sudo"
        raise KeyProblem(text) from error


def file_version(path: Path) -> tuple[int, int] | None:
    """Return a value that is another one after the file was changed, or None if it is missing."""
    try:
        status = path.stat()
    except OSError:
        return None
    return status.st_ino, status.st_mtime_ns


def _token(path: Path, table: object) -> Token:
    match table:
        case {"name": str(name), "role": "admin" | "read" as role, "sha256": str(digest), **rest}:
            is_hash = len(digest) == 64 and set(digest) <= set("0123456789abcdef")
            if NAME_PATTERN.fullmatch(name) and is_hash and not rest:
                return Token(name=name, role=role, sha256=digest)
    raise KeyProblem(
        f'{path}: every [[token]] needs a name, a role ("admin" or "read") and a sha256, and '
        "nothing else: create it with: raftpi web-token NAME"
    )
