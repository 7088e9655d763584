"""Waiting under gevent, whose monkey patching turns all threads into greenlets of one thread.

A greenlet that waits in libzmq stops all others, also the one that renews the leases. So it must
wait in the standard library, where gevent switches to another one.
"""

import os
import select
import selectors
import sys
import threading
import time
from inspect import isbuiltin
from typing import Any

import zmq

from raftpi.errors import UsageError


class CooperativePoller(zmq.Poller):
    """Lets other greenlets run while it waits. Then it may return nothing before the timeout.

    The poller of `zmq.green` uses select(2), which fails in a server with over 1,024 open files.
    """

    def poll(self, timeout: int | None = None) -> list[tuple[Any, int]]:
        # Asked each time, because a web server may patch after it has loaded the program.
        if isbuiltin(select.select) or is_in_hub():
            return super().poll(timeout)
        # A descriptor of ZeroMQ reports only what happens after this check.
        if (ready := super().poll(0)) or timeout == 0:
            return ready
        process_id = os.getpid()
        with selectors.DefaultSelector() as selector:
            for socket, _ in self.sockets:
                selector.register(socket, selectors.EVENT_READ)
            selector.select(None if timeout is None else timeout / 1000)
        # Unlike a thread, a greenlet goes on in a child process. The sockets are the parent's.
        while os.getpid() != process_id:
            time.sleep(3600)
        return super().poll(0)


def is_in_hub() -> bool:
    """Return whether this is gevent's event loop, which cannot wait for another greenlet.

    Signal handlers run there while all greenlets wait.
    """
    hub = sys.modules.get("gevent.hub")
    return hub is not None and isinstance(hub.getcurrent(), hub.Hub)


def can_start_thread() -> bool:
    """Return whether a thread that is started here can wait in the background."""
    if sys.is_finalizing():
        return False
    try:
        check_threads_can_wait()
    except UsageError:
        return False
    return not is_in_hub()


def check_threads_can_wait() -> None:
    """Raise UsageError if a thread that waits in the background would stop all, or never run."""
    if isbuiltin(threading.get_ident):
        return
    hub = sys.modules.get("gevent.hub")
    if hub is not None and not hub.get_hub().main_hub:
        raise UsageError(
            "leases and locks cannot be renewed from gevent's thread pool; take them in a greenlet"
        )
    if isbuiltin(select.select):
        raise UsageError(
            "leases and locks cannot be renewed, because `threading` is monkey-patched and "
            "`select` is not; use gevent.monkey.patch_all() without select=False"
        )
