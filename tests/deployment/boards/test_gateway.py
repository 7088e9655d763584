"""The HTTP gateway on every board: permissions, requests, and the limits of the service."""

import json
import re
from collections.abc import Sequence

import pytest

from tests.deployment.boards.board_cluster import BoardCluster
from tests.deployment.boards.services import DAEMON, GATEWAY, main_pid, resident_mb
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards]

PORT = 8000
TIMEOUT_S = 30
# systemd counts the call that reads the state of the clock as if it could set the clock.
EXPOSURE = 1.6
RESIDENT_LIMIT_MB = 80


def curl(host: str, path: str, token: str, more: Sequence[str]) -> list[str]:
    """Return a command that prints the response's body, and its status code on the last line."""
    authorization = ["-H", f"Authorization: Bearer {token}"] if token else []
    words = ["curl", "-s", "-m", "20", "-w", "\\n%{http_code}", *authorization, *more]
    return [*words, f"http://{host}:{PORT}{path}"]


def request(
    cluster: BoardCluster, number: int, path: str, *more: str, role: str = ""
) -> tuple[int, str]:
    """Send a request to a board's gateway over the network, with a token of this role."""
    token = cluster.deployment.tokens[role] if role else ""
    output = cluster.bench.run(curl(cluster.board(number).address, path, token, more))
    body, _, status = output.strip().rpartition("\n")
    return int(status), body


def submit(
    cluster: BoardCluster, number: int, text_command: str, role: str = "admin"
) -> tuple[int, str]:
    body = json.dumps({"command": text_command})
    return request(cluster, number, "/client/submit", "-d", body, role=role)


def test_without_a_token_there_is_no_information(cluster: BoardCluster, leader: int) -> None:
    for number in cluster.bench.numbers():
        answers = {request(cluster, number, path) for path in ("/client/status", "/nothing")}
        [(status, body)] = answers
        assert status == 401
        assert "raftpi" not in body
        assert request(cluster, number, "/healthz") == (200, "")


def test_a_token_is_also_needed_on_the_board_itself(cluster: BoardCluster, leader: int) -> None:
    board = cluster.board(leader)
    fetch = (
        "import sys, urllib.request as r; print(r.urlopen(r.Request("
        f"'http://127.0.0.1:{PORT}/client/leader', headers={{'Authorization': sys.argv[1]}}"
        "), timeout=20).read().decode())"
    )
    output = board.run("python3", "-c", fetch, f"Bearer {cluster.deployment.tokens['read']}")
    assert json.loads(output)["leader"] == leader
    assert board.attempt("python3", "-c", fetch, "").returncode != 0


def test_every_gateway_shows_all_nodes_and_writes_for_admins(
    cluster: BoardCluster, leader: int
) -> None:
    for number in cluster.bench.numbers():
        status, body = request(cluster, number, "/client/status", role="read")
        assert status == 200
        assert len(json.loads(body)["nodes"]) == 3
        assert submit(cluster, number, f"SET gateway {number}", role="read")[0] == 403
        status, body = submit(cluster, number, f"SET gateway {number}")
        assert (status, json.loads(body)["outcome"]) == (200, "committed")
    assert cluster.deployment.raftpi("get", "gateway").strip() == "3"


def test_a_gateway_works_without_the_daemon_of_its_board(
    cluster: BoardCluster, leader: int
) -> None:
    board = cluster.board(leader)
    board.run("systemctl", "stop", DAEMON)
    try:
        wait_until(
            lambda: submit(cluster, leader, "SET gateway alone")[0] == 200,
            "the gateway writes through the other nodes",
            TIMEOUT_S,
        )
    finally:
        board.run("systemctl", "start", DAEMON)
    cluster.wait_until_healthy()


def test_the_service_has_few_permissions_and_needs_little_memory(
    cluster: BoardCluster, leader: int
) -> None:
    board = cluster.board(leader)
    output = board.run("systemd-analyze", "security", "--no-pager", GATEWAY)
    found = re.search(r"Overall exposure level for \S+: ([0-9.]+)", output)
    assert found is not None, output
    assert float(found[1]) <= EXPOSURE
    owner = board.run("stat", "-c", "%U:%G", f"/proc/{main_pid(board, GATEWAY)}")
    assert owner.strip() == "raftpi-web:raftpi"
    modes = board.run("stat", "-c", "%a %U:%G", "/etc/raftpi/web-tokens.toml")
    assert modes.strip() == "640 root:raftpi"
    row = cluster.table.add(
        f"memory of {GATEWAY}", [resident_mb(board, GATEWAY)], limit=RESIDENT_LIMIT_MB, unit="MB"
    )
    assert row.is_within_limit
