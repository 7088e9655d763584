"""Requests to QEMU's monitor over its socket (docs/interop/qmp-spec)."""

import json
import socket
from pathlib import Path
from types import TracebackType
from typing import Any

from tests.deployment.gpio.emulated_pi import registers

ANSWER_LIMIT_S = 10.0


class MonitorFailed(Exception):
    """QEMU does not answer, or rejects a request."""


class Monitor:
    """A connection to the monitor, and a context manager. All methods may raise MonitorFailed.

    QEMU serves only one connection at a time. A second one gets no answer until the first is
    closed.
    """

    def __init__(self, path: Path) -> None:
        self._socket = socket.socket(socket.AF_UNIX)
        self._socket.settimeout(ANSWER_LIMIT_S)
        self._rest = b""
        try:
            self._socket.connect(str(path))
            self._next_message()  # the greeting
            self._ask("qmp_capabilities")
        except OSError as error:
            self._socket.close()
            raise MonitorFailed(
                f"no answer at {path}: the Pi is off, or another connection is open: {error}"
            ) from error
        except BaseException:
            self._socket.close()
            raise

    def __enter__(self) -> "Monitor":
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self.close()

    def close(self) -> None:
        """Close the connection."""
        self._socket.close()

    def registers(self) -> registers.Registers:
        """Read the GPIO registers."""
        output = self._ask("human-monitor-command", **{"command-line": registers.EXAMINE})
        return registers.parse(str(output))

    def _ask(self, command: str, **arguments: str) -> Any:
        request = json.dumps({"execute": command, "arguments": arguments})
        try:
            self._socket.sendall(request.encode() + b"\n")
            message = self._next_message()
            while "return" not in message and "error" not in message:  # an event
                message = self._next_message()
        except OSError as error:
            raise MonitorFailed(f"QEMU did not answer {command}: {error}") from error
        if "error" in message:
            raise MonitorFailed(f"QEMU refused {command}: {message['error']}")
        return message["return"]

    def _next_message(self) -> dict[str, Any]:
        while b"\n" not in self._rest:
            data = self._socket.recv(65536)
            if not data:
                raise MonitorFailed("QEMU closed the connection: the emulated Pi is off")
            self._rest += data
        line, self._rest = self._rest.split(b"\n", 1)
        message: dict[str, Any] = json.loads(line)
        return message
