"""docs/REFERENCE.md has every public class, method and property, with its parameters."""

import inspect
import re
from functools import partial
from importlib import import_module

import pytest

from raftpi import client, errors
from tests.project.docs.python_reference import (
    INTERNAL,
    MAIN,
    PAGE,
    PUBLIC_MODULES,
    async_form,
    data_types,
    members,
    reference,
)

TEXT = PAGE.read_text(encoding="utf-8")
SECTIONS = dict(re.findall(r"^###? (.*)\n((?:(?!##).*\n)*)", TEXT, re.MULTILINE))
IMPORT = re.compile(r"`from (\S+) import (\w+)`")
SIGNATURE = re.compile(r"^(?:- )?`(\w+)\((.*?)\)`(?: →|$)", re.MULTILINE)


def public(names):
    # pytest adds names with @ to the modules of a package that has a plugin.
    names = [name for name in names if name != "self" and not name.startswith("@")]
    return [name for name in names if not INTERNAL.fullmatch(name)]


def test_the_page_is_up_to_date() -> None:
    assert reference() == TEXT, "run: python -m tests.project.docs.python_reference"


def words(text):
    return " ".join(re.findall(r"\w+", text.replace("```python", "")))


def subject_of(heading):
    """Return the class or function of a section, imported as the page says."""
    found = IMPORT.search(SECTIONS[heading]) or IMPORT.search(SECTIONS[heading.split(".")[0]])
    if found:
        return getattr(import_module(found[1]), found[2])
    return next(kind for kind in data_types() if kind.__name__ == heading)


@pytest.mark.parametrize("name", client.__all__)
def test_it_has_every_attribute_with_its_whole_docstring(name: str) -> None:
    kind = getattr(client, name)
    assert words(kind.__doc__) in words(SECTIONS[name])
    for attribute in public(dir(kind)):
        member = inspect.getattr_static(kind, attribute)
        headings = (f"{name}.{attribute}", f"{name.removeprefix('Async')}.{attribute}", name)
        text = next(SECTIONS[heading] for heading in headings if heading in SECTIONS)
        if inspect.isfunction(member) or isinstance(member, property):
            assert words(member.__doc__) in words(text), attribute
        else:
            assert f"`{attribute}: " in text


def test_every_printed_signature_binds_to_the_real_one() -> None:
    checked = set()
    for heading, text in SECTIONS.items():
        for name, listed in SIGNATURE.findall(text):
            subject = subject_of(heading)
            real = subject if name == subject.__name__ else partial(getattr(subject, name), None)
            signature = inspect.signature(real)
            printed = inspect.signature(eval(f"lambda {listed}: None")).parameters
            assert list(printed) == public(signature.parameters), heading
            positional = [n for n, one in printed.items() if one.kind is one.POSITIONAL_OR_KEYWORD]
            signature.bind(*positional, **dict.fromkeys(printed.keys() - positional))
            for one in printed.values():
                assert one.default in (..., signature.parameters[one.name].default), heading
            checked.add(name)
    assert checked >= {"Client", "Get", "Put", "Lock", "put", "acquire", "json", "to_json"}


def test_it_names_only_public_modules() -> None:
    assert set(re.findall(r"\braftpi(?:\.\w+)+", TEXT)) == {
        *PUBLIC_MODULES,
        "raftpi.testing",
        "raftpi.coordination.Lock",
    }
    for module, name in IMPORT.findall(TEXT):
        assert hasattr(import_module(module), name)


def test_it_has_every_exception() -> None:
    assert [
        name for name in public(vars(errors)) if f"`{name}`" not in SECTIONS["Exceptions"]
    ] == []


@pytest.mark.parametrize("kind", MAIN)
def test_the_async_form_has_the_same_members_and_defaults(kind: type) -> None:
    def described(one: type) -> dict:
        functions = {name: getattr(member, "fget", member) for name, member in members(one).items()}
        functions |= {"__init__": one.__init__} if kind is client.Client else {}
        return {
            name: [
                (parameter.name, parameter.kind, parameter.default)
                for parameter in inspect.signature(function).parameters.values()
                if public([parameter.name])
            ]
            for name, function in functions.items()
        }

    assert described(async_form(kind)) == described(kind)
