"""`make firmware-demo`: five members on MicroPython, and their LEDs in the terminal.

Through a pipe it takes the same keys, prints the members whenever they change, and ends with its
input.
"""

import os
import re
import select
import shlex
import shutil
import signal
import sys
import tempfile
import termios
import textwrap
import threading
import tty
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from firmware.build import BuildError, build
from firmware.build.modules import ROOT
from firmware.client import Client
from firmware.command import PROGRAM
from firmware.device.protocol import Status
from firmware.local_cluster import DARK, MICROPYTHON, Device, LocalCluster
from raftpi.cli.output import draw
from raftpi.errors import RaftpiError

MEMBER_COUNT = 5
ERASE_MS = 45
FRAME_S = 0.05
KEYS = (
    "1-5 choose a member    p its power    w its Wi-Fi    e erase its flash",
    "l cut the leader's power              s set a key    q quit",
)
# By the sum of the lit parts, red 1, green 2, blue 4. That is also how terminals number colours.
COLORS = ("dark", "red", "green", "yellow", "blue", "magenta", "cyan", "white")
NO_LEADER = "No member leads."
# The start of what a key like F5 sends (ECMA-48, 5.4), without the final character.
UNFINISHED_KEY = re.compile(r"\x1b+([O\[]\[?[0-?]*)?")


class Demo:
    """What the keys do, and the lines that show the cluster."""

    def __init__(self, cluster: LocalCluster) -> None:
        self.message = ""
        self._cluster = cluster
        self._chosen = cluster.devices[0]
        self._statuses: dict[int, Status] = {}
        # The colour in which each LED last shone, so that its name does not blink.
        self._colors: dict[int, int] = {}
        self._write_count = 0

    def watch(self, has_ended: threading.Event) -> None:
        while not has_ended.is_set():
            self._statuses = self._cluster.statuses(timeout_s=0.4)
            if self.message == NO_LEADER and self._leader():
                self.message = ""
            has_ended.wait(0.1)

    def press(self, key: str) -> None:
        if key in [str(device.id) for device in self._cluster.devices]:
            self._chosen = self._cluster.devices[int(key) - 1]
        elif key == "l" and (leader := self._leader()):
            self._chosen = leader
            leader.kill()
            self.message = f"Member {leader.id} was the leader. p switches it on again."
        elif key == "l":
            self.message = NO_LEADER
        elif key == "p":
            (self._chosen.kill if self._chosen.is_on else self._chosen.start)()
        elif key == "w":
            self._chosen.set_wifi(not self._chosen.has_wifi)
        elif key == "e" and not self._chosen.is_on:
            self._chosen.wipe()
            self.message = f"Member {self._chosen.id} is erased. p switches it on."
        elif key == "e":
            self._chosen.wipe()
            self._chosen.start()
            self.message = f"Member {self._chosen.id} starts again with nothing but its settings."

    def write(self) -> None:
        self._write_count += 1
        value = str(self._write_count)
        self.message = f"count = {value} ..."
        try:
            with Client(self._cluster.directory) as client:
                outcome = f"committed at index {client.put('count', value)}"
        except RaftpiError as error:
            outcome = str(error)
        self.message = f"count = {value}: {outcome}"

    def table(self, width: int = 79, *, lamps: bool = False, colored: bool = False) -> list[str]:
        lines = [f"  MEMBER  {'LED':10}{'ROLE':22}TERM  COMMIT  KEYS"[:width]]
        state_width = max(0, width - 20)
        for device in self._cluster.devices:
            color = sum(1 << part for part, level in enumerate(device.led) if level)
            if color or not device.is_on:
                self._colors[device.id] = color
            lamp = "" if not lamps else "○ " if device.led == DARK else "● "
            light = f"{lamp + COLORS[self._colors.get(device.id, 0)]:10}"
            if colored and color:
                light = f"\x1b[{90 + color}m{light}\x1b[0m"
            mark = ">" if device is self._chosen else " "
            lines.append(f"{mark} {device.id:<8}{light}{self._state(device)[:state_width]}")
        return lines

    def _leader(self) -> Device | None:
        """Return the member that the table calls blue, also between two blinks of its LED."""
        blue, devices = COLORS.index("blue"), self._cluster.devices
        return next((device for device in devices if self._colors.get(device.id) == blue), None)

    def _state(self, device: Device) -> str:
        status = self._statuses.get(device.id)
        if not device.is_on:
            return "no power"
        if not device.has_wifi:
            return "no Wi-Fi"
        if status is None:
            return "no answer"
        role = status.role + (", in doubt" if status.in_doubt else "")
        return f"{role:22}{status.term:4}{status.commit_index:8}{status.key_count:6}"


def _instructions(directory: Path) -> list[str]:
    command = f"{PROGRAM} --config {shlex.quote(str(directory))}"
    commands = [f"cd {shlex.quote(str(ROOT))}", f"{command} put heating on", f"{command} status"]
    return ["In another terminal:", *[f"  {line}" for line in commands]]


def _fitting(lines: list[str], size: os.terminal_size) -> list[str]:
    """Return as many of the first lines as the window shows without scrolling."""
    row_count = 0
    for count, line in enumerate(lines):
        row_count += 1 + len(re.sub(r"\x1b\[\d+m", "", line)) // size.columns
        if row_count > size.lines:
            return lines[:count]
    return lines


def _next_key() -> str:
    """Return a key, "" if none is pressed within one frame, and "q" at the end of the input."""
    key = _next_character()
    while UNFINISHED_KEY.fullmatch(key) and (character := _next_character()):
        key += character
    return key


def _next_character() -> str:
    if not select.select([sys.stdin], [], [], FRAME_S)[0]:
        return ""
    return os.read(sys.stdin.fileno(), 1).decode("latin-1") or "q"


@contextmanager
def _whole_screen() -> Iterator[None]:
    """Read single keys, and draw on the terminal's second screen without a cursor."""
    before = termios.tcgetattr(sys.stdin)
    try:
        tty.setcbreak(sys.stdin)
        # A shell resets the terminal at Ctrl-Z.
        signal.signal(signal.SIGCONT, lambda *_: tty.setcbreak(sys.stdin))
        draw(sys.stdout, "\x1b[?1049h\x1b[?25l")
        yield
    finally:
        signal.signal(signal.SIGCONT, signal.SIG_DFL)
        termios.tcsetattr(sys.stdin, termios.TCSAFLUSH, before)
        draw(sys.stdout, "\x1b[?25h\x1b[?1049l")


def _show_on_terminal(demo: Demo, cluster: LocalCluster) -> None:
    shown = None
    with _whole_screen():
        while (key := _next_key()) != "q":
            demo.press(key)
            if key == "s":
                threading.Thread(target=demo.write, daemon=True).start()
            size = shutil.get_terminal_size()
            table = demo.table(size.columns - 1, lamps=True, colored=not os.environ.get("NO_COLOR"))
            message = textwrap.wrap(demo.message, 79) or [""]
            lines = [*table, "", *KEYS, "", *message, "", *_instructions(cluster.directory)]
            if _fitting(lines, size) != lines:
                lines = _fitting([line for line in lines if line], size)
            if (lines, size) != shown:
                draw(sys.stdout, "\x1b[H" + "\x1b[K\n".join(lines) + "\x1b[J")
                shown = lines, size
            cluster.check()


def _show_as_text(demo: Demo, cluster: LocalCluster) -> None:
    print(*KEYS, "", *_instructions(cluster.directory), sep="\n", flush=True)
    cluster.wait_until_whole()
    shown, key = [""], ""
    while key != "q":
        demo.press(key)
        if key == "s":
            demo.write()
        if (lines := [*demo.table(), demo.message]) != shown:
            print("", *filter(None, lines), sep="\n", flush=True)
            shown = lines
        cluster.check()
        key = _next_key()


def run(directory: Path) -> None:
    """Build the firmware in `directory`, and run the cluster until the user ends it."""
    build(directory / "built", unix=True)
    with LocalCluster(directory / "built", directory, MEMBER_COUNT, erase_ms=ERASE_MS) as cluster:
        cluster.start()
        demo, has_ended = Demo(cluster), threading.Event()
        watcher = threading.Thread(target=demo.watch, args=[has_ended])
        watcher.start()
        try:
            is_terminal = os.isatty(0) and os.isatty(1) and os.environ.get("TERM") != "dumb"
            (_show_on_terminal if is_terminal else _show_as_text)(demo, cluster)
        finally:
            has_ended.set()
            watcher.join()


def main() -> None:
    if not MICROPYTHON.exists():
        sys.exit("MicroPython is missing. `make firmware-demo` installs it.")
    endings = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)

    def end(*_: object) -> None:
        for ending in endings:  # a second signal must not interrupt the cleaning up
            signal.signal(ending, signal.SIG_IGN)
        sys.exit(0)

    for ending in endings:
        signal.signal(ending, end)
    try:
        # termios.error: the terminal was closed.
        with suppress(termios.error), tempfile.TemporaryDirectory(prefix="pico-") as directory:
            run(Path(directory))
    except (BuildError, RaftpiError, OSError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
