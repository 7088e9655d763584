"""A cluster that is in use by the manual's broker and by a program, and the check after a task."""

import json
import textwrap
from contextlib import contextmanager
from pathlib import Path

import yaml

from tests.deployment.boards import board_program
from tests.deployment.boards.bench import image
from tests.deployment.boards.one_board import BROKER_TASKS, EXAMPLE, HOLDER, MOVE_LIMIT_S, Observer
from tests.deployment.boards.services import journal
from tests.support.waiting import WaitTimeout, wait_until

MANUAL_ADDRESS = "192.168.1.50"
USE_REPOSITORY = f"""\
- name: Let apt find the packages without internet
  ansible.builtin.shell:
    cmd: echo 'deb [trusted=yes] file:{image.REPOSITORY} ./' > /etc/apt/sources.list; apt-get update
    creates: /usr/bin/mosquitto_pub
"""
PROGRAM_TASKS = """
- name: Install the program
  when: inventory_hostname == "{board}"
  block:
    - ansible.builtin.copy:
        content: !unsafe {source}
        dest: /usr/local/lib/program.py
        mode: "0644"
    - ansible.builtin.copy:
        content: |
          [Service]
          ExecStart=python3 /usr/local/lib/program.py
          DynamicUser=yes
          SupplementaryGroups=raftpi
          RuntimeDirectory=program
          [Install]
          WantedBy=multi-user.target
        dest: /etc/systemd/system/program.service
        mode: "0644"
    - ansible.builtin.systemd_service:
        {{name: program, enabled: true, state: started, daemon_reload: true}}
"""
# What a pulled cable may do to the program, and what a restore or a recovery may.
CUT_OFF = ("failed_calls", "lost_locks")
NEW_CLUSTER = (*CUT_OFF, "resets")


class InUse:
    """The program runs on the first of `boards`, which are all that may ever have the broker."""

    def __init__(self, boards, address=MANUAL_ADDRESS):
        self.board = boards[0]
        self.observer = Observer(boards, address, programs=["mosquitto"])
        self._last = None

    def own_tasks(self):
        source = json.dumps(Path(board_program.__file__).read_text())
        program = PROGRAM_TASKS.format(board=self.board.name, source=source)
        return USE_REPOSITORY + BROKER_TASKS + program

    def variables(self, directory):
        """Write own.yml, and return the variables for an inventory."""
        (directory / "own.yml").write_text(self.own_tasks())
        variables = yaml.safe_load(EXAMPLE.replace(MANUAL_ADDRESS, self.observer.address))
        return variables | {"raftpi_own_tasks": str(directory / "own.yml")}

    def add_to_inventory(self, laptop):
        (laptop.clone / "ansible/own.yml").write_text(self.own_tasks())
        with (laptop.clone / "ansible/inventory.yml").open("a") as inventory:
            inventory.write(textwrap.indent(EXAMPLE, "    ") + "\n")

    @contextmanager
    def watching(self):
        with self.observer.watching():
            yield self

    def expect_boot(self):
        """Let the next check accept a program that its board's boot has started."""
        self._last = None

    def check(self, members, may_have=(), *, has_broker=True):
        """Check the program and the broker. Return the troubles of the program since last time.

        `may_have` names those that the task may cause.
        """
        try:
            if has_broker:
                self._check_broker(members)
            else:
                assert not any(self.observer.look().values())
            assert not self.observer.doubles
            return self._check_program(may_have)
        except (AssertionError, WaitTimeout) as error:
            error.add_note(journal(self.board, "program"))
            for board in members:
                error.add_note(f"{board.name}:\n{journal(board, HOLDER, 15)}")
            raise

    def _check_broker(self, members):
        def has_all_standbys():
            words = ("systemctl", "show", "--value", "--property=StatusText", HOLDER)
            statuses = sorted(board.run(*words).strip() for board in members)
            count = len(members) - 1
            if statuses != ["runs here"] + ["waits for its turn"] * count:
                return False
            return self._lock("one-board/mosquitto").get("waiting") == count

        wait_until(has_all_standbys, "every other board is a standby", MOVE_LIMIT_S, poll_s=1)
        holder = self.observer.holder()
        assert holder.name in [board.name for board in members]
        self.observer.publish(next((one for one in members if one.name != holder.name), holder))

    def _check_program(self, may_have):
        path = self.board.path(str(board_program.STATE))
        wait_until(path.exists, "the program runs", 60)
        first = json.loads(path.read_text())
        now = {}

        def works():
            now.update(json.loads(path.read_text()))
            if now["watched"] <= first["written"] + 1 or now["checked"] == first["checked"]:
                return False
            return self._lock(board_program.NAME).get("token") == now["token"]

        wait_until(works, "the program writes, watches and holds its lock", MOVE_LIMIT_S, 0.5)
        before = self._last or now
        self._last = now
        assert now["run"] == before["run"], "the program was restarted"
        troubles = {name for name in NEW_CLUSTER if now[name] != before[name]}
        assert troubles <= set(may_have), (before, now)
        return troubles

    def _lock(self, name):
        printed = self.board.attempt("raftpi", "locks", name, "--json").stdout
        return next(iter(json.loads(printed).get("locks", [])), {})
