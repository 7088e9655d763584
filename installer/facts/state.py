"""What describe.yml has found on a board, and what the inventory wants of it."""

import base64
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from installer.facts.board import Board
from installer.rules.access import listed_people, removed_identities
from installer.rules.cluster import from_statuses
from installer.rules.health import is_empty
from installer.rules.members import host_of
from installer.rules.record import installed_clients, read_record
from installer.rules.variables import as_list

# A table of a TOML file, or a mapping of the inventory.
Table = Mapping[str, Any]


@dataclass(frozen=True, kw_only=True)
class Wanted:
    """From the inventory. `id` is 0 for a board that is not in it yet.

    `name` is the board's name in the cluster, like `Board.member_name`.
    """

    id: int
    name: str
    release: str
    settings: Table
    is_insecure: bool
    clients: Sequence[Table]
    tokens: Sequence[Table]
    # Absolute, or relative to the playbooks. The file may be missing. "" if there is to be none.
    tokens_path: str
    # Whether it has a gateway that needs a token file, and names none.
    lacks_tokens: bool = False
    # With its prefix length, or "".
    static_address: str = ""
    has_own_tasks: bool = False
    priority: int = 0

    @property
    def people(self) -> list[str]:
        return list(as_list(self.settings.get("raftpi_people")))


@dataclass(frozen=True, kw_only=True)
class State:
    """`survey` and `card` are from the role's survey.py and card.py.

    `texts` are files and outputs by name, as base64. `staying_people` are not in the inventory,
    but stay in the group raftpi: see `settings.with_staying_people`.
    """

    board: Board
    survey: Table
    card: Table
    texts: Mapping[str, str]
    wanted: Wanted
    staying_people: Sequence[str] = ()

    def text(self, name: str) -> str:
        return base64.b64decode(self.texts.get(name, "")).decode("utf-8-sig", "replace")

    @property
    def config(self) -> Table:
        """Its raftpi.toml, or {}."""
        return dict(self.survey["settings"])

    @property
    def id(self) -> int:
        """The id with which it is installed, or 0."""
        return int(self.config.get("node", {}).get("id", 0))

    @property
    def members(self) -> list[Table]:
        return list(self.config.get("member", []))

    @property
    def has_data(self) -> bool:
        return self.survey["has_data"] and not is_empty(self.text("status"), self.id)

    @property
    def record(self) -> Table:
        """Its copy of the inventory, or {} if that is missing or damaged."""
        return dict(read_record(self.texts.get("inventory.json", "")))

    def stored_settings(self, number: int) -> Table | None:
        """Return the variables of the board with this id, from this board's copy."""
        settings: Mapping[str, Table] = self.record.get("settings", {})
        return settings.get(str(number))

    @property
    def removed(self) -> list[str]:
        """The public keys and hashes in its removed.txt, or that it has heard to be removed."""
        entries = [*self.clients, *self.tokens, *self.wanted.clients, *self.wanted.tokens]
        return removed_identities(self.survey, entries)

    @property
    def people(self) -> list[str]:
        """The members of its group raftpi that the inventory had at the last run."""
        return listed_people(self.survey, self.stored_settings(self.id) or {})

    @property
    def clients(self) -> list[Table]:
        return list(installed_clients(self.survey))

    @property
    def tokens(self) -> list[Table]:
        """Those that its gateway uses."""
        return list(self.survey["rights"]["tokens"]) if self.has_tokens else []

    @property
    def has_tokens(self) -> bool:
        return "tokens" in self.config.get("web", {})

    @property
    def lacks_dashboard(self) -> bool:
        """Whether its gateway is enabled, and does not run."""
        unit = self.survey["units"]["raftpi-web.service"]
        is_running = unit["ActiveState"] in ("active", "reloading")
        return unit["UnitFileState"] == "enabled" and not is_running

    @property
    def node_keys(self) -> set[str]:
        """The public keys of all nodes that it trusts."""
        return {node["public"] for node in (self.survey["trusted"] or {}).get("node", [])}

    @property
    def trusted_ids(self) -> set[int]:
        """The ids of all nodes that it trusts."""
        return {node["id"] for node in (self.survey["trusted"] or {}).get("node", [])}

    def matches(self, member: Table) -> bool:
        """Return whether a [[member]] means this board, which may have a new SD card."""
        if self.id:
            return self.id == int(member["id"])
        names = (self.board.host.partition(".")[0], self.board.facts["hostname"])
        return address_of(member).lower() == self.board.host.lower() or member["name"] in names


def from_description(board: Board, description: Table) -> State:
    texts = dict(line.partition("=")[::2] for line in description["texts"])
    wanted = Wanted(**description["wanted"])
    survey, card = description["survey"], description["card"]
    return State(board=board, survey=survey, card=card, texts=texts, wanted=wanted)


def address_of(member: Table) -> str:
    return host_of(str(member["peer"]))


def cluster_of(states: Sequence[State]) -> Table:
    """Return the leader and the members, as the filter raftpi_cluster does."""
    statuses = {one.board.name: one.text("status") for one in states}
    return dict(from_statuses([as_member(one) for one in states], statuses))


def as_member(state: State) -> Table:
    return {"host": state.board.name, "id": state.wanted.id, "name": state.wanted.name}
