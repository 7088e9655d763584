"""The table and the JSON of `raftpi status`."""

import json
import re
from dataclasses import replace

import pytest

from raftpi.cli.commands.status import COLUMNS, StatusView
from raftpi.cli.connection import ClusterEndpoints, NodeEndpoint
from raftpi.cli.table import Align
from raftpi.status import NodeStatus, PeerStatus, SyncStatus
from tests.support.stand_in import status_of

SEATS = tuple(
    NodeEndpoint(id=i, name=f"pi{i}", client=f"tcp://127.0.0.1:720{i}") for i in (1, 2, 3)
)
ALL = ClusterEndpoints(nodes=SEATS, complete=True)
ONE_ENDPOINT = ClusterEndpoints(
    nodes=(NodeEndpoint(id=0, name="", client="tcp://127.0.0.1:7202"),), complete=False
)


def peer(node_id: int, delay_us: int = -1) -> PeerStatus:
    return PeerStatus(
        id=node_id,
        name=f"pi{node_id}",
        replica_id=100 + node_id,
        voter=True,
        heard_us_ago=10,
        match_index=5,
        delay_us=delay_us,
    )


def leader() -> NodeStatus:
    return replace(
        status_of(1, "leader", 1, term=3, last_index=50, commit_index=49, applied_index=49),
        lease_us=100_000,
        peers=(peer(2, 1_250), peer(3)),
        sync=SyncStatus(count=7, p50_us=6_400, p99_us=35_000),
        data_bytes=12_300_000,
        data_limit_bytes=85_000_000,
    )


FOLLOWER = status_of(2, leader=1, term=3, last_index=48, commit_index=47, applied_index=47)


def test_the_columns_are_aligned() -> None:
    assert StatusView([leader(), FOLLOWER], ALL).lines()[:3] == [
        "LED    NODE  ROLE      TERM  LEADER    LOG  COMMIT  APPLIED  LAG  SYNC p50/p99  DELAY"
        "         DATA",
        "blue   pi1   leader       3  pi1     50/50      49       49    0    6.4ms/35ms      -"
        "  12.3MB/85MB",
        "green  pi2   follower     3  pi1     48/50      47       47    2             -  1.2ms"
        "            -",
    ]


def test_numbers_stand_at_the_right_and_words_at_the_left() -> None:
    rows = [re.split("  +", line) for line in StatusView([leader(), FOLLOWER], ALL).lines()]
    for column, cells in zip(COLUMNS, zip(*rows, strict=True), strict=True):
        has_numbers = any(cell[0].isdigit() for cell in cells)
        assert column.align is (Align.RIGHT if has_numbers else Align.LEFT), column.title


def test_every_member_has_a_row_and_a_silent_one_is_offline() -> None:
    lines = StatusView([leader(), FOLLOWER], ALL).lines()
    assert [line.split() for line in lines[1:]] == [
        [
            *("blue", "pi1", "leader", "3", "pi1", "50/50", "49", "49", "0", "6.4ms/35ms", "-"),
            "12.3MB/85MB",
        ],
        ["green", "pi2", "follower", "3", "pi1", "48/50", "47", "47", "2", "-", "1.2ms", "-"],
        ["red", "pi3", "offline", *["-"] * 9],
    ]


@pytest.mark.parametrize(("statuses", "ids"), [([status_of(1)], [1, 2]), ([], [1, 2, 3])])
def test_a_trusted_node_that_no_answer_names_is_no_member(statuses, ids):
    view = StatusView(statuses, replace(ALL, is_from_key=True), silent=SEATS[1:2])
    assert [node["id"] for node in view.nodes()] == ids


def test_a_stalled_disk_write_is_shown_while_it_lasts() -> None:
    stalled = replace(leader(), sync=replace(leader().sync, pending_us=12_300_000))
    line = StatusView([stalled], ALL).lines()[1]
    assert "6.4ms/35ms stalled for 12.3 s" in line
    usual = replace(leader(), sync=replace(leader().sync, pending_us=40_000))
    assert "stalled" not in StatusView([usual], ALL).lines()[1]


def test_the_columns_are_aligned_with_their_headings() -> None:
    head, first, second, _ = StatusView([leader(), FOLLOWER], ALL).lines()
    assert head.index("NODE") == first.index("pi1") == second.index("pi2")
    assert head.index("COMMIT") + len("COMMIT") == second.index("47  ") + 2


def test_members_are_known_from_the_status_of_any_node() -> None:
    told = replace(FOLLOWER, peers=(peer(1), peer(3)))
    nodes = StatusView([told], ONE_ENDPOINT).nodes()
    assert [(n["id"], n["name"], n["role"]) for n in nodes] == [
        (1, "pi1", "offline"),
        (2, "pi2", "follower"),
        (3, "pi3", "offline"),
    ]


def test_the_json_has_the_fixed_keys_and_null_for_no_leader() -> None:
    view = StatusView([leader(), replace(FOLLOWER, leader=0)], ALL)
    first, second, third = json.loads(json.dumps(view.nodes()))
    fixed = ("id", "name", "role", "term", "leader", "last_index", "commit_index", "applied_index")
    assert [first[key] for key in fixed] == [1, "pi1", "leader", 3, 1, 50, 49, 49]
    assert [second[key] for key in fixed] == [2, "pi2", "follower", 3, None, 48, 47, 47]
    assert [third[key] for key in fixed] == [3, "pi3", "offline", *[None] * 5]
    assert second["lag"] == 2
    assert second["peer_delay_us"] == 1_250
    assert first["sync"]["p99_us"] == 35_000
    assert first["wear"]["since_start"]["handed_bytes"] == 0


def test_without_any_answer_the_endpoints_are_shown_as_offline() -> None:
    view = StatusView([], ONE_ENDPOINT)
    assert not view.answered
    assert view.nodes()[0]["name"] == "tcp://127.0.0.1:7202"
    assert view.nodes()[0]["id"] is None
    assert view.lines()[1].split()[:3] == ["red", "tcp://127.0.0.1:7202", "offline"]


def test_the_notes_name_required_actions_and_a_missing_leader() -> None:
    lost = replace(FOLLOWER, condition="lost_memory", needs_person="its memory is gone")
    view = StatusView([lost], ALL)
    assert view.notes()[0].startswith("no leader (1 of 3 nodes answer): check the network")
    assert view.notes()[-1] == "pi2 needs manual action: its memory is gone"
    assert "recover" not in StatusView([lost, replace(lost, id=3)], ALL).notes()[0]
    assert "red and yellow in turn" in view.lines()[2]
    assert "follower (lost_memory)" in view.lines()[2]


def test_the_notes_name_injected_faults() -> None:
    view = StatusView([leader(), replace(FOLLOWER, mischief="500 ms late")], ALL)
    assert view.notes()[-1].startswith("pi2 has injected faults (500 ms late)")


def test_of_two_leaders_the_one_of_the_newer_term_counts() -> None:
    newer = replace(status_of(3, "leader", 3, term=9), peers=(peer(2, 700),))
    view = StatusView([leader(), FOLLOWER, newer], ALL)
    assert view.leader is newer
    assert "700µs" in view.lines()[2]


LONG_NAMES = {1: "living-room-pi4", 2: "attic-pi-zero-2", 3: "cellar-pi3-plus"}


@pytest.mark.parametrize(
    ("role", "condition", "needs_person"),
    [
        ("leader", "running", ""),
        ("follower", "running", ""),
        ("learner", "running", ""),
        ("candidate", "running", ""),
        ("pre_candidate", "stopping", ""),
        ("none", "founding", ""),
        ("follower", "disk_full", "free 3 GB"),
        ("follower", "lost_memory", "replace it"),
    ],
)
@pytest.mark.parametrize("is_stalled", [False, True])
def test_every_state_fits_a_terminal_of_80_columns(
    role: str, condition: str, needs_person: str, is_stalled: bool
) -> None:
    sync = SyncStatus(
        count=7, p50_us=606_400, p99_us=1_035_000, pending_us=12_300_000 if is_stalled else 0
    )
    statuses = [
        replace(
            status_of(node_id, role, 2, last_index=123_456_789, commit_index=123_456_789),
            name=name,
            term=98_765,
            condition=condition,
            needs_person=needs_person,
            applied_index=123_456_780,
            sync=sync,
            data_bytes=123_456_789,
            data_limit_bytes=987_654_321,
        )
        for node_id, name in LONG_NAMES.items()
    ]
    nodes = tuple(NodeEndpoint(id=i, name=name, client="") for i, name in LONG_NAMES.items())
    view = StatusView(statuses, ClusterEndpoints(nodes=nodes, complete=True))
    lines = view.lines(80)
    assert max(map(len, lines)) <= 80
    assert lines[0].split()[:3] == ["LED", "NODE", "ROLE"]
    assert role in lines[1]
    # Without a terminal, programs find every column.
    assert view.lines()[0].split() == " ".join(column.title for column in COLUMNS).split()


def test_a_narrow_terminal_lacks_only_as_many_columns_as_it_must() -> None:
    view = StatusView([leader(), FOLLOWER], ALL)
    whole = view.lines()
    width = max(map(len, whole))
    assert view.lines(width) == whole
    assert view.lines(width - 1)[0].split() == [
        *("LED", "NODE", "ROLE", "TERM", "LEADER", "LOG", "COMMIT", "LAG", "SYNC", "p50/p99"),
        *("DELAY", "DATA"),
    ]


def test_the_notes_name_nodes_whose_memory_is_nearly_full() -> None:
    def notes(data_bytes: int) -> list[str]:
        full = replace(FOLLOWER, data_bytes=data_bytes, data_limit_bytes=1_000)
        return StatusView([leader(), full], ALL).notes()

    assert notes(900) == []
    assert "pi2" in notes(901)[0]
    assert "store.limit_bytes" in notes(1_000)[0]


def test_the_newest_backup_of_all_boards_counts() -> None:
    old, new = replace(leader(), backup_us_ago=10**12), replace(FOLLOWER, backup_us_ago=10**9)
    assert StatusView([old, new], ALL).notes() == ["newest backup: 16.7 min ago, on pi2"]


def test_backups_without_an_age_are_named() -> None:
    notes = StatusView([replace(leader(), backup_count=2), FOLLOWER], ALL).notes()
    assert notes == ["all backups are of another cluster, unreadable, or dated in the future"]


def test_no_recovery_is_advised_while_a_node_hears_the_leader():
    follower = replace(FOLLOWER, leader=1, peers=(peer(1), peer(3)), election_max_us=300_000)
    (note,) = StatusView([follower], ALL).notes()
    assert note.startswith("pi2 hears the leader pi1, which does not answer here: check the name")
    (note,) = StatusView([replace(follower, quorum_silence_us=300_001)], ALL).notes()
    assert note.endswith("`raftpi help recover`")
