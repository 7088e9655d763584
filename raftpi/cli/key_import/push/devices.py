"""Waits until the devices have applied an import, and says what became of it."""

import os
import sys
from collections.abc import Collection, Sequence
from contextlib import suppress
from enum import StrEnum
from typing import NamedTuple

from raftpi.cli.device_reports import StoredReport, read_reports
from raftpi.cli.key_import.comparison import read_again
from raftpi.cli.key_import.push.prefix_history import PrefixHistory
from raftpi.cli.key_import.target import TargetCluster
from raftpi.cli.key_import.wanted_keys import Changes
from raftpi.cli.output import print_line, print_note, shown
from raftpi.cli.shell_word import shell_word
from raftpi.coordination import DEVICES_PREFIX
from raftpi.errors import PermissionDenied, RaftpiError
from raftpi.system import clock
from raftpi.system.durations import plain_number
from raftpi.text import named_keys

# A follower may pause for 10 s between two reports, and for 5 s between two reloads.
WAIT_S = 30.0
_UNKNOWN = "so it is unknown whether the devices have applied the keys"
_UNMARKED = "so `raftpi status` does not learn of this silence"


class State(StrEnum):
    """What a follower has done with the keys of an import."""

    APPLIED = "applied"
    FAILED = "failed"
    SILENT = "silent"


class Outcome(NamedTuple):
    """The report of a follower, and the revision of the last change of the keys that it follows."""

    stored: StoredReport
    due_revision: int

    @property
    def state(self) -> State:
        """A follower is silent until it has reported on that change."""
        report = self.stored.report
        # A report that claims a later revision than its own was copied from another cluster.
        if report.missed or min(report.revision, self.stored.key_revision) < self.due_revision:
            return State.SILENT
        return State.FAILED if report.failure else State.APPLIED

    @property
    def is_awaited(self) -> bool:
        """Only one import waits for a silent follower."""
        return self.state is State.SILENT and not self.stored.report.missed

    def document(self) -> dict[str, object]:
        """Return the outcome for JSON."""
        stored, has_failed = self.stored, self.state is State.FAILED
        return {
            "host": shown(stored.host),
            "path": shown(stored.path),
            "state": self.state,
            "failure": shown(stored.report.failure.encode(errors="replace")) if has_failed else "",
        }


class Devices:
    """The followers of the keys of an import. `revision` is 0 if the import changed nothing."""

    def __init__(
        self, target: TargetCluster, changes: Changes, revision: int, history: PrefixHistory
    ) -> None:
        self._target, self._changes, self._history = target, changes, history
        self._revision = revision
        self._found: list[Outcome] = []
        self._awaited_keys: set[bytes] = set()
        self._due_revisions: dict[tuple[bytes, bool], int] = {}

    def confirm(self) -> list[Outcome]:
        """Wait for their reports, and mark the reports of silent followers.

        Return the followers that have failed or are silent, and those that have applied the keys
        since this command began. A failure of the cluster is only a note: the import is done.
        """
        try:
            self._await_reports()
            replaced = self._replaced_keys()
        except RaftpiError as error:
            is_denied = isinstance(error, PermissionDenied) and not self._found
            reason = f"this client key may not read {shown(DEVICES_PREFIX)}" if is_denied else error
            print_note(f"{reason}, {_UNKNOWN}")
            return [outcome for outcome in self._found if outcome.state is State.FAILED]
        if self._revision and self._due_revisions and not self._found:
            print_note("none of the devices that report follows these keys")
        if replaced:
            print_note(f"somebody has changed {named_keys(replaced)} again, {_UNKNOWN}")
        for outcome in self._found:
            if outcome.is_awaited:
                self._mark(outcome)
        unsure = {one.stored.host for one in self._found if one.stored.report.followed(replaced)}
        return [
            outcome
            for outcome in self._found
            if outcome.state is not State.APPLIED
            or (self._is_fresh(outcome) and outcome.stored.host not in unsure)
        ]

    def _is_fresh(self, outcome: Outcome) -> bool:
        """Return whether a report is new. An older report may have come back with a restore."""
        return outcome.due_revision == self._revision or outcome.stored.key in self._awaited_keys

    def _await_reports(self) -> None:
        self._found = self._outcomes()
        if not (awaited := [outcome for outcome in self._found if outcome.is_awaited]):
            return
        self._awaited_keys = {outcome.stored.key for outcome in awaited}
        wait_s = _wait_s(self._target)
        if sys.stderr.isatty():
            print_note(f"waits up to {plain_number(wait_s)} s for {_hosts(awaited)}")
        end_us = clock.now_us() + wait_s * 1e6
        with self._target.client.watch(DEVICES_PREFIX, after=0) as events:
            while any(one.is_awaited for one in self._found) and clock.now_us() < end_us:
                events.wait(max(0, end_us - clock.now_us()) / 1e6)
                self._found = self._outcomes()

    def _replaced_keys(self) -> list[bytes]:
        """Return the written or deleted keys that differ again. A report may be on those values."""
        changes = self._changes
        keys = {*changes.lasting, *changes.deleted}
        if not keys or not self._found:
            return []
        found = read_again(self._target, changes.wanted, keys)
        return sorted(
            key
            for key in keys
            if (key not in found.same if key in changes.wanted.values else key in found.others)
        )

    def _outcomes(self) -> list[Outcome]:
        outcomes = []
        for stored in read_reports(self._target.client):
            followed = stored.report.follows, stored.report.is_prefix
            if followed not in self._due_revisions:
                self._due_revisions[followed] = self._due_revision(stored)
            if self._due_revisions[followed]:
                outcomes.append(Outcome(stored, self._due_revisions[followed]))
        return outcomes

    def _due_revision(self, stored: StoredReport) -> int:
        """Return the last change of the directory's keys that a follower follows, or 0."""
        report, changes = stored.report, self._changes
        # A single file stays as it is when its key is deleted.
        if report.followed(changes.lasting + (changes.deleted if report.is_prefix else [])):
            return self._revision
        revisions = [*map(changes.found.revision, report.followed(changes.wanted.values))]
        if report.is_prefix:
            last_changes = self._history.last_changes
            deleted = [key for key in last_changes if last_changes[key].value is None]
            revisions += map(self._history.last_revision, report.followed(deleted))
        return max(revisions, default=0)

    def _mark(self, outcome: Outcome) -> None:
        stored = outcome.stored
        marked = stored.report._replace(missed=outcome.due_revision)
        with suppress(RaftpiError):  # the follower has just reported, or the next import marks it
            try:
                self._target.client.put(stored.key, marked.packed(), revision=stored.key_revision)
            except PermissionDenied:
                print_note(f"this client key may not write {shown(stored.key)}, {_UNMARKED}")


def _wait_s(target: TargetCluster) -> float:
    return max(WAIT_S, target.arguments.timeout or 0)


def print_outcomes(outcomes: Sequence[Outcome], cluster_words: Sequence[str]) -> None:
    """Print a line for the hosts whose followers have all applied the keys, and one for each other.

    `cluster_words` are the options that name the cluster.
    """
    others = [outcome for outcome in outcomes if outcome.state is not State.APPLIED]
    behind = {outcome.stored.host for outcome in others}
    if applied := [outcome for outcome in outcomes if outcome.stored.host not in behind]:
        print_line(f"applied on {_hosts(applied)}")
    for outcome in others:
        fields = outcome.document()
        where = f"{fields['host']} ({fields['path']})"
        if outcome.state is State.FAILED:
            print_line(f"not applied on {where}: {fields['failure']}")
        else:
            words = ["raftpi", "delete", os.fsdecode(outcome.stored.key), *cluster_words]
            command = " ".join(map(shell_word, words))
            print_line(f"no answer from {where}. If it is gone for good: {command}")


def _hosts(outcomes: Collection[Outcome]) -> str:
    return ", ".join(sorted({shown(outcome.stored.host) for outcome in outcomes}))
