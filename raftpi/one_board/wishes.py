"""What the owner wishes for an entry, as keys below `one-board/NAME/` (docs/FORMAT.md).

These keys are only data. They can keep a board from starting a service, but never let one run
without the lock. This module has no clock.
"""

import json
from collections.abc import Iterable
from typing import TYPE_CHECKING, NamedTuple

from raftpi.errors import RaftpiError
from raftpi.one_board import PREFIX

if TYPE_CHECKING:
    from raftpi.client import Client, Entry

WISH = "wish"
MOVE = "move"
RETURNS = "returns"
STANDBYS = "standbys"


class StoppedByOwner(RaftpiError):
    """The owner has stopped a job while it ran."""


class Move(NamedTuple):
    """A service is to go to `board`. `is_accepted`: that board has said that it is a standby.

    `is_done` is set instead once it has the lock. The key stays, for the command to read.
    """

    board: str
    is_accepted: bool
    revision: int = 0
    is_done: bool = False

    def text(self) -> str:
        """Return the value of its key."""
        fields = {"board": self.board, "is_accepted": self.is_accepted, "is_done": self.is_done}
        return json.dumps(fields)


class Standbys(NamedTuple):
    """The question before a move which standbys are alive. `boards` have answered it."""

    boards: tuple[str, ...] = ()
    revision: int = 0

    def text(self) -> str:
        """Return the value of its key."""
        return json.dumps({"boards": self.boards})


class Wishes(NamedTuple):
    """All keys of one entry.

    `revision` is that of the last stop or start, or 0. `return_count` says how often the service
    has lately returned to its preferred board. `is_name_unknown`: the command that stored the stop
    found no board that has the entry. `started_s`: when a start has ended the stop of a job, in
    seconds since 1970 by the clock of the computer that gave the command.
    """

    is_stopped: bool = False
    revision: int = 0
    move: Move | None = None
    return_count: int = 0
    standbys: Standbys | None = None
    is_name_unknown: bool = False
    started_s: int | None = None

    def started_s_after(self, revision: int) -> int | None:
        """Return `started_s` if the start came after this revision."""
        return self.started_s if self.revision > revision else None


def key_of(name: str, part: str = "") -> str:
    """Return one of the keys of an entry, or the prefix of all."""
    return f"{PREFIX}{name}/{part}"


def wish_text(
    *, is_stopped: bool, is_name_unknown: bool = False, started_s: int | None = None
) -> str:
    """Return the value of the key WISH."""
    fields: dict[str, int] = {"is_stopped": is_stopped}
    if started_s is not None:
        fields["started_s"] = started_s
    if is_name_unknown:
        fields["is_name_unknown"] = True
    return json.dumps(fields)


def returns_text(count: int) -> str:
    """Return the value of the key RETURNS."""
    return json.dumps({"count": count})


def is_stop(value: bytes) -> bool:
    """Return whether a value of the key WISH is a stop.

    A wish that cannot be read counts as a stop, since somebody may have typed one by hand.
    """
    return _fields(value).get("is_stopped") is not False


def wishes_in(keys: "Iterable[Entry]", name: str) -> Wishes:
    """Return what these keys say of an entry."""
    found = {key.key: key for key in keys}
    wishes = Wishes()
    if wish := found.get(key_of(name, WISH).encode()):
        fields = _fields(wish.value)
        wishes = wishes._replace(
            is_stopped=is_stop(wish.value),
            revision=wish.revision,
            is_name_unknown=fields.get("is_name_unknown") is True,
        )
        started_s = fields.get("started_s")
        if isinstance(started_s, int) and started_s > 0:
            wishes = wishes._replace(started_s=started_s)
    if move := found.get(key_of(name, MOVE).encode()):
        fields = _fields(move.value)
        is_accepted = fields.get("is_accepted") is True
        is_done = fields.get("is_done") is True
        board = str(fields.get("board"))
        wishes = wishes._replace(move=Move(board, is_accepted, move.revision, is_done))
    if returns := found.get(key_of(name, RETURNS).encode()):
        count = _fields(returns.value).get("count")
        if isinstance(count, int) and count > 0:
            wishes = wishes._replace(return_count=count)
    if standbys := found.get(key_of(name, STANDBYS).encode()):
        boards = _fields(standbys.value).get("boards")
        if isinstance(boards, list):
            wishes = wishes._replace(standbys=Standbys(tuple(map(str, boards)), standbys.revision))
    return wishes


def read_wishes(client: "Client", name: str) -> Wishes:
    """Return the wishes for an entry, by a linearizable read. Raises the client's errors."""
    return wishes_in(client.list(key_of(name)), name)


def read_stop_or_start(client: "Client", name: str) -> Wishes:
    """Return what the key WISH of an entry says. Raises the client's errors."""
    wish = client.get(key_of(name, WISH))
    return wishes_in([wish] if wish else [], name)


def is_stopped(client: "Client", name: str) -> bool:
    """Return whether the owner has stopped an entry. Raises the client's errors."""
    return read_stop_or_start(client, name).is_stopped


def stopped_name(key: bytes, value: bytes) -> str | None:
    """Return the entry that this key stops, or None if it is no stop."""
    prefix, suffix = PREFIX.encode(), f"/{WISH}".encode()
    if key.startswith(prefix) and key[len(prefix) :].endswith(suffix) and is_stop(value):
        return key[len(prefix) : -len(suffix)].decode(errors="replace")
    return None


def stopped_names(keys: "Iterable[Entry]") -> list[str]:
    """Return the entries that the owner has stopped, given the keys below PREFIX."""
    names = (stopped_name(key.key, key.value) for key in keys)
    return [name for name in names if name is not None]


def _fields(text: bytes) -> dict[str, object]:
    try:
        value = json.loads(text)
    except (ValueError, RecursionError):
        return {}
    return value if isinstance(value, dict) else {}
