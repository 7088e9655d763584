"""docs/COMMAND_REFERENCE.md has every command and option of the parser."""

import argparse
import re

import pytest

from raftpi.cli.arguments import build
from tests.project.docs.command_reference import PAGE, reference


@pytest.mark.parametrize("columns", ["40", "200"])
def test_the_page_is_up_to_date_in_every_terminal(monkeypatch, columns):
    monkeypatch.setenv("COLUMNS", columns)
    monkeypatch.setenv("FORCE_COLOR", "1")
    assert PAGE.read_text(encoding="utf-8") == reference(), (
        "run: python -m tests.project.docs.command_reference"
    )


def test_each_command_has_a_section_that_explains_all_its_arguments():
    sections = dict(text.split("\n", 1) for text in re.split(r"\n#+ ", reference()))
    parsers = list(build().commands.values())
    while parsers:
        parser = parsers.pop()
        parsers += parser.commands.values()
        assert all(action.help for action in parser.arguments), parser.prog
        named = set(re.findall(r"`(-[\w-]+)", sections[parser.prog]))
        options = {name for name, one in parser.options.items() if one.help != argparse.SUPPRESS}
        assert options - named == {"-h", "--help"}, parser.prog


def test_a_required_option_stands_before_the_program():
    assert "`raftpi once [OPTIONS] --calendar TIMES NAME COMMAND …`" in reference()
