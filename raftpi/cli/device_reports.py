"""The keys `raftpi/devices/HOST/PATH`, in which `raftpi watch --file` says what it has applied.

A report lasts until somebody deletes it, so that a device that is off is missed.
"""

import json
import os
from collections.abc import Iterable
from typing import TYPE_CHECKING, NamedTuple

from raftpi.coordination import DEVICES_PREFIX

if TYPE_CHECKING:
    from raftpi.client import Client


class Report(NamedTuple):
    """What one follower has done with its key or prefix.

    - `follows`: the key, or the prefix if `is_prefix`
    - `revision`: the follower has seen all changes of its keys up to this revision
    - `failure`: why it has not applied them, or "" if it has the files and has reloaded. The words
      are raftpi's own, because the output of a check may contain secrets.
    - `applied`: the `revision` of its last report without a failure, or 0 if it knows none
    - `missed`: the revision for which an import has waited in vain, or 0. Only `import` sets it.
    """

    follows: bytes
    is_prefix: bool
    revision: int
    failure: str = ""
    applied: int = 0
    missed: int = 0

    def packed(self) -> bytes:
        """Return the value of the report's key."""
        return json.dumps(self._asdict() | {"follows": os.fsdecode(self.follows)}).encode()

    @classmethod
    def unpacked(cls, value: bytes) -> "Report | None":
        """Return the report in a value, or None if the value is something else."""
        try:
            fields = json.loads(value)
            report = cls(os.fsencode(fields["follows"]), *map(fields.get, cls._fields[1:]))
        except (ValueError, TypeError, KeyError, RecursionError):
            return None
        return report if [*map(type, report)] == [bytes, bool, int, str, int, int] else None

    def followed(self, keys: Iterable[bytes]) -> list[bytes]:
        """Return those of the keys that the follower follows."""
        if self.is_prefix:
            return [key for key in keys if key.startswith(self.follows)]
        return [key for key in keys if key == self.follows]


class StoredReport(NamedTuple):
    """A report with its key, and the revision at which that key was written."""

    key: bytes
    key_revision: int
    report: Report

    @property
    def host(self) -> bytes:
        """The host name of the device."""
        return self.key.removeprefix(DEVICES_PREFIX).partition(b"/")[0]

    @property
    def path(self) -> bytes:
        """The followed file or directory on that device."""
        return self.key.removeprefix(DEVICES_PREFIX + self.host)


def report_key(host: str, path: "os.PathLike[str]") -> bytes:
    """Return the key for the report on a followed file or directory. `path` is absolute."""
    return DEVICES_PREFIX + os.fsencode(host) + os.fsencode(path)


def read_reports(client: "Client") -> list[StoredReport]:
    """Return all valid reports. Raises what `Client.list` does."""
    return [
        StoredReport(entry.key, entry.revision, report)
        for entry in client.list(DEVICES_PREFIX)
        if (report := Report.unpacked(entry.value))
    ]
