"""Gather the facts for a command. Each function raises UsageError, KeyProblem and OSError."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from installer import paths
from installer.computer import credentials, inventory, known_clusters, notes
from installer.computer.notes import EmptyCluster
from installer.facts import cards, old_addresses
from installer.facts.board import Board
from installer.facts.gathered import Facts
from installer.facts.request import Command, Request
from installer.playbooks import FullCards
from installer.prepare import backup_file, login, new_hosts, new_inventory, place, token_files
from installer.record import remember
from installer.session import Session
from raftpi.errors import UsageError

# The playbooks that include site.yml.
INCLUDING_SITE = ("site", "upgrade", "add", "replace", "readdress", "rotate-keys")
RESTORE_WITHOUT_INVENTORY = """\
If you have saved one, copy it there, with its token file and your own tasks. Otherwise:
    1. Run: make boards BOARDS='pi1.local pi2.local pi3.local'
    2. Run this restore again.
    3. Add your services, client keys and tokens again."""


def prepare(session: Session) -> Facts:
    return _for_single_playbook(session) if session.request.playbook else _for_all_boards(session)


def prepare_without_full_cards(session: Session, error: FullCards) -> Facts | None:
    """Return the facts for a second attempt, or None if that cannot take any access away."""
    if not inventory.exists():
        return None
    listed = login.log_in(session, [paths.INVENTORY])
    left_out = [*error.hosts, session.request.leaving_host(listed)]
    others = [one for one in listed if one.is_usable and one.name not in left_out]
    command = _command(session.request, listed)
    if not others or command is Command.OTHER:
        return None
    return replace(_gather(session, command, listed, others), full_card_advice=str(error))


def _for_all_boards(session: Session) -> Facts:
    targets, had_inventory = session.request.targets, inventory.exists()
    if not had_inventory:
        new_inventory.create(session)
    listed = login.log_in(session, [paths.INVENTORY])
    inventory.check_ids(listed)
    new = inventory.probe_hosts(new_hosts.unlisted(targets, listed))
    if had_inventory and targets:
        # A board that is off gets its own advice below.
        new_hosts.check_all_named(targets, [one for one in listed if new or not one.is_silent])
    if new:
        listed = login.log_in(session, [paths.INVENTORY, login.temporary_inventory(session, new)])
    listed = login.wait_until_ready(session, listed, allows_silent=not new)
    facts = _gather(session, Command.BOARDS, listed, [one for one in listed if not one.is_silent])
    return replace(
        facts,
        new_hosts=new_hosts.named(facts.states, new),
        silence_advice="\n\n".join(login.silence_advice(session.request, listed)),
        own_access=facts.own_access if had_inventory else None,
    )


def _for_single_playbook(session: Session) -> Facts:
    """Leave it to the playbook's own checks what to do about boards that are off."""
    request = session.request
    if not inventory.exists():
        way_on = RESTORE_WITHOUT_INVENTORY if request.playbook == "restore" else inventory.USAGE
        raise UsageError(f"There is no {paths.INVENTORY} yet. {way_on}")
    if request.playbook == "restore":
        backup_file.check(Path(request.variables.get("raftpi_backup_file", "")))
    listed = login.log_in(session, [paths.INVENTORY])
    command = _command(request, listed)
    if command is Command.RESTORE:
        listed = login.wait_until_ready(session, listed)
    # A board is often removed because its files cannot be read.
    reached = [one for one in login.reached(listed) if one.name != request.leaving_host(listed)]
    if request.playbook in ("stop", "start"):
        _check_named_host(request, listed)
    if command is Command.OTHER:
        return Facts(request=request, command=command, listed=listed)
    return _gather(session, command, listed, reached)


def _command(request: Request, listed: Sequence[Board]) -> Command:
    if request.playbook == "restore":
        has_new_cards = any(one.is_usable and not one.is_complete for one in listed)
        return Command.RESTORE if has_new_cards else Command.OTHER
    if request.playbook in INCLUDING_SITE:
        return Command.SITE
    return {"": Command.BOARDS, "remove": Command.REMOVE}.get(request.playbook, Command.OTHER)


def _gather(
    session: Session, command: Command, listed: Sequence[Board], reached: Sequence[Board]
) -> Facts:
    request, described = session.request, session.ansible.describe(reached)
    contradictions = cards.contradictions(listed, described)
    # The playbook checks the boards within a limit. Of the others, it writes the members.
    if request.limit:
        contradictions = [one for one in contradictions if one["is_member"]]
    states = cards.without_doubt(described, contradictions)
    if has_fetched := token_files.fetch_missing(states):
        states = session.ansible.describe([one.board for one in states])
    # Before a playbook removes an old address, it logs in at the static one.
    if old_addresses.reminders(states):
        login.allow_new_connections(session)
    empty_cluster = notes.read_empty_cluster()
    remember.sight(states)
    found = place.find(states, request)
    directory = Path(found.directory or known_clusters.first_directory())
    return Facts(
        request=request,
        command=command,
        listed=listed,
        states=states,
        contradictions=contradictions,
        inventory_path=str(paths.INVENTORY),
        token_files=[*map(str, credentials.token_files(states))],
        free_token_file=credentials.free_tokens_path().name,
        place=found,
        own_access=credentials.own_access(states, directory, wants_token=has_fetched),
        known_access=notes.read_known_access(),
        granted=notes.read_granted(),
        applied=notes.read_applied(),
        wants_empty_cluster=bool(empty_cluster),
        is_first_installation=empty_cluster is EmptyCluster.FIRST_INSTALLATION,
    )


def _check_named_host(request: Request, listed: Sequence[Board]) -> None:
    named, names = request.named_host(listed), [one.name for one in listed]
    if named not in ("", "all", *names):
        raise UsageError(
            f"The inventory has no board {named}, only: {', '.join(names)}. "
            "For several boards, write ARGS='--limit NAME,NAME'."
        )
