"""Give this computer a client key and a token for a cluster that exists already."""

import os
from collections.abc import Sequence

from installer import paths, yaml_text
from installer.computer import credentials, inventory
from installer.decide import offers
from installer.facts.state import State
from installer.playbooks import Describe
from raftpi.errors import UsageError

REMOVE_LOST = """\
This computer is {name}. If another one is lost, delete its SSH key in ~/.ssh/authorized_keys on
each board, and its line under raftpi_clients in ansible/inventory.yml. Then run, with its name:
{remove_token}    make boards
If a board is off, run `make boards` again when it is back."""


def add(states: Sequence[State], describe: Describe, *, wants_token: bool) -> str:
    """Add what this computer lacks. Return advice for the end, or "" if it lacks nothing.

    Raises UsageError, KeyProblem and OSError.
    """
    # The owner may have chosen a directory with another key since she was asked.
    own = credentials.own_access(states, credentials.key_path().parent, wants_token=wants_token)
    files = credentials.token_files(states)
    offer = offers.for_computer(states, own, len(files))
    if not offer:
        return ""
    if offer.has_key:
        _add_key(offer.name, states, describe)
    if offer.has_token:
        credentials.create_token(files[0], offer.name)
    print(f"Added {offer.parts} for this computer, as {offer.name}. The boards do not know it yet.")
    # The shell may not find the command yet.
    remove = f"{os.path.relpath(paths.COMMAND)} web-token NAME --remove --file"
    remove_token = "".join(f"    {remove} {os.path.relpath(path)}\n" for path in files)
    return REMOVE_LOST.format(name=offer.name, remove_token=remove_token)


def _add_key(name: str, states: Sequence[State], describe: Describe) -> None:
    client, before = credentials.new_client(name), inventory.read()
    line = f"- {yaml_text.value(client)}"
    expected = [[*state.wanted.clients, client] for state in states]
    with inventory.undone_on_error():
        inventory.write(yaml_text.inserted(before, ["vars", "raftpi_clients"], [line]))
        # A list in another group or file would hide this one, or be hidden by it.
        if [state.wanted.clients for state in describe()] != expected:
            raise UsageError(f"raftpi_clients is in another place. Add this there:\n    {line}")
