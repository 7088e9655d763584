"""The daemon as a child process: starts it, asks for its status, stops it, and reaps children."""

import os
import signal
import sys
from contextlib import suppress

import zmq

from raftpi.client.find_cluster import CLIENT_SOCKET_NAME
from raftpi.client.io.shared_context import shared_context
from raftpi.errors import ProtocolError
from raftpi.kubernetes.decisions import restart_delay_s
from raftpi.kubernetes.log import Log
from raftpi.kubernetes.names import Paths
from raftpi.status import NodeStatus, unpack_status
from raftpi.system import clock
from raftpi.system.durations import plain_number
from raftpi.transport.client_protocol import StatusRequest, SuccessReply, pack_request, unpack_reply
from raftpi.transport.sockets import Socket

ASK_US = 250_000
# A daemon is killed that has not answered for so long, or has not ended so long after SIGTERM.
HANG_US = 30_000_000
# A daemon that ends after this time has not failed "in a row".
STABLE_US = 30_000_000


class Child:
    """One daemon after the other. No method waits.

    `pid` is 0 while none runs. `status` is the last one of the present daemon, or None. The answers
    arrive on `socket`.
    """

    def __init__(self, paths: Paths, log: Log) -> None:
        self.pid = 0
        self.status: NodeStatus | None = None
        self.socket: Socket = shared_context().socket(zmq.DEALER)
        self.socket.setsockopt(zmq.IMMEDIATE, 1)
        self.socket.connect(f"ipc://{paths.runtime / CLIENT_SOCKET_NAME}")
        self._command = [sys.executable, "-m", "raftpi", "node", "--config", str(paths.config)]
        self._log = log
        self._started_us = self._asked_us = self._start_due_us = 0
        self._failure_count = self._silent_us = 0
        self._is_stopping = self._must_reload = False

    @property
    def may_start(self) -> bool:
        return not self.pid and clock.now_us() >= self._start_due_us

    @property
    def has_failed(self) -> bool:
        """Whether the daemon has ended by itself several times in a row."""
        return self._failure_count > 1

    def start(self) -> None:
        """Start a daemon. Raises OSError."""
        self.pid = os.posix_spawn(sys.executable, self._command, os.environ)
        self._started_us, self._silent_us = clock.now_us(), 0
        self._is_stopping = self._must_reload = False

    def stop(self, reason: str) -> None:
        """Ask the daemon to end. The next one may start at once."""
        self._failure_count = self._start_due_us = 0
        if self.pid and not self._is_stopping:
            os.kill(self.pid, signal.SIGTERM)
            self._is_stopping, self._silent_us = True, 0
            self._log.write(f"stops the daemon: {reason}")

    def reload(self) -> None:
        """Make the daemon read its files again, once it has answered: before, it cannot."""
        self._must_reload = True
        if self.status is not None:
            os.kill(self.pid, signal.SIGHUP)
            self._must_reload = False

    def poll(self) -> None:
        self._reap()
        self._receive()
        if self._must_reload:
            self.reload()
        if self.pid and clock.now_us() >= self._asked_us + ASK_US:
            self._ask()

    def _ask(self) -> None:
        before_us, self._asked_us = self._asked_us, clock.now_us()
        with suppress(zmq.Again):
            self.socket.send(pack_request(StatusRequest(request_id=1)), zmq.DONTWAIT)
        # A start takes as long as the data needs. A frozen pod does not count as silence.
        if self.status is not None or self._is_stopping:
            self._silent_us += min(self._asked_us - before_us, 2 * ASK_US)
        if self._silent_us > HANG_US:
            self._log.write(f"kills the daemon: it hangs for {HANG_US // 1_000_000} s", "error")
            os.kill(self.pid, signal.SIGKILL)
            self._silent_us = 0

    def _receive(self) -> None:
        with suppress(zmq.Again, ProtocolError):
            while True:
                reply = unpack_reply(self.socket.recv(zmq.DONTWAIT))
                status = unpack_status(reply.body) if isinstance(reply, SuccessReply) else None
                if status is not None and status.pid == self.pid and not self._is_stopping:
                    self.status, self._silent_us = status, 0

    def _reap(self) -> None:
        """Reap all children: process 1 also inherits those of `kubectl exec`."""
        with suppress(ChildProcessError):
            while (ended := os.waitpid(-1, os.WNOHANG))[0]:
                if ended[0] == self.pid:
                    self._has_ended(os.waitstatus_to_exitcode(ended[1]))

    def _has_ended(self, code: int) -> None:
        self.pid, self.status = 0, None
        if self._is_stopping:
            return
        now_us = clock.now_us()
        is_in_a_row = now_us - self._started_us < STABLE_US
        self._failure_count = self._failure_count + 1 if is_in_a_row else 1
        delay_s = restart_delay_s(self._failure_count)
        self._start_due_us = now_us + int(delay_s * 1_000_000)
        how = f"exit code {code}" if code >= 0 else f"signal {-code}"
        self._log.write(
            f"the daemon has ended with {how}; next start in {plain_number(delay_s)} s", "warning"
        )
