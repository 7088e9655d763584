"""The programs that users copy end cleanly on SIGTERM, which `systemctl stop` sends."""

import os
import select
import socket
import subprocess
import sys
from contextlib import closing, contextmanager

import pytest

from raftpi.client import Client
from raftpi.testing.nodes import Nodes
from tests import ROOT
from tests.project.docs.blocks import blocks
from tests.project.docs.console import PATIENCE_S
from tests.support.ports import free_port
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow

GREENHOUSE = ROOT / "examples/greenhouse"
HOLDERS = {
    f"{page}:{number}": ["-c", code]
    for page in ("README.md", "docs/COORDINATION.md")
    for number, code in enumerate(blocks(page, "python"), start=1)
    if "Client() as client" in code and ".lock(" in code
} | {"greenhouse": [GREENHOUSE / "greenhouse.py", "127.0.0.1:9"]}


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    with closing(Nodes(tmp_path_factory.mktemp("cluster"))) as made:
        yield made


@contextmanager
def running(words, **variables):
    environment = os.environ | {"PYTHONPATH": str(ROOT)} | variables
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    with subprocess.Popen([sys.executable, "-u", *words], env=environment, **pipes) as process:
        try:
            yield process
        finally:
            process.kill()


def stop(process):
    """Return the lines that the program has printed and that were not read yet."""
    process.terminate()
    output = process.stdout.read()
    assert process.wait() == 0, output
    return output.splitlines()


@pytest.mark.parametrize("name", HOLDERS)
def test_a_stopped_program_switches_off_and_leaves_the_lock(nodes, name):
    nodes.reset()
    words, switches = HOLDERS[name], "heater on" in str(HOLDERS[name])
    with (
        Client(nodes.endpoints, PATIENCE_S) as client,
        running(words, RAFTPI_ENDPOINTS=nodes.endpoints) as holder,
    ):
        wait_until(client.locks, "it holds the lock", PATIENCE_S)
        if switches:
            assert holder.stdout.readline() == "heater on\n"
        with running(words, RAFTPI_ENDPOINTS=nodes.endpoints) as waiter:
            wait_until(lambda: client.locks()[0].waiting_count, "another waits", PATIENCE_S)
            assert "heater on" not in stop(waiter)
        assert client.locks()[0].waiting_count == 0
        lines = stop(holder)
        assert client.locks() == []
    if switches:
        assert lines == ["heater off"]


def test_the_heater_of_the_greenhouse_switches_off():
    own_switch = '"""Replace this by your hardware, such as `relay.value = is_on` with gpiozero."""'
    code = (GREENHOUSE / "heater.py").read_text().replace(own_switch, "print('relay', is_on)")
    code = code.replace("SILENCE_S = 5.0", "SILENCE_S = 600")
    port = free_port()
    with (
        running(["-c", code, f"127.0.0.1:{port}"]) as heater,
        socket.socket(type=socket.SOCK_DGRAM) as commands,
    ):

        def has_obeyed():
            commands.sendto(b"on 1 pi1", ("127.0.0.1", port))
            return select.select([heater.stdout], [], [], 0)[0]

        wait_until(has_obeyed, "the heater is on", PATIENCE_S)
        lines = stop(heater)
    assert (lines[0], lines[-1]) == ("relay True", "relay False")
