"""Write the inventory if there is none: for a new cluster, or from the files of the boards."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from installer import (
    access,
    clone_cluster,
    credentials,
    entries,
    inventory,
    login,
    own_access,
    paths,
    rebuild,
    yaml_text,
)
from installer.members import current
from installer.session import Session
from installer.state import State
from raftpi.errors import UsageError
from raftpi.system.durable_file import replace_file

IF_LOST_WITHOUT_INVENTORY = "To get the inventory back, it is enough to name the boards that run."
FILES_WOULD_CHANGE = "With the inventory that could be rebuilt, these files would change:"
NOT_COMPARED = """\
The boards have no copy of the settings of {}, which would get those of another board.
Name all boards in BOARDS. If you cannot, check the settings yourself:"""
USE_DRAFT = """\
No board was changed. Add your settings to {}
(inventory.example.yml shows them), and rename it to inventory.yml. Then compare, and go on:
    make boards-site ARGS='--check --diff'
    make boards"""


def create(session: Session) -> None:
    """Write the inventory for the boards that the owner has named."""
    if not session.request.targets:
        raise UsageError(inventory.USAGE)
    # These values were those of another inventory.
    paths.APPLIED_SETTINGS.unlink(missing_ok=True)
    hosts = inventory.probe_hosts(session.request.targets)
    boards = session.log_in([session.temporary_inventory(hosts)])
    login.wait_until_ready(session.ansible, boards, IF_LOST_WITHOUT_INVENTORY)
    if any(board.is_installed for board in boards):
        _rebuild_inventory(session, session.describe(boards))
        return
    clone_cluster.choose([], session.request)
    # The inventory comes last, so that a run that finds one has the key and the token too.
    client, tokens = credentials.new_client(), credentials.free_tokens_path()
    credentials.create_token(tokens)
    paths.NEW_CLUSTER.touch()
    inventory.write(inventory.text(inventory.first_hosts(boards), [client], tokens.name))
    print(f"Wrote {paths.INVENTORY}.")


def _rebuild_inventory(session: Session, states: Sequence[State]) -> None:
    print("The boards have raftpi already. Rebuilding the inventory from their files.")
    clone_cluster.choose(states, session.request)
    hosts, tokens_text = rebuild.hosts(states), rebuild.tokens_text(states)
    source = max(current(states), key=lambda one: one.has_tokens)
    tokens = credentials.free_tokens_path(tokens_text)
    if tokens_text:
        replace_file(tokens, tokens_text.encode(), mode=0o600)
    text = inventory.text(hosts, source.clients, tokens.name if tokens_text else "")
    credentials.save(paths.DRAFT, text.encode())
    try:
        for variables in hosts.values():
            entries.checked(variables)
    except UsageError as error:
        raise _stop_at_draft(str(error)) from error

    names = {variables["raftpi_id"]: name for name, variables in hosts.items()}
    boards = [replace(one.board, name=names[one.id]) for one in states if one.id]
    session.ansible.inventories = [paths.DRAFT]
    if unknown := rebuild.unknown_members(states):
        raise _stop_at_draft(NOT_COMPARED.format(", ".join(unknown)))
    if changed := rebuild.changed_settings(session.ansible.preview([one.name for one in boards])):
        raise _stop_at_draft(FILES_WOULD_CHANGE, *changed)
    print(f"\n{text}")
    for token in source.tokens:
        print("Token:", yaml_text.value({k: v for k, v in token.items() if k != "sha256"}))
    print("Check the addresses, clients, tokens and commands above: they come from the boards.")
    print("The boards do not keep raftpi_own_tasks. If you had such a file, add it again yourself.")
    session.request.confirm("Use this inventory, and add a key and a token for this computer?")
    inventory.write(text)
    print(f"Wrote {paths.INVENTORY}.")
    paths.DRAFT.unlink()
    access.remember([*source.clients, *source.tokens])
    session.ansible.inventories = [paths.INVENTORY]
    agreed = replace(session.request, says_yes=True)
    describe = partial(session.ansible.describe, boards)
    session.advice = own_access.offer(describe(), agreed, describe, offers_token=True)


def _stop_at_draft(*lines: str) -> UsageError:
    return UsageError("\n".join([*lines, USE_DRAFT.format(paths.DRAFT)]))
