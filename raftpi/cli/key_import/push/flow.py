"""The steps of `raftpi import DIR`: compare, refuse accidents, commit, and confirm."""

import os
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from raftpi.cli.key_import import summary
from raftpi.cli.key_import.comparison import check_sizes, find_changes
from raftpi.cli.key_import.push.checksums import Checksums
from raftpi.cli.key_import.push.devices import Devices, Outcome, State, print_outcomes
from raftpi.cli.key_import.push.files import DirectoryFiles
from raftpi.cli.key_import.push.prefix_history import PrefixHistory
from raftpi.cli.key_import.push.transaction import commit, transaction_of
from raftpi.cli.key_import.push.undo import cluster_words, refuse_irreversible, revert_command
from raftpi.cli.key_import.target import TargetCluster
from raftpi.cli.key_import.wanted_keys import Changes, WantedKeys
from raftpi.cli.output import print_line, print_note, shown
from raftpi.errors import RaftpiError, Refused, UsageError
from raftpi.text import named_keys

if TYPE_CHECKING:
    from argparse import Namespace

# The exit code if the keys are written, but a device has not applied them.
NOT_APPLIED = 6


def import_directory(target: TargetCluster, directory: Path) -> int:
    """Make the keys of the prefix equal to the files, in one transaction. Return the exit code."""
    arguments = target.arguments
    prefix = _checked_prefix(arguments, directory)
    files = DirectoryFiles(directory, prefix)
    wanted = WantedKeys(target, files.items(target), (prefix,))
    summary.note_left_alone(wanted)
    checksums, history = Checksums(target, prefix), PrefixHistory(target.client, prefix)
    deletes_below = (prefix,) if arguments.delete else ()
    changes = find_changes(
        target, wanted, deletes_below=deletes_below, tells_lasting=True, keeps_old=True
    )
    changes = replace(changes, deleted=files.deletable(changes.deleted))
    summary.note_spared(changes)
    check_sizes(target, wanted)
    try:
        transaction = transaction_of(changes, target.value_limit_bytes())
        if not arguments.force:
            checksums.refuse_conflicts(changes, history)
            refuse_irreversible(changes, target.value_limit_bytes())
    except Refused as refusal:
        if not arguments.dry_run:
            raise
        summary.print_dry_run(arguments, changes, {"refusal": str(refusal)})
        print_note(str(refusal))
        return refusal.exit_code
    if arguments.dry_run:
        summary.print_dry_run(arguments, changes, {})
        return 0
    revision = 0
    if changes.count:
        summary.note_plan(arguments, changes)
        revision = commit(target, transaction)
    checksums.save(changes)
    return _confirm(target, prefix, changes, revision, history)


def _checked_prefix(arguments: "Namespace", directory: Path) -> bytes:
    for name in ("object", "values", "skip-leased", "skip-damaged"):
        if getattr(arguments, name.replace("-", "_")):
            raise UsageError(f"--{name} is for a file with JSON, but {directory} is a directory")
    prefix = os.fsencode(arguments.prefix or "")
    if not prefix.endswith(b"/"):
        raise UsageError("a directory needs a prefix that ends with /, like --prefix site/")
    if prefix.startswith((b"./", b"../")) or prefix.endswith(b"//"):
        raise UsageError(f"--prefix is the start of keys, like site/, not the path {shown(prefix)}")
    return prefix


def _confirm(
    target: TargetCluster, prefix: bytes, changes: Changes, revision: int, history: PrefixHistory
) -> int:
    """Print the result, and wait for the devices. `revision` is 0 if no key was changed."""
    arguments = target.arguments
    revert = revert_command(target, prefix, revision) if revision else None
    if not arguments.json:  # before the wait, which the user may interrupt
        summary.print_result(arguments, changes, {})
        _print_revert("this and later changes", revert)
    if revert and (lost := [key for key in changes.deleted if key in changes.found.leases]):
        print_note(f"`revert` does not bring back keys that had a TTL: {named_keys(lost)}")
    outcomes = Devices(target, changes, revision, history).confirm()
    failed = [outcome for outcome in outcomes if outcome.state is State.FAILED]
    # No revert helps a device that applied these keys, and failed later.
    refused = [one for one in failed if one.stored.report.applied < one.due_revision]
    # An earlier import may have been refused too, or this import may have changed nothing.
    first_refused = min((_first_unapplied(one, history) for one in refused), default=revision)
    if first_refused != revision:
        revert = revert_command(target, prefix, first_refused)
    if arguments.json:
        devices = [outcome.document() for outcome in outcomes]
        fields = {"revision": revision or None, "revert": revert, "devices": devices}
        summary.print_result(arguments, changes, dict(fields))
    else:
        print_outcomes(outcomes, cluster_words(arguments))
        if first_refused != revision:
            _print_revert("the first refused change and later changes", revert)
    return NOT_APPLIED if failed else 0


def _first_unapplied(outcome: Outcome, history: PrefixHistory) -> int:
    """Return the first change that a follower lacks, or its last change if that is unknown."""
    report = outcome.stored.report
    try:
        later = history.changes_after(report.applied) if report.applied else []
    except RaftpiError:  # the import is done, and must not seem to have failed
        later = []
    revisions = [change.revision for change in later if report.followed([change.key])]
    return min([outcome.due_revision, *revisions])


def _print_revert(what: str, command: str | None) -> None:
    if command:
        print_line(f"to undo {what}, while the history keeps them: {command}")
