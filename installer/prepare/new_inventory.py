"""Write the inventory if there is none: for a new cluster, or from the files of the boards."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from installer import paths, yaml_text
from installer.act import own_access
from installer.ask.questions import ask, confirm
from installer.computer import credentials, inventory
from installer.decide import entries
from installer.decide.decision import decide
from installer.decide.findings import Question
from installer.facts.gathered import Facts
from installer.facts.members import current
from installer.facts.request import Command
from installer.facts.state import State
from installer.prepare import login, place, rebuild
from installer.record import remember
from installer.session import Session
from raftpi.errors import UsageError
from raftpi.system.durable_file import replace_file

USE_INVENTORY = Question("Use this inventory, and add a key and a token for this computer?")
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
    remember.missing_inventory()
    hosts = inventory.probe_hosts(session.request.targets)
    boards = login.log_in(session, [login.temporary_inventory(session, hosts)])
    boards = login.wait_until_ready(session, boards)
    is_installed = any(board.is_installed for board in boards)
    states = session.ansible.describe(boards) if is_installed else []
    _choose_place(session, states)
    if is_installed:
        _rebuild_inventory(session, states)
        return
    # The inventory comes last, so that a run that finds one has the key and the token too.
    client, tokens = credentials.new_client(), credentials.free_tokens_path()
    credentials.create_token(tokens)
    remember.first_installation()
    inventory.write(inventory.text(inventory.first_hosts(boards), [client], tokens.name))
    print(f"Wrote {paths.INVENTORY}.")


def _choose_place(session: Session, states: Sequence[State]) -> None:
    """Run the guards that cannot wait, because the inventory names the key of one cluster."""
    request = session.request
    found = place.find(states, request)
    facts = Facts(request=request, command=Command.NO_INVENTORY, states=states, place=found)
    remember.place(facts, ask(decide(facts)))


def _rebuild_inventory(session: Session, states: Sequence[State]) -> None:
    print("The boards have raftpi already. Rebuilding the inventory from their files.")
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
    confirm(USE_INVENTORY, session.request)
    remember.access_of_inventory([*source.clients, *source.tokens])
    inventory.write(text)
    print(f"Wrote {paths.INVENTORY}.")
    paths.DRAFT.unlink()
    session.ansible.inventories = [paths.INVENTORY]
    describe = partial(session.ansible.describe, boards)
    session.advice = own_access.add(describe(), describe, wants_token=True)


def _stop_at_draft(*lines: str) -> UsageError:
    return UsageError("\n".join([*lines, USE_DRAFT.format(paths.DRAFT)]))
