"""Lets only one call of `once` on a board wait for a job, because each takes about 20 MB."""

import errno
import hashlib
import socket
import time
from collections.abc import Sequence

from raftpi.system import clock

# Behind a short job, all calls get the place in turn, and end with its result.
PATIENCE_S = 10.0
POLL_S = 0.2


class WaitingPlace:
    """The right to wait for the job `name` of the cluster with these endpoints.

    It is the name of an abstract socket, to which nobody can connect. Unlike a file, that needs no
    directory that all users can write, and the kernel frees it however the process ends.
    """

    def __init__(self, endpoints: Sequence[str], name: str) -> None:
        digest = hashlib.sha256(ascii([name, *sorted(endpoints)]).encode()).hexdigest()
        self._address = f"\0raftpi-once-{digest}"
        self._socket: socket.socket | None = None

    def take(self) -> bool:
        """Return False if another call has the place, and keeps it for PATIENCE_S."""
        until_us = clock.now_us() + PATIENCE_S * 1e6
        while not self._take_if_free():
            if clock.now_us() >= until_us:
                return False
            time.sleep(POLL_S)
        return True

    def _take_if_free(self) -> bool:
        self.leave()
        try:
            self._socket = socket.socket(socket.AF_UNIX)
            self._socket.bind(self._address)
        except OSError as error:
            # A sandbox may forbid such sockets. Then every call waits.
            return error.errno != errno.EADDRINUSE
        return True

    def leave(self) -> None:
        """Free the place, if this call has it."""
        if self._socket is not None:
            self._socket.close()
