"""Keep each line of dnsmasq's lease file as the key dhcp/ADDRESS. dhcp-script calls this."""

import sys
import time

from raftpi.client import Client
from raftpi.errors import RaftpiError

PREFIX = "dhcp/"
FIELD_COUNT = 5
NAME_INDEX = 3
# tasks.yml gives these to no device. But dnsmasq would keep the name of a lease from before that.
RESERVED_NAMES = ("localhost", "wpad")
RETRY_S = 2


def without_reserved_name(line: str) -> str:
    """Return a lease, with * instead of a name that no device may have."""
    fields = line.split()
    if fields[NAME_INDEX].lower().partition(".")[0] in RESERVED_NAMES:
        fields[NAME_INDEX] = "*"
    return " ".join(fields)


def print_leases() -> None:
    """Print all leases, or exit with 1. dnsmasq then does not start."""
    try:
        with Client() as client:
            entries = client.list(PREFIX)
    except RaftpiError as error:
        sys.exit(f"cannot read the leases: {error}")
    for entry in entries:
        # dnsmasq reads words, not lines. So one wrong value would spoil all that follow.
        if entry.value.isascii() and len(entry.value.split()) == FIELD_COUNT:
            print(without_reserved_name(entry.text))
        else:
            print(f"{entry.key!r} is left out: it is no lease", file=sys.stderr)


def write(client: Client, key: str, line: str | None) -> bool:
    """Write or delete a key, and return whether that is done. Raises RaftpiError."""
    entry = client.get(key)
    # With the revision, a request that arrives late cannot undo a write of the next board.
    revision = entry.revision if entry else 0
    if line is not None:
        return bool(client.put(key, line, revision=revision))
    return entry is None or bool(client.delete(key, revision=revision))


def store(address: str, line: str | None = None) -> None:
    """Write a lease, or delete it. Try until it works, because dnsmasq reports it only once."""
    while True:
        try:
            with Client() as client:
                if write(client, PREFIX + address, line):
                    return
        except RaftpiError as error:
            print(f"the lease of {address} is not stored yet: {error}", file=sys.stderr)
            time.sleep(RETRY_S)


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["list"]:
            print_leases()
        case ["store", *words]:
            store(*words)
        case _:
            sys.exit("usage: leases.py list | store ADDRESS [LINE]")
