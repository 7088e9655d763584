"""Read and write the JSON documents that describe a release.

A document is whole in NAME.json of the first release that has it. Each later release has
NAME.changes.jsonl, with one change on each line: `[path, value]` sets a value, and `[path]` deletes
it. An empty file means that nothing has changed, so a missing file is still an error.
"""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from tests.integration.compatibility.versions import FIRST_RELEASE, RELEASES, folder_of


def recorded(commit: str, name: str) -> Any:
    """Return a document as this release wrote it, apart from the order of its keys."""
    whole = _whole_file(commit, name)
    if whole.exists() or commit == FIRST_RELEASE:
        return json.loads(whole.read_bytes())
    lines = _changes_file(commit, name).read_bytes().splitlines()
    document = recorded(_release_before(commit), name)
    for line in lines:
        apply_change(document, json.loads(line))
    return document


def write_record(commit: str, name: str, document: Any) -> None:
    """Write what has changed since the release before, or all of a document that is new."""
    before = _release_before(commit)
    if not _whole_file(before, name).exists() and not _changes_file(before, name).exists():
        write_whole(commit, name, document)
        return
    as_json = json.loads(json.dumps(document))  # with lists in the place of tuples
    found = changes(recorded(before, name), as_json)
    text = "".join(json.dumps(change, ensure_ascii=False) + "\n" for change in found)
    _changes_file(commit, name).write_text(text, encoding="utf-8")
    assert recorded(commit, name) == as_json


def write_whole(commit: str, name: str, document: Any) -> None:
    """Write all of a document, with one value on each line."""
    text = json.dumps(document, indent=1, ensure_ascii=False)
    _whole_file(commit, name).write_text(text + "\n", encoding="utf-8")


def changes(old: Any, new: Any, path: tuple[str | int, ...] = ()) -> Iterator[list[Any]]:
    """Yield the changes that turn one JSON object into another."""
    if isinstance(old, dict) and isinstance(new, dict):
        for name in old:
            if name not in new:
                yield [[*path, name]]
        for name, value in new.items():
            if name in old:
                yield from changes(old[name], value, (*path, name))
            else:
                yield [[*path, name], value]
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for at, value in enumerate(new):
            yield from changes(old[at], value, (*path, at))
    elif json.dumps(old) != json.dumps(new):  # in Python, 1 equals True
        yield [list(path), new]


def apply_change(document: Any, change: list[Any]) -> None:
    """Set or delete one value of the document."""
    *steps, name = change[0]
    parent = document
    for step in steps:
        parent = parent[step]
    if len(change) == 1:
        del parent[name]
    else:
        parent[name] = change[1]


def _release_before(commit: str) -> str:
    return RELEASES[RELEASES.index(commit) - 1]


def _whole_file(commit: str, name: str) -> Path:
    return folder_of(commit) / f"{name}.json"


def _changes_file(commit: str, name: str) -> Path:
    return folder_of(commit) / f"{name}.changes.jsonl"
