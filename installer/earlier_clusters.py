"""Keep the access to a cluster when another one becomes the default of this computer.

A client key belongs to the trusted.toml beside it. So each earlier cluster gets a directory with
both, such as ~/.config/raftpi/cluster-1.
"""

import itertools
import tomllib
from dataclasses import dataclass
from pathlib import Path

from raftpi.system.durable_file import replace_file

TRUSTED = "trusted.toml"
KNOWN_ADDRESSES = "known-addresses"
NOTICE = """\
This cluster is now the default on this computer, in place of that with {names}.
Programs that use the default lose that cluster now, and use this one after their next start.
To keep one with the earlier cluster, start it again with:
    export RAFTPI_KEY=~/{key}"""


@dataclass(frozen=True, kw_only=True)
class Nodes:
    """The nodes in a trusted.toml. There are none in a damaged file."""

    names: tuple[str, ...] = ()
    keys: frozenset[str] = frozenset()
    endpoints: frozenset[str] = frozenset()

    def are_same_cluster(self, other: "Nodes") -> bool:
        """Compare keys and addresses, because a cluster may get new ones of either."""
        return bool(self.keys & other.keys) or self.endpoints == other.endpoints


def keep(key: Path, trusted: bytes) -> str:
    """Prepare for this new trusted.toml beside the default `key`. Raises OSError.

    Returns the notice for the owner if it replaces that of another cluster, or else "".
    """
    new = _nodes(trusted)
    if not new.keys:
        return ""
    if own := _directory_of(new, key.parent):
        _write(own / TRUSTED, trusted)
        _write(own / key.name, key.read_bytes())
    old = _nodes(_read(key.with_name(TRUSTED)))
    if not old.keys or old.are_same_cluster(new):
        return ""
    numbered = (key.with_name(f"cluster-{number}") for number in itertools.count(1))
    directory = _directory_of(old, key.parent) or next(one for one in numbered if not one.exists())
    directory.mkdir(mode=0o700, exist_ok=True)
    for name in (key.name, KNOWN_ADDRESSES, TRUSTED):
        if content := _read(key.with_name(name)):
            _write(directory / name, content)
    kept_key = (directory / key.name).relative_to(Path.home())
    return NOTICE.format(names=", ".join(old.names), key=kept_key)


def _directory_of(nodes: Nodes, parent: Path) -> Path | None:
    for path in sorted(parent.glob(f"cluster-[0-9]*/{TRUSTED}")):
        if _nodes(_read(path)).are_same_cluster(nodes):
            return path.parent
    return None


def _nodes(trusted: bytes) -> Nodes:
    try:
        tables = tomllib.loads(trusted.decode("utf-8-sig"))["node"]
        return Nodes(
            names=tuple(dict.fromkeys(str(one["name"]) for one in tables)),
            keys=frozenset(one["public"] for one in tables),
            endpoints=frozenset(one["client"] for one in tables),
        )
    except (ValueError, KeyError, TypeError):
        return Nodes()


def _read(path: Path) -> bytes:
    return path.read_bytes() if path.exists() else b""


def _write(path: Path, content: bytes) -> None:
    if _read(path) != content:
        replace_file(path, content, mode=0o600)
