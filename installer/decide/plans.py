"""The plan of a run: what the owner is shown, and which playbooks carry it out."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from installer import yaml_text
from installer.decide import entries, gateway_tokens, steps
from installer.facts import access, cards, members, settings
from installer.facts.board import Board
from installer.facts.gathered import Facts
from installer.facts.request import Command
from installer.facts.state import State

PARTIAL = "partial"
NEWER_BOARDS = (
    "WARNING: the boards have a newer version. If this clone is old, run `git pull` first."
)


@dataclass(frozen=True, kw_only=True)
class Plan:
    """`options` and `variables` are for Ansible, beside those of the owner."""

    lines: Sequence[str] = ()
    states: Sequence[State] = ()
    playbooks: Sequence[str] = ()
    options: Sequence[str] = ()
    variables: Mapping[str, object] = field(default_factory=dict)
    # Whether the boards get settings of the inventory, and not only lose access.
    applies_inventory: bool = False
    # The lines of new hosts for the inventory, and whether it gets its first token file.
    new_host_lines: Sequence[str] = ()
    creates_token: bool = False
    # The boards that partial.yml leaves out.
    off: Sequence[Board] = ()
    # Why the run ends after it has taken access away, or "".
    reason_to_stop: str = ""

    @property
    def is_partial(self) -> bool:
        return PARTIAL in self.playbooks


def usual(facts: Facts) -> Plan:
    """Return the plan of a run that no guard ends."""
    if facts.command is Command.NO_INVENTORY:
        return Plan()
    if facts.command is not Command.BOARDS:
        return _single_playbook(facts)
    if not facts.is_partial:
        return _all_boards(facts)
    plan = _partial(facts, facts.states, applies_inventory=True)
    return replace(plan, lines=[f"No answer from {_names(facts.silent)}.", *plan.lines])


def revocation(facts: Facts, reason: str) -> Plan | None:
    """Return the plan of a run that must stop, or None if it cannot take any access away."""
    states = without_settings(facts)
    if not _certain_hosts(facts, states) or not access.takes_away(states):
        return None
    plan = _partial(facts, states, applies_inventory=False)
    return replace(
        plan,
        lines=[
            reason,
            "",
            "But the inventory takes access away, which must not wait.",
            *plan.lines,
        ],
        options=[*plan.options, "-e", json.dumps({"_raftpi_keeps_settings": True})],
        variables=_staying_people(states),
        reason_to_stop=reason,
    )


def without_settings(facts: Facts) -> list[State]:
    """Return the states for a run that applies no settings."""
    applied = settings.updated(facts.applied, facts.states)
    return settings.with_staying_people(facts.inventory_states, applied, facts.granted)


def votes(facts: Facts) -> dict[str, list[State]]:
    """Return the boards that `make boards` gives a vote, by playbook. It needs an answer."""
    can_vote = facts.request.can_agree and not facts.is_partial
    return steps.without_vote(facts.planned_states) if can_vote else {}


def _all_boards(facts: Facts) -> Plan:
    states, new_lines = facts.planned_states, facts.new_hosts.lines
    vote_steps = steps.vote_steps(states) if votes(facts) or new_lines else []
    dropped = entries.dropped(states)
    found = ["Add to the inventory:", *yaml_text.indented(new_lines)] if new_lines else []
    found += [*steps.steps(states), *gateway_tokens.steps(facts), *vote_steps]
    found += [
        f"Stop and disable {name} on all boards: {entries.VARIABLE} no longer has it."
        for name in dropped
    ]
    found = found or ["Check all files and services, and change only what differs."]
    warnings = steps.memory_warnings(states) if vote_steps else []
    return Plan(
        lines=["Plan:", *yaml_text.indented(found, 4), *warnings],
        states=states,
        playbooks=[*votes(facts)] or ["site"],
        variables={"raftpi_drop_entries": "true"} if dropped else {},
        applies_inventory=True,
        new_host_lines=new_lines,
        creates_token=bool(gateway_tokens.lacking(states)),
    )


def _partial(facts: Facts, states: Sequence[State], *, applies_inventory: bool) -> Plan:
    """Return the changes that do not need all boards, for the members that are beyond doubt."""
    hosts, owners_limit = _certain_hosts(facts, states), facts.request.limit
    off = [one for one in facts.listed if one.id and one.name not in hosts]
    lines = [f"These boards count as off: {_names(off)}."] if off else []
    lines.append(f"Plan, only for {', '.join(hosts)}:")
    lines += yaml_text.indented(steps.partial_steps(states, has_messages=applies_inventory), 4)
    # Ansible takes the last --limit, and has no way to intersect two lists.
    limit = [owners_limit, *(f"!{one.name}" for one in off)] if owners_limit else hosts
    return Plan(
        lines=lines,
        states=states,
        playbooks=[PARTIAL],
        options=[*cards.options(facts.contradictions), "--limit", ",".join(limit)],
        applies_inventory=applies_inventory,
        off=off,
    )


def _single_playbook(facts: Facts) -> Plan:
    request, named = facts.request, facts.request.named_host(facts.listed)
    plan = Plan(states=facts.states, playbooks=[request.playbook])
    if facts.command is Command.OTHER:
        is_limited = named and request.playbook in ("stop", "start")
        return replace(plan, options=["--limit", named] if is_limited else [])
    if facts.command is Command.REMOVE:
        return replace(plan, variables=_staying_people(without_settings(facts)))
    is_downgrade = steps.is_downgrade(facts.states)
    # With options, the steps may not apply to all boards.
    lines = steps.release_steps(facts.states) if is_downgrade or not request.options else []
    warnings = [NEWER_BOARDS] if is_downgrade and request.is_dry else []
    return replace(plan, lines=[*lines, *warnings], applies_inventory=True)


def _certain_hosts(facts: Facts, states: Sequence[State]) -> list[str]:
    # With --limit, `states` may have a board whose card is in doubt.
    doubtful = cards.doubtful_hosts(cards.contradictions(facts.listed, states))
    return [one for one in members.certain_hosts(states) if one not in doubtful]


def _staying_people(states: Sequence[State]) -> dict[str, object]:
    staying = {one.board.name: one.staying_people for one in members.current(states)}
    return {"_raftpi_staying_people": staying} if any(staying.values()) else {}


def _names(boards: Sequence[Board]) -> str:
    return ", ".join(one.name for one in boards)
