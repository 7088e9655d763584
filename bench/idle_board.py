"""Measure the processor time of an idle board: `python -m bench.idle_board OTHER_TREE`.

Three boards of this source tree and three of the other one run at the same time, as plain
processes: the daemon, the gateway, the LED service with simulated pins, and the notifier. Each
figure is the mean of the three boards, as the median of several windows.

The boards are measured after their start, after each has lost its link for some seconds, and after
restarts. That needs root, for the simulated network. `--loopback` measures only after the start.
"""

import argparse
import os
import re
import resource
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Generator, Mapping
from contextlib import ExitStack, closing, nullcontext, suppress
from dataclasses import replace
from http.client import HTTPConnection
from pathlib import Path

from bench.load.connection import TIMEOUT_S
from bench.processes import processor_s
from bench.systems.cluster import NODES, OWN_TREE, Settings
from bench.systems.raftpi import Raftpi
from bench.wifi import CABLE
from raftpi.notify.schedule import PERIOD_S
from raftpi.transport.sockets import CLIENT_TIMEOUT_MS
from raftpi.web.tokens import ADMIN, add_token

HOUR_S = 3600
# The time after the last request until a board counts as idle.
REST_S = 5.0
# A subscriber gives up its connection in this time, and the node keeps its end for longer.
DROP_S = 4.0
# As when Wi-Fi drops, the frames are lost while the board still has its carrier.
SILENT_LINK = replace(CABLE, loss=1)
# The units beside the daemon that always run.
SERVICES = {"gateway": "raftpi-web", "LED": "raftpi-led"}
# Seconds of processor time by unit.
Cost = dict[str, float]


class Boards(Raftpi):
    """Three boards, whose units have the arguments and the environment of the files in systemd/."""

    def __init__(self, directory: Path, settings: Settings, tree: Path) -> None:
        super().__init__(directory, 0, settings, tree)
        self._services: dict[str, dict[int, subprocess.Popen[bytes]]] = {
            name: {} for name in SERVICES
        }
        self._systemd = self._stack.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        self._systemd.bind(str(directory / "systemd"))

    def start(self, node: int) -> None:
        self._spawn(node, *self._command("raftpi", node))

    def start_services(self) -> None:
        """Start the other units, and use each gateway once, so that it has all its connections."""
        for node in NODES:
            self._spawn_services(node)
        self.notifier_s(NODES[0])  # the first run also compares the replicas
        for node in NODES:
            self._wait_for_gateway(node)

    def restart_services(self, node: int) -> None:
        """Kill the gateway and the LED service of a board, and start them again."""
        for processes in self._services.values():
            processes[node].kill()
            processes[node].wait()
        self._spawn_services(node)
        self._wait_for_gateway(node)

    def read_notifications(self) -> None:
        """Discard what the units have told systemd. They may wait while its queue is full."""
        with suppress(BlockingIOError):
            while self._systemd.recv(4096, socket.MSG_DONTWAIT):
                pass

    def used_s(self) -> Cost:
        """Return the processor time so far of the units that always run."""
        units = {"daemon": self._processes, **self._services}
        if any(one.poll() is not None for unit in units.values() for one in unit.values()):
            raise RuntimeError("a unit has ended")
        return {
            name: statistics.mean(processor_s(one.pid) for one in processes.values())
            for name, processes in units.items()
        }

    def notifier_s(self, node: int) -> float:
        """Run the notifier once, and return its processor time."""
        words, env = self._command("raftpi-notify", node)
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        subprocess.run([*self._prefix(node), *words], cwd=self.directory, env=env, check=True)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime

    def _spawn_services(self, node: int) -> None:
        for name, unit in SERVICES.items():
            words, env = self._command(unit, node)
            process = subprocess.Popen([*self._prefix(node), *words], cwd=self.directory, env=env)
            self._stack.enter_context(process)
            self._stack.callback(process.kill)
            self._services[name][node] = process

    def _prefix(self, node: int) -> list[str]:
        return self.network.prefix(node) if self.settings.has_network else []

    def _wait_for_gateway(self, node: int) -> None:
        end_s = time.monotonic() + TIMEOUT_S
        while not self._answers(node):
            if time.monotonic() > end_s:
                raise TimeoutError(f"the gateway of node {node} does not answer")
            self.read_notifications()
            time.sleep(0.2)

    def _answers(self, node: int) -> bool:
        on_board = self.network.inside(node) if self.settings.has_network else nullcontext()
        connection = HTTPConnection(*self._web_address(node), timeout=TIMEOUT_S)
        with on_board, suppress(ConnectionError), closing(connection):
            connection.request("GET", "/healthz/cluster")
            return bool(connection.getresponse().read())
        return False

    def _web_address(self, node: int) -> tuple[str, int]:
        return f"127.0.1.{node}", self._base_port

    def _command(self, unit: str, node: int) -> tuple[list[str], Mapping[str, str]]:
        text = (self._tree / "systemd" / f"{unit}.service").read_text()
        [start] = re.findall(r"(?m)^ExecStart=(.*) --config", text)
        words = start.replace("/bin/raftpi", "/bin/python3 -m raftpi").split()[1:]
        settings = " ".join(re.findall(r"(?m)^Environment=(.*)", text)).split()
        env = os.environ | dict(one.split("=", 1) for one in settings)
        for seconds in re.findall(r"(?m)^WatchdogSec=(\d+)s", text):
            env["WATCHDOG_USEC"] = f"{seconds}000000"
        env |= {
            "PYTHONPATH": str(self._tree),
            "NOTIFY_SOCKET": self._systemd.getsockname(),
            "GPIOZERO_PIN_FACTORY": "mock",
            # A board has compiled files, and a source tree may lack them.
            "PYTHONPYCACHEPREFIX": str(self.directory / "compiled"),
            "PYTHONDONTWRITEBYTECODE": "",
            "LG_WD": str(self.directory),
        }
        return [sys.executable, *words, "--config", str(self._config(node))], env

    def _prepare(self) -> None:
        super()._prepare()
        tokens = self.directory / "web-tokens.toml"
        add_token(tokens, "bench", ADMIN)
        for node in NODES:
            path = self._config(node)
            for name in ("client.key", "trusted.toml"):
                shutil.copy(self.directory / name, path.parent)
            host, port = self._web_address(node)
            web = f'[web]\nlisten = "{host}:{port}"\ntokens = "{tokens}"\n'
            path.write_text(path.read_text() + web)


def rest(clusters: list[Boards], duration_s: float) -> list[Cost]:
    """Wait, and return what a board of each cluster has used meanwhile, per hour."""
    began_s, before = time.monotonic(), [one.used_s() for one in clusters]
    while (passed_s := time.monotonic() - began_s) < duration_s:
        time.sleep(0.5)
        for one in clusters:
            one.read_notifications()
    return [
        {name: (used_s - first[name]) * HOUR_S / passed_s for name, used_s in one.used_s().items()}
        for one, first in zip(clusters, before, strict=True)
    ]


def start_services(clusters: list[Boards]) -> None:
    """Start the units beside the daemons."""
    for boards in clusters:
        boards.start_services()


def drop_links(clusters: list[Boards]) -> None:
    """Take the link of each board away in turn, and wait until the dead connections have ended."""
    for node in NODES:
        for boards in clusters:
            boards.network.set_link(node, SILENT_LINK)
        rest(clusters, DROP_S)
        for boards in clusters:
            boards.network.set_link(node, CABLE)
        rest(clusters, CLIENT_TIMEOUT_MS / 1000)


def restart_units(clusters: list[Boards]) -> None:
    """Restart each daemon in turn, and the services of one board. The others have to reconnect."""
    for boards in clusters:
        for node in NODES:
            boards.kill(node)
            boards.start(node)
            boards.settle()
            rest(clusters, 1)
        boards.restart_services(NODES[0])


# What happens before each measurement. Restarts come last, because they would hide what drops left.
Phases = Mapping[str, Callable[[list[Boards]], None]]
LOOPBACK_PHASES: Phases = {"start": start_services}
ALL_PHASES: Phases = {**LOOPBACK_PHASES, "drops": drop_links, "restarts": restart_units}


def run_phases(
    trees: list[Path], settings: Settings
) -> Generator[tuple[str, list[Boards]], None, None]:
    """Run the boards of each tree. Yield them after each phase, when they are idle again."""
    phases = ALL_PHASES if settings.has_network else LOOPBACK_PHASES
    with ExitStack() as stack:
        clusters = []
        for tree in trees:
            directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
            clusters.append(stack.enter_context(Boards(directory, settings, tree)))
        for name, phase in phases.items():
            phase(clusters)
            for boards in clusters:
                boards.settle()
            rest(clusters, REST_S)
            yield name, clusters


def measure(clusters: list[Boards], window_count: int, window_s: float) -> list[Cost]:
    """Return what a board of each cluster uses per hour."""
    windows = [rest(clusters, window_s) for _ in range(window_count)]
    runs_s = [[one.notifier_s(node) for one in clusters] for node in NODES]
    costs = []
    for at, first in enumerate(windows[0]):
        cost = {name: statistics.median(one[at][name] for one in windows) for name in first}
        cost["notifier"] = statistics.median(one[at] for one in runs_s) * HOUR_S / PERIOD_S
        costs.append(cost | {"all": sum(cost.values())})
    return costs


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("other", type=Path, help="the source tree of another release")
    parser.add_argument("--timings", nargs="+", default=["wifi", "wired"])
    parser.add_argument("--windows", type=int, default=5, help="the number of windows")
    parser.add_argument("--seconds", type=float, default=10, help="the length of a window")
    parser.add_argument("--loopback", action="store_true", help="no drops, restarts or root")
    arguments = parser.parse_args()
    trees = [arguments.other.resolve(), OWN_TREE]
    print("| timing | after | unit | other tree, s per hour | this tree | ratio |")
    print("|---|---|---|---|---|---|")
    for timing in arguments.timings:
        settings = Settings(timing=timing, has_network=not arguments.loopback)
        with closing(run_phases(trees, settings)) as phases:
            for phase, clusters in phases:
                other, own = measure(clusters, arguments.windows, arguments.seconds)
                for name, own_s in own.items():
                    figures = f"{other[name]:.1f} | {own_s:.1f} | {own_s / other[name]:.2f}"
                    print(f"| {timing} | {phase} | {name} | {figures} |", flush=True)


if __name__ == "__main__":
    main()
