"""A cluster whose members are MicroPython processes on this machine, for demo, tests and bench.

Each runs the built firmware with the heap of a Pico W and the stand-ins of unix/board.py. It ends
when its stdin is closed, so none outlives this process, however that ends.
"""

import json
import queue
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import IO, Self

from firmware.client import Client
from firmware.device.protocol import Status
from firmware.setup import setup
from raftpi.errors import RaftpiError
from raftpi.health.status_led import Rgb
from raftpi.local_cluster.processes import HOST, find_base_port, last_lines
from raftpi.raft.configuration import Timing
from raftpi.system.clock import now_us
from raftpi.system.durations import plain_number

# `make micropython-environment` puts a 32-bit interpreter there.
MICROPYTHON = Path(sys.prefix, "bin", "micropython")
# With room for the stand-ins, which leave 190K of it to the firmware.
HEAP = "256K"
DARK: Rgb = (0.0, 0.0, 0.0)
WAIT_S = 60.0
_POLL_S = 0.02


class ClusterFailed(RaftpiError):
    """A member has ended by itself or has printed a traceback, or a wait was in vain."""


class Device:
    """One Pico W: a process while it has power, and a file as its flash.

    `led` is the light of its pins. `console` is a file with all that it has ever printed.
    """

    def __init__(
        self, member: int, settings: Path, program: Sequence[str], options: Sequence[str]
    ) -> None:
        self.id = member
        self.settings = settings
        self.flash = settings.with_name("flash.img")
        self.console = settings.with_name("console.log")
        self.led = DARK
        self.has_wifi = True
        self._command = [*program, str(self.flash), *options]
        self._has_settings = False
        self._process: subprocess.Popen[bytes] | None = None
        self._reader: threading.Thread | None = None
        self._reports: queue.SimpleQueue[dict[str, int]] = queue.SimpleQueue()
        self._is_killed = False
        self._failure = ""

    @property
    def is_on(self) -> bool:
        return self._reader is not None and self._reader.is_alive()

    def start(self) -> None:
        """Switch the power on, unless it is. A new or wiped flash first gets the settings."""
        if self.is_on:
            return
        self.kill()
        copy = [] if self._has_settings else [f"settings={self.settings}"]
        with self.console.open("ab") as console:
            # In a session of its own, Ctrl-C in the terminal does not reach it.
            self._process = subprocess.Popen(
                self._command + copy,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=console,
                bufsize=0,
                start_new_session=True,
            )
        self._is_killed = False
        self._reader = threading.Thread(target=self._read, args=[self._process.stdout], daemon=True)
        self._reader.start()
        self.set_wifi(self.has_wifi)

    def kill(self) -> None:
        """Switch the power off now."""
        if self._process is not None and self._reader is not None:
            self._is_killed = True
            with self._process:
                self._process.kill()
                self._reader.join()
            self._process = None

    def cut_power_in(self, operation_count: int) -> None:
        """Let the power fail in the middle of that erase or write of the flash; the next is 1."""
        self._tell(f"cut {operation_count}")

    def wipe(self) -> None:
        """Switch the power off, and erase the flash."""
        self.kill()
        self.flash.unlink(missing_ok=True)
        self._has_settings = False

    def set_wifi(self, is_on: bool) -> None:
        """Move the device into or out of the reach of the access point."""
        self.has_wifi = is_on
        self._tell("wifi on" if is_on else "wifi off")

    def report(self) -> dict[str, int]:
        """Return the counts since the start: `erases` of blocks, and datagrams `overflowed`."""
        self._tell("report")
        try:
            return self._reports.get(timeout=WAIT_S)
        except queue.Empty:
            raise ClusterFailed(f"member {self.id} does not report") from None

    def check(self) -> None:
        """Raise ClusterFailed if it has ever ended by itself, or printed a traceback."""
        if self.console.exists() and b"Traceback" in self.console.read_bytes():
            self._failure = "has printed a traceback"
        if self._failure:
            lines = [f"member {self.id} {self._failure}", *last_lines(self.console, 20)]
            raise ClusterFailed("\n".join(lines))

    def _tell(self, line: str) -> None:
        if self._process is not None and self._process.stdin is not None:
            with suppress(BrokenPipeError):  # the power has failed
                self._process.stdin.write(f"{line}\n".encode())

    def _read(self, events: IO[bytes]) -> None:
        reset = None
        for event in map(json.loads, events):
            reset = event.get("reset")
            if "led" in event:
                self.led = tuple(event["led"])
                self._has_settings = True  # they name the pins
            elif "report" in event:
                self._reports.put(event["report"])
        self.led = DARK
        if reset != "power" and (reset or not self._is_killed):
            self._failure = f"has had a {reset} reset" if reset else "has ended"


class LocalCluster:
    """Devices on free loopback ports, all off at first. Leaving the `with` block ends them.

    `built` is a folder of `firmware.build` with unix/. `directory` gets the files of `setup`, and
    so is what `Client` and `--config` need. Without `timing`, that of real devices is used.
    Every device runs the file `app` as its app.py.
    """

    def __init__(
        self,
        built: Path,
        directory: Path,
        member_count: int,
        *,
        timing: Timing | None = None,
        loss_percent: int = 0,
        erase_ms: int = 0,
        app: Path | None = None,
        micropython: Path = MICROPYTHON,
    ) -> None:
        addresses = [f"{HOST}:{port}" for port in free_ports(member_count)]
        paths = setup(directory, addresses, ssid="local", password="", country="DE", timing=timing)
        program = [str(micropython), "-X", f"heapsize={HEAP}", str(built / "unix" / "run.py")]
        options = [f"loss={loss_percent}", f"erase_ms={erase_ms}", f"app={app or ''}"]
        self.directory = directory
        self.devices = [Device(n, path, program, options) for n, path in enumerate(paths, 1)]
        self._client = Client(directory)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()
        self._client.close()

    def start(self) -> None:
        """Switch on all devices that are off."""
        for device in self.devices:
            device.start()

    def kill(self) -> None:
        """Switch off all devices."""
        for device in self.devices:
            device.kill()

    def check(self) -> None:
        """Raise ClusterFailed if a member has ever ended by itself, or printed a traceback."""
        for device in self.devices:
            device.check()

    def statuses(self, timeout_s: float = 0.2) -> dict[int, Status]:
        """Return the status of each member that answers in time, by id."""
        return {status.id: status for status in self._client.status(timeout_s) if status}

    def leader(self) -> Device | None:
        """Return a device whose LED is blue, or None."""
        return next((device for device in self.devices if device.led[2]), None)

    def wait_until(self, condition: Callable[[], object], what: str) -> None:
        """Wait until `condition` returns something true. Raises ClusterFailed, also by `check`."""
        deadline_us = now_us() + WAIT_S * 1_000_000
        while not condition():
            self.check()
            if now_us() > deadline_us:
                lines = [
                    f"waited {plain_number(WAIT_S)} s in vain until {what}",
                    *self.statuses().values(),
                ]
                raise ClusterFailed("\n".join(map(str, lines)))
            time.sleep(_POLL_S)

    def wait_for(
        self, devices: Sequence[Device], holds: Callable[[Status], bool], what: str
    ) -> list[Status]:
        """Wait until each of the devices has had a status for which `holds`; return those."""
        found: dict[int, Status] = {}

        def have_all() -> bool:
            found.update({n: status for n, status in self.statuses().items() if holds(status)})
            return all(device.id in found for device in devices)

        self.wait_until(have_all, what)
        return [found[device.id] for device in devices]

    def wait_for_leader(self) -> Device:
        """Return the leader, as soon as there is one."""
        while (leader := self.leader()) is None:
            self.wait_until(self.leader, "a member leads")
        return leader

    def wait_until_whole(self) -> None:
        """Wait until every member has a vote, and leads or follows."""
        self.wait_for(
            self.devices,
            lambda status: status.led in ("LEADER", "FOLLOWER") and not status.in_doubt,
            "all members lead or follow",
        )


def free_ports(count: int) -> list[int]:
    """Return UDP ports that no other cluster or client gets, even while a member is off."""
    while True:
        base_port = find_base_port(count)
        ports = [base_port + member for member in range(1, count + 1)]
        if all(map(_is_free, ports)):
            return ports


def _is_free(port: int) -> bool:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.bind((HOST, port))
        except OSError:
            return False
    return True
