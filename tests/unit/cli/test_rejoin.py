"""`raftpi rejoin`: its checks, its waiting, and the owner of the files."""

import json
import os
import re
import stat
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from raftpi.cli.commands import rejoin as command
from raftpi.cli.target import as_owner
from raftpi.errors import Refused, UsageError
from raftpi.fsck.repair import DirectoryState
from raftpi.recovery.rejoin import (
    TEMPORARY_REFUSALS,
    unknown_cluster_warning,
    why_left_running,
    why_not_without,
)
from raftpi.recovery.target import Target
from raftpi.status import NodeStatus, PeerStatus
from raftpi.transport.keys import (
    Trust,
    TrustedClient,
    TrustedNode,
    format_trust,
    make_key_pair,
    write_key,
)
from tests.support.fake_client import FakeClient
from tests.unit.cli.conftest import Run
from tests.unit.storage.script import batch, bootstrap_entry, open_store

BOARDS = {1: "pi1", 2: "pi2", 3: "pi3"}


def status(node_id: int, **changes: Any) -> NodeStatus:
    values: dict[str, Any] = {
        "id": node_id,
        "name": BOARDS[node_id],
        "cluster_id": 7,
        "replica_id": 100 + node_id,
        "condition": "running",
        "role": "follower",
        "term": 4,
        "leader": 2,
        "voted_for": 0,
        "last_index": 9,
        "commit_index": 9,
        "applied_index": 9,
        "durable_index": 9,
        "election_max_us": 300_000,
        "lease_us": 100_000,
    }
    return NodeStatus(**values | changes)


def peer(node_id: int, **changes: Any) -> PeerStatus:
    values: dict[str, Any] = {
        "id": node_id,
        "name": BOARDS[node_id],
        "replica_id": 100 + node_id,
        "voter": True,
        "heard_us_ago": -1,
        "match_index": 9,
        "delay_us": 900,
    }
    return PeerStatus(**values | changes)


def leading(*peers: PeerStatus, **changes: Any) -> NodeStatus:
    return status(2, role="leader", peers=peers, **changes)


# --- whether the other nodes can replace it -------------------------------------------------


def test_two_of_three_nodes_can_replace_the_third() -> None:
    assert why_not_without([leading(peer(1), peer(3)), status(3)], 1) == ""
    # A node that does not answer us counts if the leader has heard it.
    assert why_not_without([leading(peer(1), peer(3, heard_us_ago=40_000))], 1) == ""


@pytest.mark.parametrize(
    ("statuses", "reason"),
    [
        ([], "no other node answers"),
        ([status(1)], "no other node answers"),
        ([leading(peer(1), peer(3))], r"1 of 3 voters .* 2 are needed \(no answer: pi3\)"),
        ([leading(peer(1), peer(3, heard_us_ago=9_000_000))], "no answer: pi3"),
        ([leading(peer(1))], "1 of 2 voters answer without it, 2 are needed"),
        ([status(2, peers=(peer(1), peer(3))), status(3)], "the others have no leader"),
        ([leading(peer(1), peer(3), quorum_silence_us=400_000), status(3)], "no leader"),
        ([leading(peer(3)), status(3)], "it is not a member .* `raftpi member add`"),
        (
            [leading(peer(1), peer(3, standing="learner")), status(3, standing="learner")],
            "1 of 2 voters",
        ),
    ],
)
def test_the_reason_why_the_others_cannot_add_the_node(
    statuses: Sequence[NodeStatus], reason: str
) -> None:
    assert re.search(reason, why_not_without(statuses, 1))


# --- the directory --------------------------------------------------------------------------


def config(tmp_path: Path, *, more: str = "") -> Path:
    path = tmp_path / "raftpi.toml"
    members = "".join(
        f'[[member]]\nid = {i}\nname = "{name}"\npeer = "tcp://127.0.0.1:{7100 + i}"\n'
        f'client = "tcp://127.0.0.1:{7200 + i}"\nstatus = "tcp://127.0.0.1:{7300 + i}"\n'
        for i, name in BOARDS.items()
    )
    path.write_text(
        f'[node]\nid = 1\ndata = "{tmp_path}/data"\nruntime = "{tmp_path}/run"\n{more}{members}'
    )
    return path


def damaged(tmp_path: Path) -> None:
    from raftpi.storage.real_disk import RealDisk

    store = open_store(RealDisk(), str(tmp_path / "data"))
    store.append((batch(bootstrap_entry(), term=1),))
    store.close()
    segment = tmp_path / "data" / "log" / "0000000000000001.wal"
    data = bytearray(segment.read_bytes())
    data[40] ^= 1
    segment.write_bytes(data)


class Cluster(FakeClient):
    """A leader and a follower; node 1 is a member again after `change_members`."""

    def __init__(self) -> None:
        super().__init__()
        self.asked: list[tuple[str, int | str]] = []
        self.refusals: list[str] = []
        self.begin([leading(peer(1), peer(3)), status(3)])

    def begin(self, members: list[NodeStatus]) -> None:
        self.surveyed = list(members)

    def change_members(self, verb: str, node: int | str) -> None:
        self.asked.append((verb, node))
        if self.refusals:
            raise Refused(f"no change: {self.refusals.pop(0)}")
        own = status(1, replica_id=555)
        self.begin([own, leading(peer(1, replica_id=555), peer(3)), status(3)])


@pytest.fixture
def cluster(monkeypatch: pytest.MonkeyPatch) -> Cluster:
    fake = Cluster()
    monkeypatch.setattr("raftpi.cli.connection.open_client", fake.open)
    monkeypatch.setattr(command, "POLL_S", 0.001)
    monkeypatch.setattr(command, "ELECTION_TIMEOUT_S", 0.01)
    return fake


def came_back(cluster: Cluster) -> None:
    """Let the daemon of node 1 run with an empty directory."""
    lost = status(1, condition="lost_memory", role="none", standing="none", replica_id=555)
    cluster.begin([lost, *cluster.status()])


def test_a_damaged_directory_is_set_aside_and_the_node_rejoins(
    cluster: Cluster, run: Run, tmp_path: Path
) -> None:
    damaged(tmp_path)
    came_back(cluster)
    cluster.refusals = [f"no change: {words} here" for words in TEMPORARY_REFUSALS]
    code, out, err = run("rejoin", "--config", str(config(tmp_path)))
    assert code == 0, err
    assert "pi1 has a vote again, as replica 000000000000022b" in out
    assert "the node cannot start with this directory" in err
    assert f"saved in {tmp_path}/data/set-aside-1" in err
    assert cluster.asked == [("replace", 1)] * (len(TEMPORARY_REFUSALS) + 1)
    assert (tmp_path / "data" / "set-aside-1" / "log" / "0000000000000001.wal").exists()


def test_a_board_of_an_earlier_cluster_is_told_how_to_join(
    cluster: Cluster, run: Run, tmp_path: Path
) -> None:
    from raftpi.storage.real_disk import RealDisk

    store = open_store(RealDisk(), str(tmp_path / "data"))
    store.append((batch(bootstrap_entry(), term=1),))
    store.close()
    cluster.begin([leading(peer(2), cluster_id=8)])
    code, _, err = run("rejoin", "--config", str(config(tmp_path)))
    assert code == 1
    assert "pi1 has the data of another cluster than pi2" in err
    assert "run `sudo raftpi rejoin --force --start`" in err
    assert not (tmp_path / "data" / "set-aside-1").exists()


def test_json_is_one_document(cluster: Cluster, run: Run, tmp_path: Path) -> None:
    came_back(cluster)
    code, out, _ = run("rejoin", "--json", "--config", str(config(tmp_path)))
    assert code == 0
    told = json.loads(out)
    assert (told["id"], told["name"], told["set_aside"]) == (1, "pi1", None)
    assert told["replica_id"] == f"{555:016x}"
    assert len(told["members"]) == 3


def test_a_permanent_refusal_ends_the_command(cluster: Cluster, run: Run, tmp_path: Path) -> None:
    came_back(cluster)
    cluster.refusals = ["node 1 is not a member: use `raftpi member add`"]
    code, _, err = run("rejoin", "--config", str(config(tmp_path)))
    assert code == 1
    assert "member add" in err


def test_it_goes_on_if_the_leader_has_added_the_node_since_its_status(
    cluster, run, tmp_path, monkeypatch
):
    def add_and_refuse(verb, node):
        Cluster.change_members(cluster, verb, node)
        raise Refused("pi1 is a member already: use `raftpi member replace`")

    cluster.begin([leading(peer(3)), status(3)])
    came_back(cluster)
    monkeypatch.setattr(cluster, "change_members", add_and_refuse)
    code, _, err = run("rejoin", "--config", str(config(tmp_path)))
    assert (code, cluster.asked) == (0, [("add", 1)]), err


def test_a_temporary_refusal_that_lasts_is_named_at_the_timeout(cluster, run, tmp_path):
    cluster.begin([leading(peer(3)), status(3)])
    came_back(cluster)
    cluster.refusals = ["pi1 is a member already"] * 1000
    code, _, err = run("rejoin", "--timeout", "0.05", "--config", str(config(tmp_path)))
    assert code == 4
    assert "pi1 is a member already" in err


def test_without_start_it_waits_for_the_daemon_and_names_the_command(
    cluster: Cluster, run: Run, tmp_path: Path
) -> None:
    code, _, err = run("rejoin", "--timeout", "0.05", "--config", str(config(tmp_path)))
    assert code == 4
    assert "sudo systemctl start raftpi" in err
    assert cluster.asked == []


def test_a_timeout_while_the_node_receives_data_ends_with_3(
    cluster: Cluster, run: Run, tmp_path: Path
) -> None:
    own = status(1, replica_id=555, role="learner", standing="joining")
    learner = peer(1, replica_id=555, voter=False, standing="joining", match_index=2)
    cluster.begin([own, leading(peer(1), learner, peer(3)), status(3)])
    code, _, err = run("rejoin", "--timeout", "0.05", "--config", str(config(tmp_path)))
    assert code == 3
    assert "7 entries missing" in err
    assert "continues in the background" in err
    assert cluster.asked == []


def test_a_vote_that_is_not_committed_ends_with_3(
    cluster: Cluster, run: Run, tmp_path: Path
) -> None:
    leader = leading(peer(1, replica_id=555), peer(3), last_index=10)
    cluster.begin([status(1, replica_id=555), leader])
    code, out, err = run("rejoin", "--timeout", "0.05", "--config", str(config(tmp_path)))
    assert (code, out) == (3, "")
    assert "no committed vote yet" in err


def test_an_ordinary_key_is_rejected_before_anything_changes(
    cluster: Cluster, run: Run, tmp_path: Path
) -> None:
    damaged(tmp_path)
    pair = make_key_pair()
    write_key(tmp_path / "client.key", pair)
    trust = Trust(
        nodes=(
            TrustedNode(
                id=2,
                name="pi2",
                client="tcp://127.0.0.1:7202",
                status="tcp://127.0.0.1:7302",
                public=make_key_pair().public,
            ),
        ),
        clients=(TrustedClient(name="bob", role="ordinary", public=pair.public),),
    )
    (tmp_path / "trusted.toml").write_text(format_trust(trust))
    words = ("rejoin", "--config", str(config(tmp_path)), "--key", str(tmp_path / "client.key"))
    code, _, err = run(*words)
    assert code == 1
    assert "an admin key: use --key" in err
    assert not (tmp_path / "data" / "set-aside-1").exists()


def test_the_id_of_another_board_is_a_usage_error(
    cluster: Cluster, run: Run, tmp_path: Path
) -> None:
    code, _, err = run("rejoin", "2", "--config", str(config(tmp_path)))
    assert code == UsageError.exit_code
    assert "on the board whose data" in err


def test_start_runs_systemctl_and_reports_its_error(
    cluster: Cluster, run: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    bin_path = tmp_path / "bin"
    bin_path.mkdir()
    fake = bin_path / "systemctl"
    fake.write_text(f'#!/bin/sh\necho "$@" > {tmp_path}/asked\necho no such unit >&2\nexit 5\n')
    fake.chmod(0o755)
    monkeypatch.setenv("PATH", f"{bin_path}:{os.environ['PATH']}")
    code, _, err = run("rejoin", "--start", "--config", str(config(tmp_path)))
    assert code == 1
    assert "no such unit" in err
    assert (tmp_path / "asked").read_text() == "start --no-block raftpi\n"


@pytest.mark.parametrize("has_systemctl", [False, True])
@pytest.mark.parametrize("words", [("rejoin",), ("recover", "--new-cluster")])
def test_start_is_refused_without_systemd_before_anything_is_changed(
    cluster, run, tmp_path, monkeypatch, words, has_systemctl
):
    damaged(tmp_path)
    if has_systemctl:
        (tmp_path / "systemctl").write_text("#!/bin/sh\necho offline\nexit 1\n")
        (tmp_path / "systemctl").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    before = sorted((tmp_path / "data").rglob("*"))
    code, _, err = run(*words, "--start", "--config", str(config(tmp_path)))
    assert (code, "Leave it out, and start the container" in err) == (1, True), err
    assert sorted((tmp_path / "data").rglob("*")) == before


@pytest.mark.root
def test_files_that_root_creates_belong_to_the_daemon(
    cluster: Cluster, run: Run, tmp_path: Path
) -> None:
    damaged(tmp_path)
    came_back(cluster)
    daemon = 12_345
    data = tmp_path / "data"
    for parent in (tmp_path, *tmp_path.parents):
        if stat.S_IMODE(parent.stat().st_mode) & 0o005 != 0o005:
            parent.chmod(0o755)
    (data / "lock").unlink(missing_ok=True)
    for path in (data, *data.rglob("*")):
        os.chown(path, daemon, daemon)
    assert run("rejoin", "--config", str(config(tmp_path)))[0] == 0
    owners = {(path.stat().st_uid, path.stat().st_gid) for path in (data, *data.rglob("*"))}
    assert owners == {(daemon, daemon)}
    assert (data / "set-aside-1" / "log").is_dir()
    assert os.geteuid() == 0


def test_as_owner_of_a_missing_directory_changes_nothing(tmp_path: Path) -> None:
    before = os.geteuid(), os.getegid()
    with as_owner(str(tmp_path / "missing")):
        assert (os.geteuid(), os.getegid()) == before


TARGET = Target(node_id=3, name="pi3", data="/data")


def test_the_leader_of_a_separate_cluster_must_be_stopped_like_any_other_node() -> None:
    alone = status(3, role="leader", cluster_id=8, commit_index=3 << 40, quorum_silence_us=0)
    assert "runs as a member" in why_left_running(TARGET, [alone])
    assert why_left_running(TARGET, [leading(cluster_id=7), alone]) == ""


@pytest.mark.parametrize(
    ("cluster_id", "step", "warns"), [(8, 0, False), (8, 1, True), (8, 2, True), (7, 1, False)]
)
def test_data_that_the_new_cluster_did_not_know_is_named(cluster_id, step, warns) -> None:
    found = DirectoryState(
        is_fresh=False, fault="", cluster_id=cluster_id, snapshot_index=step << 40
    )
    warning = unknown_cluster_warning(found, [leading(cluster_id=7, commit_index=(1 << 40) + 5)])
    assert ("two holders" in warning) == warns
