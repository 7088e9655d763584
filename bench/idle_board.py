"""Measure the processor time of an idle board: `python -m bench.idle_board OTHER_TREE`.

Three boards of this source tree and three of the other one run at the same time, as plain
processes: the daemon, the gateway, the LED service with simulated pins, and the notifier. Each
figure is the mean of the three boards, as the median of several windows.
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
from collections.abc import Mapping
from contextlib import ExitStack, closing, suppress
from http.client import HTTPConnection
from pathlib import Path

from bench.load.connection import TIMEOUT_S
from bench.processes import processor_s
from bench.systems.cluster import NODES, OWN_TREE, Settings
from bench.systems.raftpi import Raftpi
from raftpi.notify.schedule import PERIOD_S
from raftpi.web.tokens import ADMIN, add_token

HOUR_S = 3600
# The time after the last request until a board counts as idle.
REST_S = 5.0
# Seconds of processor time by unit.
Cost = dict[str, float]


class Boards(Raftpi):
    """Three boards, whose units have the arguments and the environment of the files in systemd/."""

    def __init__(self, directory: Path, timing: str, tree: Path) -> None:
        super().__init__(directory, 0, Settings(timing=timing), tree)
        self._services: dict[str, list[subprocess.Popen[bytes]]] = {"gateway": [], "LED": []}
        self._systemd = self._stack.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        self._systemd.bind(str(directory / "systemd"))

    def start(self, node: int) -> None:
        self._spawn(node, *self._command("raftpi", node))

    def start_services(self) -> None:
        """Start the other units, and use each gateway once, so that it has all its connections."""
        for node in NODES:
            for name, unit in (("gateway", "raftpi-web"), ("LED", "raftpi-led")):
                words, env = self._command(unit, node)
                process = subprocess.Popen(words, cwd=self.directory, env=env)
                self._stack.enter_context(process)
                self._stack.callback(process.kill)
                self._services[name].append(process)
        self.notifier_s(NODES[0])  # the first run also compares the replicas
        for node in NODES:
            end_s = time.monotonic() + TIMEOUT_S
            while not self._answers(node):
                if time.monotonic() > end_s:
                    raise TimeoutError(f"the gateway of node {node} does not answer")
                self.read_notifications()
                time.sleep(0.2)

    def read_notifications(self) -> None:
        """Discard what the units have told systemd. They may wait while its queue is full."""
        with suppress(BlockingIOError):
            while self._systemd.recv(4096, socket.MSG_DONTWAIT):
                pass

    def used_s(self) -> Cost:
        """Return the processor time so far of the units that always run."""
        units = {"daemon": list(self._processes.values()), **self._services}
        if any(one.poll() is not None for processes in units.values() for one in processes):
            raise RuntimeError("a unit has ended")
        return {
            name: statistics.mean(processor_s(one.pid) for one in processes)
            for name, processes in units.items()
        }

    def notifier_s(self, node: int) -> float:
        """Run the notifier once, and return its processor time."""
        words, env = self._command("raftpi-notify", node)
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        subprocess.run(words, cwd=self.directory, env=env, check=True)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime

    def _answers(self, node: int) -> bool:
        connection = HTTPConnection(*self._web_address(node), timeout=TIMEOUT_S)
        with suppress(ConnectionError), closing(connection):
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


def measure(trees: list[Path], timing: str, window_count: int, window_s: float) -> list[Cost]:
    """Return what a board of each tree uses per hour."""
    with ExitStack() as stack:
        clusters = []
        for tree in trees:
            directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
            clusters.append(stack.enter_context(Boards(directory, timing, tree)))
            clusters[-1].start_services()
        rest(clusters, REST_S)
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
    arguments = parser.parse_args()
    trees = [arguments.other.resolve(), OWN_TREE]
    print("| timing | unit | other tree, s per hour | this tree | ratio |\n|---|---|---|---|---|")
    for timing in arguments.timings:
        other, own = measure(trees, timing, arguments.windows, arguments.seconds)
        for name, own_s in own.items():
            figures = f"{other[name]:.1f} | {own_s:.1f} | {own_s / other[name]:.2f}"
            print(f"| {timing} | {name} | {figures} |", flush=True)


if __name__ == "__main__":
    main()
