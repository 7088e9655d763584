"""When `raftpi watch --file` reports what it has applied. `device_reports.py` has the format."""

import socket
import threading
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from raftpi.cli.device_reports import Report, report_key
from raftpi.cli.output import print_note, shown
from raftpi.client.core import key_value_calls
from raftpi.client.core.routing.caller import Caller, Steps
from raftpi.client.core.routing.own_cluster import ClusterEpoch
from raftpi.client.core.watching.watch_calls import current_revision
from raftpi.client.tools.own_calls import make_call
from raftpi.coordination import DEVICES_PREFIX
from raftpi.errors import PermissionDenied, RaftpiError, Refused

if TYPE_CHECKING:
    from raftpi.client import Client, WatchEvent

# From one report to the next. Each report is an entry in the log of every board.
GAP_S = 10.0
# The time for each of the two steps that delete the report when the command ends.
ENDING_S = 2.0


class Reading(NamedTuple):
    """A read of the followed keys, which has seen all changes up to `revision` in its cluster."""

    epoch: ClusterEpoch
    revision: int


class Reporter:
    """Decides when a report is due.

    That is after the start, a reset, a change of the failure, and each change of a followed key
    that is no report itself.
    """

    def __init__(self, writer: "ReportWriter", follows: bytes, *, is_prefix: bool) -> None:
        self._writer = writer
        self._last = Report(follows, is_prefix, 0)
        self._is_due = True

    def note(self, event: "WatchEvent") -> None:
        """Take an event. The next `tell` must be of a reading that has seen it."""
        is_news = event.revision > self._last.revision and any(
            not change.key.startswith(DEVICES_PREFIX) for change in event.changes
        )
        self._is_due |= event.is_reset or is_news

    def tell(self, reading: Reading | None, failure: str) -> None:
        """Report what has become of the last reading, if a report is due. It never waits."""
        if reading is not None and (self._is_due or failure != self._last.failure):
            applied = self._last.applied if failure else reading.revision
            self._last = self._last._replace(
                revision=reading.revision, failure=failure, applied=applied
            )
            self._is_due = False
            self._writer.write(self._last, reading.epoch)


class ReportWriter:
    """Writes the newest report of a path in a thread, at most once in `GAP_S`.

    The thread ends when there is nothing to write.
    """

    def __init__(self, client: "Client", path: Path, timeout_us: int) -> None:
        """`timeout_us` is the time for each request."""
        self._client, self._timeout_us = client, timeout_us
        self._key = report_key(socket.gethostname(), path)
        self._mutex, self._closing = threading.Lock(), threading.Event()
        self._unwritten: tuple[Report, ClusterEpoch] | None = None
        self._thread: threading.Thread | None = None
        self._may_exist = False
        self._has_told_refusal = False

    def write(self, report: Report, epoch: ClusterEpoch) -> None:
        """Write this report soon, in place of any that waits, to the cluster of `epoch` only."""
        with self._mutex:
            self._unwritten = report, epoch
            if self._thread is None:
                thread = threading.Thread(target=self._write_all, daemon=True)
                thread.start()
                self._thread = thread

    def close(self, *, deletes: bool) -> None:
        """Write no further report. `deletes`: delete the key, or say that it stays."""
        self._closing.set()
        if not deletes:
            return
        if thread := self._thread:
            thread.join(ENDING_S)
        if not self._may_exist:
            return
        timeout_us = int(ENDING_S * 1e6)
        try:
            make_call(
                self._client,
                lambda caller: key_value_calls.delete(caller, self._key, None, timeout_us),
            )
        except RaftpiError as error:
            print_note(f"the report {shown(self._key)} is not deleted: {error}")

    def _write_all(self) -> None:
        while True:
            with self._mutex:
                taken, self._unwritten = self._unwritten, None
                if taken is None:
                    self._thread = None
                    return
            if not self._write(*taken):
                with self._mutex:
                    self._unwritten = self._unwritten or taken
            if self._closing.wait(GAP_S):
                return

    def _write(self, report: Report, epoch: ClusterEpoch) -> bool:
        """Return False if the report must be tried again."""

        def put(caller: Caller) -> Steps[None]:
            # This read finds out whether the cluster was replaced. Revisions may repeat there.
            yield from current_revision(caller, self._timeout_us)
            # After `close`, the write could follow the deletion.
            if not epoch.is_over and not self._closing.is_set():
                self._may_exist = True
                value = report.packed()
                yield from key_value_calls.put(caller, self._key, value, None, self._timeout_us)

        try:
            make_call(self._client, put)
        except PermissionDenied:  # the next report finds out whether the right was given
            self._may_exist = False
            self._tell_refusal(f"this client key may not write {shown(self._key)}")
        except Refused as error:  # as at the data limit
            self._tell_refusal(f"the report {shown(self._key)} is refused: {error}")
            return False
        except RaftpiError:
            return False
        return True

    def _tell_refusal(self, refusal: str) -> None:
        if not self._has_told_refusal:
            print_note(f"`import` and `status` do not see what is applied here: {refusal}")
        self._has_told_refusal = True
