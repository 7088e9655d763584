"""`raftpi upgrade`, and what `raftpi status` says about it."""

import json
from dataclasses import replace

import pytest

from raftpi.client import Offline
from raftpi.errors import Refused
from tests.support.fake_client import FakeClient
from tests.support.stand_in import status_of
from tests.unit.cli.conftest import Run

NEW = replace(status_of(1, "leader", 1), lease_us=100_000, version="0.2", level=3, known_level=4)
OLD = replace(status_of(2, leader=1), version="0.1", level=3, known_level=3)
SILENT = Offline(id=3, name="pi3", endpoint="tcp://127.0.0.1:7203")
CANNOT = "raftpi: what is new in feature level 4 cannot be used yet: "
FINISH = "run `raftpi upgrade finish`. Afterwards no rollback is possible"


def test_status_shows_which_board_knows_which_level(client: FakeClient, run: Run) -> None:
    client.surveyed = [NEW, OLD, SILENT]
    code, out, err = run("upgrade", "status")
    assert (code, [line.split() for line in out.splitlines()]) == (
        0,
        [
            ["NODE", "VERSION", "KNOWS", "LEVEL"],
            ["pi1", "0.2", "4"],
            ["pi2", "0.1", "3"],
            ["pi3", "offline", "-"],
            ["The", "cluster", "uses", "feature", "level", "3."],
        ],
    )
    advice = f"pi2 runs an older release. Upgrade it, then {FINISH}"
    assert err == f"{CANNOT}{advice}\n"
    assert run("status")[2] == err
    document = json.loads(run("upgrade", "status", "--json")[1])
    assert document["level"] == 3
    assert [node["known_level"] for node in document["nodes"]] == [4, 3, None]


@pytest.mark.parametrize("level", [3, 4])
def test_the_advice_ends_with_the_upgrade(level: int, client: FakeClient, run: Run) -> None:
    client.surveyed = [replace(NEW, level=level)]
    said = f"{CANNOT}{FINISH}\n" if level == 3 else ""
    assert run("upgrade", "status")[2] == run("status")[2] == said


def test_no_answer_ends_with_4(client: FakeClient, run: Run) -> None:
    client.surveyed = [SILENT]
    assert run("upgrade", "status")[0] == 4


def test_finish_prints_the_level_or_the_refusal(client: FakeClient, run: Run) -> None:
    code, out, err = run("upgrade", "finish")
    assert (code, out) == (0, "The cluster uses feature level 2.\n")
    assert "all boards run an older release than this command. For feature level 3" in err
    assert run("upgrade", "finish", "--json")[:2] == (0, '{"level": 2}\n')
    client.error = Refused("pi2 runs an older release: upgrade it")
    assert run("upgrade", "finish")[::2] == (1, "raftpi: pi2 runs an older release: upgrade it\n")


@pytest.mark.parametrize("level", [1, 2])
def test_below_level_3_the_note_asks_for_all_members(level, client, run) -> None:
    client.surveyed = [replace(NEW, level=level, known_level=3)]
    said = (
        "raftpi: the history of keys needs feature level 3, which the cluster gets once all "
        "members are online and run this release\n"
    )
    assert run("upgrade", "status")[2] == run("status")[2] == said
