"""removed.txt, with the client keys and HTTP tokens that no board may accept any more.

It lies beside trusted.toml. Each line is a public key or the hash of a token, the newest last. The
nodes tell each other their lists (daemon/removals.py), and store what they hear for the gateway.
"""

import re
from _blake2 import blake2s  # `hashlib` would load OpenSSL, which takes 4 MB in the daemon
from collections.abc import Container, Iterable
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from raftpi.errors import KeyProblem
from raftpi.formats.toml_file import TOML_ENCODING
from raftpi.system.durable_file import replace_file
from raftpi.system.file_changes import FileChanges

REMOVED_NAME = "removed.txt"
HEARD_NAME = "heard-removals"
BOARD_HEARD = Path("/var/cache/raftpi") / HEARD_NAME
# Only so many of the last lines count. The role has the same number.
LIMIT_COUNT = 1000
DIGEST = re.compile(r"[0-9a-f]{16}")

_ENTRY = re.compile(r"[0-9a-f]{64}|[0-9a-zA-Z.:+=^!/*?&<>()\[\]{}@%$#-]{40}")
_HEARD_LINE = re.compile(rf"(?m)^([0-9]{{1,5}}) (own|heard) ({DIGEST.pattern})$")


class Heard(NamedTuple):
    """The node `sender` has told of a removal. `is_own`: it is in the removed.txt of that node."""

    sender: int
    is_own: bool
    digest: str


def removal_digest(entry: str) -> str:
    """Return the short form of a public key or of a token's hash, which the nodes exchange."""
    return blake2s(entry.encode(), digest_size=8).hexdigest()


def removed_path(trusted: Path) -> Path:
    """Return where the removed.txt is that belongs to a trusted.toml."""
    return trusted.with_name(REMOVED_NAME)


def append_removed(path: Path, entry: str) -> None:
    """Add a line, and drop the oldest ones beyond `LIMIT_COUNT`. Raises KeyProblem."""
    lines = [line for line in _read_lines(path) if line not in ("", entry)]
    text = "".join(f"{line}\n" for line in [*lines, entry][-LIMIT_COUNT:])
    try:
        replace_file(path, text.encode(), mode=0o644)
    except OSError as error:
        text = f"{path}: cannot write the file: {error.strerror}; try it with sudo"
        raise KeyProblem(text) from error


class RemovedFile:
    """The `digests` of a removed.txt, as of the last `refresh`. A missing file has none.

    `problem` says what is wrong with the file. Its valid lines still count, and a file that cannot
    be read keeps its last ones. `digests` is None until the file could be read.
    """

    def __init__(self, path: Path) -> None:
        self.digests: frozenset[str] | None = None
        self.problem = ""
        self._path = path
        self._changes = FileChanges(path)
        self._read()

    def refresh(self) -> bool:
        """Read the file if it may have changed, and return whether that was so."""
        if not self._changes.take():
            return False
        self._read()
        return True

    def _read(self) -> None:
        try:
            lines = _read_lines(self._path)
        except KeyProblem as error:
            self._changes.failed(error)
            self.problem = str(error)
            return
        entries = [line for line in lines if _ENTRY.fullmatch(line)]
        self.digests = frozenset(map(removal_digest, entries[-LIMIT_COUNT:]))
        wrong = [n for n, line in enumerate(lines, 1) if line and not _ENTRY.fullmatch(line)]
        if wrong:
            self.problem = (
                f"{self._path}:{wrong[0]}: this line is ignored; it must be only a public key or "
                "the sha256 of a token, without quotes"
            )
        elif len(entries) > LIMIT_COUNT:
            self.problem = (
                f"{self._path}: only the last {LIMIT_COUNT} lines count; delete the others"
            )
        else:
            self.problem = ""


def format_heard(heard: Iterable[Heard]) -> str:
    """Return the text of a file heard-removals."""
    return "".join(
        f"{one.sender} {'own' if one.is_own else 'heard'} {one.digest}\n" for one in sorted(heard)
    )


def read_heard(*paths: Path) -> frozenset[Heard]:
    """Return the valid lines of the first file heard-removals that can be read."""
    for path in paths:
        with suppress(OSError):
            lines = _HEARD_LINE.findall(path.read_text("ascii", "replace"))
            return frozenset(Heard(int(node), kind == "own", one) for node, kind, one in lines)
    return frozenset()


class RemovedTokens:
    """For the gateway: the hashes that are in removed.txt, or of which the daemon has heard.

    They are those of the last `refresh`, so that a request need not look at four files. While the
    daemon is down, the answers of the other nodes count too (web/peer_removals.py).
    """

    def __init__(self, *, trusted: Path, runtime: Path, data: Path) -> None:
        """Read the files. The paths are those of the node's configuration."""
        self._own = RemovedFile(removed_path(trusted))
        # The first is the newest, because the daemon can write it with a full disk too.
        self._paths = (runtime / HEARD_NAME, data / HEARD_NAME, BOARD_HEARD)
        self._changes = FileChanges(*self._paths)
        self._answers: dict[int, frozenset[str]] = {}
        self._heard = self._read_heard()

    def refresh(self) -> None:
        """Read the files that may have changed."""
        self._own.refresh()
        if self._changes.take():
            self._heard = self._read_heard()

    def use_answer(self, node_id: int, digests: frozenset[str]) -> None:
        """Take what a node has told the gateway in place of what it has told the daemon."""
        if digests == self._heard.get(node_id, frozenset()):
            self._answers.pop(node_id, None)
        else:
            self._answers[node_id] = digests

    def answered_ids(self) -> set[int]:
        """Return the nodes whose last answer differed from what the daemon had heard."""
        return set(self._answers)

    def keep_answers(self, node_ids: Container[int]) -> None:
        """Forget the answers of all other nodes."""
        self._answers = {i: answer for i, answer in self._answers.items() if i in node_ids}

    def __contains__(self, token_hash: object) -> bool:
        digest = removal_digest(str(token_hash))
        lists = [self._own.digests or (), *(self._heard | self._answers).values()]
        return any(digest in digests for digests in lists)

    def _read_heard(self) -> dict[int, frozenset[str]]:
        heard = read_heard(*self._paths)
        return {
            sender: frozenset(one.digest for one in heard if one.sender == sender)
            for sender in {one.sender for one in heard}
        }


def _read_lines(path: Path) -> list[str]:
    try:
        return [line.strip() for line in path.read_text(TOML_ENCODING, "replace").splitlines()]
    except FileNotFoundError:
        return []
    except OSError as error:
        raise KeyProblem(f"{path}: cannot read the file: {error.strerror}") from error
