"""Three nodes with three LEDs on one emulated Pi, controlled by a script on its console."""

import re
import shutil
from collections.abc import Mapping
from pathlib import Path

from tests.deployment.gpio.emulated_pi import bytecode, console, machine
from tests.deployment.gpio.emulated_pi.led_pins import LedPins
from tests.deployment.gpio.emulated_pi.payload import Payload

REPOSITORY = Path(__file__).parents[3]
LED_UNIT = REPOSITORY / "systemd" / "raftpi-led.service"
SCRIPT = Path(__file__).parent / "three_nodes.sh"

# The LED of each board. The third one has a common anode.
LEDS = {
    1: LedPins(red=17, green=27, blue=22),
    2: LedPins(red=5, green=6, blue=13),
    3: LedPins(red=16, green=20, blue=21, common_anode=True),
}
BOOT_LIMIT_S = 180
ANSWER_LIMIT_S = 30


class ThreeNodes:
    """The Pi with the script three_nodes.sh. `scratch` must be an empty directory.

    `daemons` are the boards whose daemon was started, and neither killed nor stopped since.
    """

    def __init__(self, scratch: Path) -> None:
        self.daemons: set[int] = set()
        self._sent_count = 0
        self._scratch = scratch

    def open(self) -> None:
        """Boot, and return when the script is ready. Then nothing else runs yet."""
        payload = Payload().with_text("payload/run", SCRIPT.read_text())
        payload = payload.with_text("payload/restart_s", f"{restart_s()}\n")
        payload = payload.with_text("payload/led_command", f"{led_command()}\n")
        for board, pins in LEDS.items():
            payload = payload.with_text(f"payload/pi{board}.toml", configuration(board, pins))
        package = self._scratch / "raftpi"
        shutil.copytree(
            REPOSITORY / "raftpi", package, ignore=shutil.ignore_patterns("__pycache__")
        )
        bytecode.compile_tree(package, seen_as="/payload/raftpi")
        payload = payload.with_directory(package, "payload/raftpi")
        machine.switch_on(payload)
        console.wait_for("control: ready", BOOT_LIMIT_S)

    def close(self) -> None:
        """Cut the power."""
        machine.switch_off()

    def execute(self, verb: str, board: int, answer_limit_s: float = ANSWER_LIMIT_S) -> None:
        """Execute a verb of the script for a board, and wait until it is done.

        Raises AssertionError if it failed, and WaitTimeout if there is no answer.
        """
        number = self.send(verb, board)
        # The console grows by single characters, so this waits for the end of the answer.
        console.wait_for(f" for {number}.\n", answer_limit_s)
        done = re.search(rf"control: exit code (\d+) for {number}\.", console.text())
        assert done is not None
        assert done[1] == "0", f"`{verb} {board}` failed; the console:\n{console.text()[-3000:]}"
        if verb == "start-node":
            self.daemons.add(board)
        elif verb in ("kill-node", "stop-node"):
            self.daemons.discard(board)

    def send(self, verb: str, board: int) -> int:
        """Send a verb without waiting. Return the number that its answer will have."""
        self._sent_count += 1
        console.type_line(f"{self._sent_count} {verb} {board}")
        return self._sent_count

    def logs(self) -> str:
        """Return the ends of the log files of daemons and LED services, for error messages."""
        before = len(console.text())
        self.execute("logs", 0)
        return console.text()[before:]


def restart_s() -> float:
    """Return after how many seconds systemd restarts the LED service, according to its unit."""
    match = re.search(r"^RestartSec=(\d+)(ms|s)?$", LED_UNIT.read_text(), re.MULTILINE)
    assert match is not None, f"{LED_UNIT} has no valid RestartSec"
    return int(match[1]) / (1000 if match[2] == "ms" else 1)


def led_command() -> str:
    """Return the command of the LED service, according to its unit."""
    match = re.search(r"^ExecStart=(.+)$", LED_UNIT.read_text(), re.MULTILINE)
    assert match is not None, f"{LED_UNIT} has no ExecStart"
    return match[1]


def configuration(board: int, pins: LedPins) -> str:
    """Return the raftpi.toml of a board. All nodes use the loopback interface of the Pi."""
    lines = [
        "[node]",
        f"id = {board}",
        f'data = "/tmp/pi{board}"',
        f'runtime = "/run/pi{board}"',
        "[cluster]",
        'timing = "slow"',
        "[storage]",
        "segment_bytes = 4194304",
        "[lamp]",
        f"red = {pins.red}",
        f"green = {pins.green}",
        f"blue = {pins.blue}",
        f'common = "{"anode" if pins.common_anode else "cathode"}"',
    ]
    for member in LEDS:
        lines += ["[[member]]", f"id = {member}", f'name = "pi{member}"']
        lines += [f'{kind} = "tcp://127.0.0.1:{port}"' for kind, port in _ports(member).items()]
    return "\n".join([*lines, ""])


def _ports(board: int) -> Mapping[str, int]:
    return {"peer": 7100 + board, "client": 7200 + board, "status": 7300 + board}
