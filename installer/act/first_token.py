"""Give tokens to the gateways that need some, if the inventory names no token file for them."""

import re
from collections.abc import Sequence

from installer import yaml_text
from installer.computer import credentials, inventory
from installer.decide.gateway_tokens import VARIABLE, inventory_line, lacking, present_file
from installer.decide.steps import names
from installer.facts.state import State
from installer.playbooks import Describe
from raftpi.errors import UsageError

SET_BY_HAND = f"""\
The inventory gives {VARIABLE} no value for {{}}, but a gateway needs tokens.
Delete that line, and run `make boards` again. No board was changed."""


def create(states: Sequence[State], describe: Describe) -> list[State]:
    """Name a token file in the inventory, and return the states after that.

    Raises UsageError, KeyProblem and OSError.
    """
    before, hashes = inventory.read(), credentials.free_tokens_path()
    refusal = UsageError(SET_BY_HAND.format(names(lacking(states))))
    if not present_file(states) and re.search(rf"(?m)^\s*{VARIABLE}:", before):
        raise refusal
    inventory.write(yaml_text.inserted(before, ["vars"], [inventory_line(states, hashes.name)]))
    # A value in another group or file would hide this one.
    if lacking(describe()):
        raise refusal
    if not present_file(states):
        credentials.create_token(hashes)
    return list(describe())
