"""Three boards with a real systemd, on the network of bench/wifi.py (root).

Each board is this machine's /usr in a container of systemd-nspawn, with a nearly empty /etc. Its
entries are installed by `raftpi one-board apply`, so they have their real holders and fences.
This needs the packages systemd-container and dbus.
"""

import compileall
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import uuid
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from pathlib import Path

from bench.wifi import CABLE, WIFI, Network, address
from tests.integration.cluster.guarded import GuardedCluster
from tests.support.waiting import wait_until

BOARDS = (1, 2, 3)
LINKS = {"wired": CABLE, "wifi": WIFI}
LIMIT_S = 180
POLL_S = 0.25
PATH = "/usr/local/bin:/usr/sbin:/usr/bin"
USERS = {"root": 0, "mosquitto": 97, "raftpi": 98, "messagebus": 99, "nobody": 65534}
COMMAND = f"""#!{sys.executable}
import sys
sys.path.insert(0, "/usr/local/lib")
from raftpi.cli.main import main
sys.exit(main())
"""
# The lines of systemd/raftpi.service that change the daemon's processor time or memory.
DAEMON = """[Service]
Type=notify
ExecStart=/usr/local/bin/raftpi node --config /etc/raftpi/raftpi.toml
Environment=MALLOC_ARENA_MAX=1 MALLOC_TRIM_THRESHOLD_=131072
WatchdogSec=8s
Restart=always
RuntimeDirectory=raftpi
"""


class Machine:
    """A container with the files in `root`. `words` are more arguments of systemd-nspawn."""

    def __init__(self, root: Path, prefix: list[str], words: list[str]) -> None:
        name = f"raftpi-nspawn-{uuid.uuid4().hex[:12]}"
        self._groups = [mount / name for mount in _cgroup_mounts()]
        self._console = root.with_suffix(".console")
        self._command = [
            *prefix,
            *("env", "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1", "systemd-nspawn", "--quiet"),
            *(f"--directory={root}", f"--machine={name}", "--capability=CAP_NET_ADMIN"),
            *("--register=no", "--keep-unit", "--resolv-conf=off", "--link-journal=no"),
            *(f"--bind-ro={path}" for path in {"/usr", sys.prefix, sys.base_prefix}),
            *words,
            *("--console=read-only", "--boot", "systemd.unit=dbus.service"),
            "systemd.mask=systemd-tmpfiles-setup.service",
        ]
        self._nspawn: subprocess.Popen[bytes] | None = None
        self._init: int | None = None

    @property
    def pid(self) -> int:
        """The process id that the systemd of the running container has outside of it."""
        assert self._init is not None
        return self._init

    def switch_on(self) -> None:
        """Boot, and wait until systemd answers."""
        script = ""
        for group in self._groups:
            group.mkdir()
            script += f"echo $$ > {group}/cgroup.procs; "
        with self._console.open("wb") as console:
            self._nspawn = subprocess.Popen(
                ["sh", "-ec", script + 'exec "$@"', "sh", *self._command],
                stdin=subprocess.DEVNULL,
                stdout=console,
                stderr=console,
            )
        wait_until(self._has_booted, "the container boots", LIMIT_S, POLL_S)

    def switch_off(self) -> None:
        """Kill all processes at once."""
        if self._nspawn is not None:
            if self._init is None:
                self._nspawn.kill()
            else:
                os.kill(self._init, signal.SIGKILL)
            self._nspawn.wait()
        self._nspawn = None
        self._init = None
        wait_until(self._remove_groups, "the container's processes end", LIMIT_S, POLL_S)

    def run(self, *words: str, check: bool = True) -> str:
        """Run a command as root, and return its output. Raises RuntimeError."""
        inside = ["nsenter", f"--target={self._init}", "--all", "env", "-i", f"PATH={PATH}"]
        done = subprocess.run([*inside, *words], capture_output=True, text=True, check=False)
        if check and done.returncode:
            raise RuntimeError(f"{' '.join(words)}: {done.stderr}")
        return done.stdout

    def path(self, inside: str) -> Path:
        """Return a file of the running container."""
        return Path(f"/proc/{self._init}/root{inside}")

    def has_address(self, text: str) -> bool:
        """Return whether an interface of the running container has this address."""
        return f" {text}\n" in Path(f"/proc/{self._init}/net/fib_trie").read_text()

    def _has_booted(self) -> bool:
        if self._nspawn is None or self._nspawn.poll() is not None:
            raise RuntimeError(f"systemd-nspawn has ended: {self._console.read_text()}")
        words = ["pgrep", "--parent", str(self._nspawn.pid), "--exact", "systemd"]
        found = subprocess.run(words, capture_output=True, check=False).stdout
        if not found:
            return False
        self._init = int(found)
        return self.run("systemctl", "is-active", "dbus", check=False) == "active\n"

    def _remove_groups(self) -> bool:
        for group in self._groups:
            for directory, _, _ in os.walk(group, topdown=False):
                with suppress(OSError):  # it still has a process
                    Path(directory).rmdir()
        return not any(group.exists() for group in self._groups)


class Boards(GuardedCluster):
    """Three running boards with the code of the source tree `tree`, until `stack` is closed.

    `files` are the texts of more files of each board, by their paths below /etc. One of them is
    entries.toml.
    """

    def __init__(self, stack: ExitStack, tree: Path, timing: str, files: Mapping[str, str]) -> None:
        self.timing = timing
        self.network = stack.enter_context(Network(dict.fromkeys(BOARDS, LINKS[timing])))
        super().__init__(Path(stack.enter_context(tempfile.TemporaryDirectory())))
        compileall.compile_dir(tree / "raftpi", quiet=1)
        self.machines = {board: self._install(board, tree, files) for board in BOARDS}
        for machine in self.machines.values():
            stack.callback(machine.switch_off)
        for board in BOARDS:
            self.switch_on(board)
        for machine in self.machines.values():
            machine.run("raftpi", "one-board", "apply", "/etc/entries.toml")

    def endpoint(self, node_id: int, kind: str) -> str:
        return super().endpoint(node_id, kind).replace("127.0.0.1", address(node_id))

    def switch_on(self, board: int) -> None:
        """Boot a board, and start its daemon and the holders that are enabled."""
        machine = self.machines[board]
        machine.switch_on()
        self.network.plug(board)
        enabled = machine.path("/etc/systemd/system").glob("*.target.wants/raftpi-holder@*")
        machine.run("systemctl", "start", "raftpi", *(unit.name for unit in enabled))

    def switch_off(self, board: int) -> None:
        """Cut the power of a board. The link goes first, so nobody sees a connection end."""
        self.network.unplug(board)
        self.machines[board].switch_off()

    def gather(self, names: list[str], holder: int, leader: int) -> None:
        """Wait until `holder` has these entries, each with two standbys, and `leader` leads."""

        def is_gathered() -> bool:
            locks = json.loads(machine.run("raftpi", "locks", "--json", check=False) or "{}")
            owners = {
                lock["name"].removeprefix("one-board/"): int(lock["value"].removeprefix("pi"))
                for lock in locks.get("locks", [])
                if lock["token"] and lock["waiting"] == len(BOARDS) - 1
            }
            for board in set(owners.values()) - {holder}:
                units = [f"raftpi-holder@{name}" for name in owners if owners[name] == board]
                self.machines[board].run("systemctl", "restart", *units)
            return owners == dict.fromkeys(names, holder)

        def transfer() -> str:
            return machine.run("raftpi", "transfer", str(leader), check=False)

        machine = self.machines[holder]
        wait_until(is_gathered, f"pi{holder} has all entries", LIMIT_S, poll_s=1)
        wait_until(transfer, f"pi{leader} leads", LIMIT_S, poll_s=1)

    def _config(self, node_id: int) -> str:
        text = super()._config(node_id).replace(f"{self.home(node_id)}/run", "/run/raftpi")
        return f'{text}[cluster]\ntiming = "{self.timing}"\n'

    def _install(self, board: int, tree: Path, files: Mapping[str, str]) -> Machine:
        home = self.home(board)
        shutil.copy(self.key_file("anna"), home / "client.key")
        local = self.directory / f"local{board}"
        shutil.copytree(tree / "raftpi", local / "lib/raftpi")
        _write(local / "bin/raftpi", COMMAND)
        (local / "bin/raftpi").chmod(0o755)
        root = self.directory / f"root{board}"
        (root / "usr").mkdir(parents=True)
        for name in ("bin", "sbin", "lib", "lib64"):
            (root / name).symlink_to(f"usr/{name}")
        system_files = {
            "os-release": Path("/etc/os-release").read_text(),
            "machine-id": f"{uuid.uuid4().hex}\n",
            "hosts": "127.0.0.1 localhost\n",
            "passwd": "".join(f"{name}:x:{n}:{n}::/:/bin/sh\n" for name, n in USERS.items()),
            "group": "".join(f"{name}:x:{n}:\n" for name, n in USERS.items()),
            "systemd/system/raftpi.service": DAEMON,
        }
        for name, text in {**system_files, **files}.items():
            _write(root / "etc" / name, text)
        binds = [f"--bind={home}", f"--bind={home}:/etc/raftpi"]
        binds += [f"--bind-ro={local}/{name}:/usr/local/{name}" for name in ("bin", "lib")]
        return Machine(root, self.network.prefix(board), binds)


def _write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def _cgroup_mounts() -> list[Path]:
    """Return the hierarchies that systemd manages."""
    mounts = [line.split() for line in Path("/proc/mounts").read_text().splitlines()]
    return [
        Path(path)
        for _, path, kind, options, *_ in mounts
        if kind == "cgroup2" or "name=systemd" in options
    ]
