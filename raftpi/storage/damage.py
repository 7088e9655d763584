"""Types for damaged data, and for notes about what recovery did.

The functions that read files raise `DamageFound` with the place in the file. Where the file's name
is known, it becomes a `DamagedData` or a `NewerVersion`, with which a node refuses to start.
"""

from dataclasses import dataclass
from enum import Enum

from raftpi.errors import DamagedData, NewerVersion, RaftpiError
from raftpi.system.paths import quoted


@dataclass(frozen=True, slots=True, kw_only=True)
class RecoveryNote:
    """A note for the journal about something that recovery handled by itself.

    `kind` is `torn-tail`, `doubtful-tail`, `torn-creation`, `founding-completed`, `unknown-file`,
    `unlogged-snapshot` or `rotten-snapshot`.
    """

    kind: str
    path: str
    offset: int
    text: str


class DamageKind(Enum):
    """The kind of damage. It decides which repair is possible."""

    MARK = "mark"  # a sector that contains neither zeros nor a mark of this segment
    HEADER = "header"  # a record's header, or data that only a header describes, cannot be read
    PAYLOAD = "payload"  # a record's payload cannot be read, but its header can
    STRAY = "stray"  # bytes after the end of the log, or after a batch's last record
    ORDER = "order"  # valid parts in an order that is impossible
    SHORT = "short"  # a file that has lost its end
    MISSING = "missing"  # a file that should exist
    FOREIGN = "foreign"  # valid, but it belongs to another replica, cluster or position
    NEWER = "newer"  # not damaged: written by a newer raftpi


@dataclass(frozen=True, slots=True, kw_only=True)
class Damage:
    """A damaged place in a file. `offset` counts bytes from the start of the file."""

    kind: DamageKind
    offset: int
    text: str


class DamageFound(Exception):  # not an error for callers: see `startup_error`
    """Carries a `Damage` from the code that finds it to the code that knows the file's name."""

    def __init__(self, kind: DamageKind, offset: int, text: str) -> None:
        super().__init__(text)
        self.damage = Damage(kind=kind, offset=offset, text=text)


class DamageRefused(DamagedData):
    """A node refuses to start because the file at `path` has this `damage`."""

    def __init__(self, text: str, path: str, damage: Damage) -> None:
        """`text` is the complete message."""
        super().__init__(text)
        self.path = path
        self.damage = damage


def startup_error(directory: str, path: str, damage: Damage) -> RaftpiError:
    """Return the error with which a node refuses to start because of this damage."""
    if damage.kind is DamageKind.NEWER:
        return NewerVersion(
            f"{path} at offset {damage.offset}: {damage.text}. This version of raftpi cannot read "
            "the data directory: install the newer version again"
        )
    remedy = "restore the file, or run" if damage.kind is DamageKind.MISSING else "run"
    return DamageRefused(
        f"{path} at offset {damage.offset}: {damage.text}. The node does not start, because data "
        f"that it has confirmed to other nodes may be lost: {remedy} "
        f"`raftpi fsck {quoted(directory)}` to see all damage and how to repair it",
        path,
        damage,
    )
