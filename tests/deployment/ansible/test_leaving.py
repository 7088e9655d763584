"""The playbooks do not wait for a board that leaves the cluster, or has left it."""

import json
from pathlib import Path

import pytest

from tests.deployment.ansible.conftest import Run
from tests.deployment.ansible.test_cluster import node, peer
from tests.deployment.ansible.test_level import run_tasks

pytestmark = [pytest.mark.slow, pytest.mark.limit_s(600)]


def test_a_board_that_has_left_needs_no_leader(ansible: Run, tmp_path: Path) -> None:
    """The others have forgotten its key, so pi2 gets no answer from them."""
    nodes = {"pi1": [node(1, peer(3)), node(3)], "pi2": []}
    for host, answers in nodes.items():
        (tmp_path / host).write_text(json.dumps({"nodes": answers}), encoding="utf-8")
    command = f"cat {tmp_path}/{{{{ inventory_hostname }}}}"
    given = {"raftpi_status_command": command, "raftpi_board": "pi2", "raftpi_leaving_host": "pi2"}
    assert "RETRYING: [pi2]" not in run_tasks(ansible, tmp_path, "members/find_members", **given)
