"""Access without permission has no effect on the virtual boards, and secrets stay secret."""

import json
from typing import Any

import pytest

from tests.deployment.boards.bench import layout
from tests.deployment.boards.board_cluster import BoardCluster

pytestmark = [pytest.mark.root, pytest.mark.boards]

NODE_KEY = "/etc/raftpi/keys/node.key"


def node_statuses(cluster: BoardCluster) -> list[dict[str, Any]]:
    """Return the status of each node as a dictionary."""
    nodes: list[dict[str, Any]] = json.loads(cluster.deployment.raftpi("status", "--json"))["nodes"]
    return nodes


@pytest.mark.parametrize("key", ["none", "unknown", "node"])
def test_unauthorized_requests_get_no_answer_and_have_no_effect(
    cluster: BoardCluster, leader: int, key: str
) -> None:
    """Try it without a key, with an unknown key, and with a node's key for other nodes."""
    before = node_statuses(cluster)
    numbers = cluster.bench.numbers()
    key_owner = cluster.followers(leader)[0]
    words = [
        ",".join(layout.board_address(number) for number in numbers),
        *("--key", key),
        *("--node-key", str(cluster.board(key_owner).path(NODE_KEY))),
        *("--trusted", str(cluster.deployment.key.with_name("trusted.toml"))),
        *("--cluster-id", str(before[0]["cluster_id"])),
        *("--replicas", ",".join(str(node["replica_id"]) for node in before)),
        *("--owner", str(key_owner if key == "node" else 0)),
    ]
    output = cluster.bench.run(
        cluster.deployment.python_command("tests.deployment.boards.unauthorized_client", words)
    )
    result = json.loads(output)
    # With a node's key the ports for nodes accept the connection, but they never send anything.
    assert result["frames"] == 0
    assert (result["connections"] > 0) == (key == "node")
    after = node_statuses(cluster)
    for name in ("term", "leader", "role", "commit_index", "last_index", "replica_id"):
        assert [node[name] for node in after] == [node[name] for node in before], name
    assert not any(node["identify_us"] for node in after)
    cluster.wait_until_healthy()
    if key == "node":
        rejected_counts = [
            node["counters"].get("frames in another board's name", 0) for node in after
        ]
        assert min(rejected_counts) > 0
    if key == "unknown":
        rejected_counts = [node["counters"].get("connections refused by key", 0) for node in after]
        assert min(rejected_counts) > 0


def test_users_in_the_group_need_no_key_and_others_see_what_to_do(
    cluster: BoardCluster, leader: int
) -> None:
    board = cluster.board(cluster.followers(leader)[0])
    board.run("useradd", "--system", "--groups", "raftpi", "teacher")
    board.run("useradd", "--system", "visitor")
    assert "committed" in board.run("runuser", "-u", "teacher", "--", "raftpi", "put", "a", "b")
    done = board.attempt("runuser", "-u", "visitor", "--", "raftpi", "get", "a")
    assert done.returncode == 2
    assert "usermod -aG raftpi" in done.stderr
    board.run("userdel", "teacher")
    board.run("userdel", "visitor")


def test_no_secret_is_in_the_journal_the_status_or_a_world_readable_file(
    cluster: BoardCluster, leader: int
) -> None:
    for board in cluster.bench.boards():
        keys = [board.path(NODE_KEY), board.path("/etc/raftpi/client.key")]
        secrets = [_secret(key.read_text()) for key in keys]
        output = board.run("journalctl", "--no-pager", "-o", "export")
        output += cluster.deployment.raftpi("status", "--json")
        readable = board.run(
            "find", "/etc", "/run/raftpi", "/var/lib", "-perm", "-o=r", "-type", "f"
        )
        root = board.path("/")
        output += "".join(
            (root / path.lstrip("/")).read_text(errors="replace") for path in readable.split()
        )
        assert not any(secret in output for secret in secrets)
        modes = board.run("stat", "-c", "%a %U:%G", NODE_KEY, "/etc/raftpi/client.key").split("\n")
        assert modes[:2] == ["600 raftpi:raftpi", "640 root:raftpi"]


def _secret(text: str) -> str:
    """Return the secret key in the text of a key file."""
    [line] = [line for line in text.splitlines() if line.startswith("secret")]
    return line.split('"')[1]
