"""Keep the release and the settings of a board while they are changed, and put them back.

    previous.py keep      before the change
    previous.py restore   if the board does not work with the new ones
    previous.py forget    when it works

If a run of the playbook was interrupted in between, the next one keeps what the first one has kept,
unless the daemon has started with the new files: these are the last settings that worked.
"""

import math
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path("/")
KEPT = "opt/raftpi/previous"
UNITS = "etc/systemd/system"
RELEASE = "opt/raftpi/current"
SETTINGS = "etc/raftpi/raftpi.toml"
# The link to the release, the command, and everything that the services read when they start.
PATHS = (
    RELEASE,
    "opt/raftpi/in-force.json",
    "usr/local/bin/raftpi",
    SETTINGS,
    f"{UNITS}/raftpi.service",
    f"{UNITS}/raftpi-led.service",
    f"{UNITS}/raftpi-led.service.d/ansible.conf",
    f"{UNITS}/raftpi-web.service",
    f"{UNITS}/raftpi-strip.service",
)
WRONG_SETTINGS_EXIT_CODE = 10


def running_s():
    """Return for how long the daemon has been running, or infinity if it does not run."""
    words = ["systemctl", "show", "--property", "ActiveState,ActiveEnterTimestampMonotonic"]
    shown = subprocess.run([*words, "raftpi"], capture_output=True, text=True, check=True).stdout
    values = dict(line.split("=", 1) for line in shown.splitlines())
    if values["ActiveState"] != "active":
        return math.inf
    return time.monotonic() - int(values["ActiveEnterTimestampMonotonic"]) / 1e6


def keep(root, since_start_s=math.inf):
    """Copy all files. The copy appears only when it is complete.

    An older copy stays, unless the daemon has started after the last change: `since_start_s` ago.
    """
    kept, partial = root / KEPT, root / f"{KEPT}.part"
    if kept.exists() and since_start_s > _unchanged_s(root):
        return
    forget(root)
    for path in PATHS:
        if os.path.lexists(root / path):
            (partial / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(root / path, partial / path, follow_symlinks=False)
    os.sync()
    partial.rename(kept)


def restore(root):
    """Replace each file by its copy. This can be repeated."""
    kept = root / KEPT
    paths = [path for path in PATHS if os.path.lexists(kept / path)]
    # After a power cut in between, the release must find settings that it knows.
    if _refuses(kept / RELEASE, root / SETTINGS):
        paths.sort(key=lambda path: path != SETTINGS)
    for path in paths:
        new = root / f"{path}.restored"
        new.unlink(missing_ok=True)
        shutil.copy2(kept / path, new, follow_symlinks=False)
        new.replace(root / path)
    os.sync()
    forget(root)


def forget(root):
    """Delete the copies. First they get another name, so that no part of them is used later."""
    kept, partial = root / KEPT, root / f"{KEPT}.part"
    shutil.rmtree(partial, ignore_errors=True)
    if kept.exists():
        kept.rename(partial)
        shutil.rmtree(partial)


def _refuses(release, settings):
    if not release.is_dir():
        return False
    check = [sys.executable, "-E", "-s", "-m", "raftpi", "node", "--config", settings, "--check"]
    done = subprocess.run(check, cwd=release, capture_output=True, check=False)
    return done.returncode == WRONG_SETTINGS_EXIT_CODE


def _unchanged_s(root):
    files = [root / path for path in PATHS if os.path.lexists(root / path)]
    return time.time() - max(file.lstat().st_ctime for file in files)


if __name__ == "__main__":
    if sys.argv[1] == "keep":
        keep(ROOT, running_s())
    else:
        {"restore": restore, "forget": forget}[sys.argv[1]](ROOT)
