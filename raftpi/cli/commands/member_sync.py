"""The command `member sync`: make the members equal to the [[member]] tables of raftpi.toml."""

import os
import time
from dataclasses import replace
from typing import TYPE_CHECKING

from raftpi.cli.commands.member import CHANGE_TIMEOUT_S, Deadline, members_of, required_statuses
from raftpi.cli.connection import TIMEOUT_S, find_node_files, open_client
from raftpi.cli.output import print_json, print_line, print_note
from raftpi.client.find_cluster import from_config
from raftpi.client.tools.member_steps import carry_out
from raftpi.config.environment import MEMBERS, has_members
from raftpi.errors import Refused, Timeout, UsageError
from raftpi.health.leader import leader_with_quorum
from raftpi.health.member_change import MemberChangeProgress
from raftpi.health.member_plan import Step, next_step
from raftpi.system.durations import plain_number

if TYPE_CHECKING:
    from argparse import Namespace
    from collections.abc import Iterator, Sequence

    from raftpi.client import Client
    from raftpi.status import NodeStatus

POLL_S = 0.2


def sync(arguments: "Namespace") -> int:
    """Take one step after the other, and print each.

    Raises Timeout with what is missing. Raises Refused if the list does not fit the cluster, or if
    members are left that only --prune removes.
    """
    _, path = find_node_files(arguments)
    if arguments.endpoints or not path:
        raise UsageError(
            "member sync compares the members with a raftpi.toml, so it needs that "
            "file: use --config FILE, not --endpoints or --dir"
        )
    key = arguments.key_file or os.environ.get("RAFTPI_KEY", "")
    cluster = from_config(path, has_key=bool(key))
    wanted = {node.id: node.name for node in cluster.nodes}
    if 0 in wanted or "" in wanted.values() or len(wanted) < len(cluster.nodes):
        raise UsageError(f"{path}: each [[member]] needs an id of its own, and a name")
    source = f"{MEMBERS}, which overrides {path}," if has_members(os.environ) else path
    print_note(f"{source} lists {', '.join(wanted.values())}")
    with open_client(
        cluster.endpoints, arguments.timeout or TIMEOUT_S, key or cluster.key
    ) as client:
        if arguments.dry_run:
            _print_plan(client, wanted, prune=arguments.prune, as_json=arguments.json)
            return 0
        steps = []
        for step in _take_steps(client, wanted, arguments.timeout, prune=arguments.prune):
            steps.append(step._asdict())
            if not arguments.json:
                print_line(_shown(step))
    if arguments.json:
        print_json({"steps": steps})
    return 0


def _plan(wanted: dict[int, str], statuses: "Sequence[NodeStatus]", *, prune: bool) -> Step:
    """Return the next step. Without `prune`, none concerns a member that is not wanted."""
    _check_same_nodes(wanted, statuses)
    if prune or not _unlisted(wanted, statuses):
        return next_step(wanted, statuses)
    # The plan does not see these members, except for a leader, which stays.
    kept = {*wanted, *(status.id for status in statuses if status.role == "leader")}
    seen = [
        replace(status, peers=tuple(peer for peer in status.peers if peer.id in kept))
        if status.role == "leader"
        else status
        for status in statuses
    ]
    step = next_step(kept, seen)
    return step._replace(reason="all listed nodes are members") if step.verb == "done" else step


def _check_same_nodes(wanted: dict[int, str], statuses: "Sequence[NodeStatus]") -> None:
    """Raise Refused if an id or a name of the list means another node in the cluster."""
    known = {(status.id, status.name) for status in statuses}
    known |= {(peer.id, peer.name) for status in statuses for peer in status.peers}
    for known_id, known_name in sorted(known):
        for node_id, name in wanted.items():
            if (node_id == known_id) != (name.lower() == known_name.lower()):
                raise Refused(
                    f"the list has {name} as node {node_id}, but the cluster has {known_name} as "
                    f"node {known_id}. Correct the list: see `raftpi member list`"
                )


def _unlisted(wanted: dict[int, str], statuses: "Sequence[NodeStatus]") -> list[str]:
    """Return the names of the members that are not wanted."""
    members = {member["id"]: str(member["name"]) for member in members_of(statuses)}
    return [name for node_id, name in members.items() if node_id not in wanted]


def _take_steps(
    client: "Client", wanted: dict[int, str], timeout_s: float | None, *, prune: bool
) -> "Iterator[Step]":
    """Yield each step when it has started, and "done" when the last change is committed.

    `timeout_s` limits all steps together. Without it, each may take CHANGE_TIMEOUT_S.
    """
    deadline = Deadline(timeout_s or CHANGE_TIMEOUT_S)
    progress = MemberChangeProgress()
    started = before = noted = None
    while True:
        statuses = client.status(timeout_s=deadline.status_s)
        step = carry_out(client, _plan(wanted, statuses, prune=prune), timeout_s=deadline.request_s)
        if step.verb != "done":
            progress = MemberChangeProgress()
        elif progress.is_committed(leader_with_quorum(statuses)):
            if not prune and (names := ", ".join(_unlisted(wanted, statuses))):
                raise Refused(f"not listed, but not removed: {names}. To remove them, add --prune")
            yield step
            return
        if step.verb == "wait":
            if step == before != noted:  # most waits are over after one look
                print_note(f"waiting: {step.reason}")
                noted = step
        elif step.verb != "done" and step != started:
            yield (started := step)
            deadline = deadline if timeout_s else Deadline(CHANGE_TIMEOUT_S)
        if deadline.is_over:
            cause = step.reason if step.verb == "wait" else "the last step is still under way"
            raise Timeout(
                f"not finished after {plain_number(deadline.duration_s)} s: {cause}. "
                "Switch no board off, and run the command again"
            )
        before = step
        time.sleep(POLL_S)


def _print_plan(client: "Client", wanted: dict[int, str], *, prune: bool, as_json: bool) -> None:
    """Print who would join and leave, and the first step. The later ones depend on its result."""
    statuses = required_statuses(client)
    step = _plan(wanted, statuses, prune=prune)
    members = {member["id"] for member in members_of(statuses)}
    changes = {
        "add": [name for node_id, name in wanted.items() if members and node_id not in members],
        "remove": _unlisted(wanted, statuses),
    }
    answering = {status.id for status in statuses}
    silent = [name for node_id, name in wanted.items() if node_id not in answering]
    if silent:
        print_note(f"warning: no answer from {', '.join(silent)}, so the change may not finish")
    if as_json:
        print_json({**changes, "next": step._asdict()})
        return
    for verb, names in changes.items():
        if names:
            condition = ", but only with --prune" if verb == "remove" and not prune else ""
            print_line(f"would {verb} {', '.join(names)}{condition}")
    print_line(f"next: {_shown(step)}")


def _shown(step: Step) -> str:
    node = f" {'to ' * (step.verb == 'transfer')}node {step.node_id}" if step.node_id else ""
    return f"{step.verb}{node}: {step.reason}"
