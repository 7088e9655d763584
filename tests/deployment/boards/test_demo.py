"""demo.yml, with a command that pulls the cables."""

import json
import re
import sys

import pytest

from tests import ROOT

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.slow]


@pytest.mark.usefixtures("leader")
@pytest.mark.soak
def test_the_demo_is_short_and_true(cluster) -> None:
    command = (
        f"env PYTHONPATH={ROOT} {sys.executable} -m tests.deployment.boards.bench {{action}} {{id}}"
    )
    variables = json.dumps({"raftpi_cable_command": command, "raftpi_show_timeout_s": 40})
    run = cluster.deployment.run_playbook("-e", variables, playbook="demo.yml")
    print(run.printed)
    assert run.exit_code == 0
    assert "FAILED" not in run.printed
    assert len(run.printed.splitlines()) < 150
    fifth = " ".join(run.printed.partition("Step 5.")[2].partition("TASK")[0].split())
    assert re.search(r"Failover: pi\d has left, pi\d leads\. .* All \d+ confirmed writes", fifth)
    assert "raftpi/show" not in cluster.board(1).run("raftpi", "list", "raftpi/")
