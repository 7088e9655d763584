"""Finds the modules that a device needs, and lowers them."""

import ast
import re
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from firmware.build.errors import BuildError
from firmware.build.lowering import RUNTIME, enums_in, lower
from firmware.build.syntax import Unsupported, unparse_on_same_lines

ROOT = Path(__file__).resolve().parents[2]
ALGORITHM = "raftpi.raft"
DEVICE = "firmware.device"
UNIX = "firmware.unix"
OWN_PACKAGES = ("raftpi", "firmware")


@dataclass(frozen=True)
class Module:
    name: str
    path: Path
    """Of the original, relative to the repository."""
    source: str
    """Lowered."""


def lowered_modules(root: Path, entry_packages: tuple[str, ...]) -> list[Module]:
    """Return the modules of these packages, and all of the project that they import.

    `root` is the repository. Raises BuildError.
    """
    paths = {name: Path(name, "__init__.py") for name in OWN_PACKAGES}
    paths[RUNTIME] = Path("firmware/build/runtime.py")
    for package in (ALGORITHM, *entry_packages):
        for path in (root / package.replace(".", "/")).rglob("[!.]*.py"):
            relative = path.relative_to(root)
            paths[".".join(relative.with_suffix("").parts).removesuffix(".__init__")] = relative

    trees = {}
    enums: set[str] = set()
    module_counts: Counter[str] = Counter()
    for name, path in paths.items():
        with _errors_in(path):
            trees[name] = ast.parse((root / path).read_bytes())
            enums |= enums_in(trees[name])
            module_counts.update(set(re.findall(r"\w+", ast.unparse(trees[name]))))
    unshared = {word for word, count in module_counts.items() if count == 1}

    removed: dict[str, set[str]] = {}
    wanted = sorted(name for name in paths if name.startswith(entry_packages))
    while wanted:
        name = wanted.pop()
        if name not in removed:
            with _errors_in(paths[name]):
                is_algorithm = name.startswith(ALGORITHM)
                removed[name] = lower(
                    trees[name],
                    enums=enums,
                    drop_search_methods=is_algorithm,
                    # An owner's app.py may import from the other modules.
                    unshared=unshared if is_algorithm else (),
                )
                wanted += _imported_modules(trees[name], paths)
            package = name.rpartition(".")[0]
            if package in paths:
                wanted.append(package)

    for name in removed:
        with _errors_in(paths[name]):
            _check_imported_names(trees[name], removed)
    return [
        Module(name, paths[name], unparse_on_same_lines(trees[name])) for name in sorted(removed)
    ]


@contextmanager
def _errors_in(path: Path) -> Iterator[None]:
    try:
        yield
    except Unsupported as error:
        raise BuildError(f"{path}:{error}") from None
    except SyntaxError as error:
        raise BuildError(f"{path}:{error.lineno or 1}: {error.msg}") from None
    except ValueError as error:  # null bytes, as in UTF-16
        raise BuildError(f"{path}:1: {error}") from None


def _imported_modules(tree: ast.Module, known: dict[str, Path]) -> Iterator[str]:
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            names = [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            children = [f"{node.module}.{alias.name}" for alias in node.names]
            names = [str(node.module), *(child for child in children if child in known)]
        else:
            continue
        for name in names:
            if name in known:
                yield name
            elif name.partition(".")[0] in OWN_PACKAGES:
                raise Unsupported(node, f"{name} does not exist on a device")


def _check_imported_names(tree: ast.Module, removed: dict[str, set[str]]) -> None:
    """Refuse `from module import name` and `module.name` if the lowering has removed the name."""
    all_removed = set().union(*removed.values())
    modules = {name: name for name in removed}
    for node in ast.walk(tree):
        if isinstance(node, ast.ImportFrom):
            for alias in node.names:
                modules[alias.asname or alias.name] = f"{node.module}.{alias.name}"
                if alias.name in removed.get(str(node.module), ()):
                    raise Unsupported(alias, f"{alias.name} does not exist on a device")
    for node in ast.walk(tree):
        if isinstance(node, ast.Attribute) and node.attr in all_removed:
            module = modules.get(ast.unparse(node.value), "")
            if node.attr in removed.get(module, ()):
                raise Unsupported(node, f"{node.attr} does not exist on a device")
