"""`raftpi watch --file`: keep a file equal to the value of a key."""

import os
import stat
from collections import deque
from pathlib import Path
from typing import TYPE_CHECKING

from raftpi.cli.output import print_line, print_note, shown
from raftpi.errors import Timeout, Unavailable, UsageError
from raftpi.system.durable_file import new_file, replace_file
from raftpi.system.shell_command import failure_of

if TYPE_CHECKING:
    from raftpi.client import Client

COMMAND_LIMIT_S = 60.0
FIRST_PAUSE_S, LONGEST_PAUSE_S = 1.0, 300.0
# Each try of a value writes it to the SD card.
TRY_LIMIT_COUNT = 10


class CheckFailed(Exception):
    """The check has refused a value."""


class FollowedFile:
    """`check` and `reload` are shell commands, or None."""

    def __init__(self, path: str, check: str | None, reload: str | None) -> None:
        """Raise UsageError if the file cannot be replaced."""
        self._path, self._check, self._reload = Path(os.path.realpath(path)), check, reload
        if self._path.exists() and not self._path.is_file():
            raise UsageError(f"--file: {path!r} is no regular file")
        if not os.access(self._path.parent, os.W_OK):
            raise UsageError(f"--file: {self._path.parent} is missing, or you may not write there")
        # It exists from before a replacement until its reload has succeeded.
        self._reload_note = self._path.with_name(f".{self._path.name}.reload")
        self._tried_revisions: deque[int] = deque(maxlen=TRY_LIMIT_COUNT)

    def follow(self, client: "Client", key: bytes) -> None:
        """Follow the key for ever. Raises Refused."""
        pause_s, told = FIRST_PAUSE_S, ""
        with client.watch(key, after=0, exact=True) as events:
            events.wait(pause_s)
            while True:
                failure = "; ".join(filter(None, [self._update(client, key), self._run_reload()]))
                if failure and failure != told:
                    print_note(f"{failure}. This is tried again")
                told = failure
                events.wait(pause_s if failure else None)
                pause_s = min(2 * pause_s, LONGEST_PAUSE_S) if failure else FIRST_PAUSE_S

    def _update(self, client: "Client", key: bytes) -> str:
        """Give the file the present value. Return the failure, or ""."""
        try:
            # An event may come from a board that lags, and would bring an old value back.
            entry = client.get(key)
            if entry is None:
                print_note(f"there is no key {shown(key)}, so {self._path} stays as it is")
            elif self._tried_revisions.count(entry.revision) == TRY_LIMIT_COUNT:
                print_note(f"{self._path} stays as it is until the key is written again")
            elif not self._path.exists() or self._path.read_bytes() != entry.value:
                self._tried_revisions.append(entry.revision)
                self._replace(entry.value)
                self._tried_revisions.clear()
                print_line(f"{self._path} has the value of revision {entry.revision}")
        except (CheckFailed, OSError, Timeout, Unavailable) as error:
            if isinstance(error, OSError):  # a full disk says nothing about the value
                self._tried_revisions.clear()
            return f"{self._path} stays as it is: {error}"
        return ""

    def _replace(self, value: bytes) -> None:
        old = self._path.stat() if self._path.exists() else None
        mode, owner = (stat.S_IMODE(old.st_mode), (old.st_uid, old.st_gid)) if old else (None, None)
        with new_file(self._path, mode=mode, owner=owner, rename=self._accept) as file:
            file.write(value)

    def _accept(self, new: Path) -> None:
        if self._check and (failure := failure_of(self._check, COMMAND_LIMIT_S, [str(new)])):
            raise CheckFailed(f"the check {failure}")
        if self._reload:
            replace_file(self._reload_note, b"")
        new.replace(self._path)

    def _run_reload(self) -> str:
        if self._reload and self._reload_note.exists():
            if failure := failure_of(self._reload, COMMAND_LIMIT_S, [str(self._path)]):
                return f"the reload {failure}"
            self._reload_note.unlink(missing_ok=True)
        return ""
