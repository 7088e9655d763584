"""What `import` and `restore --prefix` print about their changes."""

import sys
from typing import TYPE_CHECKING

from raftpi.cli.key_diff import difference_document, print_difference
from raftpi.cli.key_import.wanted_keys import Changes, WantedKeys
from raftpi.cli.output import counted_keys, json_line, print_json, print_line, print_note, shown
from raftpi.cli.shell_word import shell_word
from raftpi.formats.json_entries import json_text
from raftpi.text import named_keys

if TYPE_CHECKING:
    from argparse import Namespace


def note_left_alone(wanted: WantedKeys) -> None:
    """Name the keys of the file that are raftpi's own records."""
    if wanted.left_alone:
        print_note(
            "raftpi's own keys are left out, because an old value could repeat a job, start a "
            f"stopped service, or hide a failure: {named_keys(wanted.left_alone, 3)}"
        )
    for name in map(shell_word, wanted.stops):
        print_note(
            f"the stop of {name} is left out. If it runs and should not: "
            f"`raftpi one-board stop {name}`"
        )


def note_spared(changes: Changes) -> None:
    """Name the keys that stay although the file lacks them."""
    for key in changes.spared:
        print_note(f"{shown(key)} is not deleted, because a program has written it with its lease")


def note_plan(arguments: "Namespace", changes: Changes) -> None:
    """Say how many keys are about to change."""
    text = f"writes {counted_keys(changes.written_count)} of {len(changes.wanted.values)}"
    print_note(text + (f", and deletes {len(changes.deleted)}" if arguments.delete else ""))


def print_result(arguments: "Namespace", changes: Changes, fields: dict[str, object]) -> None:
    """Print how many keys have changed. `fields` are added to the JSON."""
    if arguments.json:
        print_json(_summary(changes) | fields)
    elif changes.count:
        deleted = f", {len(changes.deleted)} deleted" if changes.deleted else ""
        print_line(f"{counted_keys(changes.written_count)} written{deleted}")
    else:
        _print_nothing_to_do(changes)


def print_dry_run(arguments: "Namespace", changes: Changes, fields: dict[str, object]) -> None:
    """Print what would change. `fields` are added to the JSON."""
    if arguments.json:
        # One change at a time, because their values may not fit into memory together.
        summary = json_line(_summary(changes) | fields | {"dry_run": True})
        sys.stdout.write(summary.removesuffix("}") + ', "changes": [')
        for number, difference in enumerate(changes.differences()):
            sys.stdout.write((", " if number else "") + json_line(difference_document(difference)))
        print_line("]}")
    elif changes.count:
        for difference in changes.differences():
            print_difference(difference)
        deleted = f", and delete {len(changes.deleted)}" if changes.deleted else ""
        print_line(f"would write {counted_keys(changes.written_count)}{deleted}")
    else:
        _print_nothing_to_do(changes)


def _print_nothing_to_do(changes: Changes) -> None:
    reason = "all keys are there already" if changes.wanted.values else "there are no keys to write"
    print_line(f"nothing to do: {reason}")


def _summary(changes: Changes) -> dict[str, object]:
    summary: dict[str, object] = {
        "written": changes.written_count,
        "deleted": len(changes.deleted),
        "unchanged": len(changes.wanted.values) - changes.written_count,
    }
    if changes.wanted.stops:
        summary["left_out_stops"] = changes.wanted.stops
    if changes.spared:
        summary["spared"] = [json_text("key", key) for key in changes.spared]
    return summary
