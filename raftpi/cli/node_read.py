"""Reads many keys as they are at one revision, from the node that it disturbs the least."""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Protocol

from raftpi.cli.connection import find
from raftpi.cli.output import print_note
from raftpi.coordination import KeyChange
from raftpi.errors import PermissionDenied, Refused, Timeout, Unavailable
from raftpi.health.several_clusters import main_cluster_id
from raftpi.status import NodeStatus

if TYPE_CHECKING:
    from argparse import Namespace

    from raftpi.client import Client

# How often all keys are read once more if too much was written meanwhile.
AGAIN_COUNT = 3


class KeySink(Protocol):
    """Takes the keys of `Client.read_node`, and forgets them before another attempt."""

    def clear(self) -> None: ...

    def take(self, change: KeyChange, /) -> None: ...


def statuses_with_data(client: "Client") -> list[NodeStatus]:
    """Return the nodes with data of the main cluster. Raises Unavailable without a majority."""
    client.get("?")  # says why, if nobody can be read
    statuses = [status for status in client.status() if status.applied_index]
    if not statuses:
        raise Unavailable("no node that answers has any keys yet")
    if len({status.cluster_id for status in statuses}) > 1:
        print_note("the boards are separate clusters, and only one is read: see `raftpi status`")
    cluster_id = main_cluster_id(statuses)
    return [status for status in statuses if status.cluster_id == cluster_id]


def read_keys(
    arguments: "Namespace",
    client: "Client",
    statuses: Sequence[NodeStatus],
    keys: KeySink,
    prefix: bytes,
    *,
    with_time_left: bool,
) -> int:
    """Read keys from the first node that can send them, and return their revision.

    Followers are asked first, and of these the one on this machine. For `with_time_left`, see
    `state_calls.read_with_leases`.
    """
    near = {node.id for node in find(arguments).nodes if node.client.startswith("ipc:")}
    order = sorted(statuses, key=lambda one: (one.role == "leader", one.id not in near))
    again_count = AGAIN_COUNT
    while True:
        status = order.pop(0)
        keys.clear()
        try:
            return client._read_with_leases(
                status.id, keys.take, prefix, with_time_left=with_time_left
            )
        except PermissionDenied:
            raise
        except (Refused, Timeout, Unavailable) as error:
            if isinstance(error, Refused) and again_count:
                again_count -= 1
                order.append(status)
            if not order:
                raise
            print_note(f"{status.name}: {error}")
