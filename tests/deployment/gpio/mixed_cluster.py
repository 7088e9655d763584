"""Two virtual boards and the emulated Pi, installed by the real playbook over ssh."""

import json
import sys
from pathlib import Path

from tests.deployment.boards.bench import network, ssh
from tests.deployment.boards.bench.bench import Bench
from tests.deployment.boards.bench.inventory import inventory
from tests.deployment.boards.bench.shell import run
from tests.deployment.boards.playbook import PlaybookRun, run_playbook
from tests.deployment.gpio.emulated_pi import board
from tests.deployment.gpio.emulated_pi.led_pins import LedPins
from tests.project.wheel.built import build, copy_tree

ROOT = Path(__file__).parents[3]
PLAYBOOK = ROOT / "ansible" / "site.yml"

PI = 9
VIRTUAL_BOARDS = (1, 2)
# The default pins of the Ansible role.
PI_LED = LedPins(red=17, green=27, blue=22)
CLIENT = "gpio"
PLAY_LIMIT_S = 1800
COMMAND_LIMIT_S = 120


class MixedCluster:
    """The three boards, their playbook, and an admin key. `directory` must be empty."""

    def __init__(self, directory: Path) -> None:
        self.bench = Bench()
        self._directory = directory
        self._inventory = directory / "inventory.json"
        self._key = directory / "key" / f"{CLIENT}.key"

    def up(self) -> None:
        """Boot all boards, and build the wheel and the key meanwhile.

        Return when ssh works on each.
        """
        network.create_switch()
        board.power_on(PI, VIRTUAL_BOARDS)
        self.bench.up(len(VIRTUAL_BOARDS))
        wheel = build(copy_tree(self._directory / "tree"), self._directory / "wheel")
        self._inventory.write_text(self._hosts(wheel, self._make_key()))
        board.wait_until_up(PI)

    def down(self) -> None:
        """Delete everything."""
        board.remove(PI)
        self.bench.down()

    def run_playbook(self) -> PlaybookRun:
        """Run site.yml, and copy the public keys of the nodes to the directory of the admin key."""
        done = run_playbook(
            self._directory / "ansible",
            self._inventory,
            [str(PLAYBOOK)],
            limit_s=PLAY_LIMIT_S,
        )
        if done.exit_code == 0:
            trusted = self.on_pi("cat", "/etc/raftpi/trusted.toml")
            self._key.with_name("trusted.toml").write_text(trusted)
        return done

    def on_pi(self, *words: str) -> str:
        """Run a program on the Pi over ssh, and return its output. Raises CommandFailed."""
        return run(ssh.ssh_command(PI, words), timeout_s=COMMAND_LIMIT_S)

    def raftpi(self, *words: str) -> str:
        """Run the command `raftpi` in the network of the boards, with the admin key."""
        here = ["env", f"PYTHONPATH={ROOT}", sys.executable, "-m", "raftpi", *words]
        return self.bench.run([*here, "--key", str(self._key)], timeout_s=COMMAND_LIMIT_S)

    def pull_pi(self) -> None:
        """Disconnect the cable of the Pi."""
        network.pull(PI)

    def plug_pi(self) -> None:
        """Connect the cable of the Pi again."""
        network.plug(PI)

    def _make_key(self) -> str:
        self._key.parent.mkdir()
        words = [sys.executable, "-m", "raftpi", "keys", "new", str(self._key), "--json"]
        return str(json.loads(run(words))["public"])

    def _hosts(self, wheel: Path, public_key: str) -> str:
        # The virtual boards have no pins here. tests/deployment/boards tests their LEDs.
        without_led = {"raftpi_lamp": False, "raftpi_pin_factory": "mock"}
        hosts: dict[int, dict[str, object]] = {number: {**without_led} for number in VIRTUAL_BOARDS}
        hosts[PI] = {"raftpi_ready_timeout_s": 300}
        return inventory(
            hosts,
            {
                "raftpi_timing": "slow",
                "raftpi_wheel": str(wheel),
                "raftpi_clients": [{"name": CLIENT, "role": "admin", "public": public_key}],
            },
        )
