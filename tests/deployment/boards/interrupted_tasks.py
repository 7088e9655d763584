"""The table of the tasks that test_interruptions.py interrupts.

Each function prepares a task, yields the owner's command, and then checks its effect.
"""

import json
import re
import subprocess
import textwrap
from collections.abc import Callable
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import dropwhile

from tests.deployment.boards import durability
from tests.deployment.boards.household import BOARDS, FOURTH, MAKE_BOARDS, wait_for_names
from tests.deployment.boards.one_board import EXAMPLE, use_repository
from tests.deployment.boards.second_week import RAFTPI
from tests.support.waiting import wait_until

FIRST = BOARDS[0]
APPLY = "make boards YES=1"
RESTORE = "make boards-restore raftpi_backup_file=$HOME/keys.jsonl.gz raftpi_replace_all_keys=true"
PACKAGES = ("python3-zmq", "python3-msgpack", "python3-systemd")
SERVICE = textwrap.indent(EXAMPLE[EXAMPLE.index("raftpi_one_board") :], "    ")
GUEST_KEY = "~/.config/raftpi/guest.key"


@contextmanager
def install(site):
    """The inventory has a broker, a program and a guest. Two boards have an interrupted dpkg."""
    with site.laptop.start(MAKE_BOARDS) as terminal:
        terminal.wait_for("Plan:")
    site.use.add_to_inventory(site.laptop)
    public = json.loads(site.laptop.run(f".venv-boards/bin/raftpi keys new {GUEST_KEY} --json"))
    guest = json.dumps({"name": "guest", "role": "ordinary", "public": public["public"]})
    site.edit_inventory(r"name: laptop,.*\n", lambda found: f"{found[0]}      - {guest}\n")
    for board in BOARDS:
        use_repository(board)
        board.run("dpkg", "--purge", *PACKAGES)
        board.sync()
    _interrupt_dpkg(site.bench, BOARDS[1], "half-installed")
    _interrupt_dpkg(site.bench, BOARDS[2], "half-configured")
    durability.boot(BOARDS)
    wait_for_names()
    yield MAKE_BOARDS
    assert site.read_all("/etc/mosquitto/conf.d/lan.conf") != {""}


def _interrupt_dpkg(bench, board, state):
    # It waits for ever at the next program that it starts in this state.
    program = "dpkg-deb" if state == "half-installed" else "py3compile"
    board.path("/run/slow").mkdir()
    board.path(f"/run/slow/{program}").write_text(
        f"#!/bin/sh\ngrep -qs {state} /var/lib/dpkg/updates/[0-9]* && touch /run/slow/waits && "
        f'sleep infinity\nexec /usr/bin/{program} "$@"\n'
    )
    board.path(f"/run/slow/{program}").chmod(0o755)
    words = ("apt-get", "-qq", "-oDPkg::Path=/run/slow:/usr/sbin:/usr/bin", "install", *PACKAGES)
    with subprocess.Popen(board.container_command(*words), stdin=subprocess.DEVNULL):
        try:
            wait_until(board.path("/run/slow/waits").exists, f"a package is {state}", 60)
        finally:
            bench.cut_power_and_prove_loss([board])
    journal = board.path("/var/lib/dpkg/updates")
    assert any(state in path.read_text() for path in journal.glob("[0-9]*"))


@contextmanager
def upgrade(site):
    site.laptop.run("echo '# the next release' >> raftpi/text.py")
    yield "make boards"
    text = (site.laptop.clone / "raftpi/text.py").read_text()
    assert site.read_all("/opt/raftpi/current/raftpi/text.py") == {text}


@contextmanager
def new_card(site):
    site.write_card(BOARDS[1])
    site.laptop.run(f"ssh-keygen -R {BOARDS[1].name}.local")
    yield APPLY


@contextmanager
def add_board(site):
    site.write_card(FOURTH)
    site.members.append(FOURTH)
    yield f"{APPLY} BOARDS='{' '.join(f'{board.name}.local' for board in site.members)}'"


@contextmanager
def remove_board(site):
    site.members.remove(FOURTH)
    yield f"make boards-remove raftpi_board={FOURTH.name}"
    assert not any(FOURTH.name in text for text in site.read_all("/etc/raftpi/trusted.toml"))
    assert FOURTH.run("systemctl", "list-units", "--no-legend", "--state=running", "raftpi*") == ""
    site.edit_inventory(rf"    {FOURTH.name}:\n(      .*\n)+", "")


@contextmanager
def new_keys(site):
    def trusted_keys():
        (text,) = site.read_all("/etc/raftpi/trusted.toml")
        return set(re.findall(r"public = .*", text))

    before = trusted_keys()
    yield "make boards-rotate-keys"
    assert len(trusted_keys()) == len(before)
    assert len(trusted_keys() - before) == 2 * len(site.members)


@contextmanager
def remove_key(site):
    put = f"{RAFTPI} put guest here --key {GUEST_KEY}"
    site.laptop.run(put)
    site.edit_inventory(r'.*"guest".*\n', "")
    yield APPLY
    assert not any("guest" in text for text in site.read_all("/etc/raftpi/trusted.toml"))
    site.laptop.run(put, fails=True)


@contextmanager
def drop_service(site):
    site.edit_inventory(re.escape(SERVICE), "")
    site.has_broker = False
    yield APPLY
    for board in site.members:
        assert board.run("find", "/etc", "-name", "*one-board*", "-o", "-name", "raftpi-*@*") == ""


@contextmanager
def add_service(site):
    for board in site.members:
        board.run("sh", "-ec", "dpkg --purge mosquitto; rm -rf /etc/mosquitto")
        board.sync()
    site.edit_inventory(r"\Z", SERVICE + "\n")
    site.has_broker = True
    yield "make boards"


@contextmanager
def restore(site):
    site.laptop.run(f"{RAFTPI} backup ~/keys.jsonl.gz; {RAFTPI} put later junk")
    saved = site.confirmed.read_text()
    yield RESTORE
    assert "later" not in site.stored_keys()
    if "this continues that restore" not in site.log():
        assert site.stored_keys().isdisjoint(site.confirmed_before_last_run - set(saved.split()))
    # From the first write that the new cluster has on, none may be missing.
    stored = site.stored_keys()
    later = site.confirmed.read_text().removeprefix(saved).split()
    kept = dropwhile(lambda key: key not in stored, later)
    site.confirmed.write_text(saved + "".join(f"{key}\n" for key in kept))


@contextmanager
def timing(site):
    site.edit_inventory("raftpi_timing: wired", "raftpi_timing: wifi")
    yield "make boards"
    assert {node["election_max_us"] for node in site.nodes(FIRST)} == {3_000_000}


@contextmanager
def recover(site):
    lost = site.members[1:]
    site.bench.cut_power_and_prove_loss(lost)
    site.members = [FIRST]
    yield f"make boards-recover raftpi_lost={','.join(board.name for board in lost)}"


@dataclass(frozen=True)
class Task:
    """`step_count`: how many of Ansible's tasks change something. `needs`: what comes before."""

    steps: Callable
    step_count: int
    needs: tuple[str, ...] = ("install",)
    makes_cluster: bool = False


TASKS = {
    "install": Task(install, 38, needs=(), makes_cluster=True),
    "upgrade": Task(upgrade, 20),
    "new_card": Task(new_card, 38),
    "add_board": Task(add_board, 38),
    "remove_board": Task(remove_board, 6, needs=("install", "add_board")),
    "new_keys": Task(new_keys, 30),
    "remove_key": Task(remove_key, 4),
    "drop_service": Task(drop_service, 3),
    "add_service": Task(add_service, 6, needs=("install", "drop_service")),
    "restore": Task(restore, 11, makes_cluster=True),
    "timing": Task(timing, 13),
    "recover": Task(recover, 3, makes_cluster=True),
}
