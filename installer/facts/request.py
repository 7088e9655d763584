"""What the owner has typed after `make`."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import Flag, auto

from installer.facts.board import Board

YES = ("1", "y", "yes", "true")


class Command(Flag):
    """The kinds of commands. Each kind has its own guards."""

    # `make boards BOARDS=…` before it writes a missing inventory. It then goes on as BOARDS.
    NO_INVENTORY = auto()
    # `make boards`
    BOARDS = auto()
    # `make boards-site`, and the playbooks that include site.yml
    SITE = auto()
    # `make boards-restore`, if it must install a board
    RESTORE = auto()
    # `make boards-remove`
    REMOVE = auto()
    # The playbooks that change no keys and no settings. Only the role checks them.
    OTHER = auto()


@dataclass(frozen=True, kw_only=True)
class Request:
    """`playbook` is "" for `make boards`. `variables` and `options` are for Ansible."""

    playbook: str = ""
    targets: Sequence[tuple[str, str]] = ()
    variables: Mapping[str, str] = field(default_factory=dict)
    options: Sequence[str] = ()
    says_yes: bool = False
    is_forced: bool = False
    has_terminal: bool = False

    @property
    def can_agree(self) -> bool:
        return self.says_yes or self.has_terminal

    @property
    def is_interactive(self) -> bool:
        """Whether the owner types the answers."""
        return self.has_terminal and not self.says_yes

    @property
    def is_dry(self) -> bool:
        return "--check" in self.options

    @property
    def limit(self) -> str:
        """The value of the last option --limit, or ""."""
        return "".join(re.findall(r"--limit[ =](\S+)", " ".join(self.options))[-1:])

    def named_host(self, boards: Sequence[Board]) -> str:
        """Return the host that raftpi_board means, or else its value, or ""."""
        given = self.variables.get("raftpi_board", "")
        return given and next((one.name for one in boards if given in one.aliases), given)

    def leaving_host(self, boards: Sequence[Board]) -> str:
        """Return the host that this command removes, or ""."""
        return self.named_host(boards) if self.playbook == "remove" else ""
