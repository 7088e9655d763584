"""Describe what the Python reference shows, in the form that `comparison.lost` compares."""

import builtins
import importlib
import inspect
import types
import typing
from collections.abc import Coroutine, Iterator, Mapping
from typing import Any

from raftpi.client import AsyncClient, Client
from raftpi.testing import Cluster
from tests.project.docs import python_reference as reference

# The methods behind `with`, `==`, `set()` and the like, where a class has its own.
SPECIAL = (
    *("__enter__", "__exit__", "__eq__", "__hash__", "__iter__", "__next__", "__len__"),
    *("__aenter__", "__aexit__", "__aiter__", "__anext__", "__await__"),
)
KEYWORDS = (inspect.Parameter.POSITIONAL_OR_KEYWORD, inspect.Parameter.KEYWORD_ONLY)
POSITIONS = (inspect.Parameter.POSITIONAL_OR_KEYWORD, inspect.Parameter.POSITIONAL_ONLY)


def describe_python() -> dict[str, Any]:
    """Describe each class and function under its title in the reference, wherever it is defined."""
    things = {
        *reference.EXPORTED.values(),
        *reference.data_types(),
        *reference.exceptions(),
        Cluster,
    }
    found = {reference.title(thing): thing for thing in sorted(things, key=reference.title)}
    classes = {thing: title for title, thing in found.items() if isinstance(thing, type)}
    return {
        title: {"import from": _modules_of(thing)}
        | (_describe_class if thing in classes else _describe_call)(thing, classes)
        for title, thing in found.items()
    }


def _modules_of(thing: Any) -> dict[str, bool]:
    """Return the public modules that export or define a class or a function."""
    return {
        module: True
        for module in (*reference.PUBLIC_MODULES, "raftpi.testing")
        if getattr(importlib.import_module(module), thing.__name__, None) is thing
        and (module in ("raftpi.client", "raftpi.testing", thing.__module__))
    }


def _describe_class(thing: type, classes: Mapping[type, str]) -> dict[str, Any]:
    own = [base for base in thing.__mro__ if base.__module__.startswith("raftpi")]
    bases = [
        base for base in thing.__mro__[1:] if base in classes or base.__name__ in vars(builtins)
    ]
    is_made_by_programs = thing in (Client, AsyncClient) or (
        thing in reference.data_types() and reference.is_argument(thing)
    )
    return {
        "is a": {base.__name__: True for base in bases},
        "made with": _describe_call(thing, classes) if is_made_by_programs else {},
        "attributes": {name: {} for name in reference.fields(thing)}
        | {
            name: _describe_call(member, classes) if isinstance(member, types.FunctionType) else {}
            for name, member in reference.members(thing).items()
        },
        "special": {
            name: True for name in SPECIAL if any(vars(base).get(name) is not None for base in own)
        },
    }


def _describe_call(function: Any, classes: Mapping[type, str]) -> dict[str, Any]:
    """Describe the parameters of a function: all calls that worked before must still work."""
    parameters = [
        one
        for one in inspect.signature(function).parameters.values()
        if not reference.INTERNAL.fullmatch(one.name)
    ]
    described: dict[str, Any] = {
        "positions": {
            str(at): one.name for at, one in enumerate(parameters) if one.kind in POSITIONS
        },
        "keywords": {
            one.name: {} if one.default is one.empty else {"default": _default(one.default)}
            for one in parameters
            if one.kind in KEYWORDS
        },
        "required": [one.name for one in parameters if one.default is one.empty],
    }
    returned = typing.get_origin(inspect.signature(function).return_annotation)
    if inspect.iscoroutinefunction(function) or Coroutine in getattr(returned, "__mro__", ()):
        described["is a coroutine"] = True
    called = function.__init__ if isinstance(function, type) else function
    # Names that a module imports for type checkers only are missing among its own.
    names = {title: one for one, title in classes.items()}
    hints = typing.get_type_hints(called, names | getattr(called, "__globals__", {}))
    named = {one for hint in hints.values() for one in _classes_in(hint)}
    return described | {"types": {title: True for one, title in classes.items() if one in named}}


def _default(value: object) -> str:
    # The text of a sentinel has its address.
    return "a sentinel" if type(value) is object else repr(value)


def _classes_in(hint: Any) -> Iterator[type]:
    if isinstance(hint, type):
        yield hint
    for argument in typing.get_args(hint):
        yield from _classes_in(argument)
