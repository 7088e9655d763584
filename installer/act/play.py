"""Carry out a plan that the owner has agreed to."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from installer import paths, yaml_text
from installer.act import first_token, own_access
from installer.computer import inventory, notes
from installer.decide import guards
from installer.decide.findings import Answers
from installer.decide.plans import Plan
from installer.facts import cards
from installer.facts.gathered import Facts
from installer.facts.request import Command
from installer.facts.state import State
from installer.playbooks import WITHOUT_VERDICT
from installer.session import Session
from raftpi.errors import UsageError

RESTORE_MAY_BE_FINISHED = (
    'If the restore has printed "The cluster has the keys", do not repeat it, because that could '
    "replace the keys again. Run `make boards` instead."
)


class Result(NamedTuple):
    """The `states` after the playbooks, or None if there was no reason to look."""

    states: Sequence[State] | None = None
    failure: UsageError | None = None


def edit_inventory(session: Session, plan: Plan, facts: Facts, answers: Answers) -> Plan:
    """Add new hosts, this computer and a first token file. Return the plan with the new states.

    Raises UsageError, KeyProblem and OSError. The inventory is then as it was.
    """
    session.ansible.inventories = [paths.INVENTORY]
    offered = facts.own_access if guards.own_access in answers else None
    if not (plan.new_host_lines or offered or plan.creates_token):
        return plan
    states, advice = plan.states, session.advice
    describe = partial(session.ansible.describe, [one.board for one in states])
    with inventory.undone_on_error():
        if plan.new_host_lines:
            inventory.write(yaml_text.inserted(inventory.read(), ["hosts"], plan.new_host_lines))
        if offered:
            advice = own_access.add(states, describe, wants_token=offered.wants_token)
            states = describe()
        if plan.creates_token:
            states = first_token.create(states, describe)
    session.advice = advice
    return replace(plan, states=states)


def play(session: Session, plan: Plan, facts: Facts) -> Result:
    """Run the playbooks. Raises UsageError if the boards cannot be described after them."""
    session.ansible.variables = {**facts.request.variables, **plan.variables}
    if facts.command is Command.BOARDS or plan.is_partial:
        return _play_without_verdict(session, plan)
    try:
        return _play_single(session, plan, facts)
    except (KeyboardInterrupt, UsageError):
        # Nobody has seen whether the boards still have the mark.
        if facts.request.playbook == "restore" and not facts.request.is_dry:
            session.left.append(RESTORE_MAY_BE_FINISHED)
        raise


def _play_without_verdict(session: Session, plan: Plan) -> Result:
    ansible, request = session.ansible, session.request
    print(f"This can take some minutes. Ansible's output goes to {paths.LOG}.")
    words = [*request.options, *plan.options, *WITHOUT_VERDICT]
    describe = partial(ansible.describe, [one.board for one in plan.states])
    try:
        changes = [
            ansible.play(one, words, shows_all=bool(request.options)) for one in plan.playbooks
        ]
    except UsageError as error:
        # The cluster may run already. Then a later loss of its cards must lead to the question.
        with suppress(UsageError):
            return Result(describe() if notes.read_empty_cluster() else None, error)
        return Result(None, error)
    # The gateway of a board that was booting may have started meanwhile.
    may_differ = any(changes) or any(one.lacks_dashboard for one in plan.states)
    return Result(describe() if may_differ else plan.states)


def _play_single(session: Session, plan: Plan, facts: Facts) -> Result:
    ansible, request = session.ansible, session.request
    shows_all = bool(request.options) or request.playbook == "demo"
    failure, has_changed = None, True
    try:
        # Ansible takes the last --limit, which must be the owner's. The play checks raftpi_board.
        words = [*plan.options, *request.options]
        has_changed = ansible.play(request.playbook, words, shows_all=shows_all)
    except UsageError as error:
        # One board that is off is enough for this. The others may have new keys.
        failure = error
    if request.is_dry or (facts.command is Command.OTHER and request.playbook != "restore"):
        return Result(None, failure)
    if facts.command is Command.OTHER:
        return _after_restore_of_keys(session, facts, failure)
    if not has_changed:
        return Result(plan.states)
    leaving = request.leaving_host(facts.listed)
    boards = [one for one in ansible.probe() if one.is_usable and one.name != leaving]
    return Result(cards.without_doubt(ansible.describe(boards), facts.contradictions), failure)


def _after_restore_of_keys(session: Session, facts: Facts, failure: UsageError | None) -> Result:
    """Look at the boards for the first time. The playbook may have refused them for good reason."""
    boards = [one for one in facts.listed if one.is_usable]
    try:
        states = session.ansible.describe(boards) if boards else []
    except UsageError:
        if not failure:
            raise
        states = []
    return Result(cards.without_doubt(states, cards.contradictions(facts.listed, states)), failure)
