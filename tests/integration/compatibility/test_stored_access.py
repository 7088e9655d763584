"""Stored settings, keys, rights and tokens give the access that they gave."""

import gzip
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from raftpi.client import Client
from raftpi.errors import PermissionDenied
from tests.integration.compatibility.stored import run_check, start
from tests.integration.compatibility.user import PATIENCE_S, command, opened, same, soon, status_of

pytestmark = pytest.mark.slow
CONFIG = ("--config", "raftpi.toml")
GATEWAY = "http://127.0.0.1:18764"
ORIGIN = "http://127.0.0.1:8123"
READER = """
from raftpi.client import Client
with Client(timeout_s=60) as client:
    print(client.get("log/mode").text)
"""


def bearer(token: str) -> dict[str, str]:
    return {"at": GATEWAY, "Authorization": f"Bearer {token}"}


def check_rights_of_keys() -> None:
    with Client(key="attic.key", timeout_s=PATIENCE_S) as attic:
        with attic.lock("sensors/attic/lock", wait_s=PATIENCE_S):
            attic.put("sensors/attic/t", attic.get("set-points/attic").text)
        for refused in (
            lambda: attic.put("set-points/attic", "30"),
            lambda: attic.get("log/mode"),
            attic.list,
        ):
            with pytest.raises(PermissionDenied, match="pi1"):
                refused()


def check_rights_of_tokens(tokens: dict[str, str]) -> None:
    tries = [
        ("GET", "/v1/kv/set-points/attic"),
        ("GET", "/v1/kv/log/mode"),
        ("PUT", "/v1/kv/sensors/attic/t"),
        ("PUT", "/v1/kv/new/a"),
    ]
    soon(lambda: status_of(*tries[0], **bearer(tokens["admin"])), 200)
    same(
        {who: [status_of(*one, **bearer(token)) for one in tries] for who, token in tokens.items()},
        {
            "admin": [200, 200, 200, 200],
            "reader": [200, 200, 403, 403],
            "attic": [200, 403, 200, 403],
            "new": [200, 200, 403, 200],
        },
    )
    with opened(*tries[1], Origin=ORIGIN, **bearer(tokens["reader"])) as response:
        same(response.headers["Access-Control-Allow-Origin"], ORIGIN)
    same(status_of(*tries[1], Host="kv.example.org", **bearer(tokens["reader"])), 200)


def rights() -> None:
    command(
        "restore", "backup.jsonl.gz", *CONFIG, "--min-revision", 10**14, "--longest-ttl", 200_000
    )
    tokens = {path.stem: path.read_text().strip() for path in Path().glob("*.token")}
    tokens["new"] = command("web-token", "new", "--read", "*", "--write", "new/", *CONFIG)
    assert "sensors/attic/" in command("web-token", "--list", *CONFIG)
    start("node", *CONFIG)
    start("web", *CONFIG)
    with Client(key="client.key", timeout_s=PATIENCE_S) as admin:
        assert admin.put("set-points/attic", "19") > 10**14
        same(admin.get("restored/küche").text, "21,5 °C")
        assert admin.lock_pause_s() > 190_000
    command("locks", "--end-pause", "--key", "client.key")
    check_rights_of_keys()
    check_rights_of_tokens(tokens)


def test_each_key_and_token_has_its_rights(tmp_path: Path) -> None:
    run_check(rights, "814cf27c/access", tmp_path)


def check_default_cluster() -> None:
    """The key in ~/.config/raftpi names the cluster if nothing else does, but not in a test."""
    Path(".config/raftpi").mkdir(parents=True)
    for name in ("client.key", "trusted.toml"):
        shutil.copy(name, ".config/raftpi")
    command("get", "log/mode", code=2)
    for variable in [name for name in os.environ if name.startswith("PYTEST_")]:
        del os.environ[variable]
    same(command("get", "log/mode", "--timeout", PATIENCE_S), "boost")
    # This process has imported pytest, so the library takes it for a test.
    same(subprocess.check_output([sys.executable, "-c", READER], text=True), "boost\n")


def changed_settings() -> None:
    config = Path("raftpi.toml")
    command("restore", "backup.jsonl.gz", *CONFIG)
    config.write_text(config.read_text().replace('"wired"', '"wifi"'))
    head = json.loads(gzip.decompress(Path("backup.jsonl.gz").read_bytes()).splitlines()[0])
    renewed = bearer(command("web-token", "attic", *CONFIG))
    start("node", *CONFIG)
    start("web", *CONFIG)
    with Client(key="client.key", timeout_s=PATIENCE_S) as admin:
        same(admin.get("log/json").json(), {"küche": [21.5, None]})
        (node,) = admin.status()
    same((node.timing, node.configured_timing), ("wifi", "wifi"))
    same(set(node.replaced_clusters), {head["cluster_id"], *head["replaced_clusters"]})
    soon(lambda: status_of("PUT", "/v1/kv/sensors/attic/t", **renewed), 200)
    same(status_of("GET", "/v1/kv/log/mode", **renewed), 403)
    Path("web-tokens.toml").unlink()
    soon(lambda: status_of("GET", "/v1/kv/sensors/attic/t", **renewed), 401)
    # A board's own cluster comes before the user's key.
    if not Path("/etc/raftpi/raftpi.toml").exists():
        check_default_cluster()


def test_the_timing_changes_a_token_is_renewed_and_the_key_is_found(tmp_path: Path) -> None:
    run_check(changed_settings, "9fcdb11e/access", tmp_path)
