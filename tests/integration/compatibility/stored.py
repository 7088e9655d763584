"""Run a check on the stored files of a release, in namespaces with which all its processes end.

A check is a function without arguments. It finds the files in the current folder, which is also its
home. No host name resolves there, and all ports are free.
"""

import importlib
import json
import os
import subprocess
import sys
import tomllib
import zipfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from raftpi.client import Client
from tests.integration.compatibility.user import PATIENCE_S, RAFTPI, as_json, same
from tests.integration.compatibility.versions import ROOT, folder_of
from tests.support.programs import need

UNSHARE = ("unshare", "--map-root-user", "--mount", "--net")
NETWORK = """link set lo up
link add eth0 type veth peer name cable
link set cable up
link set eth0 up
address add 192.168.1.21/24 dev eth0
"""
# A zip file keeps no modes.
MODES = {
    "*.key": 0o600,
    "*.token": 0o600,
    "web-tokens.toml": 0o600,
    "lan.conf": 0o640,
    ".secret.conf.follow": 0o640,
    "one-board.toml": 0o640,
}
LIMIT_S = 600


def need_namespaces() -> None:
    """Skip the test if this machine cannot make them; in CI, fail."""
    need("ip", package="iproute2")
    need("unshare", package="util-linux")
    if subprocess.run([*UNSHARE, "--time", "true"], check=False).returncode:
        end = pytest.fail if os.environ.get("CI") else pytest.skip
        end("this machine allows no user namespaces, or no time namespaces")


def extract(archive: str, folder: Path) -> None:
    """Unpack the archive COMMIT/NAME. Its settings get this folder, and keep their ports."""
    commit, name = archive.split("/")
    with zipfile.ZipFile(folder_of(commit) / f"{name}.zip") as files:
        files.extractall(folder)
    for path in (*folder.rglob("*.toml"), *folder.rglob("*cluster.json")):
        path.write_bytes(path.read_bytes().replace(b"@DIR@", bytes(folder)))
    for pattern, mode in MODES.items():
        for path in folder.rglob(pattern):
            path.chmod(mode)


def run_python(folder: Path, *words: str) -> None:
    """Run `python WORDS` in this folder, with a network and processes of its own."""
    need_namespaces()
    line = [*UNSHARE, "--pid", "--kill-child", "--mount-proc", sys.executable, *words]
    variables = os.environ | {"PYTHONPATH": str(ROOT), "HOME": str(folder)}
    subprocess.run(line, cwd=folder, env=variables, timeout=LIMIT_S, check=True)


def run_check(check: Callable[[], None], archive: str, folder: Path) -> None:
    """Unpack the archive COMMIT/NAME into the folder, and call `check` in the namespaces."""
    extract(archive, folder)
    run_python(folder, "-m", __name__, check.__module__, check.__name__)


def start(*words: object, **options: Any) -> subprocess.Popen[bytes]:
    """Start `raftpi WORDS`, which ends with the check."""
    quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
    return subprocess.Popen([*RAFTPI, *map(str, words)], **(quiet | options))


def config_of(node_id: int) -> Path:
    return Path(f"cluster/pi{node_id}/raftpi.toml").absolute()


def own(node_id: int) -> tuple[str, Path]:
    """Return the option with which a command runs as on the board of this node."""
    return "--config", config_of(node_id)


def add_settings(node_id: int, text: str) -> None:
    with config_of(node_id).open("a", encoding="utf-8") as file:
        file.write(text)


def client_of_nodes() -> Client:
    """Return a client of the stored nodes, and let commands find them too."""
    members = tomllib.loads(config_of(1).read_text())["member"]
    os.environ["RAFTPI_ENDPOINTS"] = ",".join(member["client"] for member in members)
    return Client(timeout_s=PATIENCE_S)


def check_keys(client: Client) -> None:
    """Assert that the cluster has the keys, values and revisions of expected.json."""
    found = [[one.key.hex(), one.value.hex(), one.revision] for one in client.list()]
    same(found, json.loads(Path("expected.json").read_bytes()))


def verdict(*options: object) -> Any:
    return as_json("status", "--check", *options, code=None)


def problems_in(document: Any) -> set[str]:
    """Return the ids of the problems in a verdict, without those that depend on this computer."""
    ids = {one["id"] for one in document["problems"]}
    return {one for one in ids if not one.startswith(("data_in_memory", "disk_space"))}


if __name__ == "__main__":
    os.umask(0o022)
    subprocess.run(["ip", "-batch", "-"], input=NETWORK, text=True, check=True)
    getattr(importlib.import_module(sys.argv[1]), sys.argv[2])()
