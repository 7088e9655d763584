"""A library that cannot name its cluster is refused with the remedy, and changes nothing."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.integration.compatibility.versions import (
    TODAY,
    Version,
    release_from_history,
)

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def older(tmp_path_factory: pytest.TempPathFactory) -> Version:
    return release_from_history("55bb5ae3", tmp_path_factory.mktemp("older"))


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
        assert "on this computer is older than 0.10.0" in done.stderr
    assert TODAY.raftpi("list", "--timeout", "30", *where) == ""
