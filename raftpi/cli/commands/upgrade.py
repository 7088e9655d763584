"""`raftpi upgrade`: which features the boards know, and which ones the cluster may use."""

from collections.abc import Collection
from typing import TYPE_CHECKING

from raftpi.cli.connection import ask_all, connect, find
from raftpi.cli.output import columns, print_json, print_line, print_note
from raftpi.coordination import BASE_LEVEL, FEATURE_LEVEL
from raftpi.errors import Unavailable
from raftpi.system.wording import join_names

if TYPE_CHECKING:
    from argparse import Namespace

    from raftpi.status import NodeStatus

HEAD = ("NODE", "VERSION", "KNOWS LEVEL")


def status(arguments: "Namespace") -> int:
    """Print the feature level that each node knows, the one in force, and what to do next."""
    cluster = find(arguments)
    statuses, silent = ask_all(cluster, arguments.timeout)
    if not statuses:
        raise Unavailable(f"no node answers; tried {', '.join(cluster.endpoints)}")
    level = max(one.level for one in statuses)
    if arguments.json:
        nodes: list[dict[str, object]] = [
            {"id": one.id, "name": one.name, "version": one.version, "known_level": one.known_level}
            for one in statuses
        ]
        nodes += [
            {"id": one.id, "name": one.name, "version": None, "known_level": None} for one in silent
        ]
        print_json({"level": level, "nodes": nodes})
        return 0
    rows = [HEAD, *((one.name, one.version, str(one.known_level)) for one in statuses)]
    rows += [(one.name, "offline", "-") for one in silent]
    for line in columns(rows, rights=frozenset({2})):
        print_line(line)
    print_line(f"The cluster uses feature level {level}.")
    text = advice(statuses)
    if text:
        print_note(text)
    return 0


def advice(statuses: "Collection[NodeStatus]") -> str:
    """Return what to do before the cluster can use all features that a node knows, or ""."""
    known = {one.name: one.known_level for one in statuses}
    highest = max(known.values(), default=0)
    level = max((one.level for one in statuses), default=0)
    # A node without data does not know the level of its cluster yet.
    if highest <= level or not any(one.applied_index for one in statuses):
        return ""
    if level < BASE_LEVEL:
        return (
            f"the history of keys needs feature level {BASE_LEVEL}, which the cluster gets once "
            "all members are online and run this release"
        )
    old = [name for name, level in known.items() if level < highest]
    finish = "run `raftpi upgrade finish`"
    if old:
        runs, them = ("runs", "it") if len(old) == 1 else ("run", "them")
        finish = f"{join_names(old)} {runs} an older release. Upgrade {them}, then {finish}"
    return (
        f"what is new in feature level {level + 1} cannot be used yet: {finish}. Afterwards no "
        "rollback is possible"
    )


def finish(arguments: "Namespace") -> int:
    """Let the cluster use all features that all nodes know."""
    with connect(arguments) as client:
        level = client.finish_upgrade()
    if arguments.json:
        print_json({"level": level})
    else:
        print_line(f"The cluster uses feature level {level}.")
    if level < FEATURE_LEVEL:
        print_note(
            f"all boards run an older release than this command. For feature level {level + 1}, "
            "upgrade them, and then run this command again"
        )
    return 0
