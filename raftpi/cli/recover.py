"""`raftpi recover`: what is left of a cluster whose majority is lost, and a new cluster from it.

Without `--new-cluster` nothing is changed. The command reads data directories, says which one has
the most complete data, and what must be done before a new cluster is made from it.
"""

import os
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from random import SystemRandom
from typing import TYPE_CHECKING

from raftpi.cli import connection
from raftpi.cli.output import (
    columns,
    print_json,
    print_line,
    print_note,
    repeatable,
    shown_duration,
)
from raftpi.cli.rejoin import (
    REQUEST_TIMEOUT_S,
    RejoinTarget,
    as_owner,
    find_target,
    leader_of,
    start_daemon,
    statuses_of,
)
from raftpi.client.known_nodes import match_name
from raftpi.coordination import FIRST_LEVEL
from raftpi.errors import DamagedData, DirectoryRefused, RaftpiError, Refused, UsageError
from raftpi.find_cluster import BOARD_CONFIG, DEFAULT_DIRECTORY, ClusterEndpoints
from raftpi.node.failed_entry import BEFORE_FAILED_ENTRY
from raftpi.raft.configuration import majority

if TYPE_CHECKING:
    from argparse import Namespace

    from raftpi.fsck.held_state import HeldState
    from raftpi.kv.first_state import LastingState
    from raftpi.kv.state_machine import KeyValueMachine
    from raftpi.raft.configuration import Configuration
    from raftpi.recovery.new_cluster import NewCluster
    from raftpi.status import NodeStatus

# A daemon changes its directory while it is read. So damage is only reported if it stays.
ATTEMPT_COUNT = 3
HEAD = ("DIRECTORY", "NODE", "KEYS", "LAST ENTRY", "TERM", "VOTERS")


@dataclass(slots=True)
class _Survey:
    """What the directories hold, and the state machine of the best one."""

    held: "list[HeldState]"
    problems: dict[str, str]
    best: "HeldState | None" = None
    machine: "KeyValueMachine | None" = None


@repeatable()
def recover(arguments: "Namespace") -> int:
    """Report what is left of a cluster, or make a new cluster from it with --new-cluster."""
    target, paths, cluster = _places(arguments)
    if arguments.lost and not arguments.new_cluster:
        raise UsageError("--lost can only be used together with --new-cluster")
    if arguments.new_cluster:
        if target is None:
            raise UsageError(
                "name the node that begins the new cluster, like: raftpi recover 1 --new-cluster …"
            )
        finished = _finish(target)
        if finished is not None:
            if arguments.start:
                start_daemon(target)
            return _print_new_cluster(arguments, target, finished, is_started=arguments.start)
    survey = _read(paths)
    if not arguments.new_cluster and not arguments.json:
        _check_finished(arguments, target, cluster, survey)
    if survey.best is None:
        if arguments.json:
            print_json(_document(survey, ()))
            return DamagedData.exit_code
        for line in _table(survey):
            print_line(line)
        is_denied = any("Permission denied" in problem for problem in survey.problems.values())
        hint = ": use sudo" if is_denied else ""
        raise DamagedData(f"no directory has data that can be read{hint}")
    if arguments.new_cluster or not arguments.json:
        accept_failed_entry(arguments, survey.best)
    statuses = _ask(cluster)
    if arguments.new_cluster:
        assert target is not None
        return _make(arguments, target, survey, statuses)
    if target is None and cluster is not None:
        arguments.node_id = survey.best.identity.node_id
        target = find_target(arguments)
    if arguments.json:
        print_json(_document(survey, statuses))
        return 0
    for line in [*_table(survey), "", *_advice(survey, survey.best, target, statuses)]:
        print_line(line)
    return 0


def _places(
    arguments: "Namespace",
) -> tuple[RejoinTarget | None, list[str], ClusterEndpoints | None]:
    """Return this node if there is one, the directories to read, and the cluster to ask."""
    node_ids, paths = [], []
    for place in arguments.places:
        digits = place.lower().removeprefix("pi")
        if digits.isascii() and digits.isdigit() and not Path(place).exists():
            node_ids.append(int(digits))
        else:
            paths.append(str(Path(place)))
    if len(node_ids) > 1:
        raise UsageError("name only one node: the one that begins the new cluster")
    arguments.node_id = node_ids[0] if node_ids else None
    is_board = arguments.config or (not arguments.dir and Path(BOARD_CONFIG).exists())
    if is_board or node_ids:
        target = find_target(arguments)
        return target, list(dict.fromkeys([target.data, *paths])), target.cluster
    if paths:
        return None, paths, None
    from raftpi.find_cluster import from_directory
    from raftpi.local_cluster.cluster import LocalCluster

    directory = arguments.dir or os.environ.get("RAFTPI_DIR") or DEFAULT_DIRECTORY
    nodes = LocalCluster.open(directory).nodes
    return None, [node.data for node in nodes], from_directory(directory)


def _read(paths: Sequence[str]) -> _Survey:
    """Read all directories. Only the state of the best one stays in memory."""
    survey = _Survey([], {})
    for path in paths:
        try:
            held, machine = read_directory(path)
        except RaftpiError as error:
            survey.problems[path] = str(error)
            continue
        survey.held.append(held)
        if held.configuration is not None and (
            survey.best is None or held.position > survey.best.position
        ):
            survey.best, survey.machine = held, machine
    return survey


def read_directory(path: str) -> "tuple[HeldState, KeyValueMachine]":
    """Return what a data directory holds, and its state, also while a daemon uses it."""
    from raftpi.fsck.held_state import read_held_state
    from raftpi.storage.real_disk import RealDisk, lock_holder

    for _ in range(ATTEMPT_COUNT - 1):
        try:
            found = read_held_state(RealDisk(), path)
        except RaftpiError:
            if not lock_holder(f"{path}/lock"):
                raise
        else:
            if not found[0].damage or not lock_holder(f"{path}/lock"):
                return found
    return read_held_state(RealDisk(), path)


def accept_failed_entry(arguments: "Namespace", held: "HeldState") -> None:
    """Say how many entries are lost if one cannot be applied.

    Raises DamagedData unless the arguments allow that.
    """
    failed = held.failed
    if failed is None:
        return
    lost = "1 entry is" if failed.lost_count == 1 else f"{failed.lost_count} entries are"
    problem = f"log entry {failed.index} of {held.path} cannot be applied ({failed.reason})"
    if not arguments.before_failed_entry:
        raise DamagedData(
            f"{problem}. Install a later release, or add {BEFORE_FAILED_ENTRY} to use the state "
            f"before it: then {lost} lost. Nothing was changed"
        )
    print_note(f"{problem}. The state before it is used: {lost} lost")


def _check_finished(
    arguments: "Namespace",
    target: RejoinTarget | None,
    cluster: ClusterEndpoints | None,
    survey: _Survey,
) -> None:
    """Raise DamagedData with the next command if the making of a new cluster was interrupted."""
    from raftpi.storage.directory import PREPARED, DataDirectory, read_identity
    from raftpi.storage.real_disk import RealDisk

    disk = RealDisk()
    for path in survey.problems:
        if target is not None and path != target.data:
            continue
        if not DataDirectory(disk, path).has_prepared_cluster:
            continue
        found = read_identity(disk, DataDirectory(disk, path, PREPARED))
        assert found is not None
        if target is None and cluster is not None:
            arguments.node_id = found.identity.node_id
            target = find_target(arguments)
        command = "sudo raftpi recover --new-cluster"
        if target is not None and target.local_directory:
            place = f"{target.node_id} --dir {target.local_directory}"
            command = f"raftpi recover {place} --new-cluster"
        raise DamagedData(
            f"{found.identity.name} was becoming a new cluster when `raftpi recover` or `raftpi "
            f"restore` was interrupted. To finish it, run there: {command}"
        )


def _ask(cluster: ClusterEndpoints | None) -> "Sequence[NodeStatus]":
    """Return the statuses of the nodes that answer."""
    if cluster is None:
        return ()
    with connection.open_client(cluster.endpoints, REQUEST_TIMEOUT_S, cluster.key) as client:
        return statuses_of(client)


# --- the report -----------------------------------------------------------------------------


def _voters(held: "HeldState") -> dict[int, str]:
    """Return id and name of the nodes that have a vote according to this directory."""
    configuration = held.configuration
    if configuration is None:
        return {}
    voters = configuration.voters()
    return {one.node_id: one.name for one in configuration.members if one.replica_id in voters}


def _table(survey: _Survey) -> list[str]:
    rows = [HEAD]
    for held in survey.held:
        numbers = (str(held.key_count), str(held.last_index), str(held.last_term))
        rows.append((held.path, held.identity.name, *numbers, " ".join(_voters(held).values())))
    lines = columns(rows, rights=frozenset({2, 3, 4})) if survey.held else []
    for path, problem in survey.problems.items():
        lines.append(f"{path}: {problem}")
    for held in survey.held:
        if held.damage:
            lines += [
                f"{held.path} is damaged, so later entries may be missing: {held.damage}",
                f"  repair it first if possible: raftpi fsck {held.path}",
            ]
    return lines


def _document(survey: _Survey, statuses: "Sequence[NodeStatus]") -> dict[str, object]:
    return {
        "directories": [
            {
                "path": held.path,
                "node": held.identity.name,
                "cluster_id": f"{held.identity.cluster_id:016x}",
                "keys": held.key_count,
                "last_index": held.last_index,
                "last_term": held.last_term,
                "voters": list(_voters(held).values()),
                "damage": held.damage or None,
                "failed_entry": asdict(held.failed) if held.failed is not None else None,
            }
            for held in survey.held
        ],
        "unreadable": survey.problems,
        "best": survey.best.path if survey.best is not None else None,
        "running": [
            {"node": status.name, "last_index": status.last_index, "role": status.role}
            for status in statuses
        ],
    }


def _advice(
    survey: _Survey,
    best: "HeldState",
    target: RejoinTarget | None,
    statuses: "Sequence[NodeStatus]",
) -> list[str]:
    """Return what to do next."""
    leader = leader_of(statuses)
    if leader is not None:
        return [_no_need(leader, best, target)]
    own_id = target.node_id if target is not None else best.identity.node_id
    better = [one for one in statuses if one.last_index > best.last_index and one.id != own_id]
    if better:
        most = max(better, key=lambda status: status.last_index)
        return [
            f"{most.name} runs and has more: its last entry is {most.last_index}.",
            f"Run `raftpi recover` on {most.name}.",
        ]
    lines = [f"The most complete data is in {best.path}."] if len(survey.held) > 1 else []
    voters = _voters(best)
    others = [name for node_id, name in voters.items() if node_id != own_id]
    stop = target.stop_command if target is not None else "stop the daemon of this board"
    steps = [*([_demand(others)] if others else []), stop, _command(target, best, others)]
    numbered = [f"  {number}. {step}" for number, step in enumerate(steps, 1)]
    if best.failed is not None:
        return [*lines, f"To go on from the state before entry {best.failed.index}:", *numbered]
    if not others:
        name = target.name if target is not None else best.identity.name
        return [*lines, f"{name} is the only voter of its cluster. Start it: nothing is lost."]
    return [
        *lines,
        f"It ends with entry {best.last_index}. What the others confirmed later is missing.",
        "",
        f"If {majority(len(voters))} of {', '.join(voters.values())} can still start, start them: "
        "then nothing is lost.",
        "If not, make a new cluster from this data:",
        *numbered,
    ]


def _demand(others: Sequence[str]) -> str:
    """Return the condition for a new cluster, and the reason."""
    if len(others) == 1:
        return f"Switch {others[0]} off, and keep it off."
    return (
        f"Switch {_listed(others)} off, and keep them off. If {majority(len(others) + 1)} of them "
        "came back with their old data, they would be a majority of the old cluster, and accept "
        "writes that the new one never gets."
    )


def _command(target: RejoinTarget | None, best: "HeldState", others: Sequence[str]) -> str:
    """Return the command that makes the new cluster."""
    own = "" if target is None else target.data
    place = "" if best.path == own else f" {best.path}"
    lost = "--new-cluster" if best.failed is None else f"--new-cluster {BEFORE_FAILED_ENTRY}"
    if others:
        lost += f" --lost {' '.join(others)}"
    if target is None:
        return f"sudo raftpi recover {lost}   (on {best.identity.name})"
    if target.local_directory:
        return f"raftpi recover {target.node_id}{place} --dir {target.local_directory} {lost}"
    return f"sudo raftpi recover{place} {lost}"


def _no_need(leader: "NodeStatus", best: "HeldState", target: RejoinTarget | None) -> str:
    """Return why no new cluster is needed while this node leads."""
    if target is not None and leader.cluster_id != best.identity.cluster_id:
        return (
            f"{leader.name} leads a cluster to which this data does not belong. To join it, run "
            f"`{target.join_command(target.node_id)}`."
        )
    return (
        f"The cluster works: {leader.name} leads it. Replace a lost board with `raftpi rejoin` on "
        "the new one."
    )


def _listed(names: Sequence[str]) -> str:
    return " and ".join([", ".join(names[:-1]), names[-1]] if len(names) > 1 else names)


# --- the new cluster ------------------------------------------------------------------------


def _finish(target: RejoinTarget) -> "NewCluster | None":
    """Finish a new cluster whose making was interrupted. Return None if there is none."""
    from raftpi.recovery.new_cluster import finish_cluster
    from raftpi.storage.real_disk import RealDisk

    with as_owner(target.data):
        return finish_cluster(RealDisk(), target.data)


def _make(
    arguments: "Namespace",
    target: RejoinTarget,
    survey: _Survey,
    statuses: "Sequence[NodeStatus]",
) -> int:
    """Make a new cluster from the best state. Raises Refused if that may lose or split data."""
    from raftpi.kv.first_state import LastingState
    from raftpi.recovery.new_cluster import NewCluster

    best, machine = survey.best, survey.machine
    assert best is not None
    assert best.configuration is not None
    assert machine is not None
    voters = _voters(best)
    others = [name for node_id, name in voters.items() if node_id != target.node_id]
    if not others and best.path == target.data and best.failed is None:
        print_note(f"{target.name} is the only voter of its cluster: nothing was changed")
        if arguments.start:
            start_daemon(target)
        made = NewCluster(
            cluster_id=best.identity.cluster_id,
            replica_id=best.identity.replica_id,
            index=best.last_index,
            set_aside="",
        )
        return _print_new_cluster(arguments, target, made, is_started=arguments.start)
    _check_lost(arguments, target, best, others)
    leader = leader_of(statuses)
    if leader is not None and leader.id != target.node_id:
        raise Refused(f"{_no_need(leader, best, target)} Nothing was changed")
    running = [status.name for status in statuses if status.name in others]
    if running:
        problem = "runs: switch it off" if len(running) == 1 else "run: switch them off"
        raise Refused(f"{_listed(running)} still {problem} first. Nothing was changed")
    state = LastingState(
        items=machine.lasting_items(),
        revision=max(held.last_index for held in survey.held),
        level=best.level,
        longest_ttl_ms=max(held.longest_ttl_ms for held in survey.held),
    )
    term = max(held.term for held in survey.held)
    note = f"{best.key_count} keys were taken from {best.path}"
    return make_new_cluster(
        arguments, target, state, best.configuration, term, note, starts=arguments.start
    )


def make_new_cluster(
    arguments: "Namespace",
    target: RejoinTarget,
    state: "LastingState",
    before: "Configuration",
    term: int,
    note: str,
    *,
    starts: bool = False,
) -> int:
    """Make a new cluster whose only member is the target, and print what to do next.

    `before` and `term`: see `found_cluster`. `note` says where the keys come from. With `starts`,
    also start the daemon. Raises DirectoryRefused if it runs.
    """
    from raftpi.kv.first_state import locks_held_ms
    from raftpi.recovery.new_cluster import found_cluster
    from raftpi.storage.real_disk import RealDisk

    random = SystemRandom()
    try:
        with as_owner(target.data):
            made = found_cluster(
                RealDisk(),
                target.data,
                node_id=target.node_id,
                name=target.name,
                state=state,
                before=before,
                term=term,
                new_id=lambda: random.getrandbits(62) + 1,
            )
    except DirectoryRefused as refusal:
        is_used = "in use by" in str(refusal)
        hint = f". To stop it, run `{target.stop_command}`" if is_used else ""
        raise DirectoryRefused(f"{refusal}{hint}") from None
    if not arguments.json:
        print_line(note)
        if state.level > FIRST_LEVEL:
            held_us = 1000 * locks_held_ms(state.longest_ttl_ms, before.timing.election_max_us)
            print_line(
                f"the new cluster grants locks {shown_duration(held_us)} after its start, because "
                "programs may still trust those of the old one"
            )
    if starts:
        start_daemon(target)
    return _print_new_cluster(arguments, target, made, is_started=starts)


def _check_lost(
    arguments: "Namespace", target: RejoinTarget, best: "HeldState", others: Sequence[str]
) -> None:
    """Raise Refused unless --lost names all other voters."""
    names = " ".join(arguments.lost).replace(",", " ").split()
    lost = {match_name(name, others) for name in names}
    if lost == set(others):
        return
    unknown = sorted(lost - set(others))
    raise Refused(
        (f"{_listed(unknown)} had no vote. " if unknown else "")
        + f"--lost must name all boards that had a vote, but not this one: {_listed(others)}. "
        f"{_demand(others)} Nothing was changed. Then run: " + _command(target, best, others)
    )


def _print_new_cluster(
    arguments: "Namespace", target: RejoinTarget, made: "NewCluster", *, is_started: bool = False
) -> int:
    if arguments.json:
        print_json(
            {
                "id": target.node_id,
                "name": target.name,
                "cluster_id": f"{made.cluster_id:016x}",
                "revision": made.index,
                "set_aside": made.set_aside or None,
            }
        )
        return 0
    print_line(f"{target.name} is a cluster of its own. New revisions are above {made.index}")
    if made.set_aside:
        print_line(f"the old data is saved in {made.set_aside}")
    _print_next(target, is_started=is_started)
    return 0


def _print_next(target: RejoinTarget, *, is_started: bool = False) -> None:
    if not is_started:
        print_line(f"next, start it: {target.start_command}")
    for node in target.cluster.nodes:
        if node.id != target.node_id:
            print_line(f"then switch on {node.name}, and run there: {target.join_command(node.id)}")
    if len(target.cluster.nodes) > 2:
        print_line("do this for one board after the other")
