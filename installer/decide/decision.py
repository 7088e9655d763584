"""Run each guard once, and combine the findings by the rules of the table."""

from collections.abc import Sequence
from typing import NamedTuple

from installer.decide import guards, plans
from installer.decide.findings import Finding, Question
from installer.decide.plans import Plan
from installer.decide.table import GUARDS, Effect, Guard
from installer.facts.gathered import Facts
from installer.facts.request import Request

UNCHANGED = "No board was changed."


class Open(NamedTuple):
    """A question that does not end the run by itself. Its `effect` is None if it must be asked."""

    guard: Guard
    question: Question
    effect: Effect | None


class Decision(NamedTuple):
    """With a `refusal`, there are no questions, and the plan is only shown."""

    plan: Plan
    questions: Sequence[Open] = ()
    refusal: str = ""


def decide(facts: Facts) -> Decision:
    found = [
        (guard, finding, _effect(guard, finding, facts.request))
        for guard in GUARDS
        if facts.command in guard.commands and (finding := guard.check(facts))
    ]
    questions: list[Open] = []
    for guard, finding, effect in found:
        if effect is Effect.END:
            # The owner needs the plan to decide whether to agree.
            plan = plans.usual(facts) if isinstance(finding, Question) else Plan()
            return Decision(plan, refusal=unchanged(_reason(finding)))
        if effect is Effect.REVOKE:
            reasons = [_reason(one) for _, one, its in found if its is Effect.REVOKE]
            return _revoke(facts, "\n".join(reasons), questions)
        if isinstance(finding, Question):
            questions.append(Open(guard, finding, effect))
    return Decision(plans.usual(facts), questions)


def unchanged(reason: str) -> str:
    """Return the last lines of a run that has changed nothing. Some rules say so themselves."""
    return reason if UNCHANGED.lower() in reason.lower() else f"{reason}\n{UNCHANGED}".lstrip()


def _revoke(facts: Facts, reason: str, questions: Sequence[Open]) -> Decision:
    """Return the decision for a run that must stop. It has a plan of its own to confirm."""
    plan = plans.revocation(facts, reason)
    if not plan:
        return Decision(Plan(), refusal=unchanged(reason))
    guard = next(one for one in GUARDS if one.check is guards.removals)
    if question := guards.confirm_removals(plan.states, facts.request):
        questions = [*questions, Open(guard, question, _effect(guard, question, facts.request))]
    return Decision(plan, questions)


def _effect(guard: Guard, finding: Finding, request: Request) -> Effect | None:
    if request.is_forced and guard.force:
        return guard.force
    if request.says_yes:
        return guard.yes
    if not request.has_terminal:
        return guard.unattended
    return None if isinstance(finding, Question) else guard.enter


def _reason(finding: Finding) -> str:
    advice = finding.if_unasked if isinstance(finding, Question) else ""
    return f"{finding.text}\n{advice}".strip()
