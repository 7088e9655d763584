"""Print what the SD card of this board says that it is, as one JSON object. Nothing is changed.

Unlike survey.py, this works with damaged files: what they do not say is 0 or empty. So the
playbooks that remove a board or recover a cluster can use it too. It fails only if the data cannot
be read, because a card without data may become any node.
"""

import json
import os
import re
import struct
import subprocess
import tomllib
import zlib
from pathlib import Path
from typing import Any

ETC = Path("/etc/raftpi")
RELEASE = Path("/opt/raftpi/current")
DATA = "/var/lib/raftpi"
# See "identity" in docs/FORMAT.md: magic, version, length, checksum and node id. The name follows.
IDENTITY = struct.Struct("<8sH6xII16xQ8x")
IDENTITY_BODY_OFFSET = 24


def card(etc: Path) -> dict[str, Any]:
    """Return the node as its raftpi.toml names it, its public key, and the owner of its data."""
    settings = _read_toml(etc / "raftpi.toml")
    node = _table(settings.get("node"))
    listed = settings.get("member")
    members = [_table(one) for one in listed] if isinstance(listed, list) else []
    names = {one["id"]: str(one.get("name", "")) for one in members if _is_id(one.get("id"))}
    number = node["id"] if _is_id(node.get("id")) else 0
    data = str(node.get("data", DATA))
    identity_path = Path(data, "identity")
    identity = identity_path.read_bytes() if identity_path.exists() else b""
    data_id, data_name = _owner(identity)
    return {
        "id": number,
        "name": names.get(number, ""),
        "members": [{"id": one, "name": name} for one, name in names.items()],
        "node_key": str(_read_toml(etc / "keys/node.key").get("public", "")),
        "data": data,
        "has_settings": etc.is_dir(),
        "has_data": identity != b"",
        "data_id": data_id,
        "data_name": data_name,
    }


def version(release: Path) -> str:
    """Return the version of a release. The name of its directory may be without a version."""
    source = _read(release / "raftpi/__init__.py").decode(errors="replace")
    found = re.search(r'(?m)^__version__ = "([\w.]+)"', source)
    return found[1] if found else ""


def machine() -> dict[str, Any]:
    """Return what belongs to the board, and not to its SD card."""
    return {
        "boot_id": _read(Path("/proc/sys/kernel/random/boot_id")).decode().strip(),
        "addresses": _addresses(),
        "memory_bytes": os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES"),
    }


def _owner(identity: bytes) -> tuple[int, str]:
    """Return the id and the name in the content of an `identity`, or (0, "") if it is damaged."""
    if len(identity) < IDENTITY.size:
        return 0, ""
    magic, version, length, checksum, number = IDENTITY.unpack_from(identity)
    body = identity[IDENTITY_BODY_OFFSET:]
    if (magic, version, length, checksum) != (b"raftpiID", 1, len(body), zlib.crc32(body)):
        return 0, ""
    return number, identity[IDENTITY.size :].decode(errors="replace")


def _addresses() -> list[str]:
    try:
        links = json.loads(subprocess.check_output(["ip", "-json", "address"], timeout=30))
    except (OSError, subprocess.SubprocessError, ValueError):
        return []
    return [one["local"] for link in links for one in link.get("addr_info", []) if "local" in one]


def _read(path: Path) -> bytes:
    try:
        return path.read_bytes()
    except (OSError, ValueError):
        return b""


def _read_toml(path: Path) -> dict[str, Any]:
    try:
        return tomllib.loads(_read(path).decode("utf-8-sig"))
    except ValueError:
        return {}


def _table(value: object) -> dict[str, Any]:
    return value if isinstance(value, dict) else {}


def _is_id(value: object) -> bool:
    return isinstance(value, int) and value > 0


if __name__ == "__main__":
    print(json.dumps(card(ETC) | {"version": version(RELEASE)} | machine()))
