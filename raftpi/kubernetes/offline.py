"""How `raftpi kubernetes offline` keeps the daemon of a pod stopped, and records a new cluster.

The command holds a lock, which ends with its processes. The supervisor stops the daemon while it
sees that lock, and holds a second one at all other times. All functions raise OSError.
"""

import fcntl
import os
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import BinaryIO

from raftpi.errors import Refused
from raftpi.kubernetes.advice import record_command
from raftpi.kubernetes.api import Api, ApiError
from raftpi.kubernetes.names import Names
from raftpi.kubernetes.watcher import POLL_S, change_record, recorded_in

REQUEST_LOCK, DAEMON_LOCK = "offline.lock", "daemon.lock"


def record(
    api: Api, names: Names, cluster_id: str, say: Callable[[str], None], *, former: str
) -> None:
    """Return when the ConfigMap names this cluster, however long that takes.

    If this gave up, the supervisor could set the new data aside before a person has recorded it.
    Raises Refused if another cluster than `former` was recorded meanwhile.
    """
    has_said = False
    while True:
        try:
            found = api.get("configmaps", names.name)
            if recorded_in(found) in (former, ""):
                found = change_record(api, found, cluster_id)
        except ApiError as error:
            # `kubectl exec` may have lost its connection together with the API.
            with suppress(OSError):
                if not has_said:
                    say(
                        f"the new cluster is not recorded, and does not start: {error}. This "
                        "command keeps trying. While it runs, you can also record it: "
                        f"`{record_command(names, cluster_id)}`"
                    )
            has_said = True
        else:
            break
        time.sleep(POLL_S)
    if recorded_in(found) != cluster_id:
        raise Refused(
            f"another pod was faster, and its cluster {recorded_in(found)} is recorded. The one "
            "that was made here does not start: this pod sets it aside and joins the other"
        )


def keep_daemon_stopped(runtime: Path) -> None:
    """Wait until the daemon has ended. It stays stopped until this process and its children end."""
    for name in (REQUEST_LOCK, DAEMON_LOCK):
        descriptor = os.open(runtime / name, os.O_WRONLY | os.O_CREAT, 0o644)
        os.set_inheritable(descriptor, True)
        fcntl.flock(descriptor, fcntl.LOCK_EX)


def is_requested(runtime: Path) -> bool:
    """Return whether a command wants the daemon to be stopped."""
    lock = try_lock(runtime / REQUEST_LOCK)
    if lock is not None:
        lock.close()
    return lock is None


def try_lock(path: Path) -> BinaryIO | None:
    """Return a file that holds the lock until it is closed, or None if the lock is taken."""
    file = path.open("ab")
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        file.close()
        return None
    return file
