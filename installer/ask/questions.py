"""Show a decision, and ask its questions in the terminal."""

from installer.decide.decision import Decision, unchanged
from installer.decide.findings import Answers, Check, Question
from installer.decide.table import Effect
from installer.facts.request import YES, Request
from raftpi.errors import UsageError


def ask(decision: Decision) -> Answers:
    """Return what the owner has agreed to. Raises UsageError if the run ends here."""
    for line in decision.plan.lines:
        print(line, flush=True)
    if decision.refusal:
        raise UsageError(decision.refusal)
    answers: dict[Check, str] = {}
    previous: Question | None = None
    for guard, question, effect in decision.questions:
        # Two guards may want the same plan confirmed.
        if question == previous:
            continue
        previous = question
        if question.text:
            print(question.text)
        if effect is Effect.GO:
            answers[guard.check] = ""
        elif effect is None and (answer := _typed_answer(question)) is not None:
            answers[guard.check] = answer
        elif (effect or guard.enter) is not Effect.SKIP:
            raise UsageError(unchanged(question.if_no))
    return answers


def confirm(question: Question, request: Request) -> None:
    """Ask a question of the preparation, which YES=1 answers too. Raises UsageError for a no."""
    if not request.can_agree:
        raise UsageError(unchanged(question.if_unasked))
    if request.is_interactive and _typed_answer(question) is None:
        raise UsageError(unchanged(question.if_no))


def _typed_answer(question: Question) -> str | None:
    """Return the value of the choice, "" for a yes, or None for anything else."""
    if not question.choices:
        return "" if input(f"{question.prompt} [y/N] ").strip().lower() in YES else None
    values = {}
    for number, (text, value) in enumerate(question.choices.items(), 1):
        print(f"    {number}. {text}")
        values[str(number)] = value
    return values.get(input(f"{question.prompt} Type a number, or Enter to stop: ").strip())
