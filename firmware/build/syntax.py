"""Helpers for syntax trees."""

import ast
from collections.abc import Iterator


class Unsupported(Exception):
    """A node has no translation with the same meaning."""

    def __init__(self, node: ast.stmt | ast.expr | ast.keyword | ast.alias, reason: str) -> None:
        super().__init__(f"{node.lineno}: {reason}")


def name_of(node: ast.AST | None) -> str:
    """Return `x` for `x`, `x(...)` and `x[...]`, and "" for anything else."""
    if isinstance(node, ast.Call):
        node = node.func
    elif isinstance(node, ast.Subscript):
        node = node.value
    return node.id if isinstance(node, ast.Name) else ""


def statement(source: str, place: ast.stmt) -> ast.stmt:
    """Parse one statement, and give it the line of `place`."""
    made = ast.parse(source).body[0]
    for node in ast.walk(made):
        ast.copy_location(node, place)
    return made


def unparse_on_same_lines(tree: ast.Module) -> str:
    """Return source code in which each statement is on its original line, if there is room.

    So a traceback from a device, and an error of mpy-cross, name the line in the repository.
    """
    text = ast.unparse(tree)
    text = "\n".join(line for line in text.split("\n") if line)
    pairs = zip(_statements(ast.parse(text)), _statements(tree), strict=True)
    original_lines = {new.lineno: old.lineno for new, old in pairs}
    lines: list[str] = []
    for number, line in enumerate(text.split("\n"), start=1):
        lines += [""] * (original_lines.get(number, 0) - 1 - len(lines))
        lines.append(line)
    return "\n".join(lines) + "\n"


def _statements(tree: ast.AST) -> Iterator[ast.stmt]:
    for child in ast.iter_child_nodes(tree):
        if isinstance(child, ast.stmt):
            yield child
        yield from _statements(child)
