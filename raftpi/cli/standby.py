"""What `raftpi lock` does for systemd while it waits."""

import os
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING

from raftpi.errors import RaftpiError
from raftpi.system import clock
from raftpi.system.systemd import SystemdNotifier, watchdog_us

if TYPE_CHECKING:
    from raftpi.client import Client


def is_service() -> bool:
    """Return whether systemd has started this very process. Children inherit its variables."""
    if started := os.environ.get("SYSTEMD_EXEC_PID"):
        return started == str(os.getpid())
    return bool(os.environ.get("NOTIFY_SOCKET"))


def report_ready(notifier: SystemdNotifier) -> None:
    """End the start of the unit, and from now on answer a reload instead of ending by it."""

    def reload(*_: object) -> None:
        notifier.reloading()
        notifier.reloaded()

    signal.signal(signal.SIGHUP, reload)
    # With a watchdog the program reports itself, and would be killed during its start.
    if not watchdog_us(os.environ, process_id=os.getpid()):
        notifier.ready(clock.now_us())


@contextmanager
def following_holder(
    client: "Client", name: bytes, tell: Callable[[bytes], None]
) -> Iterator[None]:
    """During the block, `tell` the value of each holder."""
    events = client.watch_locks(name, after=0, exact=True)

    def follow() -> None:
        with suppress(RaftpiError):  # the request for the lock reports it
            for event in events:
                for lock in event.locks:
                    if lock.token:
                        tell(lock.value)

    thread = threading.Thread(target=follow, daemon=True)
    thread.start()
    try:
        yield
    finally:
        events.close()
        thread.join()
