"""The examples of docs/COMMAND.md print what the page shows."""

import pytest

from tests import ROOT
from tests.project.docs.blocks import blocks
from tests.project.docs.console import VARYING, Terminal

PAGE = (ROOT / "docs/COMMAND.md").read_text(encoding="utf-8")


@pytest.fixture
def terminal(tmp_path_factory, monkeypatch):
    monkeypatch.setitem(VARYING, r'(?<="revision": )\d+', "N")
    (preparation,) = blocks("docs/TUTORIAL.md", "console", "export RAFTPI_DIR")
    with Terminal(tmp_path_factory.mktemp("home")) as terminal:
        terminal.follow(f"```console\n{preparation}```\n")
        yield terminal


def with_interruption(command):
    """End the watch after its four lines, where the reader presses Ctrl-C."""
    if command.startswith("raftpi watch"):
        return f"head -n 4 <(exec {command}); kill $! 2>/dev/null; echo ^C"
    return command


@pytest.mark.slow
def test_the_examples_print_what_the_page_shows(terminal):
    terminal.follow(PAGE, with_interruption)
