"""The plan for gateways that need tokens, if the inventory names no token file for them."""

from collections.abc import Sequence

from installer import yaml_text
from installer.decide.steps import names
from installer.facts import access
from installer.facts.gathered import Facts
from installer.facts.state import State

VARIABLE = "raftpi_web_tokens"


def steps(facts: Facts) -> list[str]:
    """Return a sentence for each step, and for what it means for running gateways."""
    found, states = [], facts.planned_states
    if without := lacking(states):
        found.append(f"Add to the inventory: {inventory_line(states, facts.free_token_file)}")
        if not present_file(states):
            directory = facts.place.directory or "the directory of this cluster"
            found.append(f"Create an admin token, and save it in {directory}.")
            if lost := sorted({access.label(one) for state in without for one in state.tokens}):
                found.append(f"Remove {', '.join(lost)}.")
    if closing := [one for one in states if _begins_to_need_tokens(one)]:
        found.append(
            f"Require a token at the gateway of {names(closing)}, also from programs on the "
            "board itself."
        )
    return found


def lacking(states: Sequence[State]) -> list[State]:
    return [one for one in states if one.wanted.lacks_tokens]


def present_file(states: Sequence[State]) -> str:
    """Return the token file of other boards, so that all have the same tokens, or ""."""
    return max(one.wanted.tokens_path for one in states)


def inventory_line(states: Sequence[State], free_file: str) -> str:
    return f"{VARIABLE}: {yaml_text.value(present_file(states) or free_file)}"


def _begins_to_need_tokens(state: State) -> bool:
    is_open = "web" in state.config and not state.has_tokens
    return is_open and (state.wanted.lacks_tokens or bool(state.wanted.tokens_path))
