"""Each task of an owner is interrupted at a moment that a seed chooses, and run again.

After that the power fails once more. The variable SEED chooses other moments. With MOMENTS=2, the
repeated command is interrupted too, and with MOMENTS=0 only the cut after the end is left.
"""

import json
import os
import re
import subprocess
import time
from contextlib import ExitStack, contextmanager
from random import Random

import pytest

from tests.deployment.boards import durability
from tests.deployment.boards.household import (
    BOARDS,
    FOURTH,
    LAPTOP,
    NETWORK_LIMIT_S,
    new_household,
    resolves,
)
from tests.deployment.boards.in_use import CUT_OFF, NEW_CLUSTER, InUse
from tests.deployment.boards.interrupted_tasks import APPLY, FIRST, RESTORE, TASKS
from tests.deployment.boards.one_board import use_repository
from tests.deployment.boards.second_week import RAFTPI
from tests.deployment.boards.services import journal
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.boards, pytest.mark.soak]

SEED = int(os.environ.get("SEED", "1"))
MOMENT_COUNT = int(os.environ.get("MOMENTS", "1"))
CUT_SHARE = 0.75
# So a moment may also be inside the next step.
LONGEST_DELAY_S = 1.5
RUN_LIMIT_S = 900
# It prints each key that is confirmed. A new board has no raftpi at first.
WRITER = """
import time, uuid
from raftpi.client import Client
with Client() as client:
    while True:
        key = f"confirmed/{uuid.uuid4().hex}"
        client.put(key, "")
        print(key + "\\n", end="", flush=True)
        time.sleep(1)
"""
ENDS_WHEN_PREPARED = """
import os, sys
from raftpi.cli.main import main
from raftpi.recovery import new_cluster
new_cluster._use_prepared = lambda *_: os._exit(0)
sys.exit(main())
"""


class Site:
    """A household, what its cluster should be, and the file with the keys that it has confirmed."""

    def __init__(self, bench, household, directory):
        self.bench = bench
        self.household = household
        self.laptop = household.laptop
        self.members = list(BOARDS)
        self.use = InUse([*BOARDS, FOURTH])
        self.has_broker = True
        self.finished_tasks = set()
        self.confirmed = directory / "confirmed"
        self.confirmed.touch()
        self.confirmed_before_last_run = set()

    def running(self):
        return [board for board in (*BOARDS, FOURTH) if board.is_on()]

    def write_card(self, board):
        self.household.write_card(board)
        self.wait_for_names()
        use_repository(board)
        board.sync()

    def wait_for_names(self):
        boards = self.running()
        pairs = [(board, on) for board in boards for on in (LAPTOP, *boards)]
        wait_until(lambda: all(resolves(*one) for one in pairs), "names resolve", NETWORK_LIMIT_S)

    def edit_inventory(self, pattern, replacement):
        path = self.laptop.clone / "ansible/inventory.yml"
        text, count = re.subn(pattern, replacement, path.read_text())
        assert count == 1, path.read_text()
        path.write_text(text)

    def read_all(self, path):
        return {board.run("cat", path) for board in self.members}

    def stored_keys(self):
        entries = json.loads(FIRST.run("raftpi", "list", "--json", "--timeout=30"))["entries"]
        return {entry["key"] for entry in entries}

    def nodes(self, board):
        document = json.loads(board.attempt("raftpi", "status", "--json").stdout or "{}")
        return [node for node in document.get("nodes", []) if node["online"]]

    @contextmanager
    def writing(self):
        loop = 'echo $$ > /run/writer.pid; while :; do python3 -c "$0"; sleep 1; done'
        command = FIRST.container_command("setsid", "sh", "-c", loop, WRITER)
        with (
            self.confirmed.open("a") as output,
            subprocess.Popen(command, stdout=output, stderr=subprocess.DEVNULL) as writer,
        ):
            try:
                yield
            finally:
                if writer.poll() is None and FIRST.is_on():
                    FIRST.run("sh", "-c", "pkill --session $(cat /run/writer.pid)")

    def log(self):
        try:
            return (self.laptop.clone / "ansible/playbook.log").read_text()
        except FileNotFoundError:
            return ""

    def steps(self):
        """Return those tasks of Ansible that have changed something in the last command."""
        tasks = re.split(r"(?m)^(?:TASK|RUNNING HANDLER) \[", self.log())
        return [task.partition("]")[0] for task in tasks if "\nchanged: " in task]

    def run_until(self, command, is_time, delay_s=0, *, cuts_power):
        """Kill the command, after the power of all boards was cut or without that."""
        (self.laptop.clone / "ansible/playbook.log").unlink(missing_ok=True)
        boards = self.running()
        with self.laptop.start(f"export PYTHONUNBUFFERED=1\n{command}") as terminal:
            wait_until(lambda: is_time() or not terminal.is_running(0.1), "it is time", RUN_LIMIT_S)
            # The number of steps depends a little on which boards lead and hold.
            assert is_time() or terminal.finish() == 0, terminal.text[-6000:]
            time.sleep(delay_s)  # noqa: TID251  # the moment of the fault
            if cuts_power:
                self.bench.cut_power_and_prove_loss(boards)
        # The workers have sessions of their own.
        LAPTOP.attempt("pkill", "-KILL", "-f", "bin/ansible-playbook")

    def boot(self, boards):
        """Boot the first board last, which may have begun a new cluster."""
        others = boards[1:]
        durability.boot(others)
        self.wait_for_names()
        keys = self.try_to_write(others[-1:])
        durability.boot([FIRST])
        self.wait_for_names()
        self.use.expect_boot()
        return keys

    def try_to_write(self, boards):
        """Return the keys that were confirmed."""
        keys = set()
        for board in boards:
            key = f"confirmed/{board.name}-{time.monotonic_ns()}"
            if board.attempt("raftpi", "put", key, "", "--timeout=8").returncode == 0:
                keys.add(key)
        with self.confirmed.open("a") as file:
            file.writelines(f"{key}\n" for key in keys)
        return keys

    def assert_one_cluster(self, keys):
        """Check that at most one cluster has a leader, and that it has these keys."""
        keys = keys | self.try_to_write([FIRST])
        leaders = [node for node in self.nodes(FIRST) if node["role"] == "leader"]
        assert len({node["cluster_id"] for node in leaders}) <= 1
        assert not keys or keys <= self.stored_keys()

    def assert_is_complete(self, may_have):
        self.use.check(self.members, may_have, has_broker=self.has_broker)
        assert set(self.confirmed.read_text().split()) <= self.stored_keys()
        assert self.laptop.run(f"{RAFTPI} member list").count(" voter ") == len(self.members)
        for board in self.members:
            board.run("systemctl", "is-enabled", "raftpi")
            assert board.run("sh", "-c", "dpkg --audit; ls -I tmp.i /var/lib/dpkg/updates") == ""


class Sites:
    """Keeps a site from test to test, until one fails or a task comes a second time."""

    def __init__(self, bench, directories):
        self._bench = bench
        self._directories = directories
        self._stack = ExitStack()
        self._site = None

    def close(self):
        self._site = None
        self._stack.close()

    @contextmanager
    def ready_for(self, name, needs):
        if self._site is None or self._site.finished_tasks & {name, "recover"}:
            self.close()
            directory = self._directories.mktemp("site")
            household = self._stack.enter_context(new_household(directory))
            self._site = Site(self._bench, household, directory)
        site = self._site
        self._site = None
        with site.use.watching():
            for needed in needs:
                if needed not in site.finished_tasks:
                    with TASKS[needed].steps(site) as command:
                        site.laptop.run(command)
                    site.finished_tasks.add(needed)
            try:
                yield site
            except Exception:
                for board in site.running():
                    print(f"{board.name}:\n{journal(board, 'raftpi*')}")
                raise
        site.finished_tasks.add(name)
        self._site = site


@pytest.fixture(scope="module")
def sites(bench, tmp_path_factory):
    sites = Sites(bench, tmp_path_factory)
    yield sites
    sites.close()


def interrupt(site, command, task, random):
    boards = site.running()
    step = random.randint(1, max(1, task.step_count // MOMENT_COUNT))
    delay_s = random.uniform(0, LONGEST_DELAY_S)
    cuts_power = random.random() < CUT_SHARE
    with site.writing():
        site.run_until(command, lambda: len(site.steps()) >= step, delay_s, cuts_power=cuts_power)
    fault = "a power cut" if cuts_power else "a kill"
    print(f"Moment: {fault} {delay_s:.1f} s after step {step}, {site.steps()[step - 1 : step]}")
    site.assert_one_cluster(site.boot(boards) if cuts_power else set())
    if not task.makes_cluster:
        FIRST.run("raftpi", "put", "majority", "back", "--timeout=50")


def finish(site, command):
    site.confirmed_before_last_run = set(site.confirmed.read_text().split())
    with site.writing():
        site.laptop.run(command)
        before = site.confirmed.read_text()
        wait_until(lambda: site.confirmed.read_text() != before, "the writer goes on", 60)
    print(f"Moment: a power cut after the last {len(site.steps())} steps")


@pytest.mark.parametrize("name", TASKS)
def test_a_task_is_finished_by_the_same_command(sites, name):
    selection = f"PYTEST_ARGS='-k same_command[{name}]'"
    print(f"To repeat: SEED={SEED} MOMENTS={MOMENT_COUNT} make service-power {selection}")
    task = TASKS[name]
    random = Random(f"{SEED} {name}")
    with sites.ready_for(name, task.needs) as site:
        with task.steps(site) as command:
            for _ in range(MOMENT_COUNT):
                interrupt(site, command, task, random)
            finish(site, command)
        if MOMENT_COUNT:  # the next boot would start what the command has left stopped
            site.assert_is_complete(NEW_CLUSTER if task.makes_cluster else CUT_OFF)
        durability.assert_a_cut_changes_no_file(site.bench, site.running())
        site.assert_one_cluster(site.boot(site.members))
        site.assert_is_complete(may_have=())


def test_a_backup_is_restored_again_after_make_boards_has_finished_a_restore(sites):
    with sites.ready_for("second restore", ["install"]) as site:
        count = len([*FIRST.path("/var/lib/raftpi").glob("set-aside-*")])
        with TASKS["restore"].steps(site):
            site.run_until(RESTORE, lambda: "a new cluster" in str(site.steps()), cuts_power=True)
            assert "The cluster has the keys" not in site.log()
            site.assert_one_cluster(site.boot(BOARDS))
            site.run_until(APPLY, lambda: "Give boards their vote" in site.log(), cuts_power=True)
            assert "Print the result" not in site.log()
            site.assert_one_cluster(site.boot(BOARDS))
            site.laptop.run(APPLY)
            site.assert_is_complete(NEW_CLUSTER)
            site.laptop.run(f"{RAFTPI} put later junk; {RESTORE}")
        assert len([*FIRST.path("/var/lib/raftpi").glob("set-aside-*")]) == count + 2
        site.assert_is_complete(NEW_CLUSTER)


def test_a_removal_and_a_recovery_go_on_from_their_shortest_moments(sites):
    with sites.ready_for("recover", ["install"]) as site:
        removed = site.members.pop()
        FIRST.run("raftpi", "member", "remove", removed.name)
        removed.cut_power()
        site.edit_inventory(rf"    {removed.name}:\n(      .*\n)+", "")
        site.laptop.run(f"make boards-remove raftpi_board={removed.name}")
        assert not any(removed.name in one for one in site.read_all("/etc/raftpi/trusted.toml"))

        with TASKS["recover"].steps(site) as command:
            FIRST.run("systemctl", "stop", "raftpi")
            words = ("recover", "--new-cluster", "--lost", BOARDS[1].name)
            FIRST.run("python3", "-c", ENDS_WHEN_PREPARED, *words)
            assert FIRST.path("/var/lib/raftpi/identity.new-cluster").exists()
            site.laptop.run(command)
        site.assert_is_complete(NEW_CLUSTER)
