"""`raftpi cluster …`: run a cluster on this computer, in the background."""

import sys
import time
from pathlib import Path
from typing import TYPE_CHECKING

from raftpi.cli.connection import cluster_directory
from raftpi.cli.output import columns, print_json, print_line, print_note
from raftpi.cli.parser import terminal_columns
from raftpi.client.find_cluster import choosing_line, find_cluster
from raftpi.demo import has_web
from raftpi.errors import RaftpiError, Unavailable, UsageError
from raftpi.local_cluster.cluster import (
    START_TIMEOUT_S,
    STOP_LIMIT_S,
    LocalCluster,
    StopResult,
    gateway_addresses,
    spawn_gateways,
    wait_for_gateways,
)
from raftpi.system.durations import plain_number
from raftpi.system.extras import install_advice
from raftpi.system.paths import quoted

if TYPE_CHECKING:
    from argparse import Namespace
    from collections.abc import Collection, Sequence

    from raftpi.local_cluster.processes import DaemonDied
    from raftpi.status import NodeStatus

STATUS_TIMEOUT_S = 1.0
FOLLOW_POLL_S = 0.2
# The gateways of local clusters have the ports above this one.
SPARE_WEB_ADDRESS = "127.0.0.1:8000"


def start(arguments: "Namespace") -> int:
    """Start all nodes and wait for a leader, or start one node and wait until it answers."""
    directory = cluster_directory(arguments)
    timeout_s = arguments.timeout or START_TIMEOUT_S
    if arguments.node_id is not None:
        return _start_one(directory, arguments, timeout_s)
    cluster = LocalCluster.open_or_create(
        directory,
        arguments.nodes,
        arguments.base_port,
        chaos=arguments.chaos,
        timing=arguments.timing,
        web=arguments.web and has_web(),
    )
    _warn_of_even_count(len(cluster.nodes))
    before = cluster.running()
    with cluster.undone_on_failure():
        try:
            leader = cluster.start(timeout_s)
        except Unavailable:
            _print_dead_daemons(cluster.died())
            raise
        dead = cluster.died()
        _print_dead_daemons(dead)
        if arguments.web and has_web():
            _start_gateways(cluster)
    _print_nodes(cluster, arguments, leader)
    if arguments.web:
        _explain_missing_dashboard(cluster)
    if len(before) == len(cluster.nodes):
        print_note(f"all {len(before)} nodes were already running")
    if not _is_chosen(cluster):
        line = choosing_line("RAFTPI_DIR", str(cluster.directory))
        print_note(f"to use this cluster in this terminal, run: {line}")
    return dead[0].exit_code if dead else 0


def _is_chosen(cluster: LocalCluster) -> bool:
    """Return whether a command without options would use this cluster."""
    try:
        found = find_cluster()
    except RaftpiError:
        return False
    is_same = bool(found.directory) and Path(found.directory).resolve() == cluster.directory
    return is_same and not found.key


def _start_one(directory: str, arguments: "Namespace", timeout_s: float) -> int:
    creates_cluster = (arguments.nodes, arguments.base_port, arguments.timing) != (None, None, None)
    if creates_cluster or arguments.chaos:
        raise UsageError(
            "--nodes, --base-port, --chaos and --timing apply to a whole cluster, not to one node"
        )
    cluster = LocalCluster.open(directory)
    with cluster.undone_on_failure():
        started = cluster.start_node(arguments.node_id, timeout_s)
        node = cluster.node(arguments.node_id)
        if arguments.web and has_web():
            _start_gateways(cluster, (node.id,))
    if arguments.json:
        print_json({"id": node.id, "name": node.name, "pid": node.pid, "started": started})
    elif started:
        print_line(f"{node.name} started (pid {node.pid}, {node.client})")
    else:
        print_line(f"{node.name} was already running (pid {node.pid})")
    return 0


def _start_gateways(cluster: LocalCluster, node_ids: "Collection[int] | None" = None) -> None:
    for problem in wait_for_gateways(
        cluster.directory, spawn_gateways(cluster.directory, node_ids)
    ):
        print_note(problem)


def _explain_missing_dashboard(cluster: LocalCluster) -> None:
    """Say how to get a dashboard, if its packages are missing or the nodes have no gateways."""
    first = cluster.nodes[0]
    if has_web() and first.http:
        return
    if has_web():
        print_note(
            "no dashboard: this cluster was made with --no-web, or before the dashboard's packages "
            "were installed. A new cluster has one"
        )
    else:
        print_note(f"no dashboard: its packages are missing. {install_advice('demo')}")
    if first.http:
        print_note(f"then repeat this command, and open {first.http}")
    else:
        print_note(
            f"to get this cluster's dashboard at http://{SPARE_WEB_ADDRESS}, keep this running in "
            f"another terminal: raftpi web --config {quoted(first.config)} "
            f"--listen {SPARE_WEB_ADDRESS}"
        )


def status(arguments: "Namespace") -> int:
    """Print what `raftpi status` prints, and the process of each node."""
    from raftpi.cli.commands.status import StatusView
    from raftpi.client.find_cluster import ClusterEndpoints, NodeEndpoint

    cluster = LocalCluster.open(cluster_directory(arguments))
    nodes = tuple(
        NodeEndpoint(id=node.id, name=node.name, client=node.client) for node in cluster.nodes
    )
    statuses = cluster.statuses(arguments.timeout or STATUS_TIMEOUT_S)
    view = StatusView(statuses, ClusterEndpoints(nodes=nodes, complete=True))
    running = set(cluster.running())
    if arguments.json:
        processes = {
            node.id: {
                "pid": node.pid,
                "alive": node.id in running,
                "peer": node.peer,
                "client": node.client,
                "status": node.status,
                "config": node.config,
                "data": node.data,
            }
            for node in cluster.nodes
        }
        items = [{**item, **processes.get(_id(item), {})} for item in view.nodes()]
        print_json({"nodes": items})
    else:
        rows = [("PROCESS", "PID")]
        for node in cluster.nodes:
            alive = node.id in running
            rows.append(("alive", str(node.pid)) if alive else ("not running", "-"))
        processes_table = columns(rows, frozenset({1}))
        width = terminal_columns() - len(processes_table[0]) - 2 if sys.stdout.isatty() else None
        table = view.lines(width)
        # A member that was added later is not in cluster.json: we do not know its process.
        processes_table += [""] * (len(table) - len(processes_table))
        width = max(len(line) for line in table)
        for line, process in zip(table, processes_table, strict=True):
            print_line(f"{line.ljust(width)}  {process}".rstrip())
        for note in view.notes():
            print_note(note)
    return 0 if view.leader is not None else 4


def logs(arguments: "Namespace") -> int:
    """Print the last lines of the log files, and with -f also new lines."""
    from raftpi.local_cluster.processes import LogFollower, last_lines, size_bytes

    cluster = LocalCluster.open(cluster_directory(arguments))
    nodes = cluster.nodes
    if arguments.node_id is not None:
        nodes = (cluster.node(arguments.node_id),)
    paths = {node.name: cluster.log(node.id) for node in nodes}
    ends = {name: size_bytes(path) for name, path in paths.items()}
    for name, path in paths.items():
        for line in last_lines(path, arguments.lines, until_bytes=ends[name]):
            _print_log_line(name, line, arguments, alone=len(paths) == 1)
    follower = LogFollower(paths, ends)
    while arguments.follow:
        for name, line in follower.lines():
            _print_log_line(name, line, arguments, alone=len(paths) == 1)
        time.sleep(FOLLOW_POLL_S)
    return 0


def kill(arguments: "Namespace") -> int:
    """Send SIGKILL to the daemon of one node."""
    cluster = LocalCluster.open(cluster_directory(arguments))
    node = cluster.node(arguments.node_id)
    killed = cluster.kill(node.id)
    if arguments.json:
        print_json({"id": node.id, "name": node.name, "killed": killed})
    else:
        print_line(f"{node.name} killed" if killed else f"{node.name} was not running")
    return 0


def stop(arguments: "Namespace") -> int:
    """Send SIGTERM to the daemons, and SIGKILL to those that do not end in time."""
    cluster = LocalCluster.open(cluster_directory(arguments))
    ids = None if arguments.node_id is None else (cluster.node(arguments.node_id).id,)
    limit_s = arguments.timeout or STOP_LIMIT_S
    results = cluster.stop_all(limit_s, ids)
    if arguments.json:
        items = [
            {"id": node_id, "name": cluster.node(node_id).name, "outcome": result.value}
            for node_id, result in results.items()
        ]
        print_json({"nodes": items})
    for node_id, result in results.items():
        name = cluster.node(node_id).name
        if result is StopResult.BY_FORCE:
            print_note(f"{name} did not stop within {plain_number(limit_s)} s and was killed")
        elif not arguments.json:
            print_line(f"{name} {'stopped' if result is StopResult.CLEANLY else 'was not running'}")
    return 0


def clean(arguments: "Namespace") -> int:
    """Stop all nodes and delete the files that `start` created."""
    cluster = LocalCluster.open(cluster_directory(arguments))
    left = cluster.clean(arguments.timeout or STOP_LIMIT_S)
    if arguments.json:
        print_json({"directory": str(cluster.directory), "left": [str(path) for path in left]})
    else:
        print_line(f"stopped and deleted the cluster in {cluster.directory}")
    for path in left:
        print_note(f"not deleted, because raftpi did not create it: {path}")
    return 0


def _print_nodes(cluster: LocalCluster, arguments: "Namespace", leader: "NodeStatus") -> None:
    addresses = gateway_addresses(cluster.directory)
    if arguments.json:
        nodes = [
            {
                "id": node.id,
                "name": node.name,
                "pid": node.pid,
                "alive": cluster.is_running(node.id),
                "peer": node.peer,
                "client": node.client,
                "status": node.status,
                "http": addresses.get(node.id) if arguments.web else node.http,
                "leader": node.id == leader.id,
            }
            for node in cluster.nodes
        ]
        print_json({"directory": str(cluster.directory), "leader": leader.id, "nodes": nodes})
        return
    rows = [("NODE", "PID", "CLIENTS", "")]
    for node in cluster.nodes:
        pid = cluster.pid(node.id)
        role = f"leader, term {leader.term}" if node.id == leader.id else ""
        rows.append((node.name, str(pid or "-"), node.client, role if pid else "not running"))
    for line in columns(rows, frozenset({1})):
        print_line(line)
    if arguments.web and addresses:
        print_line(f"dashboard: {addresses[min(addresses)]}")


def _print_log_line(name: str, line: str, arguments: "Namespace", *, alone: bool) -> None:
    if arguments.json:
        print_json({"name": name, "line": line})
    else:
        print_line(line if alone else f"{name} | {line}")


def _print_dead_daemons(dead: "Sequence[DaemonDied]") -> None:
    for daemon in dead:
        for line in daemon.last_lines:
            print(f"  {daemon.name} | {line}", file=sys.stderr)
        print_note(str(daemon))


def _warn_of_even_count(count: int) -> None:
    if count % 2 == 0:
        print_note(
            f"warning: {count} nodes survive no more failures than {count - 1}; use an odd number"
        )


def _id(item: dict[str, object]) -> int:
    value = item["id"]
    return value if isinstance(value, int) else 0
