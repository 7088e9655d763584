"""Give tokens to the gateways that need some, if the inventory names no token file for them."""

import re
from collections.abc import Sequence
from contextlib import ExitStack

from installer import access, credentials, inventory, plan, yaml_text
from installer.own_access import Describe
from installer.state import State
from raftpi.errors import UsageError

VARIABLE = "raftpi_web_tokens"
SET_BY_HAND = f"""\
The inventory gives {VARIABLE} no value for {{}}, but a gateway needs tokens.
Delete that line, and run `make boards` again. No board was changed."""


def steps(states: Sequence[State]) -> list[str]:
    """Return a sentence for each step of `create`, and for what it means for running gateways."""
    found = []
    if lacking := _lacking(states):
        found.append(f"Add to the inventory: {_line(states)}")
        if not _present_file(states):
            found.append(f"Create an admin token, and save it in {credentials.token_path()}.")
            if lost := sorted({access.label(one) for state in lacking for one in state.tokens}):
                found.append(f"Remove {', '.join(lost)}.")
    if closing := [one for one in states if _begins_to_need_tokens(one)]:
        found.append(
            f"Require a token at the gateway of {plan.names(closing)}, also from programs on the "
            "board itself."
        )
    return found


def is_needed(states: Sequence[State]) -> bool:
    return bool(_lacking(states))


def create(states: Sequence[State], describe: Describe) -> list[State]:
    """Name a token file in the inventory, and return the states after that.

    Raises UsageError, KeyProblem and OSError.
    """
    before, hashes = inventory.read(), credentials.free_tokens_path()
    refusal = UsageError(SET_BY_HAND.format(plan.names(_lacking(states))))
    if not _present_file(states) and re.search(rf"(?m)^\s*{VARIABLE}:", before):
        raise refusal
    text = yaml_text.inserted(before, ["vars"], [_line(states)])
    with ExitStack() as undo:
        inventory.write(text)
        undo.callback(inventory.write, before)
        # A value in another group or file would hide this one.
        if is_needed(describe()):
            raise refusal
        if not _present_file(states):
            credentials.create_token(hashes)
        undo.pop_all()
    return list(describe())


def _lacking(states: Sequence[State]) -> list[State]:
    return [one for one in states if one.wanted.lacks_tokens]


def _begins_to_need_tokens(state: State) -> bool:
    is_open = "web" in state.config and not state.has_tokens
    return is_open and (state.wanted.lacks_tokens or bool(state.wanted.tokens_path))


def _present_file(states: Sequence[State]) -> str:
    """Return the token file of other boards, so that all have the same tokens, or ""."""
    return max(one.wanted.tokens_path for one in states)


def _line(states: Sequence[State]) -> str:
    path = _present_file(states) or credentials.free_tokens_path().name
    return f"{VARIABLE}: {yaml_text.value(path)}"
