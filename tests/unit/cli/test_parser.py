"""The parser lists its arguments itself, without private members of argparse."""

import argparse
import ast
import inspect
import pkgutil
import re
from importlib import import_module
from pathlib import Path

import raftpi
from raftpi.cli import arguments
from raftpi.cli.arguments import GROUPS, MODULES, build


def with_subcommands(parser):
    yield parser
    for below in parser.commands.values():
        yield from with_subcommands(below)


def test_each_parser_lists_the_options_of_its_help_and_runs_something():
    for parser in with_subcommands(build()):
        shown = re.findall(r"(?m)^  (-[\w-]+)", parser.format_help())
        listed = [
            action.option_strings[0]
            for action in parser.arguments
            if action.option_strings and action.help != argparse.SUPPRESS
        ]
        assert set(shown) == set(listed), parser.prog
        assert bool(parser.commands) != callable(parser.get_default("run")), parser.prog


def test_each_command_of_a_module_is_listed():
    found = {
        name: module.name
        for module in pkgutil.iter_modules(arguments.__path__)
        for name in import_module(f"{arguments.__name__}.{module.name}").COMMANDS
    }
    assert found == MODULES


def test_each_command_names_a_function_that_takes_the_arguments_and_returns_the_exit_code():
    for parser in with_subcommands(build()):
        if not parser.commands:
            function = parser.get_default("run").load()
            # Some modules import Namespace only for the type checker.
            signature = inspect.signature(function, eval_str=True, locals=vars(argparse))
            (name,) = signature.bind(argparse.Namespace()).arguments
            assert signature.parameters[name].annotation is argparse.Namespace, parser.prog
            assert signature.return_annotation is int, parser.prog


def test_the_help_lists_each_command_once_in_groups_before_the_options():
    text = build().format_help().partition("examples:")[0]
    assert re.findall(r"(?m)^(\w.*):$", text) == [*GROUPS, "options", "which cluster"]
    listed = re.findall(r"(?m)^ {2,4}(\w\S*) +\S", text)
    assert listed == list(MODULES)
    assert listed[:4] == ["put", "get", "list", "delete"]


def test_each_help_fits_into_80_columns(monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    text = "".join(parser.format_help() for parser in with_subcommands(build()))
    assert [line for line in text.splitlines() if len(line) > 80] == []


def test_no_private_member_of_argparse_is_used():
    parser = argparse.ArgumentParser()
    owners = (
        argparse,
        parser,
        parser.add_argument_group(),
        parser.add_subparsers(),
        argparse.HelpFormatter("raftpi"),
    )
    private = {name for owner in owners for name in dir(owner) if re.match("_[A-Za-z]", name)}
    package = Path(raftpi.__file__).parent
    found = [
        (path.name, name)
        for path in package.rglob("*.py")
        if re.search("argparse|cli.parser", source := path.read_text(encoding="utf-8"))
        for name in names_in(source)
        if name in private
    ]
    assert found == []


def names_in(source):
    """The names of attributes, methods and imports, also in quoted annotations."""
    yield from re.findall(r"argparse\.(\w+)", source)
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Attribute):
            yield node.attr
        elif isinstance(node, ast.alias):
            yield node.name
        elif isinstance(node, ast.ClassDef):
            yield from (one.name for one in node.body if isinstance(one, ast.FunctionDef))


def test_a_second_calendar_is_refused(run):
    code, _, err = run("once", "--calendar", "06:30", "--calendar", "18:45", "job", "true")
    assert (code, "--calendar can be given only once" in err) == (2, True)
