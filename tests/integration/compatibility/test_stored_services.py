"""What releases stored for services and jobs still takes effect."""

import json
import os
import re
import shutil
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from raftpi.client import Client
from raftpi.one_board.jobs.job import new_run
from tests.integration.compatibility.stored import (
    UNSHARE,
    check_keys,
    client_of_nodes,
    config_of,
    extract,
    need_namespaces,
    own,
    problems_in,
    run_check,
    start,
    verdict,
)
from tests.integration.compatibility.user import FAR, PATIENCE_S, as_json, command, same, soon
from tests.support.calendars import just_due
from tests.support.programs import need

pytestmark = pytest.mark.slow
ENTER_BOARD = Path(__file__).parent / "own_board" / "enter"


@pytest.fixture(autouse=True)
def calendars() -> None:
    need("systemd-analyze", package="systemd")


def started_cluster() -> Client:
    """Start the stored nodes, each with the stored entries."""
    for node_id in (1, 2, 3):
        shutil.copy("board/etc/raftpi/one-board.toml", config_of(node_id).parent)
        start("node", *own(node_id))
    return client_of_nodes()


def runs(name: str, calendar: str, board: str = "pi1", code: int | None = 0) -> bool:
    """Return whether the job ran on a board with this host name."""
    before = ["unshare", "-ru", "sh", "-c", 'hostname "$0" && exec "$@"', board]
    words = ("once", "--calendar", calendar, name, "echo", "ran")
    return command(*words, code=code, before=before) == "ran"


def place(client: Client, name: str) -> list[tuple[str, int]]:
    """Return the board that holds a service, with the number of its standbys."""
    return [(lock.text, lock.waiting_count) for lock in client.locks(f"one-board/{name}")]


def start_holders(client: Client, node_id: int, *names: str) -> None:
    """Also start the holder of dns, which was stopped and started again, and wait for it."""
    for name in (*names, "dns"):
        start("one-board", "run", name, *own(node_id))
    soon(lambda: place(client, "dns"), [("pi1", node_id - 1)])


def check_problems(client: Client) -> None:
    """From start-count, and from `failed_board` during the next attempt. A stop is no problem."""
    topics = re.compile("crashes|heater|mosquitto|lights|retry")
    Path("cluster/pi1/notify.toml").touch(0o600)  # so the daemon expects a regular check
    with client.lock("one-board/retry", PATIENCE_S, value="pi3"):
        command("notify", *own(1))
    wanted = {"crashes:pi3", "job_failed:retry"}
    soon(lambda: set(filter(topics.search, problems_in(verdict()))), wanted)
    report = client.status()[0].report
    same(sorted(report.service_names), ["dns", "heater", "mosquitto", "web"])
    same(sorted(report.job_names), ["lights", "retry"])
    same(report.entries_digest, "bfa9f4ddc88a4572")  # boards of different releases compare it


def check_jobs(client: Client) -> None:
    due = just_due()  # the job has never run, so it would wait for any later time
    same(runs("lights", due), False)
    command("one-board", "start", "lights")
    same(runs("lights", due), False)  # that time has passed during the stop
    client.put("one-board/lights", new_run(due).text())  # as `trigger` does
    same(runs("lights", due), True)
    # As if the stored attempts were eleven minutes ago: pi1 is among `earlier_boards`.
    began_s = int(time.time()) - 660
    client.update("one-board/retry", lambda old: json.dumps(old.json() | {"began_s": began_s}))
    same([runs("retry", FAR, "pi1", code=None), runs("retry", FAR, "pi3")], [False, True])


def check_mode_of_followed_file() -> None:
    """The file was deleted, and only .secret.conf.follow knows its mode."""
    file = Path("followed/secret.conf")
    start("watch", "secret", "--file", file)
    soon(file.read_text, "value 1")
    same(file.stat().st_mode & 0o777, 0o640)


def stops() -> None:
    with started_cluster() as client:
        start_holders(client, 1, "heater")
        start_holders(client, 2, "heater")
        check_problems(client)
        check_jobs(client)
        check_mode_of_followed_file()
        same(place(client, "heater"), [])
        command("one-board", "move", "heater", "pi2", code=1)
        command("one-board", "stop", "heatr", code=2)
        command("one-board", "start", "heater.service")
        other = "pi2" if place(client, "heater")[0][0] == "pi1" else "pi1"
        command("one-board", "move", "heater", other)
        soon(lambda: place(client, "heater"), [(other, 1)])
        command("one-board", "stop", "heater")
        soon(lambda: place(client, "heater"), [])


def returns() -> None:
    with started_cluster() as client:
        start_holders(client, 1, "web")
        soon(lambda: place(client, "web"), [("pi1", 0)])
        start_holders(client, 2, "web")
        soon(lambda: place(client, "web"), [("pi2", 1)], 300 + PATIENCE_S)
        # dns has returned once already, so it must wait longer than web did.
        time.sleep(20)  # noqa: TID251
        same(place(client, "dns"), [("pi1", 1)])


def moves() -> None:
    with started_cluster() as client:
        check_keys(client)
        soon(lambda: as_json("status", code=None).get("stopped"), ["heater"])
        start("one-board", "run", "heater", *own(1))
        command("one-board", "start", "heater")
        for node_id in (2, 3):
            soon(lambda: place(client, "heater"), [("pi1", node_id - 2)])
            start("one-board", "run", "heater", *own(node_id))
        soon(lambda: place(client, "heater"), [("pi1", 2)])
        # The command of any release from the floor on writes these two keys.
        standbys, move = "one-board/heater/standbys", "one-board/heater/move"
        client.put(standbys, '{"boards": []}', ttl_s=PATIENCE_S)
        soon(lambda: sorted(client.get(standbys).json()["boards"]), ["pi2", "pi3"])
        client.delete(standbys)
        client.put(move, '{"board": "pi3", "is_accepted": false, "is_done": false}', ttl_s=30)
        soon(lambda: place(client, "heater"), [("pi3", 2)])


@pytest.mark.soak
@pytest.mark.parametrize(
    ("check", "archive"),
    [(stops, "7891ff25/wishes"), (returns, "7891ff25/wishes"), (moves, "3bf2fe03/tasks")],
)
def test_the_wishes_of_the_owner_take_effect(
    check: Callable[[], None], archive: str, tmp_path: Path
) -> None:
    run_check(check, archive, tmp_path)


@pytest.mark.parametrize("archive", ["2e15bc38/services", "7891ff25/wishes", "3bf2fe03/tasks"])
def test_installed_entries_are_applied_without_a_stop_and_removed_completely(
    archive: str, tmp_path: Path
) -> None:
    """board/etc takes the place of /etc. The stand-in for systemctl notes its calls."""
    need_namespaces()
    extract(archive, tmp_path)
    board = tmp_path / "board"
    shutil.copy("/etc/ld.so.cache", board / "etc")
    on_the_board = {
        "before": (*UNSHARE, "sh", str(ENTER_BOARD), str(board)),
        "env": os.environ | {"HOME": str(tmp_path)},
    }

    def files() -> set[Path]:
        return {path for path in (board / "etc/systemd").rglob("*") if path.is_file()}

    def stopped() -> set[str]:
        calls = (board / "calls").read_text()
        return set(re.findall(r"(?m)^(?:stop|restart|disable|kill) .*?(\S+)$", calls))

    installed = files()
    changes = as_json("one-board", "apply", "--until", "standbys", **on_the_board)["changes"]
    assert not {one["kind"] for one in changes} & {"drop", "install", "stop_copy", "restart_unit"}
    assert files() >= installed
    (tmp_path / "none.toml").touch()
    command("one-board", "apply", tmp_path / "none.toml", code=1, **on_the_board)  # it needs --drop
    assert stopped() == set()

    command("one-board", "remove", **on_the_board)
    assert files() == set()
    timers = {path.name for path in installed if path.suffix == ".timer"}
    assert stopped() >= {"mosquitto.service", "raftpi-holder@mosquitto.service", *timers}
