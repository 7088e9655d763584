"""Record the last release: write its folder in `released/`.

Do this after a release, before the product or its manual changes:

1. Add the release's commit to `VERSIONS` in versions.py.
2. Make its folder VERSION-COMMIT. Copy `raftpi.toml` from the release before, and add the new
   settings. Add what the manual teaches anew to the tests here, and new JSON to outputs.py.
3. Run `.venv/bin/python -m tests.integration.compatibility.record_release`. It names each frame or
   field that still needs a sample.
4. Delete the JSON documents that it wrote for the release before.

It writes the JSON documents, and this stored data, unless that exists. The keys protect nothing.

- cluster.zip: a node with snapshots, a log, leases and locks
- backup.jsonl.gz, export.jsonl: three keys of that cluster. From 0.10.0 on, the backup also has the
  key with a TTL, and from 0.11.0 on, the export does too
- keys.zip: the key of a client, its trusted.toml, and a token of the gateway

A release that stores something new also gets a file with that, made once with its commands:

- access.zip: settings, keys, rights and tokens of a single node, and a backup
- clones.zip: a home directory with two clusters, and the clone of each with its notes. The
  release's installer has written them for the stand-in boards of its tests
- firmware.zip: settings and flash of three members
- followed.zip: a single node, and two directories that follow a prefix. Keys have changed since.
  The command of `interrupted` ended before it moved the files of a revision into their places
- inventory.json: the boards' copy of an inventory that sets every variable, from the role's filter
- monitored.zip: a cluster of three with its keys, known addresses, ages of leases, damage that the
  scrub has found, and the state of the notifier
- program/: a cluster of three with a backup and an export, which its program.py opens. The node pi3
  has no snapshot, and applies a deletion of the empty prefix. A later program has only what its
  manual adds to that of the release before. The cluster of 88fb47fb also has a history
- removed.zip: a removed.txt with a client key and a token, and the heard-removals of another node
- restored.zip: a cluster of three that was restored from a backup. That of 9fcdb11e then changed
  its timing, so its settings name another one than its log
- services.zip: a cluster of three with jobs, a held lock, counted crashes and an unreported outage,
  a file that follows a key, and /etc of a board with four entries of `one-board`
- tasks.zip: a cluster of three with a stop, a move in its log and a lease of DHCP, the backups of
  three days, and /etc of a board with an address, a service and a job
- watches.zip: a cluster of three with a key that changed after its snapshots, a removed member that
  its settings still name, and stops of a known and of an unknown name
- wishes.zip: a cluster of three with stops, a start, a counted return, a job that failed on two
  boards and rare crashes, the mode of a followed file, and /etc of a board with `prefer`
"""

import json
import re
import shutil
import subprocess
import sys
import tempfile
import zipfile
from collections.abc import Iterator
from dataclasses import MISSING, fields, is_dataclass
from pathlib import Path
from typing import Any

from raftpi.client import Client
from raftpi.command import Delete, Put
from raftpi.coordination import Lock, Transaction
from tests.integration.compatibility.internals import FRAMES
from tests.integration.compatibility.manual import SHOWN_PART
from tests.integration.compatibility.outputs import outputs
from tests.integration.compatibility.records import write_record
from tests.integration.compatibility.samples import CODECS, SAMPLES
from tests.integration.compatibility.today import DOCUMENTS
from tests.integration.compatibility.user import running_cluster
from tests.integration.compatibility.versions import LAST, ROOT, TODAY, folder_of

FOLDER = folder_of(LAST)
# What is recorded comes from these.
PRODUCT = ("raftpi", "ansible", "systemd", "docs", "README.md")
DAY_MS = 86_400_000
# So small that a few hundred keys fill several segments and make two snapshots.
SMALL_VALUES = """\
[cluster]
key_bytes = 256
value_bytes = 16384
"""
SMALL_FILES = """
[storage]
segment_bytes = 65536
snapshot_entries = 100
reserve_bytes = 65536
"""


def packed() -> Any:
    """Return the bytes of every sample."""
    found: dict[str, dict[str, str]] = {}
    for kind, samples in SAMPLES.items():
        pack, _ = CODECS[kind]
        for name, value in samples.items():
            [data] = pack(value)
            found.setdefault(kind, {})[name] = data.hex()
    return found


def instances_in(value: Any) -> Iterator[Any]:
    """Yield every instance of a dataclass in a sample, at any depth."""
    if is_dataclass(value):
        yield value
        value = tuple(getattr(value, field.name) for field in fields(value))
    if isinstance(value, tuple):
        for part in value:
            yield from instances_in(part)


def without_sample() -> list[str]:
    """Return the frames that have no sample, and the fields that only ever have their default."""
    samples = tuple(sample for named in SAMPLES.values() for sample in named.values())
    instances = list(instances_in(samples))
    kinds = {type(one) for one in instances}
    missing = [kind.__name__ for kind in FRAMES if kind not in kinds]
    for kind in kinds:
        for field in fields(kind):
            default = field.default if field.default_factory is MISSING else field.default_factory()
            if all(getattr(one, field.name) == default for one in instances if type(one) is kind):
                missing.append(f"{kind.__name__}.{field.name}")
    return sorted(missing)


def grant_leases(client: Client, prefix: str) -> list[dict[str, Any]]:
    """Write a key with a time to live, and grant two leases that ask for one lock.

    Return these three leases. Each has one key, and `request` is 0 for the one without a lock.
    """
    key, name = f"{prefix}sensor", f"{prefix}heater"
    lease = client.put(key, "21.5", ttl_s=3 * DAY_MS / 1000)
    leases = [{"id": lease, "ttl_ms": 3 * DAY_MS, "key": key, "lock": name, "request": 0}]
    for board, ttl_ms in (("pi1", 2 * DAY_MS), ("pi2", DAY_MS)):
        key = prefix + board
        lease = client.submit_command(Transaction(ttl_ms=ttl_ms)).revision
        client.put(key, "on", lease=lease)
        lock = Lock(name=name.encode(), lease=lease, value=key.encode())
        request = client.submit_command(lock).revision
        leases.append({"id": lease, "ttl_ms": ttl_ms, "key": key, "lock": name, "request": request})
    return leases


def write_stored_cluster() -> None:
    """Store the directory of pi1, after it was in a cluster with pi2."""
    with running_cluster("--nodes", "2", "--no-web") as directory:
        where = ("--dir", str(directory))
        TODAY.raftpi("cluster", "stop", *where)
        for home in directory.glob("pi*"):
            config = home / "raftpi.toml"
            text = config.read_text(encoding="utf-8").replace("[cluster]\n", SMALL_VALUES)
            config.write_text(text + SMALL_FILES, encoding="utf-8")
            shutil.rmtree(home / "data")
        TODAY.raftpi("cluster", "start", *where)
        record = json.loads((directory / "cluster.json").read_text(encoding="utf-8"))
        with Client([node["client"] for node in record["nodes"]], 30) as client:
            client.put("room/küche", "21.5")
            client.put(b"room/\xff", b"\x00\xfe")
            client.put("empty", "")
            leases = grant_leases(client, "snapshot/")
            TODAY.raftpi("backup", str(FOLDER / "backup.jsonl.gz"), *where)
            (FOLDER / "export.jsonl").write_text(TODAY.raftpi("export", *where), encoding="utf-8")
            for number in range(250):
                client.put(f"room/{number % 70}", f"{number} " * (1 + number % 5 * 200))
            client.delete("room/7")
            client.delete_prefix("room/1")
        TODAY.raftpi("member", "remove", "pi2", *where)
        with Client([node["client"] for node in record["nodes"]], 30) as client:
            client.cas("after the change", None, "küche")
            client.put(bytes(range(256)), b"")
            client.transaction([Put(key=b"mode", value=b"auto"), Delete(key=b"room/2")])
            leases += grant_leases(client, "log/")
            expected = {
                entry.key.hex(): [entry.value.hex(), entry.revision] for entry in client.list()
            }
        TODAY.raftpi("cluster", "stop", *where)
        with zipfile.ZipFile(FOLDER / "cluster.zip", "w", zipfile.ZIP_LZMA) as archive:
            archive.writestr("expected.json", json.dumps(expected))
            archive.writestr("leases.json", json.dumps(leases))
            for path in sorted(directory.rglob("*")):
                name = path.relative_to(directory).as_posix()
                if path.is_file() and re.match(r"cluster.json|pi1/(raftpi.toml|data/)", name):
                    data = path.read_bytes().replace(str(directory).encode(), b"@DIR@")
                    archive.writestr(name, data)


def write_keys() -> None:
    """Store the key of a client, its trusted.toml, and the file with a token of the gateway."""
    with tempfile.TemporaryDirectory() as folder:
        made, tokens = Path(folder, "keys"), Path(folder, "web-tokens.toml")
        config = str(FOLDER / "raftpi.toml")
        TODAY.raftpi("keys", "make", str(made), "--config", config, "--admin", "anna")
        TODAY.raftpi("web-token", "anna", "--admin", "--file", str(tokens))
        with zipfile.ZipFile(FOLDER / "keys.zip", "w", zipfile.ZIP_LZMA) as archive:
            for path in (*sorted((made / "clients").iterdir()), tokens):
                archive.write(path, path.name)


def main() -> None:
    """Write all files, if the working tree has the product of the release."""
    if subprocess.run(["git", "diff", "--quiet", LAST, "--", *PRODUCT], cwd=ROOT).returncode:
        sys.exit(f"The product or its manual differs from the release {LAST}.")
    if missing := without_sample():
        sys.exit(f"Add samples for: {', '.join(missing)}")
    documents = {"bytes": packed()} | {name: describe() for name, describe in DOCUMENTS.items()}
    with running_cluster("--chaos"):
        documents["outputs"] = outputs()
    for name, document in documents.items():
        write_record(LAST, name, SHOWN_PART[name](document) if name in SHOWN_PART else document)
    if not (FOLDER / "keys.zip").exists():
        write_keys()
    if not (FOLDER / "cluster.zip").exists():
        write_stored_cluster()


if __name__ == "__main__":
    main()
