"""Turns dataclasses and enums into plain classes, on top of runtime.py."""

import ast

from firmware.build.syntax import Unsupported, name_of, statement

# A device does not enforce `frozen` and `slots`, and can hash every dataclass. That only concerns
# code that fails in CPython.
DATACLASS_OPTIONS = ("frozen", "slots", "kw_only", "unsafe_hash")
DERIVED_FIELD = {"init": "False", "repr": "False", "compare": "False"}


def lower_dataclass(node: ast.ClassDef) -> None:
    """Replace the decorator and the fields by the base class Data, `_fields` and `__init__`."""
    options = _options(node)
    fields = [one for one in node.body if isinstance(one, ast.AnnAssign) and _is_field(one)]
    methods = [one.name for one in node.body if isinstance(one, ast.FunctionDef)]
    if "__init__" in methods:
        raise Unsupported(node, "a dataclass with its own __init__: use a plain class")

    names: list[str] = []
    parameters = []
    for field in fields:
        name = name_of(field.target)
        if name_of(field.value) == "field":
            _check_is_derived(field)
            continue
        names.append(name)
        parameters.append(f"{name}={ast.unparse(field.value)}" if field.value else name)
    if parameters and "kw_only" in options:
        parameters.insert(0, "*")
    body = [f"self.{name} = {name}" for name in names]
    if "__post_init__" in methods:
        body.append("self.__post_init__()")
    init = f"def __init__(self, {', '.join(parameters)}): {'; '.join(body) or 'pass'}"

    end = node.body.index(fields[-1]) + 1 if fields else 0
    node.body[end:end] = [statement(f"_fields = {tuple(names)}", node), statement(init, node)]
    # Without slots, a default is also an attribute of the class.
    kept = [] if "slots" in options else [one for one in fields if name_of(one.target) in names]
    node.body = [one for one in node.body if one not in fields or one in kept]
    node.bases = [ast.Name("_Data", ast.Load())]
    node.decorator_list = []


def lower_enum(node: ast.ClassDef) -> ast.stmt:
    """Check an enum, and return the statement that makes its members once the class exists."""
    names = []
    values = []
    for one in node.body:
        if isinstance(one, ast.FunctionDef) and not _is_special(one.name):
            continue
        if isinstance(one, ast.Expr) and isinstance(one.value, ast.Constant):
            continue
        if not isinstance(one, ast.Assign) or len(one.targets) > 1:
            raise Unsupported(one, "an enum can have only NAME = VALUE and ordinary methods")
        name = name_of(one.targets[0])
        try:
            value = ast.literal_eval(one.value)
        except ValueError:
            raise Unsupported(one, "the value of an enum's member must be a literal") from None
        if value in values or not name[:1].isalpha():
            raise Unsupported(one, "an enum's member needs a public name and a value of its own")
        names.append(name)
        values.append(value)
    return statement(f"_make_members({node.name}, {tuple(names)})", node)


def _options(node: ast.ClassDef) -> list[str]:
    if node.bases or len(node.decorator_list) > 1:
        raise Unsupported(node, "a dataclass can have no base class and no other decorator")
    decorator = node.decorator_list[0]
    options = decorator.keywords if isinstance(decorator, ast.Call) else []
    for option in options:
        if option.arg not in DATACLASS_OPTIONS or ast.unparse(option.value) != "True":
            raise Unsupported(option, f"a dataclass with {ast.unparse(option)} is not supported")
    return [str(option.arg) for option in options]


def _is_field(node: ast.AnnAssign) -> bool:
    kind = name_of(node.annotation)
    if kind in ("InitVar", "KW_ONLY"):
        raise Unsupported(node, f"{kind} is not supported")
    return kind != "ClassVar"


def _check_is_derived(field: ast.AnnAssign) -> None:
    """`field` may only declare an attribute that `__post_init__` computes."""
    keywords = field.value.keywords if isinstance(field.value, ast.Call) else []
    if {keyword.arg: ast.unparse(keyword.value) for keyword in keywords} != DERIVED_FIELD:
        raise Unsupported(
            field,
            "only field(init=False, repr=False, compare=False) is supported: "
            "write a default as `name: type = value`, or use a plain class",
        )


def _is_special(name: str) -> bool:
    return name.startswith("_") and name.endswith("_")
