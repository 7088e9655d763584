"""The README's controller survives a lost quorum, and a second copy takes over from the first."""

import os
import subprocess
import sys
from contextlib import ExitStack, closing, contextmanager

import pytest

from raftpi.client import Client
from raftpi.testing.nodes import Nodes
from tests import ROOT
from tests.project.docs.blocks import blocks
from tests.project.docs.console import PATIENCE_S
from tests.support.waiting import wait_until

(PROGRAM,) = blocks("README.md", "python")


@contextmanager
def controller(nodes, output):
    environment = os.environ | {"RAFTPI_ENDPOINTS": nodes.endpoints}
    with output.open("w") as file:
        command = [sys.executable, "-uc", PROGRAM]
        process = subprocess.Popen(command, cwd=ROOT, env=environment, stdout=file)
    with process:
        try:
            yield
            assert process.poll() is None
        finally:
            process.kill()


def wait_for_last_line(output, start):
    def is_printed():
        return any(line.startswith(start) for line in output.read_text().splitlines()[-1:])

    wait_until(is_printed, f"{output.name} ends with {start}", PATIENCE_S)


@pytest.mark.slow
def test_the_controller_survives_a_lost_quorum_and_is_replaced(tmp_path):
    first, second = tmp_path / "first", tmp_path / "second"
    with closing(Nodes(tmp_path)) as nodes, ExitStack() as stack:
        nodes.heal()
        with Client(nodes.endpoints, timeout_s=PATIENCE_S) as client:
            client.put("room/attic", "21.5")
            with controller(nodes, first):
                wait_for_last_line(first, "{'room/attic': '21.5'}")
                nodes.local.kill(1)
                nodes.local.kill(2)
                wait_for_last_line(first, "waiting:")
                nodes.heal()
                client.delete("room/attic")
                client.put("room/hall", "18")
                wait_for_last_line(first, "{'room/hall': '18'}")
                client.delete("room/hall")
                wait_for_last_line(first, "{}")
                stack.enter_context(controller(nodes, second))
                wait_until(lambda: client.locks()[0].waiting_count, "it waits", PATIENCE_S)
                client.put("room/bath", "22")
                wait_for_last_line(first, "{'room/bath': '22'}")
                assert "room/" not in second.read_text()
            wait_for_last_line(second, "{'room/bath': '22'}")
