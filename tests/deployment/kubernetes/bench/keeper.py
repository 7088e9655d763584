"""The process that creates a sandbox and removes it: `keeper DIRECTORY ADDRESS [OWNER_PID]`.

It stays outside, in a session of its own, so that it can clean up after an owner that was killed.
It prints "sealed" when the sandbox is ready. SIGTERM or the end of the owner ends the sandbox.
"""

import fcntl
import json
import os
import select
import shutil
import signal
import subprocess
import sys
from pathlib import Path

from raftpi.system.process_control import open_process
from tests.deployment.kubernetes.bench import cgroups

# The keeper holds a lock on this file for as long as it runs.
RECORD = "sandbox.json"
NAMESPACES = ("--net", "--mount", "--uts", "--ipc", "--cgroup", "--pid")
SEAL = Path(__file__).with_name("seal.sh")


def keep(directory: Path, address: str, owner_pid: int | None) -> None:
    """Run a sandbox in the new `directory`, and remove all of it at its end."""
    signalled, signals = os.pipe2(os.O_NONBLOCK)
    signal.set_wakeup_fd(signals)
    signal.signal(signal.SIGTERM, lambda *_: None)
    ends = [signalled, *([open_process(owner_pid)] if owner_pid else [])]
    groups = cgroups.below_own(f"raftpi-sandbox-{os.getpid()}")
    directory.mkdir(mode=0o755, parents=True)
    with (directory / RECORD).open("w") as record:
        fcntl.flock(record, fcntl.LOCK_EX)
        try:
            for name in ("lib", "log", "tmp"):
                (directory / name).mkdir()
            for group in groups:
                cgroups.make(group)
            _run(directory, address, groups, record, ends)
        finally:
            for group in groups:
                cgroups.remove(group)
            shutil.rmtree(directory)


def _run(directory, address, groups, record, ends) -> None:
    unshare = ["unshare", *NAMESPACES, "--kill-child", "--mount-proc"]
    words = [*cgroups.joined(groups), *unshare, "sh", SEAL, directory, address]
    with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as outer:
        try:
            if outer.stdout.readline() != "sealed\n":
                raise SystemExit("the namespaces could not be set up")
            first = int(Path(f"/proc/{outer.pid}/task/{outer.pid}/children").read_text())
            facts = {"keeper": os.getpid(), "first": first, "groups": list(map(str, groups))}
            print(json.dumps(facts), file=record, flush=True)
            os.write(sys.stdout.fileno(), b"sealed\n")
            select.select([*ends, open_process(outer.pid)], [], [])
        finally:
            outer.kill()
            for group in groups:
                cgroups.thaw(group)


if __name__ == "__main__":
    keep(Path(sys.argv[1]), sys.argv[2], int(sys.argv[3]) if sys.argv[3:] else None)
