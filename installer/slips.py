"""Find settings that Ansible drops, because of their indentation or a misspelt `raftpi_`.

The role cannot see them. It reports the unknown names that do begin with `raftpi_`.
"""

import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import yaml  # type: ignore[import-untyped]

from installer import role, yaml_text

# For the keys of a mapping of each kind: the kind of their values. "" stands for all other keys.
KINDS = {
    "groups": {"": "group"},
    "group": {"hosts": "hosts", "vars": "variables", "children": "groups", "": "dropped"},
    "hosts": {"vars": "dropped", "": "variables"},
    "variables": {"vars": "dropped", "": "own"} | dict.fromkeys(role.VARIABLES, "dropped"),
    "dropped": {"": "dropped"},
    "own": {"": "own"},
}
INDENT = "Put it directly under a board, or under `vars:`, which begins in the column of `hosts:`."
INDENT_BOARD = "Put it directly under its board, and the board directly under `hosts:`."
INDENT_FILE = "Write it at the beginning of the line."


def find(inventory: Path) -> list[str]:
    """Return a sentence for each slip in the inventory, in group_vars and in host_vars."""
    roots, texts = {}, []
    for path in sorted(role.inventory_files([inventory])):
        # Ansible reads no other files, and reports those that it cannot read.
        if re.fullmatch(r"[^.].*\.(ya?ml|json)|[^.~]+", path.name):
            with suppress(OSError, yaml.YAMLError):
                texts.append(path.read_text("utf-8", "replace"))
                roots[path] = yaml.compose(path.read_bytes(), yaml_text.LOADER)
    templates = re.findall(r"(?s)\{[{%].*?[%}]\}", "".join(texts))
    used = set(re.findall(r"\w+", "".join(templates)))
    return [
        f"{path}, line {key.start_mark.line + 1}: {key.value} {text}"
        for path, root in roots.items()
        for key, text in dict(_slips(root, used, is_inventory=path == inventory)).items()
    ]


def _slips(root: Any, used: set[str], *, is_inventory: bool) -> Iterator[tuple[Any, str]]:
    """Yield each key with its problem. `used` are the names that occur in templates."""
    keys = list(_keys(root, "groups" if is_inventory else "variables", ()))
    # With an alias, one key is in several places.
    in_place = {key for key, kind in keys if kind in ("variables", "own")}
    for key, kind in keys:
        meant = _meaning(key.value)
        if meant and key not in in_place and key.value.islower():
            advice = INDENT if meant in role.DEFAULTS else INDENT_BOARD
            yield (
                key,
                f"has no effect with this indentation. {advice if is_inventory else INDENT_FILE}",
            )
        elif meant not in ("", key.value) and kind == "variables" and key.value not in used:
            yield key, f"has no effect. Did you mean {meant}?"


def _keys(node: Any, kind: str, parents: tuple[Any, ...]) -> Iterator[tuple[Any, str]]:
    """Yield all keys but the names of groups, each with the kind of its mapping."""
    if node in parents:
        return
    parents = (*parents, node)
    for item in node.value if isinstance(node, yaml.SequenceNode) else []:
        yield from _keys(item, kind, parents)
    for key, value in _pairs(node):
        names = {name.value for name, _ in _pairs(value)}
        if kind != "groups" or not (names & KINDS["group"].keys() or _is_empty(value)):
            yield key, kind
        inner = KINDS[kind].get(key.value, KINDS[kind][""])
        if kind == "variables" and {"ansible_host", "raftpi_id"} <= names:
            inner = "dropped"  # a board
        yield from _keys(value, kind if key.value == "<<" else inner, parents)


def _pairs(node: Any) -> list[Any]:
    pairs = node.value if isinstance(node, yaml.MappingNode) else []
    return [pair for pair in pairs if isinstance(pair[0], yaml.ScalarNode)]


def _is_empty(node: Any) -> bool:
    return not node.value or str(node.tag).endswith(":null")


def _meaning(name: str) -> str:
    """Return the variable of raftpi that differs by one slip in its first word at most, or ""."""
    first, _, rest = re.sub("[- ]", "_", name.lower()).partition("_")
    is_close = re.fullmatch("r[a-z]+", first) and _shortened(first) & _shortened("raftpi")
    return f"raftpi_{rest}" if is_close and f"raftpi_{rest}" in role.VARIABLES else ""


def _shortened(word: str) -> set[str]:
    """Return the word, and all that lack one of its letters."""
    return {word[:index] + word[index + 1 :] for index in range(len(word) + 1)}
