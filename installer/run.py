"""The five steps of `make boards` and `make boards-PLAYBOOK`.

Each step can be repeated, so that an interrupted run can be too.
"""

from contextlib import suppress
from dataclasses import replace

from installer.act.play import edit_inventory, play
from installer.ask.questions import ask
from installer.decide.decision import decide
from installer.facts.gathered import Facts
from installer.facts.request import Command
from installer.playbooks import FullCards
from installer.prepare import place
from installer.prepare.gather import prepare, prepare_without_full_cards
from installer.record import remember
from installer.record.report import report
from installer.session import Session
from raftpi.errors import UsageError


def run(session: Session) -> bool:
    """Return whether all is done. Raises UsageError, KeyProblem and OSError."""
    try:
        return _carry_out(session, prepare(session))
    except FullCards as error:
        # The other boards can still lose access, and they tell the full one. The full card stays
        # the problem to report, and the last line names what is still accepted.
        with suppress(UsageError):
            if facts := prepare_without_full_cards(session, error):
                _carry_out(session, facts)
        raise


def _carry_out(session: Session, facts: Facts) -> bool:
    decision = decide(facts)
    answers = ask(decision)

    # A note comes before its change, so that the next run understands an interrupted one.
    remember.place(facts, answers)
    plan = edit_inventory(session, decision.plan, facts, answers)
    remember.start(plan, facts, answers)
    result = play(session, plan, facts)

    if result.states and facts.command is Command.OTHER:
        # No guard has seen these boards, so they may belong to any cluster.
        facts = replace(facts, place=place.find(result.states, facts.request))
    elif result.states and not facts.request.is_dry:
        remember.result(result.states)
    return report(session, plan, facts, result)
