"""Parse the words of a command line, and do what argparse alone does not.

Options for all commands may also stand before the subcommand. Keys and values may begin with a
dash. An unknown command or option gets a suggestion.
"""

import argparse
import re
from collections.abc import Sequence
from itertools import pairwise

from raftpi.cli.parser import Parser
from raftpi.errors import UsageError

# Written before each key and value, so that argparse never takes it for an option. No argument of
# a program can contain this character.
MARK = "\0"
HELP = ("-h", "--help")
# Rather an option than a key or value: `-x` and `--jsn`, but not `-5C`, `-12:30` or `-a b`.
_LIKE_AN_OPTION = re.compile(r"--?[A-Za-z]\S*")


def parse_words(top: Parser, words: Sequence[str]) -> argparse.Namespace:
    """Return the arguments of the subcommand that the words name, without the defaults of `top`.

    Raises UsageError, and SystemExit after argparse has printed the help or the version.
    """
    parser, options, rest = top, list[str](), list(words)
    while commands := parser.commands:
        before, rest = split_options(top, rest)
        options += before
        if not rest:
            raise UsageError(f"a command is missing (see: {parser.prog} --help)")
        word = rest.pop(0)
        if word in HELP and not all(other.startswith("-") for other in rest):
            rest.append(word)  # `raftpi --help put` means `raftpi put --help`
            continue
        if word.startswith("-"):
            parser.parse_known_args([word])  # prints the help or the version, and exits
            raise _unknown_option(parser, word)
        if word not in commands:
            raise _unknown_command(parser, word)
        parser = commands[word]
    rest = options + rest
    if parser.takes_program:
        rest = _mark_program(parser, rest)
    elif parser.takes_values:
        rest = _mark_values(parser, rest)
    for word, following in pairwise(rest):
        # The option was the last word. Keys and values were moved behind it, and are not its value.
        if following.startswith(MARK) and _value_count(parser, word):
            raise UsageError(f"{word} needs a value (see: {parser.prog} --help)")
    arguments, extra = parser.parse_known_args(rest)
    for word in extra:
        if word.startswith("-"):
            raise _unknown_option(parser, word)
    if extra:
        raise _unexpected(parser, extra[0].removeprefix(MARK))
    for name, value in vars(arguments).items():
        if isinstance(value, str):
            setattr(arguments, name, value.removeprefix(MARK))
        elif parser.takes_program and isinstance(value, list):
            setattr(arguments, name, [word.removeprefix(MARK) for word in value])
    return arguments


def split_options(parser: Parser, words: Sequence[str]) -> tuple[list[str], list[str]]:
    """Split off the options of `parser` with which the words begin, except `--help`."""
    count = 0
    while count < len(words) and (value_count := _value_count(parser, words[count])) is not None:
        count += 1 + value_count
    return list(words[:count]), list(words[count:])


def _value_count(parser: Parser, word: str) -> int | None:
    """Return how many of the words after this option belong to it, or None if it is none."""
    name, has_value, _ = word.partition("=")
    action = parser.options.get(name)
    if action is None or name in (*HELP, "--version"):
        return None
    return 0 if has_value or action.nargs == 0 else 1


def _mark_values(parser: Parser, words: Sequence[str]) -> list[str]:
    """Return the options, and then the keys and values with a mark before each.

    Raises UsageError if a word may be an option or a value. Exit code 0 with the help as output
    would tell a script that its value was written.
    """
    options: list[str] = []
    values: list[str] = []
    unknown: list[str] = []
    rest = list(words)
    while rest:
        word = rest.pop(0)
        if word == "--":
            values += rest
            break
        value_count = _value_count(parser, word)
        if value_count is not None:
            options += [word, *rest[:value_count]]
            del rest[:value_count]
        elif _LIKE_AN_OPTION.fullmatch(word):
            unknown.append(word)
        else:
            values.append(word)
    required = [item for item in parser.arguments if item.required and not item.option_strings]
    is_missing = len(values) < len(required)
    doubtful = unknown[:1]
    if (
        not doubtful
        and is_missing
        and words
        and (words[-1] == "--" or _LIKE_AN_OPTION.fullmatch(words[-1]))
    ):
        doubtful = [words[-1]]
    if doubtful and (values or doubtful[0] not in HELP):
        raise _doubt(parser, words, doubtful[0], is_missing=is_missing)
    return [*options, *unknown, *(MARK + value for value in values)]


def _mark_program(parser: Parser, words: Sequence[str]) -> list[str]:
    """Return the options, and then a name and the words of a program with a mark before each.

    Options may stand before and after the name. Those behind the program belong to it. Raises
    UsageError for an unknown option.
    """
    options: list[str] = []
    values: list[str] = []
    rest = list(words)
    for _ in ("name", "program"):
        found, rest = split_options(parser, rest)
        options += found
        if rest[:1] == ["--"]:
            del rest[0]
        elif rest and rest[0] in HELP:
            return [rest[0]]
        elif rest and rest[0].startswith("-"):
            raise _unknown_option(parser, rest[0])
        values += rest[:1]
        del rest[:1]
    return [*options, *(MARK + word for word in (*values, *rest))]


def _doubt(parser: Parser, words: Sequence[str], word: str, *, is_missing: bool) -> UsageError:
    """Return the error for `word`, which may be an option, or the key or value that is missing."""
    if word in HELP:
        text = f"nothing was done: {word} prints the help, but there are other arguments"
    elif word == "--" or _value_count(parser, word) is not None:
        text = "a key or value is missing"
    else:
        text = str(_unknown_option(parser, word))
    if not is_missing:
        return UsageError(text)
    from shlex import join

    at = len(words) - 1 if word == words[-1] else words.index(word)
    example = f"{parser.prog} {join([*words[:at], '--', *words[at:]])}"
    return UsageError(f"{text}. If {word} is a key or value, write -- before it: {example}")


def _unknown_option(parser: Parser, word: str) -> UsageError:
    from raftpi.cli.suggestions import meant_option

    name = word.partition("=")[0]
    known = [option for option in parser.options if option not in HELP]
    return _unknown("option", name, meant_option(name, known), parser)


def _unknown_command(parser: Parser, word: str) -> UsageError:
    from raftpi.cli.suggestions import meant_command

    return _unknown("command", word, meant_command(parser.prog, word, parser.commands), parser)


def _unknown(what: str, word: str, meant: str | None, parser: Parser) -> UsageError:
    hint = f"; did you mean {meant}?" if meant else ""
    return UsageError(f"unknown {what} {word}{hint} (see: {parser.prog} --help)")


def _unexpected(parser: Parser, word: str) -> UsageError:
    hint = "; put quotes around a key or value with blanks" if parser.takes_values else ""
    return UsageError(f"too many arguments, from {word!r}{hint} (see: {parser.prog} --help)")
