"""The files of a local cluster: they are created, read, updated and removed here.

DIR/cluster.json   the nodes, their endpoints and process ids
DIR/piN/           raftpi.toml, log, web.log, data/ and run/ of node N
"""

import contextlib
import fcntl
import json
import os
import shutil
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

from raftpi.client.find_cluster import CLUSTER_FILE_NAME, read_cluster_file
from raftpi.errors import UsageError
from raftpi.formats.endpoint import parse_endpoint
from raftpi.formats.toml_file import format_table, read_toml
from raftpi.local_cluster import processes
from raftpi.local_cluster.processes import LARGEST_NODE_COUNT, ClusterMismatch
from raftpi.system.durable_file import replace_file
from raftpi.system.paths import quoted

TIMINGS = ("wired", "wifi", "slow")
CONFIG_NAME = "raftpi.toml"
LOG_NAME = "log"
WEB_LOG_NAME = "web.log"
DATA_NAME = "data"
RUNTIME_NAME = "run"


@dataclass(frozen=True, slots=True, kw_only=True)
class LocalNode:
    """One node in cluster.json.

    `pid` is that of the last daemon that was started, or None. Endpoints are `tcp://host:port`;
    `config` and `data` are absolute paths. `http` is the URL of the node's gateway, if it has one,
    and `http_pid` the gateway's process id.
    """

    id: int
    name: str
    pid: int | None
    peer: str
    client: str
    status: str
    http: str | None
    config: str
    data: str
    http_pid: int | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterRecord:
    """The content of cluster.json; `directory_made` tells whether `start` created DIR itself."""

    nodes: tuple[LocalNode, ...]
    directory_made: bool

    def node(self, node_id: int) -> LocalNode:
        """Return the node with this id. Raises ClusterMismatch if there is none."""
        for node in self.nodes:
            if node.id == node_id:
                return node
        known = ", ".join(str(node.id) for node in self.nodes)
        raise ClusterMismatch(f"this cluster has no node {node_id}; its nodes are {known}")

    def with_pid(self, node_id: int, pid: int) -> "ClusterRecord":
        """Return the record with another process id for this node."""
        return self._replace_node(replace(self.node(node_id), pid=pid))

    def with_http_pid(self, node_id: int, pid: int) -> "ClusterRecord":
        """Return the record with another process id for this node's gateway."""
        return self._replace_node(replace(self.node(node_id), http_pid=pid))

    def _replace_node(self, node: LocalNode) -> "ClusterRecord":
        return replace(self, nodes=tuple(node if n.id == node.id else n for n in self.nodes))


def create_files(
    directory: Path,
    node_count: int,
    base_port: int | None,
    *,
    chaos: bool,
    timing: str,
    web: bool = False,
) -> ClusterRecord:
    """Create the files of a new cluster; `directory` is absolute and may exist.

    With `web` the nodes have gateways. Raises UsageError if an argument is out of range or another
    file is in the way, and PortInUse.
    """
    if not 1 <= node_count <= LARGEST_NODE_COUNT:
        raise UsageError(f"--nodes must be between 1 and {LARGEST_NODE_COUNT}, not {node_count}")
    if timing not in TIMINGS:
        raise UsageError(f"--timing must be one of {', '.join(TIMINGS)}, not {timing!r}")
    _check_name(directory)
    if base_port is not None:
        processes.check_base_port(base_port, node_count)
    made = not directory.exists()
    directory.mkdir(parents=True, exist_ok=True)
    with locked(directory):
        if record_path(directory).exists():
            raise UsageError(f"there is already a cluster in {directory}")
        for node_id in range(1, node_count + 1):
            home = directory / f"pi{node_id}"
            if os.path.lexists(home):
                raise UsageError(
                    f"{home} exists, but belongs to no cluster (there is no cluster.json); "
                    "move it away or choose another --dir"
                )
        base = processes.find_base_port(node_count) if base_port is None else base_port
        http = processes.find_http_base(base, node_count) if web else None
        nodes = tuple(
            _make_node(directory, base, node_id, http) for node_id in range(1, node_count + 1)
        )
        record = ClusterRecord(nodes=nodes, directory_made=made)
        try:
            # The record comes first, so that `clean` can remove everything that follows.
            write_record(directory, record)
            for node in nodes:
                home = directory / node.name
                home.mkdir()
                text = config_text(
                    node, nodes, runtime=str(home / RUNTIME_NAME), chaos=chaos, timing=timing
                )
                Path(node.config).write_text(text, encoding="utf-8")
        except BaseException:
            # Half a cluster would prevent the next start.
            _remove(directory, record)
            raise
    return record


def check_matches(
    directory: Path,
    record: ClusterRecord,
    *,
    node_count: int | None,
    base_port: int | None,
    chaos: bool,
    timing: str | None,
) -> None:
    """Raise ClusterMismatch if the existing cluster is not the requested one."""
    command = f"raftpi cluster clean --dir {quoted(directory)}"
    clean = f"choose another --dir, or delete its data: `{command}`"
    if node_count is not None and node_count != len(record.nodes):
        raise ClusterMismatch(
            f"the cluster in {directory} has {len(record.nodes)} nodes, not {node_count}; {clean}"
        )
    first = record.nodes[0]
    if base_port is not None:
        here = parse_endpoint(first.peer).port
        if here != processes.node_ports(base_port, first.id)[0]:
            raise ClusterMismatch(
                f"the cluster in {directory} has another base port "
                f"({first.name} listens at {first.peer}); {clean}"
            )
    if chaos and not all(chaos_enabled(Path(node.config)) for node in record.nodes):
        raise ClusterMismatch(f"the cluster in {directory} was created without --chaos; {clean}")
    if timing is not None and f'timing = "{timing}"' not in Path(first.config).read_text("utf-8"):
        raise ClusterMismatch(
            f"the cluster in {directory} was created with another timing; {clean}"
        )


def remove(directory: Path, record: ClusterRecord) -> tuple[Path, ...]:
    """Delete what `create_files` and the daemons created; return the files that are left."""
    with locked(directory):
        return _remove(directory, record)


def _remove(directory: Path, record: ClusterRecord) -> tuple[Path, ...]:
    left: list[Path] = []
    for node in record.nodes:
        home = directory / node.name
        if home.is_symlink() or not home.is_dir():
            left += [home] if os.path.lexists(home) else []
            continue
        for name in (DATA_NAME, RUNTIME_NAME, f"{DATA_NAME}-notify", f"{RUNTIME_NAME}-notify"):
            if (home / name).is_dir() and not (home / name).is_symlink():
                shutil.rmtree(home / name)
        for name in (LOG_NAME, WEB_LOG_NAME, CONFIG_NAME):
            (home / name).unlink(missing_ok=True)
        left += _remove_if_empty(home)
    record_path(directory).unlink(missing_ok=True)
    if record.directory_made and not left:
        left += _remove_if_empty(directory)
    return tuple(left)


def _make_node(directory: Path, base_port: int, node_id: int, http_base: int | None) -> LocalNode:
    peer, client, status = processes.node_ports(base_port, node_id)
    home = directory / f"pi{node_id}"
    return LocalNode(
        id=node_id,
        name=home.name,
        pid=None,
        peer=f"tcp://{processes.HOST}:{peer}",
        client=f"tcp://{processes.HOST}:{client}",
        status=f"tcp://{processes.HOST}:{status}",
        http=None if http_base is None else f"http://{processes.HOST}:{http_base + node_id}",
        config=str(home / CONFIG_NAME),
        data=str(home / DATA_NAME),
    )


def _check_name(directory: Path) -> None:
    try:
        str(directory).encode("utf-8")
    except UnicodeEncodeError as error:
        raise UsageError(f"--dir {str(directory)!a} is not UTF-8; choose another") from error
    if directory.exists() and not directory.is_dir():
        raise UsageError(f"--dir {directory} is not a directory")


def _remove_if_empty(directory: Path) -> list[Path]:
    inside = sorted(directory.iterdir())
    if not inside:
        directory.rmdir()
    return inside


def config_text(
    node: LocalNode, members: Sequence[LocalNode], *, runtime: str, chaos: bool, timing: str
) -> str:
    """Return the configuration file of `node`; keys that it leaves out have their defaults."""
    tables = [
        format_table("[node]", id=node.id, data=node.data, runtime=runtime),
        format_table("[cluster]", timing=timing),
        format_table("[chaos]", enabled=chaos),
    ]
    tables += [
        format_table(
            "[[member]]",
            id=member.id,
            name=member.name,
            peer=member.peer,
            client=member.client,
            status=member.status,
            web=member.http,
        )
        for member in members
    ]
    head = "# Written by `raftpi cluster start`; removed by `raftpi cluster clean`.\n"
    return head + "\n".join(tables)


def chaos_enabled(path: Path) -> bool:
    """Whether this configuration allows fault injection; False if it cannot be read."""
    try:
        chaos = read_toml(path).get("chaos", {})
    except (OSError, ValueError, RecursionError):
        return False
    return isinstance(chaos, dict) and chaos.get("enabled") is True


def record_path(directory: Path) -> Path:
    """Return the path of a cluster's record."""
    return directory / CLUSTER_FILE_NAME


def read_record(directory: Path) -> ClusterRecord:
    """Return the record in `directory`. Raises NoCluster."""
    return read_cluster_file(directory, _record)


def write_record(directory: Path, record: ClusterRecord) -> None:
    """Replace the record atomically, so that a reader sees either the old or the new one."""
    path = record_path(directory)
    values = {
        "nodes": [asdict(node) for node in record.nodes],
        "directory_made": record.directory_made,
    }
    replace_file(path, (json.dumps(values, indent=2) + "\n").encode())


@contextlib.contextmanager
def locked(directory: Path) -> Iterator[None]:
    """Lock the directory, so that only one `start` or `clean` changes it at a time.

    The lock ends with the process.
    """
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)


def _record(document: dict[str, Any]) -> ClusterRecord:
    return ClusterRecord(
        nodes=tuple(_node(item) for item in document["nodes"]),
        directory_made=bool(document.get("directory_made", False)),
    )


def _node(item: dict[str, object]) -> LocalNode:
    pid, http, http_pid = item.get("pid"), item.get("http"), item.get("http_pid")
    node = LocalNode(
        id=_positive_integer(item["id"]),
        name=_text(item["name"]),
        pid=None if pid is None else _positive_integer(pid),
        peer=_text(item["peer"]),
        client=_text(item["client"]),
        status=_text(item["status"]),
        http=None if http is None else _text(http),
        config=_text(item["config"]),
        data=_text(item["data"]),
        http_pid=None if http_pid is None else _positive_integer(http_pid),
    )
    # `clean` deletes DIR/name, so a name must never point outside of DIR.
    if node.name != f"pi{node.id}":
        raise ValueError(f"node {node.id} is named {node.name!r}, not 'pi{node.id}'")
    return node


def _positive_integer(value: object) -> int:
    if not isinstance(value, int) or isinstance(value, bool) or value < 1:
        raise TypeError(f"a whole number from 1 expected, not {value!r}")
    return value


def _text(value: object) -> str:
    if not isinstance(value, str) or not value:
        raise TypeError(f"a text expected, not {value!r}")
    return value
