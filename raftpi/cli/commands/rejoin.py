"""`raftpi rejoin`: replace a damaged data directory, and wait until its node has a vote again."""

import time
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from raftpi.cli import connection
from raftpi.cli.commands.member import members_of
from raftpi.cli.other_boards import OtherBoards, probe_others
from raftpi.cli.output import print_json, print_line, print_note, repeatable
from raftpi.cli.target import (
    ConfiguredTarget,
    as_owner,
    find_target,
    start_daemon,
    statuses_of,
)
from raftpi.errors import DirectoryRefused, Refused, Timeout, Unavailable
from raftpi.fsck.repair import check_directory_state, set_aside
from raftpi.health.leader import leader_with_quorum
from raftpi.health.member_change import MemberChangeProgress
from raftpi.health.verdict import require_safe
from raftpi.recovery.rejoin import (
    check_set_aside,
    is_temporary,
    next_step,
    unknown_cluster_warning,
    why_left_running,
)
from raftpi.recovery.target import Target
from raftpi.status import NodeStatus
from raftpi.storage.real_disk import RealDisk
from raftpi.system import clock

if TYPE_CHECKING:
    from argparse import Namespace

    from raftpi.client import Client

# The user may start the daemon meanwhile, and a snapshot may be sent over a slow link.
TIMEOUT_S = 120.0
# How long the other nodes may take to elect a leader, if this node was the leader a moment ago.
ELECTION_TIMEOUT_S = 10.0
POLL_S = 0.1


@repeatable()
def rejoin(arguments: "Namespace") -> int:
    """Set the data directory aside if it is damaged, and wait until the node has a vote."""
    target = find_target(arguments, arguments.node_id)
    deadline_us = clock.now_us() + int((arguments.timeout or TIMEOUT_S) * 1_000_000)
    cluster = target.cluster
    request_s = min(arguments.timeout or TIMEOUT_S, connection.SURVEY_TIMEOUT_S)
    with connection.open_client(cluster.endpoints, request_s, cluster.key) as client:
        kept = _set_aside(target, client, deadline_us, is_forced=arguments.force)
        if target.is_in_pod:
            return _leave_to_supervisor(arguments, target, kept)
        if arguments.start:
            start_daemon(target)
        replica_id = _wait_for_vote(target, client, deadline_us, is_started=arguments.start)
        members = members_of(statuses_of(client))
    if arguments.json:
        print_json(
            {
                "id": target.node_id,
                "name": target.name,
                "replica_id": f"{replica_id:016x}",
                "set_aside": kept or None,
                "members": members,
            }
        )
    else:
        print_line(f"{target.name} has a vote again, as replica {replica_id:016x}")
    return 0


def _leave_to_supervisor(arguments: "Namespace", target: Target, kept: str) -> int:
    """End without waiting for the vote: the daemon stays stopped as long as this command runs."""
    if arguments.json:
        print_json({"id": target.node_id, "name": target.name, "set_aside": kept or None})
    else:
        print_line(f"{target.name} joins automatically: see `raftpi status`")
    return 0


def _set_aside(
    target: ConfiguredTarget, client: "Client", deadline_us: int, *, is_forced: bool
) -> str:
    """Move the old data to a subdirectory and return its path, or "" if there is no old data.

    Raises DirectoryRefused while a daemon uses the directory, and what `check_set_aside` does.
    """
    disk = RealDisk()
    if not disk.exists(target.data):
        print_note(f"{target.data} does not exist yet: there is no old data")
        return ""
    try:
        with as_owner(target.data):
            lock = disk.lock(f"{target.data}/lock")
    except DirectoryRefused as refusal:
        reason = why_left_running(target, statuses_of(client))
        if not reason:
            raise DirectoryRefused(f"{refusal}. {target.stop_advice}") from None
        print_note(reason)
        return ""
    try:
        with as_owner(target.data):
            found = check_directory_state(disk, target.data, target.node_id)
        if found.is_fresh:
            print_note(f"{target.data} is empty: there is no old data")
            return ""
        if found.fault:
            print_note(f"the node cannot start with this directory: {found.fault}")
        _check_key(target)
        until_us = min(deadline_us, clock.now_us() + int(ELECTION_TIMEOUT_S * 1_000_000))
        while True:
            statuses = statuses_of(client)
            try:
                _check_answered(target, statuses)
                check_set_aside(target, found, statuses, is_forced=is_forced)
                break
            except Unavailable:
                if clock.now_us() >= until_us:
                    raise
            time.sleep(POLL_S)
        with as_owner(target.data):
            kept = set_aside(disk, target.data)
    finally:
        lock.release()
    print_note(f"the old data is saved in {kept}")
    warning = unknown_cluster_warning(found, statuses)
    if warning:
        print_note(warning)
    return kept


def _check_answered(target: ConfiguredTarget, statuses: Sequence[NodeStatus]) -> None:
    """Raise Unavailable if other boards run and none answers: they would not add the node."""
    if all(status.id == target.node_id for status in statuses):
        try:
            require_safe(*OtherBoards(probe_others(target)).listening())
        except Refused as refusal:
            raise Unavailable(str(refusal)) from None


def _check_key(target: ConfiguredTarget) -> None:
    """Raise Refused if the leader would reject the key."""
    path = target.cluster.key
    if not path:
        return
    from raftpi.transport.keys import load_client_key

    key = load_client_key(Path(path))
    if key.trust.user_of(key.pair.public).startswith("ordinary:"):
        raise Refused(
            f"{path} has the role ordinary, but this command needs an admin key: use --key FILE. "
            "Nothing was changed"
        )


def _wait_for_vote(target: Target, client: "Client", deadline_us: int, *, is_started: bool) -> int:
    """Return the replica id with which the node votes. Raises Timeout, Unavailable, Refused."""
    last_note, has_begun = "", False
    progress = MemberChangeProgress()

    def note(text: str) -> None:
        nonlocal last_note
        if text != last_note:
            last_note = text
            print_note(text)

    while True:
        statuses = statuses_of(client)
        step = next_step(target, statuses, is_started=is_started)
        if not step.replica_id:
            note(step.note)
        elif progress.is_committed(leader_with_quorum(statuses)):
            return step.replica_id
        refused = ""
        has_begun |= step.is_receiving or step.replica_id != 0
        try:
            if step.verb:
                client.change_members(step.verb, target.node_id)
                has_begun = True
        except Refused as refusal:
            if not is_temporary(str(refusal)):
                raise
            refused = f": {refusal}"
        except (Timeout, Unavailable) as error:
            # If the change has started, the next statuses show it.
            note(str(error))
        if clock.now_us() >= deadline_us:
            break
        time.sleep(POLL_S)
    if has_begun:
        raise Timeout(
            f"{target.name} has no committed vote yet. The cluster continues in the background: "
            "see `raftpi member list`, or run this command again to wait"
        )
    raise Unavailable(
        f"{target.name} was not added yet ({last_note}{refused}); run this command again to "
        "continue"
    )
