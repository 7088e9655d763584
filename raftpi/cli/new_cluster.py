"""What `raftpi recover` and `raftpi restore` have in common: they make a new cluster."""

import math
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from random import SystemRandom
from typing import TYPE_CHECKING

from raftpi.cli.output import counted_keys, print_json, print_line, print_note
from raftpi.cli.shell_word import shell_word
from raftpi.cli.target import ConfiguredTarget, as_owner, start_daemon
from raftpi.errors import DirectoryRefused, UsageError
from raftpi.formats.units import shown_duration
from raftpi.kv.validation import TTL_LIMIT_MS
from raftpi.recovery.bounds import Bounds
from raftpi.recovery.new_cluster import NewCluster
from raftpi.recovery.target import Target
from raftpi.storage.real_disk import lock_holder

if TYPE_CHECKING:
    from argparse import Namespace


def given_bounds(arguments: "Namespace") -> Bounds:
    """Return what the options say of the earlier cluster. Raises UsageError."""
    longest_ttl_ms = math.ceil(1000 * min(max(arguments.longest_ttl, default=0), TTL_LIMIT_MS))
    if longest_ttl_ms > TTL_LIMIT_MS:
        limit = shown_duration(1000 * TTL_LIMIT_MS)
        raise UsageError(f"--longest-ttl is too long: no lock lives longer than {limit}")
    return Bounds(
        min_revision=max(arguments.min_revision, default=0), longest_ttl_ms=longest_ttl_ms
    )


def new_id() -> int:
    """Return a random id for a cluster or a replica."""
    return SystemRandom().getrandbits(62) + 1


@contextmanager
def changing(target: Target) -> Iterator[None]:
    """Act as the owner of the data directory, and say how to stop a daemon that uses it."""
    try:
        with as_owner(target.data):
            yield
    except DirectoryRefused as refusal:
        if not lock_holder(f"{target.data}/lock"):
            raise
        raise DirectoryRefused(f"{refusal}. {target.stop_advice}") from None


def origin_note(key_count: int, place: str) -> str:
    """Return where the keys come from."""
    return f"{counted_keys(key_count)} {'was' if key_count == 1 else 'were'} taken from {place}"


def start_and_print(
    arguments: "Namespace",
    target: ConfiguredTarget,
    made: NewCluster,
    note: str = "",
    *,
    stopped: Sequence[str] = (),
) -> int:
    """Start the daemon if that is wanted, and print what to do next.

    `note` says where the keys come from. `stopped` are the services and jobs to name as stopped.
    """
    for path in made.unread:
        print_note(
            f"{path} was too damaged to tell its locks, revisions and earlier clusters. Restart "
            "the programs that use locks, and let each old board rejoin before its daemon starts"
        )
    if not arguments.json:
        if note:
            print_line(note)
        for name in map(shell_word, stopped):
            print_line(f"{name} stays stopped, until `raftpi one-board start {name}`")
        if made.lock_pause_ms:
            print_line(
                f"the new cluster grants locks {shown_duration(1000 * made.lock_pause_ms)} after "
                "its start, because programs may still trust those of the old one. If they are all "
                "stopped, `raftpi locks --end-pause` ends this pause"
            )
    if arguments.start:
        start_daemon(target)
    if arguments.json:
        print_json(
            {
                "id": target.node_id,
                "name": target.name,
                "cluster_id": f"{made.cluster_id:016x}",
                "revision": made.index,
                "lock_pause_ms": made.lock_pause_ms,
                "set_aside": made.set_aside or None,
                "origin": note or None,
                **({"stopped": stopped} if stopped else {}),
            }
        )
        return 0
    print_line(f"{target.name} is a cluster of its own. New revisions are above {made.index}")
    if made.set_aside:
        print_line(f"the old data is saved in {made.set_aside}")
    if target.is_in_pod:
        print_line(
            "it starts once the ConfigMap names it. The other pods set their data aside and join"
        )
        print_line("do not restore or recover on another pod: that would replace this cluster")
        return 0
    if not arguments.start:
        print_line(f"next, start it: {target.start_command}")
    for node in target.cluster.nodes:
        if node.id != target.node_id:
            print_line(f"then switch on {node.name}, and run there: {target.join_command(node.id)}")
    if len(target.cluster.nodes) > 2:
        print_line("do this for one board after the other")
    if len(target.cluster.nodes) > 1:
        print_line(
            "do not restore or recover on the other boards: each would be a separate cluster"
        )
    return 0
