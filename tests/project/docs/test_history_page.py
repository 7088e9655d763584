"""The examples of docs/HISTORY.md print what the page shows."""

import pytest

from raftpi.local_cluster.cluster import gateway_addresses
from tests import ROOT
from tests.project.docs.blocks import blocks
from tests.project.docs.console import VARYING, Terminal
from tests.support.programs import need

# The line about the clock depends on the machine.
HISTORY = "set -o pipefail; {} | grep -v '^?: '"


@pytest.mark.slow
def test_the_examples_print_what_the_page_shows(tmp_path_factory, monkeypatch):
    need("curl")
    monkeypatch.setitem(VARYING, r"^\d+ [\d-]{10} [\d:]{8}\??", "N TIME")
    monkeypatch.setitem(VARYING, r"\buser \S+", "user NAME")
    monkeypatch.setitem(VARYING, r'(?<="to":)\d+', "N")
    (preparation,) = blocks("docs/TUTORIAL.md", "console", "export RAFTPI_DIR")
    with Terminal(tmp_path_factory.mktemp("home")) as terminal:
        terminal.follow(f"```console\n{preparation}```\n")
        terminal.check("raftpi cluster start --timing wifi > /dev/null", "")
        gateway = gateway_addresses(terminal.home / "raftpi-tutorial/cluster")[1]

        def adapt(command):
            if command.startswith("raftpi history"):
                return HISTORY.format(command)
            if command.startswith("raftpi revert --prefix"):
                _, table = terminal.run("raftpi history room/bath")
                return command.replace("--to 8", f"--to {table.splitlines()[1].split()[0]}")
            return command.replace("http://127.0.0.1:8001", gateway)

        terminal.follow((ROOT / "docs/HISTORY.md").read_text("utf-8"), adapt)
