"""Write values as YAML, and insert lines into an inventory without a change of its other lines."""

import json
import math
import re
from collections.abc import Mapping, Sequence
from typing import Any

import yaml  # type: ignore[import-untyped]

from raftpi.errors import UsageError

PLAIN = re.compile(r"[A-Za-z/][\w./-]*|\d+(\.\d+){3}([:/]\d+)?", re.ASCII)
# Ansible prefers this parser too. It accepts more than the other one.
LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
YAML_WORDS = {"yes", "no", "on", "off", "true", "false", "null"}


def value(data: object) -> str:
    """Return data as one line. Ansible takes no text in it for a template."""
    if isinstance(data, Mapping):
        return "{" + ", ".join(lines(data)) + "}"
    if isinstance(data, list):
        return "[" + ", ".join(map(value, data)) + "]"
    if not isinstance(data, str):
        return json.dumps(data)
    if PLAIN.fullmatch(data) and data.lower() not in YAML_WORDS:
        return data
    quoted = str(yaml.dump(data, default_style='"', allow_unicode=True, width=math.inf)).strip()
    # A text that begins with #jinja2: chooses its own delimiters.
    return f"!unsafe {quoted}" if "{" in data or "#" in data else quoted


def lines(data: Mapping[str, Any]) -> list[str]:
    return [f"{value(name)}: {value(item)}" for name, item in data.items()]


def indented(texts: Sequence[str], columns: int = 2) -> list[str]:
    return [" " * columns + text for text in texts]


def inserted(text: str, keys: Sequence[str], new: Sequence[str]) -> str:
    """Return the inventory with new lines at the end of what `keys` name in the group raftpi.

    Raises UsageError with these lines if the inventory has a form in which they do not fit.
    """
    mark = "\ufeff" if text.startswith("\ufeff") else ""
    text = text.removeprefix(mark)
    try:
        result = _inserted(text, _group(yaml.compose(text)), keys, new)
        yaml.compose(result)
    except (yaml.YAMLError, LookupError):
        head = f"Add this to {keys[-1]} in the inventory yourself, and run `make boards`:"
        raise UsageError("\n".join([head, *indented(new, 4)])) from None
    return mark + result


def _inserted(text: str, parent: Any, keys: Sequence[str], new: Sequence[str]) -> str:
    if not isinstance(parent, yaml.CollectionNode) or parent.flow_style:
        raise LookupError
    found = [pair for pair in _pairs(parent) if keys and pair[0].value == keys[0]]
    if not found:
        for name in reversed(keys):
            new = [f"{name}:", *indented(new)]
        return _after_line(text, _end(parent), indented(new, parent.start_mark.column))
    key, node = found[-1]
    if node.start_mark.index < key.end_mark.index:  # an alias
        raise LookupError
    if not node.value and len(keys) == 1:  # nothing, [] or {}
        head = text[: node.start_mark.index].rstrip(" ")
        new = indented(new, key.start_mark.column + 2)
        return _after_line(head + text[node.end_mark.index :], len(head), new)
    return _inserted(text, node, keys[1:], new)


def _pairs(node: Any) -> list[Any]:
    return list(node.value) if isinstance(node, yaml.MappingNode) else []


def _group(node: Any) -> Any:
    """Return the group raftpi, which may be a child of another one, or None."""
    for key, child in _pairs(node):
        if found := child if key.value == "raftpi" and _pairs(child) else _group(child):
            return found
    return None


def _end(node: Any) -> int:
    """Return where a node's last value ends. Its own end is after the comments that follow."""
    if not isinstance(node, yaml.CollectionNode) or node.flow_style:
        return int(node.end_mark.index)
    # An alias has the place of its anchor, which is before its key.
    return max(map(_end, node.value[-1] if _pairs(node) else node.value))


def _after_line(text: str, index: int, new: Sequence[str]) -> str:
    """Insert lines after the one that has the character before `index`."""
    newline = "\r\n" if "\r\n" in text else "\n"
    text += "" if text.endswith("\n") else newline
    end = text.index("\n", index - 1) + 1
    return text[:end] + "".join(line + newline for line in new) + text[end:]
