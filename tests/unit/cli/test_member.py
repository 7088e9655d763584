"""The commands `member`, `transfer` and `identify`.

See also tests/integration/cluster/test_members.py.
"""

import json
from collections.abc import Sequence
from dataclasses import replace

import pytest

from raftpi.cli import connection
from raftpi.cli.commands import member
from raftpi.cli.main import main
from raftpi.errors import Refused
from tests.support.fake_client import FakeClient
from tests.support.stand_in import status_of
from tests.unit.cli.conftest import Run

LEADER = replace(status_of(1, "leader", 1), lease_us=100_000)
FOLLOWER = status_of(2, leader=1)


def test_transfer_prints_the_new_leader(client: FakeClient, run: Run) -> None:
    client.surveyed = [LEADER, FOLLOWER]
    client.after_transfer = [status_of(1, leader=2), status_of(2, "leader", 2, term=2)]
    assert run("transfer", "pi2") == (0, "pi2 is the leader (term 2)\n", "")
    client.surveyed = [LEADER, FOLLOWER]
    code, out, _ = run("transfer", "--json")
    assert (code, json.loads(out)) == (0, {"leader": 2, "name": "pi2", "term": 2})


@pytest.mark.parametrize("node", ["1", "pi1", "PI1"])
def test_a_transfer_to_the_present_leader_ends_at_once(
    node: str, client: FakeClient, run: Run
) -> None:
    client.surveyed = [LEADER, FOLLOWER]
    assert run("transfer", node) == (0, "pi1 is the leader (term 1)\n", "")


def test_a_rejected_transfer_ends_with_1(client: FakeClient, run: Run) -> None:
    client.error = Refused("pi2 is behind")
    assert run("transfer", "pi2") == (1, "", "raftpi: pi2 is behind\n")


def test_a_transfer_without_a_new_leader_ends_with_3(
    client: FakeClient, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(member, "TRANSFER_TIMEOUT_S", 0.0)
    client.surveyed = [LEADER, FOLLOWER]
    code, out, err = run("transfer", "pi2")
    assert (code, out) == (3, "")
    assert "the transfer has started" in err


@pytest.mark.parametrize("words", ["member add pi4", "member remove pi2 --force", "transfer pi2"])
def test_the_timeout_limits_the_wait_and_each_request(
    words: str, client: FakeClient, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked = []
    for name in ("change_members", "transfer"):
        monkeypatch.setattr(client, name, lambda *_, **named: asked.append(named), raising=False)
    client.surveyed = []  # nobody answers, which does not mean that pi2 is gone
    code, out, err = run(*words.split(), "--timeout", "0.1")
    assert (code, out) == (3, "")
    assert "after 0.1 s" in err
    [options] = asked
    assert options["timeout_s"] <= 0.1
    assert options.get("force", False) == ("--force" in words)


@pytest.mark.parametrize(
    "seen",  # the leader's term, commit index, last index and lease; only the last ends the wait
    [
        pytest.param([(1, 7, 7, 1), (1, 7, 8, 1), (1, 8, 8, 1)], id="final not yet appended"),
        pytest.param([(1, 6, 7, 1), (1, 7, 8, 1), (1, 8, 8, 1)], id="joint, then final"),
        pytest.param([(1, 6, 9, 1), (1, 9, 20, 1), (1, 19, 25, 1), (1, 25, 30, 1)], id="writes"),
        pytest.param(
            [(1, 7, 7, 1), (2, 9, 10, 1), (2, 10, 10, 1), (2, 10, 10, 1)], id="new leader"
        ),
        pytest.param([(1, 7, 7, 0), (1, 7, 7, 0), (2, 9, 9, 1), (2, 9, 9, 1)], id="transfer"),
    ],
)
@pytest.mark.parametrize("words", ["promote pi1", "remove pi2"])
def test_a_change_ends_when_its_final_configuration_is_committed(
    words: str, seen: list[tuple[int, ...]], client: FakeClient, run: Run, monkeypatch
) -> None:
    statuses = [LEADER] + [
        replace(LEADER, term=term, commit_index=commit, last_index=last, lease_us=lease_us)
        for term, commit, last, lease_us in seen
    ]
    monkeypatch.setattr(member, "POLL_S", 0)
    monkeypatch.setattr(client, "change_members", lambda *_, **__: None, raising=False)
    monkeypatch.setattr(client, "status", lambda **_: [statuses.pop(0)])
    assert run("member", *words.split()) == (0, "members: pi1\n", "")
    assert statuses == []


class Flashing:
    """A client that records the requests."""

    def __init__(self) -> None:
        self.asked: list[tuple[str, float]] = []

    def open(self, endpoints: Sequence[str], timeout_s: float, key: str = "") -> "Flashing":
        return self

    def __enter__(self) -> "Flashing":
        return self

    def __exit__(self, *_: object) -> None:
        return None

    def _await_any_node(self, timeout_s: float | None = None) -> None:
        pass

    def identify(self, node: str, duration_s: float) -> None:
        self.asked.append((node, duration_s))


@pytest.fixture
def flashing(monkeypatch: pytest.MonkeyPatch) -> Flashing:
    made = Flashing()
    monkeypatch.setattr(connection, "open_client", made.open)
    return made


def test_identify_flashes_for_ten_seconds(
    flashing: Flashing, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["identify", "pi2", "--endpoints", "a:1"]) == 0
    assert flashing.asked == [("pi2", 10.0)]
    assert "pi2 flashes white for 10 s" in capsys.readouterr().out


def test_identify_with_a_duration_and_json(
    flashing: Flashing, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["identify", "2", "--for", "3.5", "--json", "--endpoints", "a:1"]) == 0
    assert flashing.asked == [("2", 3.5)]
    assert json.loads(capsys.readouterr().out) == {"node": "2", "seconds": 3.5}


def test_the_members_are_unknown_if_no_node_answers(client: FakeClient, run: Run) -> None:
    client.surveyed = []
    code, out, err = run("member", "list")
    assert (code, out, "trust your key" in err) == (4, "", True)
