"""Describe public Python in the form that `comparison.lost` compares."""

import enum
import importlib
import inspect
import types
import typing
from collections.abc import Coroutine, Iterable, Iterator, Mapping
from typing import Any

# The methods behind `with`, `==`, `set()` and the like, where a class has its own.
SPECIAL = (
    *("__enter__", "__exit__", "__eq__", "__hash__", "__iter__", "__next__", "__len__"),
    *("__aenter__", "__aexit__", "__aiter__", "__anext__", "__await__"),
)
KEYWORDS = (inspect.Parameter.POSITIONAL_OR_KEYWORD, inspect.Parameter.KEYWORD_ONLY)
POSITIONS = (inspect.Parameter.POSITIONAL_OR_KEYWORD, inspect.Parameter.POSITIONAL_ONLY)


def describe_python(paths: Iterable[str]) -> dict[str, Any]:
    """Describe what is found under these import paths, like `raftpi.client.Client`."""
    # A class with several paths is known by the last one, so their order must be fixed.
    found = dict(_resolved(sorted(paths)))
    # Whatever is taken or returned must be the very class that stands under the path.
    classes = {thing: path for path, thing in found.items() if isinstance(thing, type)}
    return {path: _describe(thing, classes) for path, thing in found.items()}


def _resolved(paths: Iterable[str]) -> Iterator[tuple[str, Any]]:
    for path in paths:
        module, _, name = path.rpartition(".")
        try:
            yield path, getattr(importlib.import_module(module), name)
        except (ImportError, AttributeError):
            continue


def _describe(thing: Any, classes: Mapping[type, str]) -> dict[str, Any]:
    if isinstance(thing, type):
        return _describe_class(thing, classes)
    if inspect.isroutine(thing):
        return _describe_call(thing, classes)
    if isinstance(thing, types.UnionType):
        return {"one of": {one.__name__: True for one in typing.get_args(thing)}}
    return {"value": repr(thing)} if isinstance(thing, int | str | tuple) else {}


def _describe_class(thing: type, classes: Mapping[type, str]) -> dict[str, Any]:
    if issubclass(thing, enum.Enum):
        return {"members": {member.name: member.value for member in thing}}
    own = [base for base in thing.__mro__ if base.__module__.startswith("raftpi")]
    names = sorted({name for base in own for name in vars(base) if not name.startswith("_")})
    has_init = not issubclass(thing, Exception) or any("__init__" in vars(base) for base in own)
    return {
        "is a": {base.__name__: True for base in thing.__mro__[1:]},
        # Of exceptions without an __init__ of their own, Python knows no parameters.
        "made with": _describe_call(thing, classes) if has_init else {},
        "attributes": {
            name: _describe_attribute(inspect.getattr_static(thing, name), classes)
            for name in names
        },
        "special": {
            name: True for name in SPECIAL if any(vars(base).get(name) is not None for base in own)
        },
    }


def _describe_attribute(attribute: Any, classes: Mapping[type, str]) -> dict[str, Any]:
    if isinstance(attribute, types.FunctionType):
        return _describe_call(attribute, classes)
    if isinstance(attribute, int | str):
        return {"value": repr(attribute)}
    return {}


def _describe_call(function: Any, classes: Mapping[type, str]) -> dict[str, Any]:
    """Describe the parameters of a function: all calls that worked before must still work."""
    parameters = inspect.signature(function).parameters.values()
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
    names = {path.rpartition(".")[2]: one for one, path in classes.items()}
    hints = typing.get_type_hints(called, names | getattr(called, "__globals__", {}))
    named = {one for hint in hints.values() for one in _classes_in(hint)}
    return described | {"types": {path: True for one, path in classes.items() if one in named}}


def _default(value: object) -> str:
    # The text of a sentinel has its address.
    return "a sentinel" if type(value) is object else repr(value)


def _classes_in(hint: Any) -> Iterator[type]:
    if isinstance(hint, type):
        yield hint
    for argument in typing.get_args(hint):
        yield from _classes_in(argument)
