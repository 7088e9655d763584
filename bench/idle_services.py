"""What a whole idle board with four entries takes: daemon, gateway, LED service, holders (root).

    python -m bench.idle_services [OTHER_TREE] [--etcd]

The boards are those of bench/systemd_boards.py, and the LEDs have simulated pins. The boards of
another source tree run at the same time, and so does etcd, with equal timeouts and links. This also
needs the packages mosquitto and mosquitto-clients.
"""

import argparse
import shutil
import statistics
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from bench import processes
from bench.systemd_boards import LINKS, PATH, Boards, Machine
from bench.systems.cluster import NODES, OWN_TREE, Settings
from bench.systems.etcd import Etcd
from bench.wifi import address
from raftpi.web.tokens import ADMIN, add_token

SERVICES = ["heater", "mosquitto", "name-server"]
CHECK = "mosquitto_pub -u check -P choose-a-third -t check -n"
FILES = {
    "entries.toml": f"""
        heater = {{local_files = false}}
        mosquitto = {{local_files = false, address = "{address(50)}", check = "{CHECK}"}}
        photo-backup = {{calendar = "03:00"}}
        name-server = {{unit = false, address = "{address(53)}"}}
        """,
    "systemd/system/heater.service": "[Service]\nExecStart=sleep infinity\n",
    "systemd/system/photo-backup.service": "[Service]\nType=oneshot\nExecStart=true\n",
    "mosquitto/mosquitto.conf": (
        "persistence false\nlistener 1883\npassword_file /etc/mosquitto/users.hashed\n"
    ),
    "systemd/system/mosquitto.service.d/settings.conf": """[Service]
ExecStartPre=mosquitto_passwd -c -b /etc/mosquitto/users.hashed check choose-a-third
ExecStartPre=chown mosquitto: /etc/mosquitto/users.hashed
""",
}
# The lines of these files in systemd/ that change processor time or memory.
UNIT_FILES = {
    "systemd/system/raftpi-web.service": """[Service]
Type=notify
ExecStart=/usr/local/bin/raftpi web --config /etc/raftpi/raftpi.toml
Environment=MALLOC_ARENA_MAX=1
""",
    "systemd/system/raftpi-led.service": f"""[Service]
Type=notify
ExecStart={sys.executable} -P -m raftpi.led --config /etc/raftpi/raftpi.toml
Environment=PYTHONPATH=/usr/local/lib GPIOZERO_PIN_FACTORY=mock LG_WD=/run
WatchdogSec=10s
""",
}
PARTS = {
    "daemon": ["raftpi"],
    "gateway": ["raftpi-web"],
    "LED": ["raftpi-led"],
    "holders": [f"raftpi-holder@{name}" for name in SERVICES],
}
ALL = "all"
HOLDER = 1
STANDBY = 2
ROLES = {HOLDER: "holds all", STANDBY: "standby"}
HOUR_S = 3600
# The time after the last request until a board counts as idle, and has closed unused connections.
REST_S = 90.0
# A check runs only for a moment, so the median of several samples leaves its memory out.
SAMPLE_COUNT = 5


class Reading(NamedTuple):
    """The counts since the start, and the memory now. Only a whole board has packets."""

    processor_s: float
    wake_up_count: int
    packet_count: int
    memory_mb: float


class Cost(NamedTuple):
    """`memory_mb` is the proportional set size (PSS), in MB of 10^6 bytes."""

    processor_s_per_hour: float
    wake_ups_per_s: float
    packets_per_s: float
    memory_mb: float


class WholeBoards(Boards):
    """Boards that also run the gateway and the LED service."""

    def __init__(self, stack: ExitStack, tree: Path, timing: str) -> None:
        super().__init__(stack, tree, timing, FILES | UNIT_FILES)
        for machine in self.machines.values():
            machine.run("systemctl", "start", *PARTS["gateway"], *PARTS["LED"])

    def read(self, board: int) -> dict[str, Reading]:
        """Return the readings of each part of a board, and of `ALL`."""
        machine = self.machines[board]
        parts = {
            part: total([read_unit(machine, unit) for unit in units])
            for part, units in PARTS.items()
        }
        packet_count = processes.packet_count(machine.pid)
        return parts | {ALL: total(list(parts.values()))._replace(packet_count=packet_count)}

    def _config(self, node_id: int) -> str:
        web = '[web]\nlisten = "127.0.0.1:8000"\ntokens = "/etc/raftpi/web-tokens.toml"\n'
        return super()._config(node_id) + web

    def _install(self, board: int, tree: Path, files: Mapping[str, str]) -> Machine:
        add_token(self.home(board) / "web-tokens.toml", "bench", ADMIN)
        return super()._install(board, tree, files)


class EtcdBoards:
    """Three members of etcd, with the timeouts and links of a timing."""

    def __init__(self, stack: ExitStack, timing: str) -> None:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        settings = Settings(timing=timing, has_network=True)
        self._cluster = stack.enter_context(Etcd(directory, 0, settings))
        for node in NODES:
            self._cluster.network.set_link(node, LINKS[timing])
        self._nodes: dict[int, int] = {}

    def match(self, leader: int) -> None:
        """Let etcd's leader stand for this board, and a follower for the other one."""
        cluster = self._cluster
        cluster.settle()
        self._nodes = dict.fromkeys(ROLES, cluster.followers[0]) | {leader: cluster.leader}

    def read(self, board: int) -> dict[str, Reading]:
        """Return the reading of a member. It is the daemon, and also all that its board runs."""
        pid = self._cluster.pids[self._nodes[board]]
        daemon = Reading(
            processes.processor_s(pid),
            processes.wake_up_count(pid),
            0,
            processes.proportional_mb(pid),
        )
        return {"daemon": daemon, ALL: daemon._replace(packet_count=processes.packet_count(pid))}


System = WholeBoards | EtcdBoards


def read_unit(machine: Machine, unit: str) -> Reading:
    """Children count for processor time and memory. Raises OSError if the unit has ended."""
    group = machine.path(f"/sys/fs/cgroup/system.slice/{unit}.service")
    used = dict(line.split() for line in (group / "cpu.stat").read_text().splitlines())
    pids = [int(pid) for pid in (group / "cgroup.procs").read_text().split()]
    [main] = [pid for pid in pids if processes.parent_of(pid) == machine.pid]
    memory_mb = sum(map(processes.proportional_mb, pids))
    return Reading(int(used["usage_usec"]) / 1e6, processes.wake_up_count(main), 0, memory_mb)


def total(readings: Sequence[Reading]) -> Reading:
    return Reading(*map(sum, zip(*readings, strict=True)))


def cost_of(samples: Sequence[Reading], duration_s: float) -> Cost:
    """Return the cost between the first and the last sample."""
    first, last = samples[0], samples[-1]
    return Cost(
        (last.processor_s - first.processor_s) / duration_s * HOUR_S,
        (last.wake_up_count - first.wake_up_count) / duration_s,
        (last.packet_count - first.packet_count) / duration_s,
        statistics.median(sample.memory_mb for sample in samples),
    )


def costs(systems: Sequence[System], duration_s: float) -> dict[tuple[int, str], list[Cost | None]]:
    """Wait, and return by board and part what each system has taken, or None if it lacks that."""
    samples = []
    times_s = []
    for number in range(SAMPLE_COUNT):
        if number:
            time.sleep(duration_s / (SAMPLE_COUNT - 1))
        times_s.append(time.monotonic())
        samples.append({(one, board): one.read(board) for board in ROLES for one in systems})

    def cost(system: System, board: int, part: str) -> Cost | None:
        if part not in samples[0][system, board]:
            return None
        return cost_of([one[system, board][part] for one in samples], times_s[-1] - times_s[0])

    return {
        (board, part): [cost(system, board, part) for system in systems]
        for board in ROLES
        for part in (*PARTS, ALL)
    }


def cell(own: float, other: float | None = None) -> str:
    """Return a figure, and its ratio to that of another system if there is one."""
    if not own:
        return ""
    if not other:
        return f"{own:.1f}"
    return f"{own:.1f} ÷ {other:.1f} = {own / other:.2f}"


def rows(found: Sequence[Cost | None], others: Sequence[str]) -> list[list[str]]:
    """Return the cells of this tree beside each other system that has the part, or else alone."""
    own, *other_costs = found
    beside = [
        [name, *map(cell, own, other)]
        for name, other in zip(others, other_costs, strict=True)
        if other is not None
    ]
    return beside or [["", *map(cell, own)]]


def measure(timing: str, options: argparse.Namespace) -> None:
    """Print the rows of a timing."""
    with ExitStack() as stack:
        others: dict[str, System] = {}
        own = WholeBoards(stack, OWN_TREE, timing)
        if options.other is not None:
            others["other tree"] = WholeBoards(stack, options.other.resolve(), timing)
        if options.etcd:
            others["etcd"] = EtcdBoards(stack, timing)
        systems = [own, *others.values()]
        for leader in options.leaders:
            for system in systems:
                if isinstance(system, WholeBoards):
                    system.gather(SERVICES, HOLDER, leader)
                else:
                    system.match(leader)
            time.sleep(REST_S)
            for (board, part), found in costs(systems, options.seconds).items():
                node = "leader" if board == leader else "follower"
                for cells in rows(found, list(others)):
                    print(f"| {' | '.join([timing, ROLES[board], node, part, *cells])} |")
            sys.stdout.flush()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("other", type=Path, nargs="?", help="the source tree of another release")
    add("--etcd", action="store_true", help="compare with etcd too")
    add("--timings", nargs="+", choices=LINKS, default=["wifi", "wired"])
    add("--leaders", nargs="+", type=int, choices=ROLES, default=list(ROLES), help="1 holds all")
    add("--seconds", type=float, default=90, help="the time for each timing and leader")
    options = parser.parse_args()
    if not all(shutil.which(name, path=PATH) for name in ("mosquitto", "mosquitto_pub")):
        sys.exit("The broker is missing. Run: apt-get install mosquitto mosquitto-clients")
    figures = ["processor, s per hour", "wake-ups per s", "packets per s", "memory, MB"]
    titles = ["timing", "board", "node", "part", "beside", *figures]
    print(f"| {' | '.join(titles)} |")
    print("|---" * len(titles) + "|")
    for timing in options.timings:
        measure(timing, options)


if __name__ == "__main__":
    main()
