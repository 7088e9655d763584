"""Today's `raftpi watch PREFIX/ --file DIR/` goes on with the directory of a release."""

from collections.abc import Callable
from pathlib import Path

import pytest

from tests.integration.compatibility.stored import client_of_nodes, own, run_check, start
from tests.integration.compatibility.user import same, soon

pytestmark = pytest.mark.slow
# Only the record tells old.conf, which the command wrote, from the files that the owner did.
FILES = {
    "edited.conf": "by hand",
    "heating.conf": "2",
    "küche.conf": "1",
    "lan/hosts": "2",
    "own.conf": "own",
}


def files_in(directory: Path) -> dict[str, str]:
    paths = (path for path in directory.rglob("*") if ".raftpi-follow" not in path.parts)
    return {str(path.relative_to(directory)): path.read_text() for path in paths if path.is_file()}


def follow(directory: Path) -> None:
    start("watch", "site/", "--file", f"{directory}/", "--reload", 'touch "$1/../reloaded"')


def check_new_key(directory: Path) -> None:
    """Its file was removed, and only the record knows the mode."""
    with client_of_nodes() as client:
        client.put("site/secret.conf", "3")
    soon(lambda: files_in(directory), FILES | {"secret.conf": "3"})
    same((directory / "secret.conf").stat().st_mode & 0o777, 0o640)


def finished() -> None:
    directory = Path("finished")
    start("node", *own(1))
    client_of_nodes().close()
    follow(directory)
    soon(lambda: files_in(directory), FILES)
    check_new_key(directory)


def interrupted() -> None:
    """The node starts later, so the new files can only come from the hidden subdirectory."""
    directory = Path("interrupted")
    client_of_nodes().close()
    follow(directory)
    soon(lambda: files_in(directory), FILES)
    start("node", *own(1))
    soon(Path("reloaded").exists, True)
    check_new_key(directory)


@pytest.mark.parametrize("check", [finished, interrupted])
def test_the_record_of_a_followed_directory_counts(
    check: Callable[[], None], tmp_path: Path
) -> None:
    run_check(check, "88fb47fb/followed", tmp_path)
