"""The manual's recipes for containers, with the real engines and under faults.

A second client of the lock stands for the other board. While it holds the lock, it looks for
processes of the containers.
"""

import re
from typing import NamedTuple

import pytest

from tests import ROOT
from tests.deployment.containers.machine import Machine
from tests.project.docs.blocks import blocks
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.root, pytest.mark.soak, pytest.mark.slow]

LIMIT_S = 120
PAGE = "examples/containers/README.md"
IMAGE = "docker.io/library/nginx:stable"
PROCESSES = "--full '^sh /workload'"
# It ignores SIGTERM, unless a test creates /polite in the container.
WORKLOAD = """\
trap 'if [ -e /polite ]; then sleep 1; echo cleanly > /polite; exit 0; fi' TERM
mkdir -p /www; echo hello > /www/index.html; httpd -h /www
while :; do sleep 1000 & wait; done
"""
IMPORT = f"""\
mkdir /image/bin; cp /usr/bin/busybox /image/bin; chroot /image /bin/busybox --install -s /bin
tar -C /image -cf /image.tar .
for engine in docker podman; do
    $engine import --change 'CMD ["sh", "/workload"]' /image.tar {IMAGE}
done
"""
# Each way to ask for restarts. Compose stops these containers one after the other.
COMPOSE_FILE = f"""\
services:
  web: {{image: "{IMAGE}", restart: unless-stopped, ports: ["8080:80"], depends_on: [app]}}
  app: {{image: "{IMAGE}", restart: always, depends_on: [db]}}
  db: {{image: "{IMAGE}", deploy: {{restart_policy: {{condition: any}}}}}}
"""
USUAL_UNIT = """\
[Unit]
Requires=docker.service
After=docker.service
[Service]
Type=oneshot
RemainAfterExit=yes
WorkingDirectory=/opt/stack
ExecStart=docker compose up --detach
ExecStop=docker compose down --timeout 0
"""
OTHER_BOARD = f"""\
while :; do
    if pgrep {PROCESSES}; then touch /run/other/saw-a-container; fi
    touch /run/other/holds
    sleep 0.1
done
"""


class Recipe(NamedTuple):
    name: str
    path: str
    text: str
    container_count: int
    stop_s: int


(QUADLET_TEXT,) = blocks(PAGE, "ini", "[Container]")
(COMPOSE_TEXT,) = blocks(PAGE, "ini", "docker compose")
(COMPOSE_STOP_S,) = re.findall(r"`stack: \{.*stop_s: (\d+)\}`", (ROOT / PAGE).read_text())
QUADLET = Recipe("web", "/etc/containers/systemd/web.container", QUADLET_TEXT, 1, stop_s=10)
COMPOSE = Recipe("stack", "/etc/systemd/system/stack.service", COMPOSE_TEXT, 3, int(COMPOSE_STOP_S))
ENABLED = QUADLET._replace(
    text=f"{QUADLET_TEXT}\n[Install]\nWantedBy=multi-user.target default.target\n"
)
USUAL = COMPOSE._replace(text=USUAL_UNIT)


def recipes(**named):
    return pytest.mark.parametrize("service", named.values(), ids=list(named), indirect=True)


both_recipes = recipes(quadlet=QUADLET, compose=COMPOSE)


class Service:
    """A recipe on the machine."""

    def __init__(self, machine, recipe):
        self.machine = machine
        self.recipe = recipe
        self.holder = f"raftpi-holder@{recipe.name}"

    def install(self):
        self.machine.write(
            "/entries.toml",
            f"[{self.recipe.name}]\nlocal_files = false\nstop_s = {self.recipe.stop_s}\n",
        )
        self.machine.run("raftpi one-board apply /entries.toml --until guards")
        self.machine.write("/opt/stack/compose.yaml", COMPOSE_FILE)
        self.machine.write(self.recipe.path, self.recipe.text)
        option = "--allow-unsafe" if self.recipe is USUAL else ""
        self.machine.run(f"systemctl daemon-reload; raftpi one-board apply {option}")
        self.wait_until_it_serves()

    def uninstall(self):
        self.machine.run("raftpi one-board remove; docker compose -p stack down --timeout 0")
        self.end_other_board()
        self.machine.run(f"rm {self.recipe.path}; systemctl daemon-reload")

    def warning(self):
        call = f"container_hazard('{self.recipe.name}.service')"
        return self.machine.run(
            f'python3 -c "from raftpi.one_board.install.containers import *; print({call})"'
        ).strip()

    def processes(self):
        return self.machine.run(f"pgrep {PROCESSES} || true").split()

    def wait_for(self, script):
        wait_until(lambda: self.machine.succeeds(script), script, LIMIT_S, poll_s=0.3)

    def wait_until_it_serves(self):
        self.wait_for(f"[ $(pgrep --count {PROCESSES}) = {self.recipe.container_count} ]")
        self.wait_for("timeout 2 busybox wget -qO- http://127.0.0.1:8080 | grep hello")

    def start_other_board(self):
        self.machine.run(
            "systemd-run --collect --unit=other --property=RuntimeDirectory=other "
            f"sh -c 'exec raftpi lock one-board/{self.recipe.name} sh /other-board "
            "2> /run/other/log'"
        )
        self.wait_for("grep 'waits for the lock' /run/other/log || test -e /run/other/holds")

    def end_other_board(self):
        self.machine.run("if systemctl is-active other; then systemctl stop other; fi")

    def runs_twice(self):
        """Wait until the other board holds the lock, and return whether it saw a container."""
        self.wait_for("test -e /run/other/holds")
        return self.machine.succeeds("test -e /run/other/saw-a-container") or bool(self.processes())

    def suffer(self, fault):
        """Check that the service moves after these shell commands, and can come back."""
        print(fault)
        self.start_other_board()
        self.machine.run(fault)
        assert not self.runs_twice()
        self.take_back()

    def take_back(self):
        self.machine.run(f"systemctl restart {self.holder}")
        assert not self.runs_twice()
        self.end_other_board()
        self.wait_until_it_serves()

    def cut_power_and_boot(self):
        """Come back as a board whose lock the other one has taken in the meantime."""
        self.machine.run(f"systemctl disable {self.holder}")
        self.machine.cut_power()
        self.machine.boot()
        self.start_other_board()
        self.machine.run(f"systemctl enable --now {self.holder}")


@pytest.fixture(scope="module")
def machine():
    machine = Machine()
    try:
        machine.write("/image/workload", WORKLOAD)
        machine.write("/other-board", OTHER_BOARD)
        machine.boot()
        machine.run(IMPORT)
        yield machine
    finally:
        machine.remove()


@pytest.fixture
def service(machine, request):
    service = Service(machine, request.param)
    try:
        service.install()
        yield service
    finally:
        print(machine.run("journalctl --lines=200 --output=short-precise"))
        service.uninstall()


@both_recipes
def test_the_containers_are_gone_before_the_next_board_begins(service):
    assert service.warning() == "None"
    name = service.recipe.name
    # The open file can still be read when the container is gone.
    service.suffer(
        f"file=/proc/$(pgrep --newest {PROCESSES})/root/polite; touch $file; exec 3< $file; "
        f"systemctl stop {name}; grep cleanly <&3"
    )
    service.suffer(f"systemctl stop {name}")
    service.suffer(f"systemctl kill --kill-whom=main --signal=KILL {service.holder}")
    service.suffer(f"systemctl kill --kill-whom=main --signal=STOP {service.holder}")
    service.suffer(f"kill -KILL {service.processes()[0]}")


@both_recipes
def test_no_container_returns_after_a_power_cut(service):
    service.cut_power_and_boot()
    assert not service.runs_twice()
    service.machine.run(f"systemctl restart docker; systemctl start {service.recipe.name}")
    service.take_back()


@recipes(usual=USUAL)
def test_the_usual_unit_runs_twice_after_a_power_cut_and_counts_as_unsafe(service):
    assert "after a power cut" in service.warning()
    service.cut_power_and_boot()
    assert service.runs_twice()


@recipes(compose=COMPOSE)
def test_compose_follows_a_stop_of_docker_and_ends_with_a_broken_file(service):
    service.machine.run("systemctl restart docker")
    service.wait_until_it_serves()
    service.suffer("systemctl stop docker")
    service.suffer(
        "cd /opt/stack; mv compose.yaml good; echo [ > compose.yaml; "
        "systemctl stop stack; mv good compose.yaml"
    )


@both_recipes
@pytest.mark.parametrize("command", ["apply /dev/null --drop", "remove"], ids=["drop", "remove"])
def test_a_dropped_entry_stays_off(service, command):
    service.machine.run(f"raftpi one-board {command}")
    assert service.processes() == []
    service.machine.cut_power()
    service.machine.boot()
    assert service.processes() == []


@recipes(enabled=ENABLED)
def test_a_dropped_quadlet_with_an_install_section_stays_off(service):
    machine = service.machine
    assert "multi-user.target" in machine.run("systemctl show --property=WantedBy web")
    machine.run("raftpi one-board apply /dev/null --drop")
    machine.cut_power()
    machine.boot()
    shown = machine.run("systemctl show --property=WantedBy,ActiveState,Job web")
    assert sorted(shown.split()) == ["ActiveState=inactive", "Job=", "WantedBy="]
    machine.run("raftpi one-board apply /entries.toml")
    service.wait_until_it_serves()
