"""The manual's broker on virtual boards, and an observer outside that counts its copies."""

import os
import threading
from contextlib import contextmanager, suppress
from pathlib import Path

from tests.deployment.boards.bench import image, layout, network
from tests.deployment.boards.services import journal
from tests.project.docs.blocks import blocks
from tests.support.waiting import WaitTimeout, wait_until

PAGE = "docs/SERVICES.md"
RECIPE_PAGES = (
    PAGE,
    "docs/MQTT.md",
    "examples/dhcp/README.md",
    "examples/dns/README.md",
    "examples/recorder/README.md",
    "examples/thermostat/README.md",
)
(EXAMPLE,) = blocks(PAGE, "yaml", "raftpi_own_tasks")
# Tests trigger the job and count its attempts. Shortly before a due time, it would get one more.
ENTRIES = (
    EXAMPLE + '  heater: {local_files: false}\n  photo-backup: {calendar: "2199-01-01 03:00"}\n'
)
(BROKER_TASKS,) = blocks(PAGE, "yaml", "Install the broker")
USER, PASSWORD = "home", "choose-a-password"
LOGIN = ("-u", USER, "-P", PASSWORD)
HOLDER = "raftpi-holder@mosquitto"
# The heater ignores SIGTERM, and its unit would wait for ever and spare its children.
OTHER_TASKS = """
- name: Install the heater
  ansible.builtin.copy: {src: /usr/bin/sleep, dest: /usr/local/bin/heat,
    remote_src: true, mode: "0755"}
- name: Install the units
  ansible.builtin.copy: {dest: "/etc/systemd/system/{{ item.key }}", content: "{{ item.value }}"}
  with_dict:
    heater.service: |
      [Service]
      ExecStart=sh -c 'trap "" TERM; heat infinity & wait'
      KillMode=process
      TimeoutStopSec=infinity
      Restart=always
    photo-backup.service: |
      [Service]
      Type=oneshot
      ExecStart=sh -c 'echo >> /var/runs; sync /var/runs /var'
      ExecStart=sh -c 'while test -e /run/hang; do sleep 1; done; test ! -e /run/fail'
"""
MOVE_LIMIT_S = 150


def block(language: str, containing: str) -> str:
    (found,) = [text for page in RECIPE_PAGES for text in blocks(page, language, containing)]
    return found


def use_repository(board):
    """Let apt find the manual's packages without internet."""
    board.path("/etc/apt/sources.list").write_text(
        f"deb [trusted=yes] file:{image.REPOSITORY} ./\n"
    )
    board.run("apt-get", "update")


class Observer:
    """Reads /proc of this machine. `history` has the boards that each thing was on, in turn."""

    def __init__(self, boards, address, programs=("mosquitto", "heat")):
        self.boards, self.address = boards, address
        self.history = {name: [] for name in (*programs, address)}
        self.doubles = []

    def look(self):
        """Return the boards on which each program runs, and those that have the address."""
        namespaces, found = {}, {name: set() for name in self.history}
        for board in self.boards:
            with suppress(OSError):
                path = network.NAMESPACES / layout.board_namespace(board.number)
                namespaces[path.stat().st_ino] = board
        # Without pathlib, which would take a tenth of a processor here.
        for entry in os.scandir("/proc"):
            with suppress(OSError, KeyError):
                board = namespaces[os.stat(f"{entry.path}/ns/net").st_ino]  # noqa: PTH116
                process = Path(entry.path)
                name = (process / "comm").read_text().strip()
                if (
                    name == "systemd"
                    and f" {self.address}\n" in (process / "net/fib_trie").read_text()
                ):
                    name = self.address
                found[name].add(board)
        return found

    def holder(self, name="mosquitto", without=None):
        """Wait until a program runs on a board other than `without`, and return that."""
        found = set()

        def runs():
            found.update(self.look()[name] - {without})
            return found

        try:
            wait_until(runs, f"{name} runs", MOVE_LIMIT_S, poll_s=0.3)
        except WaitTimeout as late:
            ends = [journal(one, "raftpi-holder@*") for one in self.boards if one.is_on()]
            raise WaitTimeout("\n".join([str(late), *ends])) from late
        return found.pop()

    def wait_for_standbys(self):
        def all_wait():
            rows = self.boards[0].attempt("raftpi", "locks", "one-board/").stdout.splitlines()[1:]
            return [row.split()[-1] for row in rows] == ["2", "2"]

        wait_until(all_wait, "both services have two standbys", MOVE_LIMIT_S, poll_s=1)

    def publish(self, computer):
        message = ("-q", "1", "-t", "t", "-n")
        words = ("timeout", "3", "mosquitto_pub", "-h", self.address, *LOGIN, *message)
        wait_until(lambda: computer.attempt(*words).returncode == 0, "the broker answers", 15, 0.3)

    @contextmanager
    def watching(self):
        ended = threading.Event()

        def watch():
            while not ended.wait(0.1):
                for name, boards in self.look().items():
                    # One look takes some time, in which a thing may move.
                    if len(boards) > 1 and self.look()[name] == boards:
                        self.doubles.append((name, [one.name for one in boards]))
                    self.history[name] += boards - set(self.history[name][-1:])

        thread = threading.Thread(target=watch)
        thread.start()
        try:
            yield self
        finally:
            ended.set()
            thread.join()
        assert all(self.history.values())
        assert not self.doubles
