"""The examples of docs/DEVICES.md print what the page shows."""

import re

import pytest

from tests.project.docs.blocks import blocks
from tests.project.docs.console import COMMAND, SHOWN_HOME, VARYING, Terminal, comparable


@pytest.mark.slow
def test_the_examples_print_what_the_page_shows(tmp_path_factory, monkeypatch):
    monkeypatch.setitem(VARYING, r'(?<="revision": )\d+|(?<=--to )\d+', "N")
    monkeypatch.setitem(VARYING, r"(?<=applied on )\S+|(?<=raftpi/devices/)[^/]+", "HOST")
    monkeypatch.setitem(VARYING, r"(?<=by user )\w+", "USER")
    (preparation,) = blocks("docs/TUTORIAL.md", "console", "export RAFTPI_DIR")
    with Terminal(tmp_path_factory.mktemp("home")) as terminal:
        terminal.follow(f"```console\n{preparation}```\n")
        assert terminal.run("raftpi cluster start --no-web --timeout 60")[0] == 0
        revert = ""
        for command, shown in COMMAND.findall("".join(blocks("docs/DEVICES.md", "console", "$"))):
            if command.startswith("raftpi revert"):
                terminal.check(revert, shown)
            elif "to undo this" in shown:
                exit_code, output = terminal.run(command)
                assert comparable(output) == comparable(shown)
                assert exit_code == (6 if "not applied" in shown else 0)
                revert = re.search("raftpi revert .*", output)[0].replace(SHOWN_HOME, "~")
            elif shown.startswith("nothing to do"):
                # It also confirms the change by hand if the follower has not reported it yet.
                terminal.check(f"{command} | grep -v '^applied on'", shown)
            else:
                terminal.check(command, shown)
