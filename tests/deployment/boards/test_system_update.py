"""The owner updates and restarts the boards as docs/OPERATIONS.md says, while a client writes."""

import shlex
import textwrap
from collections.abc import Iterator

import pytest

from tests.deployment.boards.bench import image
from tests.deployment.boards.bench.bench import Bench
from tests.deployment.boards.bench.board import Board
from tests.deployment.boards.household import (
    BOARDS,
    MAKE_BOARDS,
    new_household,
    wait_for_names,
)
from tests.deployment.boards.laptop import PASSWORD, Laptop
from tests.deployment.boards.measurements import Measurements
from tests.deployment.boards.one_board import (
    BROKER_TASKS,
    ENTRIES,
    OTHER_TASKS,
    Observer,
    use_repository,
)
from tests.deployment.boards.outage import writing
from tests.deployment.boards.second_week import RAFTPI, from_page
from tests.deployment.boards.services import DAEMON
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.soak]

UPDATE = from_page("OPERATIONS.md", "full-upgrade")
WAIT = from_page("OPERATIONS.md", "until raftpi ready")
ADDRESS = "192.168.1.50"
HEALTHY = "The cluster is healthy"
NEWER = "+newer"
# The boards have no internet. A later version of the broker gives apt something to install, and
# the scripts of this package restart a service that only one board may run.
PUBLISH_NEWER_BROKER = f"""
cd {image.REPOSITORY}
dpkg-deb --raw-extract mosquitto_*.deb /tmp/newer
sed -i '/^Version:/s/$/{NEWER}/' /tmp/newer/DEBIAN/control
dpkg-deb --build /tmp/newer newer.deb
{{
    dpkg-deb --field newer.deb
    echo "Filename: ./newer.deb"
    echo "Size: $(stat -c %s newer.deb)"
    echo "SHA256: $(sha256sum newer.deb | cut -d ' ' -f 1)"
}} >> Packages
"""


@pytest.fixture(scope="module")
def laptop(bench: Bench, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Laptop]:
    """Return the laptop of a household with services, whose boards have an update to install."""
    with new_household(tmp_path_factory.mktemp("household")) as household:
        laptop = household.laptop
        laptop.run(MAKE_BOARDS)
        for board in BOARDS:
            use_repository(board)
        (laptop.clone / "ansible/own.yml").write_text(BROKER_TASKS + OTHER_TASKS)
        with (laptop.clone / "ansible/inventory.yml").open("a") as inventory:
            inventory.write(textwrap.indent(ENTRIES, "    "))
        laptop.run("make boards")
        for board in BOARDS:
            board.run("sh", "-ec", PUBLISH_NEWER_BROKER)
        yield laptop


def over_ssh(board: Board, commands: str) -> str:
    return f"ssh -t {board.name}.local {shlex.quote(commands)}"


def is_updated(board: Board) -> bool:
    return NEWER in board.run("dpkg-query", "--show", "mosquitto")


def update_and_restart(laptop: Laptop, board: Board) -> None:
    old_init = board.init_pid()
    with laptop.start(over_ssh(board, UPDATE)) as terminal:
        terminal.wait_for(r"\[sudo\] password", 60)
        terminal.type(f"{PASSWORD}\n")
        terminal.wait_for(r"\[Y/n\]", 120)
        terminal.type("y\n")
        terminal.finish()
        assert terminal.text.count(HEALTHY) == 2, terminal.text[-6000:]
    wait_until(lambda: board.init_pid() not in (None, old_init), "the board boots again", 120)
    board.wait_until_up()
    wait_for_names()


def test_no_board_is_updated_while_another_one_is_missing(laptop: Laptop) -> None:
    board = BOARDS[0]
    missing = BOARDS[1]
    init = board.init_pid()
    missing.run("systemctl", "stop", DAEMON)
    try:
        printed = laptop.run(over_ssh(board, UPDATE), fails=True)
    finally:
        missing.run("systemctl", "start", DAEMON)
    assert f"{missing.name} does not answer" in printed
    assert not is_updated(board)
    assert board.init_pid() == init


def test_one_board_after_the_other_is_updated(laptop: Laptop, table: Measurements) -> None:
    for board in BOARDS:
        laptop.run(over_ssh(board, WAIT))
    with writing(table), Observer(BOARDS, ADDRESS).watching() as observer:
        for board in BOARDS:
            update_and_restart(laptop, board)
            assert HEALTHY in laptop.run(over_ssh(board, WAIT))
            assert is_updated(board)
        assert ADDRESS in observer.holder().run("ip", "address")
    assert len(observer.history["mosquitto"]) > 1
    assert HEALTHY in laptop.run(f"{RAFTPI} status --check")
    laptop.run("make boards")
    laptop.assert_no_board_changed()
