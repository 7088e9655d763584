"""A virtual board without a network, with Debian's Docker and Podman and a cluster of one node.

The usual virtual boards may not start containers. This one has the rights for that.
"""

import os
import shutil
import signal
import subprocess
from pathlib import Path

from tests import ROOT
from tests.deployment.boards.bench import cgroups, layout
from tests.deployment.boards.bench.image import BUILD_LIMIT_S, SUITE
from tests.deployment.boards.bench.shell import attempt, run
from tests.support.waiting import wait_until

NAME = f"{layout.NAME}-containers"
BOOT_LIMIT_S = 120
PACKAGES = (
    "systemd-sysv,dbus,iproute2,procps,python3,python3-zmq,python3-msgpack,python3-systemd,"
    "busybox-static,podman,runc,netavark,nftables,docker.io,docker-cli,docker-compose"
)
FILES = {
    "/usr/local/bin/raftpi": '#!/bin/sh\nexec python3 -m raftpi "$@"\n',
    "/etc/raftpi/raftpi.toml": """\
[node]
id = 1
data = "/var/lib/raftpi"
[cluster]
timing = "wifi"
[[member]]
id = 1
name = "pi1"
peer = "tcp://127.0.0.1:7101"
client = "tcp://127.0.0.1:7201"
status = "tcp://127.0.0.1:7301"
""",
    "/etc/systemd/system/raftpi.service": """\
[Service]
RuntimeDirectory=raftpi
ExecStart=raftpi node --config /etc/raftpi/raftpi.toml
[Install]
WantedBy=multi-user.target
""",
    # A computer with cgroup v1 has no controllers left for this machine, and limits are inherited.
    "/etc/containers/containers.conf": """\
[containers]
pids_limit = 0
default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]
""",
}


def _image() -> Path:
    """Return the root file system, which is built at the first call."""
    image = layout.home() / "containers-image"
    stamp = image / "packages"
    if not stamp.exists() or stamp.read_text() != PACKAGES:
        shutil.rmtree(image, ignore_errors=True)
        image.parent.mkdir(parents=True, exist_ok=True)
        words = ["mmdebstrap", "--quiet", "--variant=minbase", f"--include={PACKAGES}"]
        run([*words, SUITE, image], timeout_s=BUILD_LIMIT_S)
        stamp.write_text(PACKAGES)
    return image


class Machine:
    """The board. It has a new disk with the raftpi of this tree, and is off at first."""

    def __init__(self) -> None:
        self._disk = layout.home() / "containers-disk"
        self._nspawn: subprocess.Popen[bytes] | None = None
        shutil.rmtree(self._disk, ignore_errors=True)
        # A copy, because the engines cannot put their overlays on another one.
        run(["cp", "--archive", _image(), self._disk], timeout_s=BUILD_LIMIT_S)
        shutil.copytree(ROOT / "raftpi", self.path("/usr/lib/python3/dist-packages/raftpi"))
        for name, text in FILES.items():
            self.write(name, text)
        self.path("/usr/local/bin/raftpi").chmod(0o755)
        run(["chroot", self._disk, "groupadd", "--system", "raftpi"])
        run(["chroot", self._disk, "systemctl", "enable", "raftpi"])

    def path(self, inside: str) -> Path:
        """Return the path of a file on the board's disk."""
        return self._disk / inside.lstrip("/")

    def write(self, inside: str, text: str) -> None:
        """Write a file to the board's disk."""
        self.path(inside).parent.mkdir(parents=True, exist_ok=True)
        self.path(inside).write_text(text)

    def boot(self) -> None:
        """Switch the board on, and wait until its units have started and the cluster answers."""
        join = "".join(f"echo $$ > {file}; " for file in cgroups.make(NAME))
        nspawn = (
            f"systemd-nspawn --quiet --directory={self._disk} --machine={NAME} --boot"
            " --private-network --register=no --keep-unit --resolv-conf=off --link-journal=no"
            " --console=read-only --capability=CAP_BPF --system-call-filter='bpf @keyring'"
        )
        settings = {
            "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY": "1",
            "SYSTEMD_NSPAWN_API_VFS_WRITABLE": "network",
        }
        self._nspawn = subprocess.Popen(
            ["sh", "-c", f"{join}exec {nspawn}"],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            env=os.environ | settings,
        )
        wait_until(self._init_pid, "systemd runs", BOOT_LIMIT_S)
        wait_until(self._has_booted, "the board has booted", BOOT_LIMIT_S, poll_s=1)
        self.run(f"raftpi put --timeout {BOOT_LIMIT_S} booted yes")

    def cut_power(self) -> None:
        """Kill all processes of the board at once, if it runs."""
        if self._nspawn is None:
            return
        os.kill(int(self._init_pid() or self._nspawn.pid), signal.SIGKILL)
        self._nspawn.wait()
        self._nspawn = None
        cgroups.remove(NAME)

    def remove(self) -> None:
        """Cut the power, and delete the disk."""
        self.cut_power()
        shutil.rmtree(self._disk)

    def run(self, script: str) -> str:
        """Run shell commands on the board, and return their output. Raises CommandFailed."""
        return run(self._command(script), timeout_s=BOOT_LIMIT_S)

    def succeeds(self, script: str) -> bool:
        """Return whether shell commands on the board succeed."""
        return attempt(self._command(script), timeout_s=BOOT_LIMIT_S).returncode == 0

    def _command(self, script: str) -> list[str]:
        clean = ["env", "-i", "PATH=/usr/local/bin:/usr/sbin:/usr/bin", "HOME=/root"]
        return ["nsenter", "--all", "--target", self._init_pid(), *clean, "sh", "-ec", script]

    def _init_pid(self) -> str:
        assert self._nspawn is not None
        return attempt(["pgrep", "-P", str(self._nspawn.pid), "-x", "systemd"]).stdout.strip()

    def _has_booted(self) -> bool:
        return self.succeeds("systemctl is-system-running | grep -E 'running|degraded'")
