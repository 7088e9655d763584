"""Find settings that Ansible drops, because of their indentation, spelling or repetition.

The role cannot see them. It reports the unknown names that do begin with `raftpi_`.
"""

import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import yaml  # type: ignore[import-untyped]

from installer import yaml_text
from installer.computer.inventory import unquoted_calendar
from installer.decide import entries
from installer.prepare import role
from installer.rules.variables import inventory_files
from raftpi.one_board.entries import NAME, SETTING_NAMES

# For the keys of a mapping of each kind: the kind of their values. "" stands for all other keys.
KINDS = {
    "groups": {"": "group"},
    "group": {"hosts": "hosts", "vars": "variables", "children": "groups", "": "dropped"},
    "hosts": {"vars": "dropped", "": "variables"},
    "variables": {"vars": "dropped", "": "own"} | dict.fromkeys(role.VARIABLES, "dropped"),
    "dropped": {"": "dropped"},
    "own": {"": "own"},
    "services": {"": "own"},
}
INDENT = "Put it directly under a board, or under `vars:`, which begins in the column of `hosts:`."
INDENT_BOARD = "Put it directly under its board, and the board directly under `hosts:`."
INDENT_FILE = "Write it at the beginning of the line."
REPEATED = (
    "is replaced by a later one, so these services or jobs are lost: {}. "
    "Write it once, with the content of both."
)
INDENT_ENTRY = (
    f"is a variable of its own, and no part of {entries.VARIABLE}. So a service of this name "
    "is not kept on one board. Indent it further, or, if it is your own variable, move it above "
    f"`{entries.VARIABLE}:`."
)


def find(inventory: Path) -> list[str]:
    """Return a sentence for each slip in the inventory, in group_vars and in host_vars."""
    roots, used = _read(inventory)
    return [
        f"{path}, line {key.start_mark.line + 1}: {key.value} {text}"
        for path, root in roots.items()
        for key, text in dict(_slips(root, used, is_inventory=path == inventory)).items()
    ]


def find_doubts(inventory: Path) -> list[str]:
    """Return a sentence for each likely slip that may also be meant, and so is no error."""
    roots, used = _read(inventory)
    found = []
    for path in _files(inventory):
        if path in roots:
            found += [
                f"{path}, line {key.start_mark.line + 1}: {key.value} {INDENT_ENTRY}"
                for key in _keys_after_entries(roots[path], is_inventory=path == inventory)
                if key.value not in used
            ]
        elif advice := unquoted_calendar(path):
            found.append(advice)
    return found


def _files(inventory: Path) -> list[Path]:
    # Ansible reads no other files, and reports those that it cannot read.
    paths = sorted(inventory_files([inventory]))
    return [path for path in paths if re.fullmatch(r"[^.].*\.(ya?ml|json)|[^.~]+", path.name)]


def _read(inventory: Path) -> tuple[dict[Path, Any], set[str]]:
    """Return the root of each valid file, and the names that occur in templates."""
    roots, texts = {}, []
    for path in _files(inventory):
        with suppress(OSError, yaml.YAMLError):
            texts.append(path.read_text("utf-8", "replace"))
            roots[path] = yaml.compose(path.read_bytes(), yaml_text.LOADER)
    templates = re.findall(r"(?s)\{[{%].*?[%}]\}", "".join(texts))
    return roots, set(re.findall(r"\w+", "".join(templates)))


def _keys_after_entries(root: Any, *, is_inventory: bool) -> Iterator[Any]:
    """Yield the variables that follow raftpi_one_board in its column, and look like entries."""
    column = None
    for key, value, kind in _keys(root, "groups" if is_inventory else "variables", ()):
        if key.value == entries.VARIABLE:
            column = key.start_mark.column
        elif kind == "variables" and key.start_mark.column == column:
            if _is_like_entry(key.value, value):
                yield key
        elif column is not None and key.start_mark.column < column:
            column = None


def _is_like_entry(name: str, value: Any) -> bool:
    if name.startswith(("raftpi_", "ansible_")) or not NAME.fullmatch(name):
        return False
    if isinstance(value, yaml.MappingNode):
        return {key.value for key, _ in _pairs(value)} <= SETTING_NAMES
    return str(value.tag).endswith(":null")


def _slips(root: Any, used: set[str], *, is_inventory: bool) -> Iterator[tuple[Any, str]]:
    """Yield each key with its problem. `used` are the names that occur in templates."""
    keys = list(_keys(root, "groups" if is_inventory else "variables", ()))
    # With an alias, one key is in several places.
    in_place = {key for key, _, kind in keys if kind in ("variables", "own")}
    for key, _, kind in keys:
        meant = _meaning(key.value)
        if meant and key not in in_place and key.value.islower():
            advice = INDENT if meant in role.DEFAULTS else INDENT_BOARD
            yield (
                key,
                f"has no effect with this indentation. {advice if is_inventory else INDENT_FILE}",
            )
        elif meant not in ("", key.value) and kind == "variables" and key.value not in used:
            yield key, f"has no effect. Did you mean {meant}?"
    for mapping in [root, *(value for _, value, _ in _keys(root, "own", ()))]:
        for key, lost in _replaced_services(mapping):
            yield key, REPEATED.format(", ".join(lost))


def _replaced_services(mapping: Any) -> Iterator[tuple[Any, list[str]]]:
    """Yield each key that a later one of its name replaces, with the services that this lacks."""
    last_values = {key.value: value for key, value in _pairs(mapping)}
    for key, value in _pairs(mapping):
        if value is last_values[key.value] or key.value == "<<":
            continue
        kept = _service_lists(key, last_values[key.value])
        if any(isinstance(one, yaml.ScalarNode) and not _is_empty(one) for one in kept):
            continue  # a template, which may have all names
        if lost := _service_names(_service_lists(key, value)) - _service_names(kept):
            yield key, sorted(lost)


def _service_lists(key: Any, value: Any) -> list[Any]:
    """Return the values of raftpi_one_board at or below a key, such as `vars`."""
    if key.value == entries.VARIABLE:
        return [value]
    return [inner for name, inner, _ in _keys(value, "own", ()) if name.value == entries.VARIABLE]


def _service_names(lists: list[Any]) -> set[str]:
    keys = [one for services in lists for one in _keys(services, "services", ())]
    names = {key.value.removesuffix(".service") for key, _, kind in keys if kind == "services"}
    return names - {"<<"}


def _keys(node: Any, kind: str, parents: tuple[Any, ...]) -> Iterator[tuple[Any, Any, str]]:
    """Yield all keys but the names of groups, each with its value and the kind of its mapping."""
    if node in parents:
        return
    parents = (*parents, node)
    for item in node.value if isinstance(node, yaml.SequenceNode) else []:
        yield from _keys(item, kind, parents)
    for key, value in _pairs(node):
        names = {name.value for name, _ in _pairs(value)}
        if kind != "groups" or not (names & KINDS["group"].keys() or _is_empty(value)):
            yield key, value, kind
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
