"""The addresses at which boards were last reached, for the time when their names do not resolve.

Such an address is only a hint: another machine may have it now. So it is used only with keys, where
the handshake proves who answers, and a failure there says nothing about the board.
"""

import socket
from contextlib import suppress
from pathlib import Path
from threading import Lock, Thread

from raftpi.formats.endpoint import IPV4
from raftpi.system.durable_file import replace_file
from raftpi.system.file_changes import FileChanges

HINTS_NAME = "known-addresses"
# The daemon of a board writes this file, and all programs of that board read it.
BOARD_HINTS = Path("/var/cache/raftpi") / HINTS_NAME
# For each name: enough for a cable, Wi-Fi, and the network in which the board was before.
ADDRESS_COUNT = 3
FILE_BYTES = 64 * 1024


class AddressHints:
    """Addresses by host name, the most recent first, and the file that keeps them.

    The file is written in a thread, and only after a change. It may be missing, damaged or
    unwritable. Several threads may use this object: a race can only lose a hint.
    """

    def __init__(self, path: Path | None = None, may_write: bool = True) -> None:
        """Read nothing yet. Without `path`, the addresses stay in memory."""
        self.path = path
        self._may_write = may_write
        self._changes: FileChanges | None = None
        self._addresses: dict[str, tuple[str, ...]] = {}
        self._reported: dict[str, str] = {}
        self._is_changed = False
        # Nobody waits for it: a child process may inherit it locked.
        self._writing = Lock()

    def __reduce__(self) -> tuple[object, ...]:
        """Let a `ClientKey` be sent to another process, which reads the file itself."""
        return AddressHints, (self.path, self._may_write)

    def addresses(self, host: str) -> tuple[str, ...]:
        """Return all addresses of a host as endpoints contain them, the most recent first."""
        return self._addresses.get(_normal(host), ())

    def likely(self, host: str) -> tuple[str, ...]:
        """Return the most recent address of a host, and the last reported one if that differs."""
        addresses, reported = self.addresses(host), self._reported.get(_normal(host), "")
        return (addresses[0], reported) if reported in addresses[1:] else addresses[:1]

    def confirm(self, host: str, address: str) -> None:
        """Record that the board has proved its key at this address."""
        if self._put_first(host, address):
            self._save_soon()

    def report(self, host: str, address: str) -> None:
        """Record that a node or avahi finds the board at this address."""
        if self._add(host, address):
            self._save_soon()

    def reread(self) -> None:
        """Add the addresses in the file, unless it is unchanged since the last call."""
        if self.path is None or (self._changes is not None and not self._changes.take()):
            return
        changes = self._changes or FileChanges(self.path)
        for line in _read_lines(self.path):
            host, *addresses = line.partition("#")[0].split() or [""]
            for address in reversed(addresses):
                self._add(host, address)
        self._changes = changes

    def _add(self, host: str, address: str) -> bool:
        # A known address keeps its place, because it may be of no use from this computer.
        self._reported[_normal(host)] = address
        return address not in self.addresses(host) and self._put_first(host, address)

    def _put_first(self, host: str, address: str) -> bool:
        """Return whether this has changed anything."""
        before = self.addresses(host)
        if before[:1] == (address,) or not host or not _is_address(address):
            return False
        self._addresses[_normal(host)] = tuple(dict.fromkeys((address, *before)))[:ADDRESS_COUNT]
        return True

    def _save_soon(self) -> None:
        self._is_changed = True
        if self.path and self._may_write and not self._writing.locked():
            name = "raftpi addresses"
            with suppress(RuntimeError):  # no further thread is allowed
                Thread(target=self._save, args=(self.path,), name=name, daemon=False).start()

    def _save(self, path: Path) -> None:
        while self._is_changed and self._writing.acquire(blocking=False):
            self._is_changed = False
            rows = sorted(self._addresses.copy().items())
            text = "".join(f"{host} {' '.join(addresses)}\n" for host, addresses in rows)
            with suppress(OSError, UnicodeError):
                replace_file(path, text.encode(), mode=0o644)
            self._writing.release()


def _read_lines(path: Path) -> list[str]:
    with suppress(OSError):
        if path.is_file():  # to open a pipe would wait
            with path.open(encoding="utf-8-sig", errors="replace") as file:
                return file.read(FILE_BYTES).splitlines()
    return []


def _normal(host: str) -> str:
    return host.lower().rstrip(".")


def _is_address(text: str) -> bool:
    """Return whether this is an IP address without an interface, whose number may change."""
    if not (text.startswith("[") and text.endswith("]")):
        return bool(IPV4.fullmatch(text))
    with suppress(OSError, ValueError):
        return "%" not in text and bool(socket.inet_pton(socket.AF_INET6, text[1:-1]))
    return False
