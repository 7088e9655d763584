"""The result of comparing the keys of all replicas: which ones differ, and what to do then.

A bit that flips in memory changes one replica, and its next snapshot has valid checksums.
`client/core/cluster/comparison.py` reads the keys.
"""

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from raftpi.frozen import frozen_dataclass
from raftpi.system.paths import quoted
from raftpi.system.wording import join_names


class Replica(NamedTuple):
    """A node with one data directory. It has another `replica_id` after a rejoin."""

    id: int
    name: str
    replica_id: int


@frozen_dataclass(kw_only=True)
class Comparison:
    """What a comparison has found. All is well if `differing` and `failure` are empty.

    - `compared`: the replicas whose keys were all read; `key_count`: how many keys that were
    - `differing`: those that differ from the majority, or without `has_majority` all of them
    - `first_key`: the first key with a difference. Clients with rights must not see it
    - `failure`: which members could not be compared, and why
    """

    compared: tuple[Replica, ...] = ()
    key_count: int = 0
    differing: tuple[Replica, ...] = ()
    has_majority: bool = True
    first_key: bytes = b""
    failure: str = ""


def find_differing(
    digests: Mapping[Replica, bytes], voter_ids: Collection[int]
) -> tuple[tuple[Replica, ...], bool]:
    """Return `differing` and `has_majority` of a `Comparison` for the digests of these copies.

    The equal copies must be a majority of those that were read. They must also be one of all
    voters, because the others cannot rejoin without that.
    """
    if len(set(digests.values())) < 2:
        return (), True
    for digest in digests.values():
        equal = [one for one in digests if digests[one] == digest]
        vote_count = sum(one.id in voter_ids for one in equal)
        if 2 * len(equal) > len(digests) and 2 * vote_count > len(voter_ids):
            return tuple(one for one in digests if one not in equal), True
    return tuple(digests), False


def difference_reason(names: Sequence[str], has_majority: bool) -> str:
    """Return what is wrong if the replicas with these names differ."""
    listed = join_names(names)
    if has_majority:
        return f"the data of {listed} differs from that of the majority"
    return f"the data of {listed} is not the same, and there is no majority of equal copies"


def difference_remedy(names: Sequence[str], has_majority: bool, local_directory: str = "") -> str:
    """Return how to get equal copies again.

    `local_directory` is that of a cluster on this computer, or "" for boards. All replicas that
    differ must stop first, because one of them could lead and send its data to another.
    """
    if not has_majority:
        return (
            "start all boards and run `raftpi status --compare`. If there is still no majority, "
            'choose the right copy as "Replicas differ" in RECOVERY.md describes'
        )
    if local_directory:
        commands = [f"cluster stop {name}" for name in names]
        commands += [f"rejoin {name} --force --start" for name in names]
        option = f"--dir {quoted(local_directory)}"
        return "run " + ", then ".join(f"`raftpi {c} {option}`" for c in commands)
    return (
        f"while all other boards run, run `sudo systemctl stop raftpi` on {join_names(names)}, "
        "then `sudo raftpi rejoin --force --start` there"
        + (", on one after the other" if len(names) > 1 else "")
    )
