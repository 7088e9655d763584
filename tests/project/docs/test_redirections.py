"""No example of the manual or the help empties a file that is worth keeping.

The shell empties the target of `>` before the command runs, and so also if that then fails.
"""

import re

import pytest

from tests.project.docs.command_reference import reference
from tests.project.docs.pages import pages

TARGET = re.compile(r"\braftpi [^`\n]*?(?: > ?|\| tee )([^\s`'>]+)")
HARMLESS = (".new", ".log", "/dev/null")


def risky_targets(text: str) -> list[str]:
    return [target for target in TARGET.findall(text) if not target.endswith(HARMLESS)]


def test_the_output_of_raftpi_goes_to_a_new_file_first() -> None:
    texts = pages() | {"docs/COMMAND_REFERENCE.md": reference()}
    assert [(name, one) for name, text in texts.items() for one in risky_targets(text)] == []


@pytest.mark.parametrize(
    "command",
    [
        "ssh pi1 raftpi backup - > keys.jsonl",
        "raftpi backup - | ssh nas 'cat >keys.jsonl'",
        "raftpi export | tee keys.jsonl",
    ],
)
def test_a_redirection_into_a_backup_is_found(command: str) -> None:
    assert risky_targets(command) == ["keys.jsonl"]
