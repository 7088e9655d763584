"""`raftpi recover`: what is left of a cluster whose majority is lost, and a new cluster from it.

Without `--new-cluster` nothing is changed. The command reads data directories, says which one has
the most complete data, and what must be done before a new cluster is made from it.
"""

from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING

from raftpi.cli.connection import config_path
from raftpi.cli.new_cluster import changing, given_bounds, new_id, origin_note, start_and_print
from raftpi.cli.other_boards import OtherBoards, ask_others, named_lost, same_command
from raftpi.cli.output import columns, left_out_note, print_json, print_line, print_note, repeatable
from raftpi.cli.target import ConfiguredTarget, find_place, find_target
from raftpi.client.find_cluster import ClusterEndpoints, has_config
from raftpi.errors import DamagedData, RaftpiError, StorageFailure, UsageError
from raftpi.fsck.held_state import HeldState, read_held_state, voters_of
from raftpi.health.verdict import require_safe
from raftpi.kv.state_machine import KeyValueMachine
from raftpi.recovery.bounds import bounds_in, highest
from raftpi.recovery.new_cluster import NewCluster, finish_cluster
from raftpi.recovery.recover import (
    Survey,
    advice,
    check_all_read,
    check_lost,
    is_only_voter,
    lost_entries,
    not_compared,
    recover_cluster,
    survey_directories,
)
from raftpi.recovery.second_cluster import check_no_new_cluster
from raftpi.status import NodeStatus
from raftpi.storage.directory import PREPARED, DataDirectory, read_identity
from raftpi.storage.real_disk import RealDisk, lock_holder
from raftpi.system.date import current_date
from raftpi.system.paths import quoted

if TYPE_CHECKING:
    from argparse import Namespace

# A daemon changes its directory while it is read. So damage is only reported if it stays.
ATTEMPT_COUNT = 3
HEAD = ("DIRECTORY", "NODE", "KEYS", "LAST ENTRY", "TERM", "VOTERS")


@repeatable()
def recover(arguments: "Namespace") -> int:
    """Report what is left of a cluster, or make a new cluster from it with --new-cluster."""
    target, paths, cluster = _places(arguments)
    for name in ("lost", "min_revision", "longest_ttl"):
        if getattr(arguments, name) and not arguments.new_cluster:
            option = name.replace("_", "-")
            raise UsageError(f"--{option} can only be used together with --new-cluster")
    if arguments.new_cluster:
        if target is None:
            raise UsageError(
                "name the node that begins the new cluster, like: raftpi recover 1 --new-cluster …"
            )
        with changing(target):
            finished = finish_cluster(RealDisk(), target.data)
        if finished is not None:
            return start_and_print(arguments, target, finished)
    survey = survey_directories(paths, read_directory)
    if not arguments.new_cluster and not arguments.json:
        _check_finished(arguments, target, cluster, survey)
    if survey.best is None:
        if arguments.json:
            print_json(_document(survey, ()))
            return DamagedData.exit_code
        for line in _table(survey):
            print_line(line)
        hint = ": use sudo" if survey.is_denied else ""
        raise DamagedData(f"no directory has data that can be read{hint}")
    if arguments.new_cluster or not arguments.json:
        accept_failed_entry(arguments, survey.best)
    if target is None and cluster is not None:
        target = find_target(arguments, survey.best.identity.node_id)
    boards = OtherBoards({}) if target is None else ask_others(target, arguments.timeout)
    statuses = boards.statuses
    if target is not None and (note := not_compared(target, survey.best, statuses)):
        print_note(note)
    if arguments.new_cluster:
        assert target is not None
        named = {Path(path).resolve() for path in paths}
        unread = [path for path in target.other_data if Path(path).resolve() not in named]
        override = "name its data directory in this command too"
        check_no_new_cluster(RealDisk(), target, unread, (), override=override)
        return _make(arguments, target, survey, boards)
    for verdict in boards.listening():
        print_note(f"{verdict.reason}. {verdict.way_on}")
    if arguments.json:
        print_json(_document(survey, statuses))
        return 0
    steps = advice(survey, survey.best, target, statuses)
    if boards.listening():
        steps = ["The cluster may still work: other boards run, but could not be asked."]
    for line in [*_table(survey), "", *steps]:
        print_line(line)
    return 0


def _places(
    arguments: "Namespace",
) -> tuple[ConfiguredTarget | None, list[str], ClusterEndpoints | None]:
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
    if paths and not node_ids and not arguments.config and not has_config(config_path(arguments)):
        return None, paths, None  # such as cards in a laptop, whichever clusters it knows
    directory, config = find_place(arguments)
    if config or node_ids:
        target = find_target(arguments, node_ids[0] if node_ids else None)
        return target, list(dict.fromkeys([target.data, *paths])), target.cluster
    if paths:
        return None, paths, None
    from raftpi.client.find_cluster import from_directory
    from raftpi.local_cluster.cluster import LocalCluster

    nodes = LocalCluster.open(directory).nodes
    return None, [node.data for node in nodes], from_directory(directory)


def read_directory(path: str) -> tuple[HeldState, KeyValueMachine]:
    """Return what a data directory holds, and its state, also while a daemon uses it."""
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


def accept_failed_entry(arguments: "Namespace", held: HeldState) -> None:
    """Say how many entries are lost if one cannot be applied. Raises DamagedData."""
    note = lost_entries(held, is_accepted=arguments.before_failed_entry)
    if note:
        print_note(note)


def _check_finished(
    arguments: "Namespace",
    target: ConfiguredTarget | None,
    cluster: ClusterEndpoints | None,
    survey: Survey,
) -> None:
    """Raise DamagedData with the next command if the making of a new cluster was interrupted."""
    disk = RealDisk()
    for path in survey.problems:
        if target is not None and path != target.data:
            continue
        try:
            if not DataDirectory(disk, path).has_prepared_cluster:
                continue
        except StorageFailure as error:
            if isinstance(error.__cause__, PermissionError):
                raise StorageFailure(f"no permission to read {path}: use sudo") from error
            raise
        found = read_identity(disk, DataDirectory(disk, path, PREPARED))
        assert found is not None
        if target is None and cluster is not None:
            target = find_target(arguments, found.identity.node_id)
        command = f"{target.program if target else 'sudo raftpi'} recover --new-cluster"
        if target is not None and target.local_directory:
            place = f"{target.node_id} --dir {quoted(target.local_directory)}"
            command = f"raftpi recover {place} --new-cluster"
        raise DamagedData(
            f"{found.identity.name} was becoming a new cluster when `raftpi recover` or `raftpi "
            f"restore` was interrupted. To finish it, run there: {command}"
        )


def _make(
    arguments: "Namespace", target: ConfiguredTarget, survey: Survey, boards: OtherBoards
) -> int:
    """Make a new cluster from the best state. Raises Refused if that may lose or split data."""
    best = survey.best
    assert best is not None
    bounds = given_bounds(arguments)
    if is_only_voter(target, best):
        print_note(f"{target.name} is the only voter of its cluster: nothing was changed")
        made = NewCluster(
            cluster_id=best.identity.cluster_id,
            replica_id=best.identity.replica_id,
            index=best.last_index,
            set_aside="",
        )
        return start_and_print(arguments, target, made)
    lost = named_lost(arguments)
    check_all_read(target, survey)
    require_safe(*boards.listening())  # before any advice to switch them off
    check_lost(target, best, lost, boards.statuses, configured=boards.probes)
    command = same_command(arguments, target, "recover", *arguments.places)
    # The owner has named the voters. Other pods may even run: the new cluster stops them.
    require_safe(*boards.not_off(list(boards.probes) if target.is_in_pod else lost, command))
    bounds = highest(bounds, bounds_in(RealDisk(), target.other_data))
    with changing(target):
        made = recover_cluster(
            RealDisk(), target, survey, bounds=bounds, new_id=new_id, date_s=current_date().time_s
        )
    if best.left_out_count:
        print_note(left_out_note(best.left_out_count))
    note = origin_note(best.key_count, best.path)
    return start_and_print(arguments, target, made, note)


# --- the report -----------------------------------------------------------------------------


def _table(survey: Survey) -> list[str]:
    rows = [HEAD]
    for held in survey.held:
        numbers = (str(held.key_count), str(held.last_index), str(held.last_term))
        rows.append((held.path, held.identity.name, *numbers, " ".join(voters_of(held).values())))
    lines = columns(rows, rights=frozenset({2, 3, 4})) if survey.held else []
    for path, problem in survey.problems.items():
        lines.append(f"{path}: {problem}")
    for held in survey.held:
        if held.damage:
            lines += [
                f"{held.path} is damaged, so later entries may be missing: {held.damage}",
                f"  repair it first if possible: raftpi fsck {quoted(held.path)}",
            ]
    return lines


def _document(survey: Survey, statuses: Sequence[NodeStatus]) -> dict[str, object]:
    return {
        "directories": [
            {
                "path": held.path,
                "node": held.identity.name,
                "cluster_id": f"{held.identity.cluster_id:016x}",
                "replaced_clusters": _replaced_clusters(held),
                "keys": held.key_count,
                "last_index": held.last_index,
                "last_term": held.last_term,
                "longest_ttl_ms": held.longest_ttl_ms,
                "voters": list(voters_of(held).values()),
                "replica_id": f"{held.identity.replica_id:016x}",
                "voter_sets": _voter_sets(held),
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


def _replaced_clusters(held: HeldState) -> list[str]:
    """Return the ids of the clusters from which this one was restored or recovered."""
    if held.configuration is None:
        return []
    return [f"{cluster_id:016x}" for cluster_id in held.configuration.replaced_clusters]


def _voter_sets(held: HeldState) -> list[dict[str, str]]:
    """Return the names by replica id, for each set of voters that must have a majority."""
    if held.configuration is None:
        return []
    names = {one.replica_id: one.name for one in held.configuration.members}
    return [{f"{one:016x}": names[one] for one in ids} for ids in held.configuration.electorates()]
