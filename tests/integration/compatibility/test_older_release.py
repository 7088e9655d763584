"""Nodes and libraries from before the floor are refused with the remedy, and change nothing."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.integration.compatibility.versions import (
    FLOOR,
    RELEASES,
    TODAY,
    VERSIONS,
    Version,
    release_from_history,
)

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def older(tmp_path_factory: pytest.TempPathFactory) -> Version:
    commit = RELEASES[RELEASES.index(FLOOR) - 1]
    return release_from_history(commit, tmp_path_factory.mktemp("older"))


@pytest.fixture
def where(tmp_path: Path) -> Iterator[tuple[str, str]]:
    option = ("--dir", str(tmp_path / "cluster"))
    yield option
    TODAY.raftpi("cluster", "stop", *option)


def test_an_older_library_says_that_it_must_be_upgraded(
    older: Version, where: tuple[str, str]
) -> None:
    TODAY.raftpi("cluster", "start", "--nodes", "1", "--no-web", *where)
    for words in (("put", "mode", "eco"), ("watch", "mode")):
        done = older.end("-m", "raftpi", *words, "--timeout", "30", *where)
        assert done.returncode == 1
        assert f"on this computer is older than {VERSIONS[FLOOR]}" in done.stderr
    assert TODAY.raftpi("list", "--timeout", "30", *where) == ""


def test_an_older_node_is_named_with_the_steps(older: Version, where: tuple[str, str]) -> None:
    older.raftpi("cluster", "start", "--nodes", "1", "--no-web", *where)
    done = TODAY.end("-m", "raftpi", "put", "mode", "eco", "--timeout", "2", *where)
    assert done.returncode == 4
    assert f"it runs a release before {VERSIONS[FLOOR]}" in done.stderr
    assert older.raftpi("list", "--timeout", "30", *where) == ""
