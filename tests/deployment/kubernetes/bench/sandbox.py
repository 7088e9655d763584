"""A place for containers with its own namespaces and control groups, and no route out.

Its /run, /var/lib and /var/log are its own. All other files are those of the machine.
"""

import fcntl
import json
import os
import select
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from raftpi.system.process_control import open_process, send_signal
from tests.deployment.boards.bench import shell
from tests.deployment.boards.bench.shell import CommandFailed
from tests.deployment.kubernetes.bench import cgroups, keeper, tools

PROJECT = Path(__file__).parents[4]
# The address of the Kubernetes node and its name server.
ADDRESS = "10.244.0.1"
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
DEBIAN_PROGRAMS = ("catatonit", "containerd", "runc", "podman", "ip", "iptables", "conntrack")
# Without CAP_SYS_RESOURCE, podman's own limits are too high. There is no systemd.
CONTAINERS_CONF = """\
[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
[network]
network_backend = "netavark"
network_config_dir = "/var/lib/containers/networks"
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
lock_type = "file"
"""


class UnsupportedMachine(CommandFailed):
    """The kernel does not offer what a sandbox needs, and no package can change that."""


def check_machine() -> None:
    """Raise CommandFailed with the reason if this machine cannot run a sandbox."""
    if os.geteuid() != 0:
        raise CommandFailed("Containers and Kubernetes need root. Run this with sudo.")
    if not cgroups.is_v1():
        raise UnsupportedMachine(
            "Containers and Kubernetes did not run: their sandbox needs cgroup v1, and this "
            "machine has only v2."
        )
    for program in DEBIAN_PROGRAMS:
        if not shutil.which(program, path=PATH):
            raise CommandFailed(f"{program} is missing: `make images` installs it")


class Sandbox:
    """The sandbox whose files are in `directory`. Several can run at the same time."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory.absolute()

    def up(self, *, outlive: bool = False) -> None:
        """Start it in a new directory. It ends with this process, unless it is to `outlive` it.

        Raises CommandFailed.
        """
        check_machine()
        tools.ensure()
        if self.directory.exists():
            raise CommandFailed(f"{self.directory} exists: use `down`, or another directory")
        owner = [] if outlive else [str(os.getpid())]
        words = [sys.executable, "-m", keeper.__name__, self.directory, ADDRESS, *owner]
        with tempfile.TemporaryFile("w+") as errors:
            with subprocess.Popen(
                ["setsid", "--fork", *words],
                cwd=PROJECT,
                env={**os.environ, "PATH": PATH},
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=errors,
            ) as started:
                sealed = started.stdout.readline()
            if not sealed:
                errors.seek(0)
                raise CommandFailed(f"This machine cannot run the sandbox:\n{errors.read()}")
        (self.directory / "containers.conf").write_text(CONTAINERS_CONF)

    def down(self) -> None:
        """End all its processes and delete its directory. Any other directory stays."""
        record = self._record()
        if record is not None:
            process = open_process(record["keeper"])
            send_signal(process, signal.SIGTERM)
            select.select([process], [], [])
            os.close(process)
        if (self.directory / keeper.RECORD).exists():  # The machine was switched off meanwhile.
            shutil.rmtree(self.directory)

    def command(self, *words: str | Path) -> list[str]:
        """Return the command line that runs `words` inside. They may begin with NAME=VALUE."""
        record = self._record()
        if record is None:
            raise CommandFailed(f"no sandbox runs in {self.directory}: `up` starts one")
        enter = ["nsenter", f"--target={record['first']}", *keeper.NAMESPACES]
        environment = [
            f"PATH={tools.directory()}:{PATH}",
            "LANG=C.UTF-8",
            f"HOME={self.directory}",
            f"TMPDIR={self.directory}/tmp",
            f"CONTAINERS_CONF={self.directory}/containers.conf",
        ]
        inside = ["env", "-i", f"--chdir={Path.cwd()}", *environment, *map(str, words)]
        return [*cgroups.joined(record["groups"]), *enter, *inside]

    def attempt(
        self, *words: str | Path, timeout_s: float = 120, input_text: str = ""
    ) -> subprocess.CompletedProcess[str]:
        """Run a program that may fail. Raises CommandFailed only if it does not end."""
        try:
            return shell.attempt(self.command(*words), timeout_s=timeout_s, input_text=input_text)
        except CommandFailed as problem:
            if not isinstance(problem.__cause__, subprocess.TimeoutExpired):
                raise
            raise CommandFailed(f"`{_text(words)}` did not end within {timeout_s:g} s") from None

    def run(self, *words: str | Path, timeout_s: float = 120, input_text: str = "") -> str:
        """Run a program and return its standard output. Raises CommandFailed."""
        done = self.attempt(*words, timeout_s=timeout_s, input_text=input_text)
        if done.returncode != 0:
            output = (done.stdout + done.stderr).strip()[-4000:]
            raise CommandFailed(f"`{_text(words)}` ended with {done.returncode}:\n{output}")
        return done.stdout

    def start(self, *words: str | Path) -> Path:
        """Start a server that runs until the sandbox ends. Return the file with its output."""
        log = self.directory / "log" / f"{Path(words[0]).name}.log"
        with log.open("a") as out:
            line = self.command("setsid", "--fork", *words)
            subprocess.run(line, stdin=subprocess.DEVNULL, stdout=out, stderr=out, check=True)
        return log

    def _record(self) -> dict | None:
        try:
            with (self.directory / keeper.RECORD).open() as record:
                try:
                    fcntl.flock(record, fcntl.LOCK_SH | fcntl.LOCK_NB)
                except BlockingIOError:
                    return json.load(record)
        except FileNotFoundError:
            pass
        return None


def _text(words: tuple[str | Path, ...]) -> str:
    return " ".join(map(str, words))
