"""Debian 13's Python for 32-bit ARM, under qemu-user. Nothing is installed on this machine."""

import shlex
import shutil
from pathlib import Path
from tempfile import TemporaryDirectory

from tests import ROOT
from tests.deployment.boards.bench.shell import run
from tests.deployment.gpio.emulated_pi import debian

HOME = ROOT / "build" / "arm32"
SUITE = "trixie"
PACKAGES = ("python3", "python3-msgpack", "python3-zmq")


def arm_python() -> Path:
    """Return a script that runs this Python. The first call downloads it. Raises CommandFailed."""
    script, root = HOME / "python", HOME / "root"
    if script.exists():
        return script
    shutil.rmtree(HOME, ignore_errors=True)
    with TemporaryDirectory() as scratch:
        guest, host = Path(scratch, "guest"), Path(scratch, "host")
        debian.update(guest, SUITE, "armhf")
        debian.unpack(debian.download(guest, PACKAGES), root)
        debian.update(host, SUITE, run(["dpkg", "--print-architecture"]).strip())
        # It is linked statically, so it also runs on other releases of Debian.
        qemu = debian.download_alone(host, "qemu-user")
        debian.unpack_some(qemu, HOME, only=("./usr/bin/qemu-arm",))
    # With -0, the script is `sys.executable`, so the programs that it starts use it too.
    words = [HOME / "usr/bin/qemu-arm", "-L", root, "-E", f"PYTHONHOME={root}/usr", "-0", script]
    command = shlex.join(map(str, [*words, root / "usr/bin/python3"]))
    script.write_text(f'#!/bin/sh\nexec {command} "$@"\n', encoding="utf-8")
    script.chmod(0o755)
    return script
