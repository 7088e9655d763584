"""The sentences of a plan, and of what is left of it after a run."""

from collections.abc import Iterable, Sequence

from installer.facts import access, members
from installer.facts.board import Board
from installer.facts.members import current
from installer.facts.state import State, address_of, as_member, cluster_of
from installer.rules import cluster as cluster_rules
from installer.rules.memory import memory_warning
from installer.rules.record import MESSAGE_SETTINGS
from installer.rules.release import version_numbers


def without_vote(states: Sequence[State]) -> dict[str, list[State]]:
    """Return the boards that need a vote, by the playbook that gives it. replace.yml is first."""
    cluster, ids = cluster_of(states), members.possible_ids(states)
    found: dict[str, list[State]] = {"replace": [], "add": []}
    if not any(state.has_data for state in states):
        return {}
    for state in states:
        # The role knows an empty board only when its daemon runs, and only with a leader.
        verbs = [
            verb
            for verb in ("add", "replace")
            if cluster["leader"] and cluster_rules.without_vote(cluster, [as_member(state)], verb)
        ]
        if not state.has_data and ids:
            verbs.append("replace" if state.wanted.id in ids else "add")
        if verbs:
            found[verbs[0]].append(state)
    return {verb: boards for verb, boards in found.items() if boards}


def is_downgrade(states: Sequence[State]) -> bool:
    return any(
        version_numbers(one.wanted.release) < version_numbers(one.survey["current"])
        for one in states
    )


def release_steps(states: Sequence[State]) -> list[str]:
    """Return a sentence for each change of a release, with both versions."""
    groups: dict[tuple[str, str], list[State]] = {}
    for state in states:
        if state.survey["current"] != state.wanted.release:
            groups.setdefault((state.survey["current"], state.wanted.release), []).append(state)
    return [_release_step(old, new, names(boards)) for (old, new), boards in groups.items()]


def steps(states: Sequence[State]) -> list[str]:
    """Return a sentence for each step, apart from the votes."""
    found = release_steps(states)
    if not any(state.has_data for state in states):
        return [*found, "Start a new, empty cluster."]
    found += _address_steps(states)
    return found + _change_steps(_changed_settings(states), *access.changes(states))


def partial_steps(states: Sequence[State], *, has_messages: bool = True) -> list[str]:
    """Return a sentence for each step of partial.yml."""
    settings = [
        one for one in _changed_settings(states) if one in MESSAGE_SETTINGS and has_messages
    ]
    granted, removed = access.changes(states)
    limited = {access.label(one) for one in access.wanted(states) if one.get("role") == "limited"}
    found = _change_steps(settings, [one for one in granted if one not in limited], removed)
    found += [
        f"Give {one} no new rights yet, only take old ones away."
        for one in granted
        if one in limited
    ]
    return found or ["Check the settings for messages, the keys and the tokens."]


def left_after_partial(states: Sequence[State], silent: Sequence[Board]) -> list[str]:
    """Return a sentence for each thing that must wait until the `silent` boards answer."""
    found = [
        f"{board.name}: All changes. It keeps its old settings and rights." for board in silent
    ]
    groups: dict[str, list[State]] = {}
    for state in current(states):
        for step in _change_steps(_changed_settings([state]), *access.changes([state])):
            groups.setdefault(step, []).append(state)
    found += [f"{names(boards)}: {step}" for step, boards in groups.items()]
    found.append(f"{names(states)}: Check all other files and services.")
    if any(state.wanted.has_own_tasks for state in states):
        found.append("Your own tasks (raftpi_own_tasks) did not run.")
        found += [line for one in silent if one.is_silent for line in _without_board(one.name)]
    return [*found, *release_steps(states), *left_to_do(states, silent)]


def vote_steps(states: Sequence[State]) -> list[str]:
    votes = without_vote(states)
    return [
        f"Copy the data to {one.wanted.name}, which has lost it, and give it its vote back."
        for one in votes.get("replace", [])
    ] + [
        f"Add {one.wanted.name} to the cluster, with a vote."
        + (" Data from an earlier membership is set aside." if one.has_data else "")
        for one in votes.get("add", [])
    ]


def memory_warnings(states: Sequence[State]) -> list[str]:
    """Return one for each board that is to get a vote, and has too little memory for the data."""
    statuses = [one.text("status") for one in current(states)]
    joining = [one for boards in without_vote(states).values() for one in boards if one.card]
    warnings = []
    for state in joining:
        settings = state.wanted.settings.get("raftpi_extra_settings", {})
        warnings.append(memory_warning(state.wanted.name, state.card, settings, statuses))
    return [one for one in warnings if one]


def left_to_do(states: Sequence[State], silent: Sequence[Board] = ()) -> list[str]:
    """Return a sentence for each board that is no voter, and for each that should be none."""
    listed = [*(state.wanted.id for state in states), *(board.id for board in silent)]
    unlisted = {one["name"] for one in members.of_leader(states) if one["id"] not in listed}
    return [
        f"{one.wanted.name} has no vote, so do not count on it when another board fails. To give "
        "it one, run `make boards` in a terminal."
        for boards in without_vote(states).values()
        for one in boards
    ] + [
        f"{name} is a member, but not in the inventory. Name it in BOARDS with all others, or "
        f"remove it: make boards-remove raftpi_board={name}"
        for name in sorted(unlisted)
    ]


def names(states: Iterable[State]) -> str:
    return ", ".join(state.wanted.name for state in states)


def _without_board(name: str) -> list[str]:
    return [
        f"    To run them while {name} is dead: make boards-remove raftpi_board={name}",
        f"    Then delete {name} in the inventory, and run `make boards`.",
        f"    {name} must later be added again, as a new board.",
    ]


def _address_steps(states: Sequence[State]) -> list[str]:
    found = [
        f"Change the address of {state.wanted.name} from {address_of(member)} to "
        f"{state.board.address}."
        for state in current(states)
        for member in state.members
        if member["id"] == state.id and address_of(member) != state.board.address
    ]
    if found:
        found.append("Every board changes for this. Those with a new address restart one by one.")
    return found


def _release_step(old: str, new: str, boards: str) -> str:
    """Return the sentence for two releases, which are named VERSION-HASH."""
    old_numbers, new_numbers = version_numbers(old), version_numbers(new)
    if old_numbers == new_numbers:
        return f"Change {boards} from the build {old} to {new}, one at a time."
    verb = "Upgrade" if old_numbers < new_numbers else "DOWNGRADE"
    old, new = old.partition("-")[0], new.partition("-")[0]
    if not old:
        return f"Install raftpi {new} on {boards}."
    return f"{verb} {boards} from {old} to {new}, one at a time."


def _change_steps(settings: list[str], granted: list[str], removed: list[str]) -> list[str]:
    by_verb = {"Change": settings, "Install": granted, "Remove": removed}
    return [f"{verb} {', '.join(things)}." for verb, things in by_verb.items() if things]


def _changed_settings(states: Sequence[State]) -> list[str]:
    return sorted({name for state in current(states) for name in _changed_on(state)})


def _changed_on(state: State) -> list[str]:
    old, new = state.stored_settings(state.wanted.id), state.wanted.settings
    return [] if old is None else [name for name in {*old, *new} if old.get(name) != new.get(name)]
