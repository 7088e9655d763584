"""Today's `make boards` understands the notes that a release has left in its clones."""

import json
import tomllib

import pytest

from raftpi.errors import UsageError
from tests.deployment.installer.boards import three
from tests.deployment.installer.conftest import home
from tests.deployment.installer.test_second_cluster import Boards, computer
from tests.integration.compatibility.stored import extract

__all__ = ["computer", "home"]
CLONES = ("house", "school")


class StoredBoards(Boards):
    """Boards as the release has left them. `settings` are those of the inventory."""

    def __init__(self, node_key, clients, tokens, settings):
        super().__init__()
        self.node_key, self.clients, self.tokens = node_key, clients, tokens
        self.settings = self.applied = settings

    def describe(self, boards, **_):
        if not self.node_key:
            return super().describe(boards)
        return three(
            trusted=tomllib.loads(self.trusted()),
            texts={"trusted.toml": self.trusted()},
            record={"settings": dict.fromkeys("123", self.applied)},
            wanted={
                "clients": self.wanted_clients(),
                "tokens": self.tokens,
                "settings": self.settings,
            },
        )

    def play(self, *words, **options):
        self.applied = self.settings
        return super().play(*words, **options)


@pytest.fixture
def stored(computer):
    """Return the boards of each clone."""
    extract("88fb47fb/clones", computer.home)
    found = json.loads((computer.home / "boards.json").read_bytes())
    return {name: StoredBoards(**boards) for name, boards in found.items()}


@pytest.mark.parametrize("clone", CLONES)
def test_a_clone_knows_its_cluster_even_with_blank_cards(computer, stored, clone):
    boards = stored[clone]
    assert computer.shown(clone) == {boards.node_key}
    boards.node_key = ""
    assert computer.make(clone, boards) == 0
    assert computer.known() == [stored[name].node_key for name in CLONES]


def test_an_own_edit_needs_no_question(computer, stored):
    boards = stored["house"]
    boards.settings = boards.applied | {"raftpi_log_level": "warning"}
    computer.make("house", boards, has_terminal=False)
    assert boards.applied == boards.settings


def test_a_change_from_another_computer_is_not_undone(computer, stored):
    boards = stored["house"]
    boards.applied = boards.settings | {"raftpi_log_level": "warning"}
    with pytest.raises(UsageError, match="were changed without this clone"):
        computer.make("house", boards, "YES=1")
    assert boards.applied != boards.settings
