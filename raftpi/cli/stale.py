"""Reads what one node knows, for the option `--stale`: when no majority answers."""

from collections.abc import Callable
from typing import TYPE_CHECKING

from raftpi.cli.output import print_note
from raftpi.errors import Unavailable

if TYPE_CHECKING:
    from raftpi.client import Client, KeyChange


def read_stale(
    client: "Client",
    take: "Callable[[KeyChange], None]",
    prefix: bytes,
    *,
    exact: bool = False,
) -> dict[str, object]:
    """Read keys from the node that has applied the most, and print a warning.

    A key with a TTL or a lease comes as a `LeasedKey`, with its whole TTL. Return the fields for
    the JSON. Arguments and exceptions: see `Client.read_node`.
    """
    statuses = client.status()
    if not statuses:
        client.members()  # says why nobody answers
    node = max(statuses, key=lambda status: status.applied_index)
    hint = (
        "stop its daemon, and read its log there with `sudo raftpi export --directory DIR` (DIR is "
        "its data directory: /var/lib/raftpi on a board)"
    )
    if not node.applied_index:
        raise Unavailable(f"{node.name} has no keys in memory. If it has a data directory, {hint}")
    revision = client._read_with_leases(node.id, take, prefix, exact=exact, stale=True)
    print_note(
        f"STALE: {node.name} alone says what it knew at revision {revision}. "
        "Newer writes may be missing"
    )
    if node.last_index > revision:
        print_note(
            f"{node.name} has log entries up to {node.last_index}, perhaps confirmed ones: {hint}"
        )
    return {"stale": True, "node": node.name, "applied": revision}
