"""Where the entries run, for people."""

from typing import TYPE_CHECKING

from raftpi.one_board import PREFIX

if TYPE_CHECKING:
    from raftpi.client import Client


def holders(client: "Client") -> dict[str, str]:
    """Return the board of each entry that has one. Raises what `Client.locks` does."""
    return {
        printable(lock.name[len(PREFIX) :]): printable(lock.value)
        for lock in client.locks(PREFIX)
        if lock.token
    }


def printable(data: bytes) -> str:
    """Return a name from the store as text without control characters."""
    return "".join(one if one.isprintable() else "?" for one in data.decode(errors="replace"))
