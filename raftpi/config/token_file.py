"""Reads the token file of the HTTP gateway. The daemon reads it too, for its status."""

import os
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

from raftpi.config.schema import NAME_PATTERN
from raftpi.errors import KeyProblem, UsageError
from raftpi.formats.toml_file import TOML_ENCODING
from raftpi.formats.toml_tables import deleted_entries, find_tables, parse_document, suggestion
from raftpi.rights import Rights, rights_from
from raftpi.system.file_changes import FileChanges, is_deleted
from raftpi.system.paths import quoted

ADMIN, READ, LIMITED = "admin", "read", "limited"
_SETTINGS = ("name", "role", "sha256", "read", "write")
# In WSL, every file on a Windows drive has this mode, and chmod does nothing (microsoft/WSL#81).
WINDOWS_MODE = 0o777
WINDOWS_ADVICE = (
    " (in WSL, that has no effect below /mnt/c: first move the clone into your Linux home "
    "directory, ~)"
)


@dataclass(frozen=True, kw_only=True)
class Token:
    """A valid token; `sha256` is its hash in hexadecimal.

    `role` is "admin", "read" or "limited". Only the last has the prefixes `read` and `write`.
    """

    name: str
    role: str
    sha256: str
    read: tuple[str, ...] = ()
    write: tuple[str, ...] = ()

    @cached_property
    def rights(self) -> Rights:
        """What the prefixes allow."""
        return rights_from(f"the token {self.name}", self.read, self.write)


class TokenFile:
    """The `tokens` of a file that may change, as of the last `refresh`.

    An invalid file keeps those of its last valid tokens whose hash is still in its text. An
    unreadable file changes nothing, and a deleted one has no tokens. Then `problem` says why, and
    `report` gets that text once.
    """

    def __init__(self, path: Path, report: Callable[[str], None]) -> None:
        self.tokens: tuple[Token, ...] = ()
        self.problem = ""
        self._last_valid: tuple[Token, ...] = ()
        self._path, self._report = path, report
        self._changes = FileChanges(path)
        self._was_read = False

    def refresh(self) -> bool:
        """Read the file if it may have changed, and return whether that was so."""
        if not self._changes.take() and self._was_read:
            return False
        self._was_read, reported = True, self.problem
        try:
            self.tokens, self.problem = read_tokens(self._path), ""
            self._last_valid = self.tokens
        except KeyProblem as error:
            self._changes.failed(error)
            if is_deleted(error):
                self.tokens = self._last_valid = ()
                self.problem = f"no web token is valid: {error}"
            else:
                self._drop_deleted()
                self.problem = f"only the old web tokens that the file still has are valid: {error}"
            if self.problem != reported:
                self._report(self.problem)
        return True

    def _drop_deleted(self) -> None:
        with suppress(OSError):
            deleted = deleted_entries(self._path, (one.sha256 for one in self._last_valid))
            self.tokens = tuple(one for one in self._last_valid if one.sha256 not in deleted)


def read_tokens(path: Path) -> tuple[Token, ...]:
    """Return the tokens of the file. Raises KeyProblem, which says what to do."""
    try:
        with path.open("rb") as file:
            mode = os.fstat(file.fileno()).st_mode & 0o777
            if mode & 0o022:
                raise KeyProblem(
                    f"{path}: other users can write to this file, and so give themselves access: "
                    f"chmod 640 {quoted(path)}{WINDOWS_ADVICE if mode == WINDOWS_MODE else ''}"
                )
            text = file.read().decode(TOML_ENCODING)
    except FileNotFoundError as error:
        raise KeyProblem(f"{path}: no such file; create it with: raftpi web-token NAME") from error
    except OSError as error:
        raise KeyProblem(f"{path}: cannot read the file: {error.strerror}") from error
    except UnicodeDecodeError as error:
        raise KeyProblem(f"{path}: not UTF-8; save the file as UTF-8") from error
    tables = find_tables(parse_document(text, str(path), ("token",)), "token", text, str(path))
    return tuple(_token(where, table) for where, table in tables)


def _token(where: str, table: object) -> Token:
    if isinstance(table, dict):
        if isinstance(name := table.get("name"), str) and NAME_PATTERN.fullmatch(name):
            where += f", the token {name}"
        for one in table:
            if one not in _SETTINGS:
                raise KeyProblem(f"{where}: {one}: unknown setting{suggestion(one, _SETTINGS)}")
    match table:
        case {"name": str(name), "role": str(role), "sha256": str(digest), **rest}:
            read: Any = rest.pop("read", []) if role == LIMITED else []
            write: Any = rest.pop("write", []) if role == LIMITED else []
            is_hash = len(digest) == 64 and set(digest) <= set("0123456789abcdef")
            is_role = role in (ADMIN, READ, LIMITED)
            if NAME_PATTERN.fullmatch(name) and is_role and is_hash and not rest:
                try:
                    rights_from(name, read, write)
                except UsageError as error:
                    raise KeyProblem(f"{where}: {error}") from None
                return Token(
                    name=name, role=role, sha256=digest, read=tuple(read), write=tuple(write)
                )
    raise KeyProblem(
        f'{where}: every [[token]] needs a name, a role ("admin", "read" or "limited") and a '
        'sha256, and nothing else but `read` and `write` for "limited": create it with: '
        "raftpi web-token NAME"
    )
