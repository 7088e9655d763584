"""Reduce the description of an interface to the names that the manual shows."""

import re
from collections.abc import Callable
from functools import cache
from typing import Any

from tests import ROOT

# What `interfaces.describe_json` calls the items of a list.
ITEMS = "each"


@cache
def _text() -> str:
    """Return all pages for users, which excludes those that the index lists under Internals."""
    docs = ROOT / "docs"
    _, internals = (docs / "README.md").read_text("utf-8").split("\n## Internals\n")
    table = re.findall(r"^\| \[.*?\]\((.*?)\)", internals, re.M)
    pages = [page for page in docs.glob("*.md") if page.name not in table]
    return "\n".join(page.read_text("utf-8") for page in (ROOT / "README.md", *pages))


@cache
def is_shown(name: str) -> bool:
    """Return whether the manual has this name, other than as a part of a longer name."""
    return bool(re.search(rf"(?<![\w-]){re.escape(name)}(?![\w-])", _text()))


def _kept(named: dict[str, Any], spelled: Callable[[str], str] = str) -> dict[str, Any]:
    return {name: one for name, one in named.items() if is_shown(spelled(name))}


def _commands(parser: dict[str, Any]) -> dict[str, Any]:
    commands = {name: _commands(one) for name, one in _kept(parser["commands"]).items()}
    return parser | {"options": _kept(parser["options"]), "commands": commands}


def _fields(value: Any) -> Any:
    if isinstance(value, dict):
        kept = [name for name in value if name == ITEMS or is_shown(name)]
        return {name: _fields(value[name]) for name in kept}
    return [_fields(one) for one in value] if isinstance(value, list) else value


def _metrics(series: dict[str, Any]) -> dict[str, Any]:
    return _kept(series, lambda name: re.sub(r"_(bucket|count|sum)$", "", name))


def _paths(http: dict[str, Any]) -> dict[str, Any]:
    """The manual names the parts in braces in other ways, so compare only what is before them."""
    paths = {path: one for path, one in http["paths"].items() if path.split("{")[0] in _text()}
    return http | {"paths": paths}


def _outputs(outputs: dict[str, Any]) -> dict[str, Any]:
    documents = {name: _fields(one) for name, one in outputs["json"].items()}
    return {"json": documents, "metrics": _metrics(outputs["metrics"])}


def _deployment(groups: dict[str, Any]) -> dict[str, Any]:
    """The manual names services as systemctl takes them, without `.service`."""
    return {
        group: _kept(names, lambda name: name.removesuffix(".service"))
        for group, names in groups.items()
    }


def _settings(configuration: dict[str, Any]) -> dict[str, Any]:
    keys = _kept(configuration["keys"], lambda name: name.partition(".")[2])
    return configuration | {"keys": keys}


# The function for each record that has names. That of Python is made from the reference.
SHOWN_PART: dict[str, Callable[[Any], Any]] = {
    "command_line": _commands,
    "configuration": _settings,
    "deployment": _deployment,
    "http": _paths,
    "metrics": _metrics,
    "outputs": _outputs,
    "status": lambda views: {view: _fields(nodes) for view, nodes in views.items()},
}
