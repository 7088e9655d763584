"""Write docs/COMMAND_REFERENCE.md: `python -m tests.project.docs.command_reference`.

argparse's own layout is not used, because it depends on the version of Python and on the terminal.
"""

import argparse
import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from textwrap import dedent

from raftpi.cli.arguments import ALIASES, GROUPS, build
from raftpi.cli.parser import Parser

PAGE = Path(__file__).parents[3] / "docs" / "COMMAND_REFERENCE.md"

INTRODUCTION = """\
# CLI reference

<!-- Do not edit: `python -m tests.project.docs.command_reference` writes this page. -->

This page lists every command of `raftpi` with its options. `raftpi help put` shows the same for \
one command. To learn the everyday commands, read [CLI](COMMAND.md) first."""
COMMON = """\
## Common options

These options may stand before or after the command. Each command below says which of them it \
takes. `SECONDS` is a number, or a duration like `500ms`, `5s`, `2m`, `1h` or `7d`. See also \
[which cluster is used](COMMAND.md#which-cluster), and the \
[exit codes](TROUBLESHOOTING.md#exit-codes)."""

# How a value is written for each `nargs` of argparse.
VALUE_FORMS = {
    None: "{}",
    0: "",
    "?": "[{}]",
    "*": "[{} …]",
    "+": "{} …",
    argparse.REMAINDER: "[{} …]",
}

# An argument as it is typed, and its meaning.
Row = tuple[str, str]


def reference() -> str:
    """Return the whole page, in Markdown."""
    top = build()
    common = _rows(top)
    index = [
        (title, ", ".join(f"[{name}](#raftpi-{name})" for name in names))
        for title, names in GROUPS.items()
    ]
    parts = [INTRODUCTION, _table(("group", "commands"), index), COMMON, _arguments(common)]
    for title, names in GROUPS.items():
        parts.append(f"## {title[0].upper()}{title[1:]}")
        for name in names:
            parts += _section(top.commands[name], common)
    return "\n\n".join(parts) + "\n"


def _section(parser: Parser, common: list[Row]) -> Iterator[str]:
    """Yield the paragraphs about a command and its subcommands."""
    yield f"#{'#' * len(parser.prog.split())} {parser.prog}"
    yield _sentence(parser.summary)
    yield f"Usage: `{_usage(parser)}`"
    for alias, name in ALIASES.items():
        if parser.prog == f"raftpi {name}":
            yield f"`raftpi {alias}` is the same command."
    if parser.epilog:
        _heading, _, examples = parser.epilog.partition("\n")
        yield _block(examples)
    if parser.description and parser.description != parser.summary:
        for text in parser.description.split("\n\n"):
            is_indented = re.search(r"(?m)^ ", text)
            yield _block(text) if is_indented else _sentence(text)
    rows = _rows(parser)
    if own := [row for row in rows if row not in common]:
        yield _arguments(own)
    if shared := [f"`{form.split()[0]}`" for form, meaning in rows if (form, meaning) in common]:
        yield f"[Common options](#common-options): {', '.join(shared)}."
    for below in parser.commands.values():
        yield from _section(below, common)


def _documented(parser: Parser) -> list[argparse.Action]:
    return [
        action
        for action in parser.arguments
        if action.help != argparse.SUPPRESS and action.dest not in ("help", "version")
    ]


def _usage(parser: Parser) -> str:
    if parser.commands:
        return f"{parser.prog} {{{','.join(parser.commands)}}} …"
    actions = _documented(parser)
    named = [action for action in actions if action.required or not action.option_strings]
    # Options come first, because the words after a program's name are passed to that program.
    named.sort(key=lambda action: not action.option_strings)
    options = ["[OPTIONS]"] if len(named) < len(actions) else []
    return " ".join([parser.prog, *options, *map(_form, named)])


def _rows(parser: Parser) -> list[Row]:
    actions = sorted(_documented(parser), key=lambda action: bool(action.option_strings))
    return [(_form(action), " ".join((action.help or "").split())) for action in actions]


def _form(action: argparse.Action) -> str:
    value = f"{{{','.join(action.choices)}}}" if action.choices else action.metavar
    return f"{', '.join(action.option_strings)} {VALUE_FORMS[action.nargs].format(value)}".strip()


def _arguments(rows: list[Row]) -> str:
    return _table(("argument", "meaning"), ((f"`{form}`", meaning) for form, meaning in rows))


def _table(head: Row, rows: Iterable[Row]) -> str:
    return "\n".join(f"| {left} | {right} |" for left, right in [head, ("---", "---"), *rows])


def _sentence(text: str) -> str:
    text = " ".join(text.split())
    return text[0].upper() + text[1:] + ("" if text.endswith((".", ":")) else ".")


def _block(text: str) -> str:
    return f"```text\n{dedent(text)}\n```"


if __name__ == "__main__":
    PAGE.write_text(reference(), encoding="utf-8")
