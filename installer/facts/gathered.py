"""All that the guards and the plan may use."""

from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass, field
from typing import NamedTuple

from installer.facts.access import Grants
from installer.facts.board import Board
from installer.facts.request import Command, Request
from installer.facts.settings import Applied
from installer.facts.state import State
from installer.rules.cards import Contradiction


class KnownCluster(NamedTuple):
    """A cluster of this computer. It `is_running` if one of its nodes has proved its key."""

    directory: str
    label: str
    is_running: bool


class Place(NamedTuple):
    """Where this computer keeps the key, the token and the trusted.toml for the boards.

    `directory` is "" for a new one. There are `candidates` only if the boards are unknown.
    """

    directory: str = ""
    candidates: Sequence[KnownCluster] = ()


class OwnAccess(NamedTuple):
    """The public `key` of this computer or "", and whether it has a token of the inventory.

    A computer with a key gets a token only if it `wants_token`: its owner may keep one elsewhere.
    """

    key: str
    has_token: bool
    wants_token: bool


class NewHosts(NamedTuple):
    """The boards in BOARDS that the inventory lacks.

    `hosts` are their names during the login. `states` have their future names and ids, and `lines`
    are for the inventory. After an `error`, there are no states and no lines.
    """

    hosts: Sequence[str] = ()
    states: Sequence[State] = ()
    lines: Sequence[str] = ()
    error: str = ""


@dataclass(frozen=True, kw_only=True)
class Facts:
    request: Request
    command: Command

    # All boards of the inventory and of BOARDS. `name` is the host in the inventory, for --limit
    # and advice about that file. The name in the cluster, as in `raftpi status`, is `member_name`.
    # A state has these two as `board.name` and `wanted.name`. They differ only with raftpi_name.
    listed: Sequence[Board] = ()
    # The boards that answer. A board whose SD card is in doubt counts as off.
    states: Sequence[State] = ()
    contradictions: Sequence[Contradiction] = ()
    new_hosts: NewHosts = field(default_factory=NewHosts)
    # The causes and remedies for the boards that are silent, and for those with a full SD card.
    silence_advice: str = ""
    full_card_advice: str = ""

    inventory_path: str = ""
    # The token files that the inventory names, as absolute paths, and the name for a new one.
    token_files: Sequence[str] = ()
    free_token_file: str = ""
    place: Place = field(default_factory=Place)
    # None if this run has written the inventory, which then has this computer already.
    own_access: OwnAccess | None = None

    # What the clone remembers: see computer/notes.py.
    known_access: Set[str] = frozenset()
    granted: Grants = field(default_factory=dict)
    applied: Mapping[str, Applied] = field(default_factory=dict)
    wants_empty_cluster: bool = False
    is_first_installation: bool = False

    @property
    def inventory_states(self) -> list[State]:
        """The `states` without the new hosts."""
        return [one for one in self.states if one.board.name not in self.new_hosts.hosts]

    @property
    def planned_states(self) -> list[State]:
        """The `states`, with the future names and ids of the new hosts."""
        return [*self.inventory_states, *self.new_hosts.states]

    @property
    def silent(self) -> list[Board]:
        return [one for one in self.listed if one.is_silent]

    @property
    def is_partial(self) -> bool:
        """Whether `make boards` must do without a board. Single playbooks decide that alone."""
        return self.command is Command.BOARDS and bool(self.silent)
