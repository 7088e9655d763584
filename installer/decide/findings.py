"""What a guard may return."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from installer.facts.gathered import Facts


@dataclass(frozen=True)
class Refusal:
    """The cause and the remedy. "No board was changed." is added where that is true."""

    text: str


@dataclass(frozen=True)
class Question:
    """`text` is shown before the `prompt`, which takes yes or no.

    With `choices`, it takes the number of one of their keys, and the answer is that key's value.
    `if_no` is the advice after a no, and `if_unasked` that for a run which ends without asking.
    """

    prompt: str
    text: str = ""
    choices: Mapping[str, str] = field(default_factory=dict)
    if_no: str = ""
    if_unasked: str = "To agree without a terminal, add YES=1."


Finding = Refusal | Question
Check = Callable[[Facts], Finding | None]
# The guards whose questions were agreed to, each with the chosen value, or "" for a yes.
Answers = Mapping[Check, str]
