"""Translates one module into the Python that MicroPython has.

What only a type checker reads is removed, and so are docstrings. Dataclasses, enums and deques
use runtime.py. Code that runs without an error in CPython keeps its meaning, or is refused.
"""

import ast
import re
from collections.abc import Collection

from firmware.build.classes import lower_dataclass, lower_enum
from firmware.build.syntax import Unsupported, name_of, statement

RUNTIME = "firmware.runtime"
# MicroPython lacks these modules, or (collections) has another deque.
REPLACED_MODULES = ("__future__", "typing", "collections.abc", "collections", "dataclasses", "enum")
RUNTIME_NAMES = ("Enum", "replace", "deque")
# In raftpi/raft, only the search calls these methods. They write to __dict__, which MicroPython
# does not allow.
SEARCH_METHODS = ("copy", "key")
# Only boards send these messages of raftpi/raft, and each class costs heap.
BOARD_MESSAGES = ("Hello", "MemberReport", "LinkProbe")
MISSING_IN_DEQUE = ("appendleft", "extendleft", "rotate", "maxlen")
TYPE_NAME = re.compile(r"_?[A-Z]\w*[a-z]\w*")
CONSTANT = re.compile(r"_?[A-Z][A-Z0-9_]*")
ITERATING_FUNCTIONS = ("list", "tuple", "len", "sorted", "enumerate", "zip", "iter", "reversed")


def lower(
    tree: ast.Module,
    *,
    enums: Collection[str],
    drop_search_methods: bool,
    unshared: Collection[str] = (),
) -> set[str]:
    """Change the tree in place, and return the global names that it no longer defines.

    `enums` has the names of the enums of all modules. The names in `unshared` count as private.
    Raises Unsupported.
    """
    used_before = _used_names(tree)
    lowering = _Lowering(enums, drop_search_methods)
    lowering.visit(tree)
    constants = _InlineConstants(unshared)
    constants.visit(tree)
    used = _used_names(tree)
    for node in ast.walk(tree):
        if isinstance(node, ast.Name) and node.id in lowering.removed:
            raise Unsupported(node, f"{node.id} does not exist on a device")

    # An import that only annotations needed would cost heap.
    imports = _RemoveImports(used_before - used)
    imports.visit(tree)
    helpers = [f"{name} as _{name}" for name in ("Data", "make_members") if f"_{name}" in used]
    if helpers:
        tree.body.insert(0, ast.parse(f"from {RUNTIME} import {', '.join(helpers)}").body[0])
    ast.fix_missing_locations(tree)
    return lowering.removed | imports.removed | set(constants.values)


def enums_in(tree: ast.Module) -> set[str]:
    return {
        node.name for node in ast.walk(tree) if isinstance(node, ast.ClassDef) and _is_enum(node)
    }


class _Transformer(ast.NodeTransformer):
    def generic_visit(self, node: ast.AST) -> ast.AST:
        """Visit the children, and put `pass` into a block that has become empty."""
        blocks = [block for name in ("body", "finalbody") if (block := getattr(node, name, None))]
        super().generic_visit(node)
        for block in blocks:
            if block == [] and not isinstance(node, ast.Module):
                block.append(ast.copy_location(ast.Pass(), node))
        return node


class _InlineConstants(_Transformer):
    """Replaces each private constant of a module by its literal value.

    Every name takes heap, and MicroPython's table of names grows in steps of up to 9 KB.
    """

    def __init__(self, unshared: Collection[str]) -> None:
        self.values: dict[str, ast.Constant] = {}
        self._unshared = unshared

    def visit_Module(self, node: ast.Module) -> ast.AST:
        bound = [
            one.arg if isinstance(one, ast.arg) else one.id
            for one in ast.walk(node)
            if isinstance(one, ast.arg)
            or (isinstance(one, ast.Name) and not isinstance(one.ctx, ast.Load))
        ]
        for one in list(node.body):
            match one:
                case ast.Assign([ast.Name(name)], ast.Constant() as value):
                    is_private = name.startswith("_") or name in self._unshared
                    if is_private and CONSTANT.fullmatch(name) and bound.count(name) == 1:
                        self.values[name] = value
                        node.body.remove(one)
        return self.generic_visit(node)

    def visit_Name(self, node: ast.Name) -> ast.AST:
        if node.id not in self.values:
            return node
        return ast.copy_location(ast.Constant(self.values[node.id].value), node)


class _Lowering(_Transformer):
    def __init__(self, enums: Collection[str], drop_search_methods: bool) -> None:
        self.removed: set[str] = set()
        self._enums = enums
        self._drop_search_methods = drop_search_methods

    def visit_Module(self, node: ast.Module) -> ast.AST:
        aliases = [one for one in node.body if _alias_name(one)]
        self.removed.update(_alias_name(one) for one in aliases)
        node.body = [one for one in node.body if one not in aliases]
        return self.generic_visit(node)

    def visit_Import(self, node: ast.Import) -> ast.AST:
        for alias in node.names:
            if alias.name in REPLACED_MODULES:
                raise Unsupported(node, f"write: from {alias.name} import NAME")
        return node

    def visit_ImportFrom(self, node: ast.ImportFrom) -> ast.AST | None:
        if node.level or node.names[0].name == "*":
            raise Unsupported(node, "an import needs the full name of the module, and no *")
        if node.module not in REPLACED_MODULES:
            return node
        if any(alias.asname for alias in node.names):
            raise Unsupported(node, f"a name from {node.module} cannot be renamed")
        names = [alias.name for alias in node.names]
        self.removed.update(name for name in names if name not in RUNTIME_NAMES)
        kept = [name for name in names if name in RUNTIME_NAMES]
        return statement(f"from {RUNTIME} import {', '.join(kept)}", node) if kept else None

    def visit_If(self, node: ast.If) -> ast.AST | list[ast.stmt]:
        if name_of(node.test) != "TYPE_CHECKING":
            return self.generic_visit(node)
        otherwise = ast.Module(node.orelse, [])
        self.generic_visit(otherwise)
        return otherwise.body

    def visit_ClassDef(self, node: ast.ClassDef) -> ast.AST | list[ast.AST] | None:
        if "Protocol" in map(name_of, node.bases) or node.name in BOARD_MESSAGES:
            self.removed.add(node.name)
            return None
        if any(name_of(base) in self._enums for base in node.bases):
            raise Unsupported(node, "an enum cannot be derived from another enum")
        if self._drop_search_methods:
            node.body = [one for one in node.body if not _is_search_method(one)]
        if _is_enum(node):
            make_members = lower_enum(node)
            return [self.generic_visit(node), make_members]
        if "dataclass" in map(name_of, node.decorator_list):
            lower_dataclass(node)
        return self.generic_visit(node)

    def visit_FunctionDef(self, node: ast.FunctionDef | ast.AsyncFunctionDef) -> ast.AST:
        node.returns = None
        return self.generic_visit(node)

    visit_AsyncFunctionDef = visit_FunctionDef  # noqa: N815

    def visit_arg(self, node: ast.arg) -> ast.AST:
        node.annotation = None
        return node

    def visit_AnnAssign(self, node: ast.AnnAssign) -> ast.AST | None:
        if node.value is None:
            return None
        return self.generic_visit(ast.copy_location(ast.Assign([node.target], node.value), node))

    def visit_Expr(self, node: ast.Expr) -> ast.AST | None:
        return None if isinstance(node.value, ast.Constant) else self.generic_visit(node)

    def visit_Call(self, node: ast.Call) -> ast.AST:
        function = name_of(node)
        if function == "cast" and function in self.removed:
            return self.visit(node.args[1])  # type: ignore[no-any-return]
        if function == "deque" and (len(node.args) > 1 or node.keywords):
            raise Unsupported(node, "a deque with a limit is not supported")
        if function == "isinstance" and isinstance(node.args[1], ast.BinOp):
            raise Unsupported(node, "MicroPython has no unions: give isinstance a tuple")
        if function in ITERATING_FUNCTIONS:
            node.args = [self._members_if_enum(argument) for argument in node.args]
        method = node.func.attr if isinstance(node.func, ast.Attribute) else ""
        if method in SEARCH_METHODS and not node.args and not node.keywords:
            reason = "copy() and key() are for the search. Write list(x), dict(x), or another name"
            raise Unsupported(node, reason)
        return self.generic_visit(node)

    def visit_Attribute(self, node: ast.Attribute) -> ast.AST:
        if node.attr in (*MISSING_IN_DEQUE, "__members__", "__doc__", "__slots__", "__dict__"):
            raise Unsupported(node, f"{node.attr} is not supported")
        return self.generic_visit(node)

    def visit_Subscript(self, node: ast.Subscript) -> ast.AST:
        if self._names_enum(node.value):
            raise Unsupported(node, "an enum cannot be indexed: use getattr")
        return self.generic_visit(node)

    def visit_Compare(self, node: ast.Compare) -> ast.AST:
        if isinstance(node.ops[0], ast.In | ast.NotIn) and self._names_enum(node.comparators[0]):
            raise Unsupported(node, "`in` an enum is not supported: use isinstance")
        return self.generic_visit(node)

    def visit_For(self, node: ast.For | ast.comprehension) -> ast.AST:
        node.iter = self._members_if_enum(node.iter)
        return self.generic_visit(node)

    visit_comprehension = visit_For

    def visit_JoinedStr(self, node: ast.JoinedStr) -> ast.AST:
        """Write `"...".format(...)`: MicroPython cannot read all f-strings of `ast.unparse`."""
        template = ""
        values: list[ast.expr] = []
        for part in node.values:
            if isinstance(part, ast.FormattedValue):
                template += _replacement_field(part)
                values.append(self.visit(part.value))
            elif isinstance(part, ast.Constant):
                template += str(part.value).replace("{", "{{").replace("}", "}}")
        method = ast.Attribute(ast.Constant(template), "format", ast.Load())
        return ast.copy_location(ast.Call(method, values, []), node)

    def _names_enum(self, node: ast.expr) -> bool:
        return (
            getattr(node, "id", None) in self._enums or getattr(node, "attr", None) in self._enums
        )

    def _members_if_enum(self, node: ast.expr) -> ast.expr:
        """MicroPython cannot iterate over a class."""
        if self._names_enum(node):
            return ast.copy_location(ast.Attribute(node, "_members", ast.Load()), node)
        return node


class _RemoveImports(_Transformer):
    def __init__(self, unused: set[str]) -> None:
        self.removed: set[str] = set()
        self._unused = unused

    def visit_Import(self, node: ast.Import | ast.ImportFrom) -> ast.AST | None:
        names = {alias.asname or alias.name: alias for alias in node.names}
        self.removed |= self._unused & names.keys()
        node.names = [alias for name, alias in names.items() if name not in self._unused]
        return node if node.names else None

    visit_ImportFrom = visit_Import  # noqa: N815


def _used_names(tree: ast.AST) -> set[str]:
    return {node.id for node in ast.walk(tree) if isinstance(node, ast.Name)}


def _is_enum(node: ast.ClassDef) -> bool:
    if "Enum" not in map(name_of, node.bases):
        return False
    if len(node.bases) > 1:
        raise Unsupported(node, "an enum can have no other base class")
    return True


def _is_search_method(node: ast.stmt) -> bool:
    if not isinstance(node, ast.FunctionDef) or node.decorator_list:
        return False
    return node.name in SEARCH_METHODS and ast.unparse(node.args) == "self"


def _alias_name(node: ast.stmt) -> str:
    """Return the name that `Name = A | B`, `Name = A[B]` or `T = TypeVar(...)` defines, or ""."""
    if isinstance(node, ast.AnnAssign) and name_of(node.annotation) == "TypeAlias":
        return name_of(node.target)
    if not isinstance(node, ast.Assign) or not isinstance(node.targets[0], ast.Name):
        return ""
    name = node.targets[0].id
    is_type = isinstance(node.value, ast.BinOp | ast.Subscript) and TYPE_NAME.fullmatch(name)
    return name if is_type or name_of(node.value) in ("TypeVar", "Any") else ""


def _replacement_field(node: ast.FormattedValue) -> str:
    conversion = f"!{chr(node.conversion)}" if node.conversion >= 0 else ""
    specification = ""
    for part in node.format_spec.values if isinstance(node.format_spec, ast.JoinedStr) else []:
        if not isinstance(part, ast.Constant):
            raise Unsupported(node, "a format that is computed is not supported")
        specification += str(part.value)
    return "{" + conversion + (f":{specification}" if specification else "") + "}"
