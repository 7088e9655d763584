"""`raftpi discover`: boards that avahi finds, and those that the cluster knows."""

import json
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from raftpi.cli.commands.discover import TRUST_FIRST, Board, boards_in, published_boards
from raftpi.status import NodeStatus, PeerStatus
from tests.support.fake_client import FakeClient
from tests.support.stand_in import status_of
from tests.unit.cli.conftest import Run


def line(name: str, address: str, txt: str, protocol: str = "IPv4") -> str:
    return (
        f"=;eth0;{protocol};raftpi\\032{name};_raftpi._tcp;local;{name}.local;{address};7201;{txt}"
    )


PUBLISHED = "\n".join(
    [
        "+;eth0;IPv4;raftpi\\032pi1;_raftpi._tcp;local",
        line("pi1", "127.0.0.1", '"name=pi1" "id=1"'),
        line("pi1", "fe80::1", '"name=pi1" "id=1"', "IPv6"),
        line("pi1", "10.0.0.11", '"name=pi1" "id=1"'),
        line("pi1", "127.0.0.1", '"name=pi1" "id=1"'),
        line("pi5", "10.0.0.15", '"id=5" "name=pi5"'),
        line("evil", "10.0.0.66", '"id=6" "name=\x1b[2J"'),
        line("none", "10.0.0.67", '"name=none"'),
        line("where", "here", '"id=7" "name=where"'),
    ]
)


def leader() -> NodeStatus:
    peers = tuple(
        PeerStatus(
            id=n, name=f"pi{n}", replica_id=n, voter=True, heard_us_ago=0, match_index=0, delay_us=0
        )
        for n in (2, 3)
    )
    return replace(status_of(1, "leader", 1), peers=peers)


def waiting(node_id: int) -> NodeStatus:
    return status_of(node_id, "none", condition="lost_memory", standing="none")


def states(*statuses: NodeStatus) -> dict[str, tuple[str, str]]:
    boards = boards_in(published_boards(PUBLISHED), statuses)
    return {board.name: (board.state, board.next) for board in boards}


def test_each_board_that_raftpi_has_published_is_found_once() -> None:
    assert published_boards(PUBLISHED) == [
        Board(id=1, name="pi1", address="10.0.0.11:7201"),
        Board(id=5, name="pi5", address="10.0.0.15:7201"),
    ]


def test_new_boards_are_shown_with_the_next_step() -> None:
    assert states(leader(), waiting(3), waiting(4)) == {
        "pi1": ("member", ""),
        "pi2": ("member", ""),
        "pi3": ("member without data", "raftpi member replace pi3"),
        "pi4": ("new", "raftpi member add pi4"),
        "pi5": ("new", TRUST_FIRST),
    }


def test_without_a_cluster_the_states_are_unknown() -> None:
    assert states() == {"pi1": ("unknown", ""), "pi5": ("unknown", "")}


@pytest.fixture
def avahi(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Replace avahi-browse by a script that prints a file; without the file it fails."""
    script = tmp_path / "avahi-browse"
    script.write_text(f"#!/bin/sh\n/bin/cat {tmp_path}/published\n")
    script.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    return tmp_path / "published"


def test_the_command_prints_a_table_or_json(avahi: Path, client: FakeClient, run: Run) -> None:
    avahi.write_text(PUBLISHED)
    client.surveyed = [leader()]
    code, out, err = run("discover")
    assert (code, err) == (0, "")
    assert out.splitlines()[-1].split(maxsplit=4) == [
        "pi5",
        "5",
        "10.0.0.15:7201",
        "new",
        TRUST_FIRST,
    ]
    boards = json.loads(run("discover", "--json")[1])["boards"]
    assert [board["state"] for board in boards] == ["member", "member", "member", "new"]


def test_without_avahi_the_command_says_what_is_missing(
    avahi: Path, client: FakeClient, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    client.surveyed = [leader()]
    code, out, err = run("discover")
    assert (code, len(out.splitlines())) == (0, 4)
    assert "sudo systemctl start avahi-daemon" in err
    avahi.with_name("avahi-browse").unlink()
    assert "sudo apt install avahi-utils" in run("discover")[2]
    client.surveyed = []
    assert run("discover")[0] == 4


def test_a_browser_that_hangs_is_ended(
    client: FakeClient, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    def late(*words: object, timeout: float, **options: object) -> None:
        raise subprocess.TimeoutExpired("avahi-browse", timeout)

    client.surveyed = [leader()]
    monkeypatch.setattr(subprocess, "run", late)
    code, _, err = run("discover")
    assert code == 0
    assert "timed out" in err
